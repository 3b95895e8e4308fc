/** A checkpoint that moves to another cluster id passes the integrity check, also where its lists take several blocks. */
import { afterEach, expect, test, vi } from "vitest";
import { walkCheckpoint } from "../../src/backup/checkpoint-walk.ts";
import { moveCheckpoint } from "../../src/backup/move-checkpoint.ts";
import { OfflineFile } from "../../src/backup/offline-file.ts";
import { blockSize, pageSize } from "../../src/core/limits.ts";
import { checkDerived } from "../../src/server/at-rest/derived/check.ts";
import { FileIoAtRest } from "../../src/server/at-rest/file-at-rest.ts";
import { checkGrid } from "../../src/server/at-rest/grid.ts";
import { encodeRoot } from "../../src/storage/checkpoint/root.ts";
import { indexRefs, rootWords } from "../../src/storage/format.ts";
import { blockFilters, runConstantsDefault } from "../../src/storage/runs/options.ts";
import type { Run } from "../../src/storage/runs/run.ts";
import { pageIndexRefs } from "../../src/storage/tables/page-refs.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { scratchMemory } from "../../src/wal/headers.ts";
import type { SuperblockContent } from "../../src/wal/inspect.ts";
import { checkpointLayout } from "../../src/wal/superblock-layout.ts";
import { times } from "../books/items.ts";
import { EngineStore } from "../ledger/engine-store.ts";
import { StoreHarness } from "../ledger/harness.ts";
import { MachineClient } from "../ledger/machine-client.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { clusterId } from "../storage/world.ts";
import { smallFormat } from "../wal/harness.ts";

afterEach(() => vi.restoreAllMocks());

const runs = { barOps: 2, cutRows: 20, blockEntriesShort: 20, blockEntriesLong: 3 };
const to = new DataFileLayout({ ...smallFormat, barOps: 4, cluster: Uint32Array.of(9, 0, 0, 0) });

const readerOf = (peek: (at: number, length: number) => Uint8Array) => ({
  sizeBytes: 2 ** 40,
  writableFd: null,
  close() {},
  read(target: Uint8Array, length: number, at: number) {
    target.set(peek(at, length));
    return true;
  },
});

/**
 * Moves the checkpoint that the store has just opened, and verifies all blocks. The store must then open it again.
 * @param taken - The free set pretends that so many blocks are in use.
 */
async function move({ engine, file: old }: EngineStore, taken = 0) {
  const { state, grid } = engine;
  const from = new DataFileLayout({ ...smallFormat, barOps: runs.barOps, cluster: clusterId });
  from.blockAt = (address) => grid.fileOffset(address);
  const io = new FileIoAtRest(readerOf((at, length) => old.peek(at, length)));
  const written = new Map<number, Uint8Array>();
  await moveCheckpoint({
    state,
    blocks: grid.freeSet.acquiredCount - grid.freeSet.releasedCount - taken,
    source: new OfflineFile("old", io, 0),
    from,
    target: { write: (bytes, at) => void written.set(at, bytes.slice()) },
    to,
    onProgress() {},
  });
  const storageRoot = new Uint32Array(rootWords);
  encodeRoot(state, storageRoot, 0);
  const file = readerOf((at, length) => {
    const inBlock = (at - to.gridAt) % blockSize;
    return written.get(at - inBlock)!.subarray(inBlock, inBlock + length);
  });
  const superblock = { storageRoot } as SuperblockContent;
  expect(await checkGrid(file, to, superblock, () => {})).toMatchObject({
    damaged: [],
    problems: taken === 0 ? [] : [`${taken} blocks are in use, but nothing refers to them`],
    blocksInUse: written.size + taken,
  });
  return { file, layout: to, superblock, written };
}

test("every id is found, in runs with several blocks of filters and in the middle of a merge", async () => {
  const harness = new StoreHarness(new EngineStore(1, runs));
  const client = new MachineClient(harness);
  client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const ids = () => [...harness.store.engine.indexes.ids.runs()];
  const isHalfWritten = () =>
    ids().some(
      (run) => !run.complete && run.blocks > blockFilters && run.blocks % blockFilters > 0,
    );
  let count = 0;
  while (!isHalfWritten() || !ids().some((run) => run.complete && run.filterRefs.length > 2)) {
    expect(count).toBeLessThan(2000);
    // Scattered, so that every run has candidates for every id.
    const nextId = () => BigInt.asUintN(64, BigInt(++count) * 0x9e37_79b9_7f4a_7c15n);
    client.createTransfers(times(10, () => makeTransfer(nextId(), 1n, 2n, 1n)));
    while (harness.store.op % 4 !== 0) harness.endOp();
  }
  harness.restart();
  expect(isHalfWritten()).toBe(true);
  const report = await checkDerived(await move(harness.store), ["ids"], () => {});
  expect(report).toMatchObject({ ids: { ids: count + 2, faults: [] } });
});

