/**
 * The storage engine as the store of a ledger, on a file in memory, driven as a replica drives it.
 * A restart goes back to the last checkpoint, so that it has to be at the end of an op that made one; so does a power
 * cut, wherever it comes, and the ops since then have to be executed again.
 */

import { assert } from "../../src/core/assert.ts";
import type { FormatSettings } from "../../src/core/format-level.ts";
import type { AppendTable as LedgerTable } from "../../src/ledger/store.ts";
import { CheckpointFetch } from "../../src/storage/checkpoint/checkpoint-fetch.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { rootWords } from "../../src/storage/format.ts";
import type { RunOptions } from "../../src/storage/runs/options.ts";
import type { AppendTable } from "../../src/storage/tables/append-table.ts";
import { Donor } from "../storage/donor.ts";
import { MemoryFile } from "../storage/memory-file.ts";
import { clusterId } from "../storage/world.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { regionBuffer } from "../wal/memory-file-io.ts";
import type { DrivenStore } from "./harness.ts";

/** Ops between two checkpoints. */
const interval = 4;

interface Sizes {
  readonly cacheBytes: number;
  readonly opRowsMax: number;
  readonly gridBlocksMax?: number;
}

export class EngineStore implements DrivenStore {
  file: MemoryFile;
  engine: StorageEngine;
  op = 0;
  /** The op of the checkpoint that a start finds. */
  durableOp = 0;
  /** While it is set, no op makes a checkpoint. */
  skipsCheckpoints = false;
  private frozenOp = 0;
  private writing = false;
  private readonly root = new Uint32Array(rootWords);
  /** Roots by the op of their checkpoint: ops that are executed again have to end in the same ones. */
  readonly roots = new Map<number, string>();

  /** @param onOpened - An engine is about to open the file. */
  constructor(
    seed: number,
    private readonly runs: Partial<RunOptions>,
    private readonly onOpened: (engine: StorageEngine) => void = () => {},
    private readonly sizes: Sizes = { cacheBytes: 0, opRowsMax: 1000 },
  ) {
    this.file = new MemoryFile(seed);
    this.engine = this.open();
  }

  get settings(): FormatSettings {
    return this.engine.settings;
  }
  configure(settings: FormatSettings): void {
    this.engine.configure(settings);
  }

  get accounts(): DrivenStore["accounts"] {
    return this.engine.accounts;
  }
  get pendingStatus(): DrivenStore["pendingStatus"] {
    return this.engine.pendingStatus;
  }
  get transfers(): LedgerTable {
    return this.engine.transfers;
  }
  get balances(): LedgerTable {
    return this.engine.balances;
  }
  get expiries(): LedgerTable {
    return this.engine.expiries;
  }
  get usedUpIds(): LedgerTable {
    return this.engine.usedUpIds;
  }
  get transferMarks(): LedgerTable {
    return this.engine.transferMarks;
  }
  get expiryMarks(): LedgerTable {
    return this.engine.expiryMarks;
  }
  get accountTimes(): LedgerTable {
    return this.engine.accountTimes;
  }
  get accountMarks(): LedgerTable {
    return this.engine.accountMarks;
  }
  get indexes(): DrivenStore["indexes"] {
    return this.engine.indexes;
  }
  get accountIndexes(): DrivenStore["accountIndexes"] {
    return this.engine.accountIndexes;
  }
  get books(): StorageEngine["books"] {
    return this.engine.books;
  }

  fetch(
    table: AppendTable,
    rows: ArrayLike<number>,
    count: number,
    target: Uint32Array,
    onDone: (() => void) | null,
  ): boolean {
    return this.engine.fetch(table, rows, count, target, onDone);
  }

  release(): void {
    this.engine.release();
  }

  bring(onDone: () => void): boolean {
    return this.engine.bring(onDone);
  }

  createQueryStore(): ReturnType<DrivenStore["createQueryStore"]> {
    return this.engine.createQueryStore();
  }

  deliver(): boolean {
    return this.file.tick();
  }

  endOp(): void {
    this.op += 1;
    let ready = false;
    ready = this.engine.compact(this.op, () => {
      ready = true;
    });
    this.file.until(() => ready);
    if (this.op % interval !== 0 || this.skipsCheckpoints) return;
    this.finishCheckpoint();
    this.engine.freeze(this.op, []);
    this.frozenOp = this.op;
    this.writing = true;
  }

  reopen(): void {
    while (this.op % interval !== 0) this.endOp();
    this.finishCheckpoint();
    this.cutPower();
  }

  /** Whatever was in flight is lost, or torn: the store is that of `durableOp` again. */
  cutPower(): void {
    this.file.crash();
    this.op = this.durableOp;
    this.writing = false;
    this.engine = this.open();
  }

  /** As a state sync after `reopen`: continues on an empty file, with the checkpoint's blocks from the old one. */
  syncToNewFile(seed: number): number {
    const donor = new Donor({ file: this.file, engine: this.engine }, seed);
    this.file = new MemoryFile(seed);
    this.file.onIdle = () => donor.deliver();
    this.engine = this.open((engine) => {
      donor.attach(engine);
      let error: string | null | undefined;
      const fetch = new CheckpointFetch(engine.grid, engine.state.indexes.constants);
      fetch.run(this.root, 1, (result) => {
        error = result;
      });
      this.file.until(() => error !== undefined);
      assert(error === null, `the checkpoint is fetched: ${error}`);
    });
    return donor.wants;
  }

  private finishCheckpoint(): void {
    if (!this.writing) return;
    let synced = false;
    this.engine.checkpointWrite(() => {
      synced = true;
    });
    this.file.until(() => synced);
    this.engine.checkpointRoot(this.root, 0);
    this.engine.checkpointDurable();
    this.writing = false;
    this.durableOp = this.frozenOp;
    const root = this.root.join();
    const before = this.roots.get(this.durableOp);
    assert(before === undefined || before === root, "the same ops make the same checkpoint");
    this.roots.set(this.durableOp, root);
  }

  private open(prepare: (engine: StorageEngine) => void = () => {}): StorageEngine {
    const engine = new StorageEngine({
      io: this.file,
      file: 0,
      gridAt: 8192,
      gridBytes: 0,
      gridBlocksMax: 20_000,
      cluster: clusterId,
      checkpointInterval: interval,
      ...this.sizes,
      recentBlocks: 0,
      pageCopyBytes: 1 << 20,
      pageCache: {
        limitBytes: this.sizes.cacheBytes,
        memory: garblingMemory((count) => regionBuffer(count * 4).words),
      },
      slabSizeLog2: 16,
      allocateWords: (count) => regionBuffer(count * 4).words,
      extend: null,
      onDamaged: ({ name, reason }) => assert(false, `nothing is damaged: ${name}, ${reason}`),
      onFatal: (text) => assert(false, text),
      runs: this.runs,
    });
    this.onOpened(engine);
    prepare(engine);
    let error: string | null | undefined;
    engine.open(this.root, (result) => {
      error = result;
    });
    this.file.until(() => error !== undefined);
    assert(error === null, `the checkpoint opens: ${error}`);
    return engine;
  }
}
