// @module-tag quick
/**
 * What a checkpoint costs the ops that end while it is being written. Completions of the file and pieces of memory are counted, so nothing
 * depends on time.
 */
import { expect, test } from "vitest";
import { portableRunKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { rootWords } from "../../src/storage/format.ts";
import { IndexId } from "../../src/storage/runs/options.ts";
import { MemoryFile } from "./memory-file.ts";
import { clusterId } from "./world.ts";

const interval = 64;
const accountsPerPage = 32;
const pages = 30_000;
const rowsPerOp = 32;

class Load {
  readonly file = new MemoryFile(1, true);
  readonly engine: StorageEngine;
  /** Words that were allocated, piece by piece. */
  readonly allocated: number[] = [];
  private op = 0;
  private id = 0;

  constructor(copiesMax: number) {
    const fail = (text: string): void => {
      throw new Error(text);
    };
    this.engine = new StorageEngine({
      io: this.file,
      file: 0,
      gridAt: 8192,
      gridBytes: 0,
      gridBlocksMax: 40_000,
      cluster: clusterId,
      checkpointInterval: interval,
      opRowsMax: 200_000,
      recentBlocks: 0,
      cacheBytes: 0,
      pageCopyBytes: copiesMax * 4096,
      allocateWords: (count) => {
        this.allocated.push(count);
        return new Uint32Array(count);
      },
      extend: null,
      computeIo: null,
      onDamaged: ({ name }) => fail(name),
      onFatal: fail,
      runs: {
        barOps: 4,
        cutRows: 64,
        blockEntriesShort: 8,
        blockEntriesLong: 8,
        writeBlocks: 64,
        segmentEntries: 64,
        kernels: portableRunKernels,
      },
    });
    this.engine.open(new Uint32Array(rootWords), () => {});
  }

  addAccounts(): void {
    for (let page = 0; page < pages; page += 1) {
      for (let row = 0; row < accountsPerPage; row += 1) this.engine.accounts.append();
      if (page % 5000 === 0) this.endOp();
    }
    while (this.op < interval) {
      this.addTransfers();
      this.endOp();
    }
    this.file.settle();
    this.engine.freeze(this.op, []);
  }

  addTransfers(): void {
    const { transfers, indexes } = this.engine;
    for (let count = 0; count < rowsPerOp; count += 1) {
      const row = transfers.count;
      transfers.append();
      this.id += 1;
      indexes.ids.addLong(row, Uint32Array.of(this.id, 0, 0, 1), 0);
      indexes.group.indexes[IndexId.code]!.addShort(row, 1, 0);
    }
  }

  /** How many reads and writes had to complete before the next op could begin. */
  endOp(): number {
    this.op += 1;
    let ready = this.engine.compact(this.op, () => {
      ready = true;
    });
    let completions = 0;
    while (!ready) {
      expect(this.file.tick()).toBe(true);
      completions += 1;
    }
    return completions;
  }
}

/** More copies than allowed have the rest of the checkpoint written at once. */
test("ops go on while a checkpoint is written at once", () => {
  const copiesMax = 64;
  const load = new Load(copiesMax);
  load.addAccounts();
  const waits: number[] = [];
  for (let op = 0; op < 12; op += 1) {
    load.addTransfers();
    if (op === 4) {
      // Pages that are written late.
      for (let page = 0; page < copiesMax + 6; page += 1) {
        load.engine.accounts.touch(accountsPerPage * (3500 + 370 * page));
      }
    }
    waits.push(load.endOp());
    for (let count = 0; count < 20; count += 1) load.file.tick();
  }
  const written = waits[4]!;
  expect(written).toBeGreaterThan(100);
  for (const wait of waits.slice(5)) expect(wait).toBeLessThan(written);
});

test("memory for copies is there before the pages are frozen", () => {
  const load = new Load(pages);
  load.addAccounts();
  const before = load.allocated.length;
  const changed = 10_000;
  for (let page = 0; page < changed; page += 1) {
    load.engine.accounts.touch(accountsPerPage * page);
  }
  expect(load.engine.summary().pageCopies).toBe(changed);
  // Nor is there more than the pages need that have changed since.
  for (let op = 0; op < 5; op += 1) load.endOp();
  expect(load.allocated.slice(before)).toEqual([]);
});
