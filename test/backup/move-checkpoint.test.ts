/** A checkpoint that moves to another cluster id passes the integrity check, also where its lists take several blocks. */
import { expect, test } from "vitest";
import { moveCheckpoint } from "../../src/backup/move-checkpoint.ts";
import { OfflineFile } from "../../src/backup/offline-file.ts";
import { blockSize, pageSize } from "../../src/core/limits.ts";
import { checkDerived } from "../../src/server/at-rest/derived/check.ts";
import { FileIoAtRest } from "../../src/server/at-rest/file-at-rest.ts";
import { checkGrid } from "../../src/server/at-rest/grid.ts";
import { encodeRoot } from "../../src/storage/checkpoint/root.ts";
import { indexRefs, rootWords } from "../../src/storage/format.ts";
import { blockFilters } from "../../src/storage/runs/options.ts";
import { pageIndexRefs } from "../../src/storage/tables/page-refs.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import type { SuperblockContent } from "../../src/wal/inspect.ts";
import { times } from "../books/items.ts";
import { EngineStore } from "../ledger/engine-store.ts";
import { StoreHarness } from "../ledger/harness.ts";
import { MachineClient } from "../ledger/machine-client.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { clusterId } from "../storage/world.ts";
import { smallFormat } from "../wal/harness.ts";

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

/** Moves the checkpoint that the store has just opened, and verifies all blocks. The store must then open it again. */
async function move({ engine, file: old }: EngineStore) {
  const { state, grid } = engine;
  const from = new DataFileLayout({ ...smallFormat, barOps: runs.barOps, cluster: clusterId });
  from.blockAt = (address) => grid.fileOffset(address);
  const io = new FileIoAtRest(readerOf((at, length) => old.peek(at, length)));
  const written = new Map<number, Uint8Array>();
  await moveCheckpoint({
    state,
    blocks: grid.freeSet.acquiredCount - grid.freeSet.releasedCount,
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
    problems: [],
    blocksInUse: written.size,
  });
  return { file, layout: to, superblock };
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

test("the index of a table and that of its pages may take several blocks", async () => {
  const opRowsMax = 2 ** 15;
  const store = new EngineStore(1, runs, undefined, { cacheBytes: 0, opRowsMax });
  new StoreHarness(store).raise();
  const { balances, pendingStatus } = store.engine;
  pendingStatus.appendZeros(pageIndexRefs(store.settings.level) * pageSize + 1);
  // Rows of zeros take an eighth of their size.
  while (balances.count <= (indexRefs + 8) * balances.rowsPerSheet) {
    for (let left = opRowsMax; left > 0; ) {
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