test.each([
  ["at low addresses", 0],
  ["beyond 8 TiB", 2 ** 27],
])("plain and packed runs move, and a backup finds each block once, %s", async (_, taken) => {
  const sizes = { cacheBytes: 0, opRowsMax: 1000, gridBlocksMax: taken + 20_000 };
  const harness = new StoreHarness(new EngineStore(1, runs, undefined, sizes));
  const { store } = harness;
  const client = new MachineClient(harness);
  const idRuns = () => [...store.engine.indexes.ids.runs()];
  const isPlain = (run: Run) => run.blocks > 1 && run.sheetsEnd(0) === 1;
  // Some of its sheets have their filters in a block, and others of the same block of the grid do not.
  const isHalfWritten = (run: Run) => {
    const filtered = run.filterRefs.length * blockFilters;
    return filtered > 0 && filtered < run.blocks && run.firstSheet(filtered) < filtered;
  };
  let count = 0;
  const addTransfers = () => {
    const nextId = () => BigInt.asUintN(64, BigInt(++count) * 0x9e37_79b9_7f4a_7c15n);
    client.createTransfers(times(10, () => makeTransfer(nextId(), 1n, 2n, 1n)));
  };
  // Each checkpoint writes the large free set, so only the last one is made.
  store.skipsCheckpoints = true;
  const words = taken / 32;
  const sets = new Uint32Array(2 * words).fill(0xffff_ffff, 0, words);
  expect(store.engine.grid.freeSet.decode(sets, 0, words)).toBe(true);
  harness.raise(8);
  client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  while (!idRuns().some((run) => run.complete && run.level === 1)) addTransfers();
  harness.raise(9);
  while (!idRuns().some(isHalfWritten) || store.op % 4 !== 3) {
    expect(count).toBeLessThan(2000);
    addTransfers();
  }
  store.skipsCheckpoints = false;
  harness.restart();
  expect(idRuns().some(isPlain) && idRuns().some(isHalfWritten)).toBe(true);
  expect(idRuns().some((run) => run.complete && run.sheetsEnd(0) > 1)).toBe(true);

  const moved = await move(store, taken);
  const report = await checkDerived(moved, ["ids"], () => {});
  expect(report).toMatchObject({ ids: { ids: count + 2, faults: [] } });

  // A backup knows only a server's constants.
  for (const name of ["cutRows", "blockEntriesShort", "blockEntriesLong"] as const)
    vi.spyOn(runConstantsDefault, name, "get").mockReturnValue(runs[name]);
  const state = scratchMemory(blockSize);
  state.words.set(moved.superblock.storageRoot, checkpointLayout.word.storageRoot);
  const offsets: number[] = [];
  const failure = await walkCheckpoint(to.options, state, {
    roundMax: 16,
    async fetch(reads) {
      for (const { address, target } of reads) target.set(moved.written.get(to.blockAt(address))!);
      return null;
    },
    wants({ ref }) {
      offsets.push(to.blockAt(ref[0]!));
      return true;
    },
  });
  expect(failure).toBeNull();
  expect(offsets.sort()).toEqual([...moved.written.keys()].sort());
  expect(Math.min(...offsets)).toBeGreaterThan(taken * blockSize);
});

test("the index of a table and that of its pages may take several blocks", async () => {
  const opRowsMax = 2 ** 15;
  const store = new EngineStore(1, runs, undefined, { cacheBytes: 0, opRowsMax });
  new StoreHarness(store).raise();
  const { balances, pendingStatus } = store.engine;
  pendingStatus.appendZeros(pageIndexRefs(store.settings.level) * pageSize + 1);
  // Rows of zeros take an eighth of their size.
  while (balances.count <= (indexRefs + 8) * balances.rowsPerSheet) {
    for (let left = opRowsMax; left > 0;) {
      const count = balances.appendRun(left);
      balances.tailWords.fill(0, balances.tailAt, balances.tailAt + count * balances.rowWords);
      left -= count;
    }
    store.endOp();
  }
  store.reopen();
  const { append, paged } = store.engine.state;
  expect([append[1]!.indexRefs.length, paged[1]!.indexRefs.length]).toEqual([2, 2]);
  await move(store);
});
