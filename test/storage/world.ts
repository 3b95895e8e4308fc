/**
 * A storage engine on a memory file, driven op by op from a seed, beside a model of plain arrays.
 * What an op does depends on (seed, op) and the state before it alone, so that it can be replayed
 * after a crash and on a twin.
 */

import { assert } from "../../src/core/assert.ts";
import type { FormatSettings } from "../../src/core/format-level.ts";
import { pageSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { CheckpointFetch } from "../../src/storage/checkpoint/checkpoint-fetch.ts";
import {
  IntegrityCheck,
  type IntegrityReport,
} from "../../src/storage/checkpoint/integrity-check.ts";
import { RefCursor, visitAll } from "../../src/storage/checkpoint/ref-cursor.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { rootWords } from "../../src/storage/format.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import type {
  DamagedBlock,
  FatalCode,
  PageCacheOptions,
  StorageOptions,
} from "../../src/storage/options.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import type { RunOptions } from "../../src/storage/runs/options.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import { type PagedTable, slabSizeLog2Default } from "../../src/storage/tables/paged-table.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { type ReusedMemory, ReusingIo } from "../support/reused-memory.ts";
import { Crash, regionBuffer } from "../wal/memory-file-io.ts";
import { addEntries, checkRuns } from "./index-model.ts";
import { MemoryFile } from "./memory-file.ts";
import { type Checkpoint, checkPagedRow, checkRow, content, Model } from "./world-model.ts";
import { appendRows, bring, changeTables, fetchSome, writePagedRow } from "./world-ops.ts";

export const clusterId = new Uint32Array([1, 2, 3, 4]);

/** What the workload is like: part of the seed's meaning. */
export interface Load {
  readonly seed: number;
  readonly interval: number;
  /** Rows appended per op and table at most. */
  readonly rowsMax: number;
  /** Rows of paged tables changed per op at most. */
  readonly touchesMax: number;
  readonly accountsMax: number;
  /** Constants of sorted runs that differ from `runsDefault`. */
  readonly runs?: Partial<RunOptions>;
  /** Most words of most rows are zero. */
  readonly sparse?: boolean;
  /** The settings that ops change, by op. Default: level 1 throughout. */
  readonly upgrades?: Readonly<Record<number, FormatSettings>>;
}

/** Small enough for merges of two levels within some twenty ops of a few hundred rows. */
export const runsDefault: Partial<RunOptions> = {
  barOps: 2,
  cutRows: 500,
  blockEntriesShort: 400,
  blockEntriesLong: 250,
};

/** What may differ between replicas. */
export interface Machine {
  readonly seed: number;
  readonly cacheBytes: number;
  readonly pageCopyBytes: number;
  readonly recentBlocks: number;
  /** Completions between two calls into the engine, at most. */
  readonly ticksMax: number;
}

const zeros = new Uint8Array(2 ** slabSizeLog2Default);

export class World {
  readonly file: MemoryFile;
  engine: StorageEngine;
  op = 0;
  readonly damaged: DamagedBlock[] = [];
  readonly fatal: { text: string; code: FatalCode }[] = [];
  /** The checkpoint that the superblock refers to. */
  durable: Checkpoint = {
    op: 0,
    root: new Uint32Array(rootWords),
    model: new Model(),
    trailers: [],
    offsets: new Set(),
  };
  frozen: Checkpoint | null = null;
  private writing = false;
  model = new Model();
  /** Roots by checkpoint op: what twins are compared by. */
  readonly roots = new Map<number, Uint32Array>();
  private readonly random: Prng;
  /** From a few pages on. */
  private readonly pageCache: PageCacheOptions;

  constructor(
    readonly load: Load,
    readonly machine: Machine,
    private readonly changes: Partial<StorageOptions> = {},
    /** Called with each engine before it is opened. */
    private readonly attach: (engine: StorageEngine) => void = () => {},
    /** What its engines use one after the other. No earlier world with the same is used any more. */
    private readonly memory: ReusedMemory | null = null,
  ) {
    this.random = new Prng(machine.seed);
    this.pageCache = {
      limitBytes: (machine.seed % 3) * 30 * pageSize,
      memory: garblingMemory((count) => new Uint32Array(count)),
    };
    this.file = new MemoryFile(machine.seed + 1);
    this.engine = this.start();
  }

  options(): StorageOptions {
    return {
      io: this.memory === null ? this.file : new ReusingIo(this.file, this.memory),
      file: 0,
      gridAt: 8192,
      gridBytes: 0,
      gridBlocksMax: 20_000,
      cluster: clusterId,
      checkpointInterval: this.load.interval,
      opRowsMax: this.load.rowsMax,
      recentBlocks: this.machine.recentBlocks,
      cacheBytes: this.machine.cacheBytes,
      pageCopyBytes: this.machine.pageCopyBytes,
      pageCache: this.machine.seed % 4 === 0 ? undefined : this.pageCache,
      runs: {
        ...runsDefault,
        writeBlocks: 4 + 8 * (this.machine.seed % 3),
        filterCacheBytes: (this.machine.seed % 5) * 30_000,
        ...this.load.runs,
      },
      allocateWords: (count) => (this.memory?.allocate(count * 4) ?? regionBuffer(count * 4)).words,
      extend: null,
      onDamaged: (block) => this.damaged.push(block),
      onFatal: (text, code) => this.fatal.push({ text, code }),
      ...this.changes,
    };
  }

  /** @param prepare - Called with the engine before it opens. */
  private start(prepare: (engine: StorageEngine) => void = () => {}): StorageEngine {
    this.memory?.begin();
    const engine = new StorageEngine(this.options());
    this.attach(engine);
    prepare(engine);
    let error: string | null | undefined;
    engine.open(this.durable.root, (result) => {
      error = result;
    });
    this.file.until(() => error !== undefined);
    assert(error === null, `the durable checkpoint opens: ${error}`);
    addEntries(engine, this.durable.model.indexed, engine.indexes.covered);
    engine.indexes.rebuilt();
    return engine;
  }

  /** Gets what the file may lack of the durable checkpoint, in ops from `opMin` on. */
  fetchWith(fetch: CheckpointFetch, opMin: number): void {
    let error: string | null | undefined;
    fetch.run(this.durable.root, opMin, (result) => {
      error = result;
    });
    this.file.until(() => error !== undefined);
    assert(error === null, `the checkpoint is fetched: ${error}`);
  }

  /** What another engine, with these options changed, says of the durable checkpoint. */
  openError(changes: Partial<StorageOptions>, root = this.durable.root): string | null {
    const engine = new StorageEngine({ ...this.options(), ...changes });
    let error: string | null | undefined;
    engine.open(root, (result) => {
      error = result;
    });
    this.file.until(() => error !== undefined);
    return error ?? null;
  }

  /** Power fails; the replica starts again from the durable checkpoint and replays to `op`. */
  crash(): void {
    const until = this.op;
    this.file.ticksUntilFailure = -1;
    // Perhaps the superblock was just being written, and made it.
    this.noteSynced();
    this.file.crash();
    this.reopen();
    this.checkAll();
    this.checkTrailers(this.durable);
    while (this.op < until && this.fatal.length === 0) this.step();
  }

  /** As `reopen` after a state sync to the durable checkpoint: gets first what the file may lack. */
  reopenSynced(opMin = 1): void {
    this.reopen((engine) => {
      this.fetchWith(new CheckpointFetch(engine.grid, engine.state.indexes.constants), opMin);
    });
  }

  /** A new engine, opened at the durable checkpoint. Nothing is in flight. */
  reopen(prepare: (engine: StorageEngine) => void = () => {}): void {
    assert(this.file.idle, "a stopped replica has nothing in flight");
    this.frozen = null;
    this.writing = false;
    this.fatal.length = 0;
    this.engine = this.start(prepare);
    this.model = this.durable.model.copy();
    this.op = this.durable.op;
  }

  /** Executes ops up to `op`. Returns false when power failed on the way. */
  tryUntil(op: number): boolean {
    try {
      while (this.op < op) this.step();
      this.finishCheckpoint();
      return true;
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
      this.op -= 1; // The op that was cut short; the log may hold it or not.
      return false;
    }
  }

  /** Executes the next op, and what a replica does around it. */
  step(): void {
    this.op += 1;
    const random = new Prng(this.load.seed * 65_537 + this.op);
    const settings = this.load.upgrades?.[this.op];
    if (settings !== undefined) this.engine.configure(settings);
    this.engine.release();
    fetchSome(this, random);
    changeTables(this, random);
    this.ticks();
    let ready = false;
    ready = this.engine.compact(this.op, () => {
      ready = true;
    });
    if (this.fatal.length > 0) return;
    this.file.until(() => ready || this.fatal.length > 0);
    if (this.fatal.length > 0) return;
    this.ticks();
    const since = this.op - this.durable.op;
    if (this.frozen !== null && since % this.load.interval > (this.load.interval * 3) / 4) {
      this.beginWrite();
      this.ticks();
    }
    if (this.op % this.load.interval === 0) this.checkpoint();
  }

  private ticks(): void {
    for (let left = this.random.below(this.machine.ticksMax + 1); left > 0; left -= 1) {
      if (!this.file.tick()) return;
    }
  }

  private synced = false;

  private beginWrite(): void {
    if (this.writing || this.frozen === null) return;
    this.writing = true;
    this.synced = false;
    this.engine.checkpointWrite(() => {
      this.synced = true;
    });
  }

  /** The superblock is written: at once, and whole. */
  private noteSynced(): void {
    if (!this.writing || !this.synced || this.frozen === null) return;
    if (this.random.chance(0.5)) this.superblockDurable();
  }

  private superblockDurable(): void {
    const frozen = this.frozen;
    assert(frozen !== null, "a checkpoint was frozen");
    this.engine.checkpointRoot(frozen.root, 0);
    this.engine.checkpointDurable();
    const before = this.roots.get(frozen.op);
    if (before !== undefined) {
      assert(sameWords(before, frozen.root), "a replay makes the same checkpoint");
    }
    this.roots.set(frozen.op, frozen.root);
    this.durable = frozen;
    this.file.protectedBlocks = this.checksums(frozen.offsets);
    this.frozen = null;
    this.writing = false;
  }

  /** Waits for the checkpoint before, then freezes. */
  checkpoint(): void {
    this.finishCheckpoint();
    if (this.fatal.length > 0) return;
    const random = new Prng(this.load.seed * 131 + this.op);
    const trailers = [random.below(3) * 70_001, random.below(200), 0].map((length) => {
      const bytes = new Uint8Array(length);
      for (let at = 0; at < length; at += 1) bytes[at] = content(this.op, at);
      return bytes;
    });
    const given = trailers.map((bytes) => {
      const words = new Uint32Array(Math.ceil(bytes.length / 4) + 1).fill(0xffff_ffff);
      new Uint8Array(words.buffer).set(bytes);
      return { words, length: bytes.length };
    });
    this.engine.freeze(this.op, given);
    for (const { words } of given) words.fill(0); // They were copied.
    this.frozen = {
      op: this.op,
      root: new Uint32Array(rootWords),
      model: this.model.copy(),
      trailers,
      offsets: new Set(this.liveAddresses().map((address) => this.engine.grid.fileOffset(address))),
    };
  }

  /** The checksums in the references to these blocks, by offset. */
  private checksums(offsets: ReadonlySet<number>): ReadonlyMap<number, string> {
    const checksums = new Map<number, string>();
    const cursor = new RefCursor(this.engine.state, visitAll);
    const request = new BlockRequest();
    while (cursor.next(request)) {
      const offset = this.engine.grid.fileOffset(request.ref[0]!);
      if (!offsets.has(offset)) continue;
      checksums.set(offset, Buffer.from(request.ref.slice(1).buffer).toString("hex"));
    }
    assert(checksums.size === offsets.size, "what was frozen is referred to");
    return checksums;
  }

  /** Addresses of all blocks that the engine's state refers to. */
  liveAddresses(): number[] {
    const cursor = new RefCursor(this.engine.state, visitAll);
    const request = new BlockRequest();
    const addresses: number[] = [];
    while (cursor.next(request)) addresses.push(request.ref[0]!);
    return addresses;
  }

  /** Waits until the frozen checkpoint, if any, is durable. */
  finishCheckpoint(): void {
    if (this.frozen === null) return;
    this.beginWrite();
    this.file.until(() => this.synced || this.fatal.length > 0);
    if (this.fatal.length === 0) this.superblockDurable();
  }

  appendTables(): readonly AppendTable[] {
    const { transfers, balances, expiries, usedUpIds } = this.engine;
    return [transfers, balances, expiries, usedUpIds];
  }

  pagedTables(): readonly PagedTable[] {
    return [this.engine.accounts, this.engine.pendingStatus];
  }

  /** An op that adds accounts, each with content. */
  addAccounts(count: number): void {
    this.op += 1;
    const { indexed } = this.model;
    assert(indexed.accounts === 0, "the first ones");
    for (let row = 0; row < count; row += 1) {
      this.engine.accounts.append();
      this.model.paged[0]!.push(0);
      writePagedRow(this, 0, row, row + 1);
    }
    const from = { transfers: indexed.transfers.length, usedUpIds: indexed.usedUpIds.length };
    addEntries(this.engine, this.model.indexed, { ...positionZero, ...from });
    this.compactNow();
  }

  /** An op that appends many rows to one table. */
  bulkAppend(index: number, count: number): void {
    this.op += 1;
    const random = new Prng(this.op);
    appendRows(this.appendTables()[index]!, this.model.append[index]!, count, () => random.u32());
    this.compactNow();
  }

  private compactNow(): void {
    let ready = false;
    ready = this.engine.compact(this.op, () => {
      ready = true;
    });
    this.file.until(() => ready);
  }

  fetch(index: number, wanted: Uint32Array): void {
    const table = this.appendTables()[index]!;
    const target = new Uint32Array(wanted.length * table.rowWords);
    let done = false;
    let called = false;
    done = this.engine.fetch(table, wanted, wanted.length, target, () => {
      called = true;
      done = true;
    });
    assert(!called || done, "a fetch calls back only when it was not done at once");
    this.file.until(() => done);
    for (const [at, row] of wanted.entries()) {
      const salt = this.model.append[index]![row]!;
      checkRow(target, at * table.rowWords, table.rowWords, salt, table.name);
    }
  }

  /** Every row of every table, and every entry of every run, is what the model says. */
  checkAll(): void {
    checkRuns(this.engine, this.file, this.model.indexed);
    for (const [index, table] of this.appendTables().entries()) {
      const rows = this.model.append[index]!;
      assert(table.count === rows.length, `${table.name} has as many rows as the model`);
      for (let first = 0; first < rows.length; first += 2000) {
        const count = Math.min(2000, rows.length - first);
        this.fetch(
          index,
          Uint32Array.from({ length: count }, (_, at) => first + at),
        );
      }
    }
    for (const [index, table] of this.pagedTables().entries()) {
      const rows = this.model.paged[index]!;
      assert(table.count === rows.length, `${table.name} has as many rows as the model`);
      for (const [row, salt] of rows.entries()) {
        if (row % 1000 === 0) {
          this.engine.release();
          bring(this, table, row, Math.min(row + 1000, rows.length));
        }
        checkPagedRow(table, row, salt);
      }
      // What lies beyond is zero: a row appended later starts so.
      const slab = table.slabBytes[rows.length >>> table.slabShift];
      const at = (rows.length & (2 ** table.slabShift - 1)) * table.rowSize;
      if (slab !== undefined)
        assert(
          Buffer.compare(slab.subarray(at), zeros.subarray(0, slab.length - at)) === 0,
          "the rest is zero",
        );
    }
  }

  private checkTrailers(checkpoint: Checkpoint): void {
    for (const [index, bytes] of checkpoint.trailers.entries()) {
      const { words, length } = this.engine.trailer(index);
      assert(length === bytes.length, "a trailer keeps its length");
      const read = new Uint8Array(words.buffer, 0, length);
      assert(Buffer.compare(read, bytes) === 0, "a trailer keeps its content");
    }
  }

  integrity(): IntegrityReport {
    const check = new IntegrityCheck(this.options(), this.durable.root);
    let report: IntegrityReport | null = null;
    check.run(
      () => {},
      (result) => {
        report = result;
      },
    );
    this.file.until(() => report !== null);
    assert(report !== null, "the check ended");
    return report;
  }
}

function sameWords(a: Uint32Array, b: Uint32Array): boolean {
  return a.length === b.length && a.every((word, index) => word === b[index]);
}
