/**
 * A storage engine on a memory file whose transfers have entries in sorted indexes, beside `RunModel`.
 * What an op does depends on (seed, op) and the rows before it alone. At the end of every op the
 * indexes are held against the model: which runs there are, and each block when it appears.
 */
import { assert } from "../../src/core/assert.ts";
import { Prng } from "../../src/core/prng.ts";
import { portableRunKernels, runKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import { filterWords } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { blockHeaderWords, rootWords } from "../../src/storage/format.ts";
import type { DamagedBlock, FatalCode, StorageOptions } from "../../src/storage/options.ts";
import type { CutPosition } from "../../src/storage/runs/cut-position.ts";
import type { IndexGroup } from "../../src/storage/runs/index-group.ts";
import {
  IndexId,
  type RunConstants,
  type RunOptions,
  usedUpBit,
} from "../../src/storage/runs/options.ts";
import type { Run } from "../../src/storage/runs/run.ts";
import { Crash, regionBuffer } from "../wal/memory-file-io.ts";
import { checkFilter } from "./filter-check.ts";
import { MemoryFile } from "./memory-file.ts";
import { type ModelRun, RunModel } from "./run-model.ts";
import { clusterId } from "./world.ts";

export interface RunLoad extends Omit<RunConstants, "origin"> {
  readonly seed: number;
  /** Transfers and used-up ids per op, at most. */
  readonly rowsMax: number;
  readonly interval: number;
  /** Different keys of the indexes but for ids. */
  readonly keys: number;
  /** Ids ascend, or are random. */
  readonly ascending: boolean;
  /** Runs are packed from this op on. Default: never. */
  readonly packsFrom?: number;
}

/** What may differ between replicas. */
export interface RunMachine {
  readonly seed: number;
  readonly ticksMax: number;
  readonly writeBlocks: number;
  readonly portable: boolean;
  /** Somebody computes beside it, and takes his time. */
  readonly computes: boolean;
  readonly memory?: Partial<Pick<RunOptions, "filterCacheBytes" | "roundIds">>;
}

const indexWords = [6, 4, 6, 4, 4, 4, 4, 6, 6, 4, 4, 4, 4];

export class RunWorld {
  readonly file: MemoryFile;
  engine: StorageEngine;
  model: RunModel;
  op = 0;
  readonly damaged: DamagedBlock[] = [];
  readonly fatal: { text: string; code: FatalCode }[] = [];
  /** Per op: all references of all runs. */
  readonly digests: string[] = [];
  /** Ops that did not end inside of `compact`. */
  waits = 0;
  private verified = new Map<Run, number>();
  private readonly random: Prng;
  private writing = false;
  /** The checkpoint that the superblock refers to, and the one that is being written. */
  private readonly root = new Uint32Array(rootWords);
  private durable: { op: number; model: RunModel };
  private frozen: { op: number; model: RunModel };

  constructor(
    readonly load: RunLoad,
    readonly machine: RunMachine,
    readonly changes: Partial<StorageOptions> = {},
    readonly attach: (engine: StorageEngine) => void = () => {},
  ) {
    this.random = new Prng(machine.seed);
    this.file = new MemoryFile(machine.seed + 1);
    this.model = new RunModel(load);
    this.durable = { op: 0, model: this.model.copy() };
    this.frozen = this.durable;
    this.engine = this.start();
  }

  get group(): IndexGroup {
    return this.engine.indexes.group;
  }

  private start(): StorageEngine {
    const { barOps, cutRows, blockEntriesShort, blockEntriesLong } = this.load;
    const engine = new StorageEngine({
      io: this.file,
      file: 0,
      gridAt: 8192,
      gridBytes: 0,
      gridBlocksMax: 20_000,
      cluster: clusterId,
      checkpointInterval: this.load.interval,
      opRowsMax: this.load.rowsMax,
      recentBlocks: 0,
      cacheBytes: 0,
      pageCopyBytes: 1 << 20,
      allocateWords: (count) => regionBuffer(count * 4).words,
      extend: null,
      computeIo: this.machine.computes ? this.file : null,
      onDamaged: (block) => this.damaged.push(block),
      onFatal: (text, code) => this.fatal.push({ text, code }),
      runs: {
        barOps,
        cutRows,
        blockEntriesShort,
        blockEntriesLong,
        writeBlocks: this.machine.writeBlocks,
        ...this.machine.memory,
        segmentEntries: 1 + ((this.machine.seed * 5) % 9),
        kernels: this.machine.portable ? portableRunKernels : runKernels(),
      },
      ...this.changes,
    });
    this.attach(engine);
    let error: string | null | undefined;
    engine.open(this.root, (result) => {
      error = result;
    });
    this.file.until(() => error !== undefined);
    assert(error === null, `the checkpoint opens: ${error}`);
    return engine;
  }

  /** Executes ops up to `op`, each to its end. */
  until(op: number): void {
    while (this.op < op) this.step();
  }

  step(): void {
    this.addOp();
    this.ticks();
    this.endOp();
    this.ticks();
    if (this.op % this.load.interval === 0) this.checkpoint();
  }

  /** The rows and entries of the next op. */
  addOp(): void {
    this.op += 1;
    this.model.packs = this.op >= (this.load.packsFrom ?? Number.POSITIVE_INFINITY);
    this.group.builder.packs = this.model.packs;
    const random = new Prng(this.load.seed * 65_537 + this.op);
    // Now and then an op without rows, and some in a row that fill a bar.
    const most = random.chance(0.2) ? 0 : this.load.rowsMax;
    for (let left = random.below(most + 1); left > 0; left -= 1) {
      if (random.chance(0.15)) this.useUp();
      else if (random.chance(0.1)) this.account();
      else this.transfer();
    }
  }

  private transfer(): void {
    const row = appendRow(this.engine.transfers);
    this.model.transfers += 1;
    const keys = this.keysOf(row);
    this.addEntries(row, keys);
    for (const [index, key] of keys) this.model.add(index, entryOf(row, 0, key));
  }

  private useUp(): void {
    const number = appendRow(this.engine.usedUpIds);
    this.model.usedUp += 1;
    this.addUsedUpEntry(number);
    this.model.add(IndexId.ids, entryOf(number, usedUpBit, this.usedUpId(number)));
  }

  private account(): void {
    const row = this.engine.accounts.append();
    this.model.accounts += 1;
    const keys = this.accountKeysOf(row);
    this.addEntries(row, keys);
    for (const [index, key] of keys) this.model.add(index, entryOf(row, 0, key));
  }

  /** Into the engine's indexes. */
  private addEntries(row: number, keys: readonly [number, Uint32Array][]): void {
    for (const [index, key] of keys) {
      const target = this.group.indexes[index]!;
      if (key.length === 2) target.addShort(row, key[0]!, key[1]!);
      else target.addLong(row, key, 0);
    }
  }

  private addUsedUpEntry(number: number): void {
    this.engine.indexes.addUsedUp(number, this.usedUpId(number), 0);
  }

  /** [index, key] of the entries of a row: one of most indexes, two or none of some. */
  private keysOf(row: number): [number, Uint32Array][] {
    const random = new Prng(this.load.seed * 1_000_003 + row);
    const keys: [number, Uint32Array][] = [[IndexId.ids, this.idOf(row, random, 0)]];
    const account = random.below(this.load.keys) * 2;
    keys.push([IndexId.accounts, Uint32Array.of(account, 0)]);
    keys.push([IndexId.accounts, Uint32Array.of(account + 1, 0)]);
    if (random.chance(0.3)) keys.push([IndexId.userData128, this.idOf(row % 5, random, 7)]);
    if (random.chance(0.3)) {
      keys.push([IndexId.userData64, Uint32Array.of(random.below(3), random.below(3))]);
    }
    // Rows in the thousands alone: an index that has nothing in many cuts.
    if (row % 200 < 20) keys.push([IndexId.userData32, Uint32Array.of(random.below(3), 0)]);
    keys.push([IndexId.ledger, Uint32Array.of(1 + random.below(2), 0)]);
    keys.push([IndexId.code, Uint32Array.of(1, 0)]);
    return keys;
  }

  private idOf(number: number, random: Prng, kind: number): Uint32Array {
    if (this.load.ascending) return Uint32Array.of(number + 1, 0, kind, 0);
    return Uint32Array.of(number + 1, random.below(9), kind, random.u32());
  }

  private usedUpId(number: number): Uint32Array {
    return this.idOf(number, new Prng(this.load.seed * 1_000_033 + number), 1);
  }

  private accountKeysOf(row: number): [number, Uint32Array][] {
    const random = new Prng(this.load.seed * 1_000_037 + row);
    const keys: [number, Uint32Array][] = [[IndexId.accountIds, this.idOf(row, random, 2)]];
    if (random.chance(0.3)) keys.push([IndexId.accountUserData128, this.idOf(row % 5, random, 7)]);
    keys.push([IndexId.accountCode, Uint32Array.of(1 + random.below(2), 0)]);
    return keys;
  }

  /** Ends the op, waits for as long as that takes, and compares. */
  endOp(): void {
    let ready = false;
    ready = this.engine.compact(this.op, () => {
      ready = true;
    });
    if (!ready) this.waits += 1;
    this.file.until(
      () => ready || this.fatal.length > 0 || (this.damaged.length > 0 && this.file.idle),
    );
    if (!ready) return;
    this.model.endOp(this.op);
    this.check();
  }

  ticks(): void {
    for (let left = this.random.below(this.machine.ticksMax + 1); left > 0; left -= 1) {
      if (!this.file.tick()) return;
    }
  }

  /** Waits for the checkpoint before, then freezes. */
  private checkpoint(): void {
    this.finishCheckpoint();
    this.engine.freeze(this.op, []);
    this.frozen = { op: this.op, model: this.model.copy() };
    this.writing = true;
  }

  /** Waits until the frozen checkpoint is durable. */
  finishCheckpoint(): void {
    if (!this.writing) return;
    let synced = false;
    this.engine.checkpointWrite(() => {
      synced = true;
    });
    this.file.until(() => synced);
    this.engine.checkpointRoot(this.root, 0);
    this.engine.checkpointDurable();
    this.durable = this.frozen;
    this.writing = false;
  }

  /** Executes ops up to `op`, with a power failure after so many completions; then again, to the end. */
  untilWithFailure(op: number, ticks: number): boolean {
    this.file.ticksUntilFailure = ticks;
    try {
      this.until(op);
      this.file.ticksUntilFailure = -1;
      return false;
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
    }
    this.crash();
    this.until(op);
    return true;
  }

  /** Power fails; starts again from the durable checkpoint, and adds the entries again. */
  crash(): void {
    this.file.ticksUntilFailure = -1;
    this.file.crash();
    this.writing = false;
    this.op = this.durable.op;
    this.model = this.durable.model.copy();
    this.verified = new Map();
    this.engine = this.start();
    const { covered } = this.group;
    for (let row = covered.transfers; row < this.model.transfers; row += 1) {
      this.addEntries(row, this.keysOf(row));
    }
    for (let number = covered.usedUpIds; number < this.model.usedUp; number += 1) {
      this.addUsedUpEntry(number);
    }
    for (let row = covered.accounts; row < this.model.accounts; row += 1) {
      this.addEntries(row, this.accountKeysOf(row));
    }
    this.engine.indexes.rebuilt();
    if (this.op > 0) this.check();
  }

  check(): void {
    const { group, model } = this;
    const position = (at: CutPosition): string => `${at.transfers},${at.usedUpIds},${at.accounts}`;
    assert(position(group.cut) === model.cut, "cut where the model cuts");
    assert(position(group.covered) === model.covered, "covered as the model");
    const digest: number[] = [];
    for (const [id, index] of group.indexes.entries()) {
      const expected = model.indexes[id]!;
      const levels = index.levels.map((runs) => runs.length);
      const levelsExpected = expected.levels.map((runs) => runs.length);
      // A level may be known before it has a run.
      while (levels.length > levelsExpected.length && levels.at(-1) === 0) levels.pop();
      assert(`${levels}` === `${levelsExpected}`, `${index.name}: complete runs per level`);
      assert(index.merges.length === expected.merges.length, `${index.name}: merges`);
      assert(index.active.count === expected.active.length, `${index.name}: active entries`);
      const runs = [...index.runs()];
      const runsExpected = expected.runs();
      assert(runs.length === runsExpected.length, `${index.name}: runs`);
      for (const [at, run] of runs.entries()) {
        const name = `${index.name}, op ${this.op}, run ${at}`;
        this.checkRun(run, runsExpected[at]!, expected.blockEntries, name);
        assert(run.index === id && position(run.first) === runsExpected[at]!.first, name);
        assert(position(run.end) === runsExpected[at]!.end, name);
        digest.push(run.level, run.blocks, ...addresses(run));
      }
      // Oldest to youngest, runs follow one another and leave no gap where there were entries.
      const complete = index.levels.toReversed().flat();
      for (const [at, run] of complete.entries()) {
        if (at === 0) continue;
        const before = complete[at - 1]!.end;
        assert(run.firstRow >= complete[at - 1]!.endRow, `${index.name}: rows are disjoint`);
        assert(run.first.usedUpIds >= before.usedUpIds, `${index.name}: used-up ids are disjoint`);
      }
    }
    const before = this.digests[this.op];
    this.digests[this.op] = digest.join(" ");
    assert(before === undefined || before === this.digests[this.op], "a replay takes what it took");
  }

  private checkRun(run: Run, expected: ModelRun, blockEntries: number, name: string): void {
    const total = Math.ceil(expected.entries.length / blockEntries);
    assert(run.blocks === expected.blocks, `${name}: ${run.blocks} of ${expected.blocks} blocks`);
    assert(run.entries === Math.min(run.blocks * blockEntries, expected.entries.length), name);
    let first = 0;
    for (const { sheets, payload } of expected.stored) {
      if (first >= (this.verified.get(run) ?? 0)) {
        assert(run.sheetsEnd(first) === first + sheets, `${name}: sheets from block ${first}`);
        const words = this.blockWords(run.refs.address(first)).subarray(blockHeaderWords);
        assert(bytesOf(words).equals(bytesOf(payload)), `${name}: the payload of block ${first}`);
        for (let block = first; block < first + sheets; block += 1)
          this.checkBlock(run, block, expected, blockEntries, name);
      }
      first += sheets;
    }
    this.verified.set(run, run.blocks);
    if (!run.filtered) {
      assert(run.filterRefs.length === 0, `${name}: no filters`);
      return;
    }
    const filterBlocks = run.blocks === total ? Math.ceil(total / 7) : Math.floor(run.blocks / 7);
    assert(run.filterRefs.length === filterBlocks, `${name}: filter blocks`);
  }

  private checkBlock(
    run: Run,
    block: number,
    expected: ModelRun,
    blockEntries: number,
    name: string,
  ): void {
    const first = block * blockEntries;
    const count = Math.min(blockEntries, expected.entries.length - first);
    assert(run.entriesIn(block) === count, `${name}: entries in block ${block}`);
    const { entryWords } = run;
    assert(entryWords === indexWords[run.index], name);
    if (run.filtered) {
      const words = Uint32Array.from({ length: count * entryWords }, (_, at) => {
        const entry = expected.entries[first + Math.floor(at / entryWords)]!;
        return Number(BigInt.asUintN(32, entry >> BigInt(32 * (at % entryWords))));
      });
      const filterAt = (block % 7) * filterWords;
      const filterBlock = Math.floor(block / 7);
      const written = filterBlock < run.filterRefs.length;
      const filters = written ? this.blockWords(run.filterRefs.address(filterBlock)) : null;
      checkFilter(this.group, run, block, words, 0, filters, blockHeaderWords + filterAt);
    }
    const fence = integerAt(run.fences, block * entryWords, entryWords);
    assert(fence === expected.entries[first], `${name}: fence ${block}`);
    if (block + 1 < run.blocks) return;
    const last = integerAt(run.fences, (block + 1) * entryWords, entryWords);
    assert(last === expected.entries[first + count - 1], `${name}: last entry`);
  }

  /** The content of a block, which may still be on its way to the file. */
  blockWords(address: number): Uint32Array {
    const { writes } = this.group;
    const at = writes.find(address);
    if (at >= 0) return writes.buffer.words.slice(at, at + 16_384);
    const content = this.file.peek(this.engine.grid.fileOffset(address), 65_536);
    return new Uint32Array(content.buffer);
  }

  /** Everything again, from the file, filters included. */
  checkAll(): void {
    this.file.settle();
    this.verified = new Map();
    this.check();
  }
}

interface Appendable {
  append(): number;
  readonly rowWords: number;
  readonly tailWords: Uint32Array;
  readonly tailAt: number;
}

function appendRow(table: Appendable): number {
  const row = table.append();
  table.tailWords.fill(row, table.tailAt, table.tailAt + table.rowWords);
  return row;
}

function entryOf(row: number, rowHigh: number, key: Uint32Array): bigint {
  return integerAt(Uint32Array.of(row, rowHigh, ...key), 0, key.length + 2);
}

function integerAt(words: Uint32Array, at: number, count: number): bigint {
  let value = 0n;
  for (let word = count - 1; word >= 0; word -= 1)
    value = (value << 32n) | BigInt(words[at + word]!);
  return value;
}

function bytesOf(words: Uint32Array): Buffer {
  return Buffer.from(words.buffer, words.byteOffset, words.byteLength);
}

/** Of all blocks of a run in the grid. */
export function addresses(run: Run): number[] {
  const of = (list: Run["refs"]): number[] =>
    Array.from({ length: list.length }, (_, at) => list.address(at));
  return [...new Set(of(run.refs)), ...of(run.filterRefs)];
}
