// @module-tag quick
/** Sizes of tables and indexes, from what the storage counts. */
import { expect, test } from "vitest";
import { blockSize } from "../../core/limits.ts";
import {
  appendTableFormats,
  blockHeaderWords,
  blockLayout,
  pagedTableFormats,
} from "../../storage/format.ts";
import type { StorageSummary } from "../../storage/options.ts";
import { DataFileLayout, developmentPreset } from "../../wal/data-file.ts";
import { type FileRoom, fileRoom, type SizedFile } from "./file-room.ts";
import { tablesView } from "./tables.ts";

/** 1,500 transfers: two blocks of 510, and a third with the rest. */
const rows: Readonly<Record<string, [rows: number, blocks: number]>> = {
  accounts: [33, 0],
  "pending status": [1500, 0],
  transfers: [1500, 2],
  balances: [1020, 2],
};

function summary(changes: Partial<StorageSummary> = {}): StorageSummary {
  return {
    checkpointOp: 479,
    blocksMax: 1000,
    blocksHigh: 30,
    blocksAcquired: 24,
    blocksReleased: 4,
    pageBlocks: 1,
    pagesLive: 3,
    pagesMoved: 0,
    pageCopies: 0,
    pageCopiesMax: 0,
    pagesInMemory: 3,
    pagesEvicted: 0,
    pagesFetched: 0,
    cacheHits: 0,
    cacheMisses: 0,
    blocksWritten: 0,
    blocksRepaired: 0,
    tables: [...pagedTableFormats, ...appendTableFormats].map(({ name }) => {
      const [count, blocks] = rows[name] ?? [0, 0];
      return { name, rows: count, blocks };
    }),
    indexes: [{ name: "transfer ids", entries: 1400, runs: 2, merges: 1, blocks: 6 }],
    ...changes,
  };
}

const layout = new DataFileLayout({
  ...developmentPreset,
  cluster: new Uint32Array([7, 0, 0, 0]),
  replica: 0,
  replicaCount: 1,
});

/** A file of so many blocks. Since the checkpoint, `newer` were written; older ones lie behind them. */
function room(checkpoint: StorageSummary, blocks: number, newer: number): FileRoom {
  const { word } = blockLayout;
  const file: SizedFile = {
    sizeBytes: layout.fileSize(blocks),
    diskBytes: layout.fileSize(blocks) + 4096,
    read(target, length, fileAt) {
      const address = (fileAt - layout.gridAt) / blockSize + 1;
      const header = new Uint32Array(blockHeaderWords);
      header[word.address] = address;
      header[word.op] = checkpoint.checkpointOp;
      if (address <= checkpoint.blocksHigh + newer) header[word.op]! += 1;
      header[word.cluster] = 7;
      target.set(new Uint8Array(header.buffer, 0, length));
      return true;
    },
  };
  return fileRoom(file, layout, checkpoint);
}

test("zones and blocks add up to the size of the file", () => {
  for (const [blocks, newer] of [
    [30, 0],
    [31, 0],
    [31, 1],
    [64, 21],
    [64, 34],
  ] as const) {
    const { total, onDisk, ...parts } = room(summary(), blocks, newer);
    expect(parts).toMatchObject({
      journal: 64 * (2 ** 20 + 256),
      replies: 64 * 2 ** 18,
      inUse: 20 * blockSize,
      free: 10 * blockSize,
      sinceCheckpoint: newer * blockSize,
      reserved: (blocks - 30 - newer) * blockSize,
    });
    expect(total).toBe(layout.fileSize(blocks));
    expect(Object.values(parts).reduce((sum, bytes) => sum + bytes, 0)).toBe(total);
    expect(onDisk).toBe(total + 4096);
  }
});

test("every block in use is of a table, of an index, or of the rest", () => {
  const { json, text } = tablesView({ digest: "", summary: summary() }, room(summary(), 100, 40));
  const tables = [
    { name: "accounts", rows: 33, pages: 2, blocks: null, bytes: 8192 },
    { name: "pending status", rows: 1500, pages: 1, blocks: null, bytes: 4096 },
    { name: "book accounts", rows: 0, pages: 0, blocks: null, bytes: 0 },
    { name: "group members", rows: 0, pages: 0, blocks: null, bytes: 0 },
    { name: "transfers", rows: 1500, pages: null, blocks: 3, bytes: 3 * blockSize },
    { name: "balances", rows: 1020, pages: null, blocks: 2, bytes: 2 * blockSize },
    { name: "expiries", rows: 0, pages: null, blocks: 0, bytes: 0 },
  ];
  const indexes = [
    { name: "transfer ids", entries: 1400, runs: 2, merges: 1, blocks: 6, bytes: 6 * blockSize },
  ];
  expect(json).toMatchObject({
    checkpointOp: 479,
    indexes,
    bytesInUse: 20 * blockSize,
    bytesOther: 20 * blockSize - 8192 - 4096 - 11 * blockSize,
    bytesPerTransfer: (20 * blockSize) / 1500,
  });
  expect((json as { tables: unknown[] }).tables.slice(0, tables.length)).toEqual(tables);
  expect(text).toMatch(/^transfers +1,500 +3 +192 KiB$/m);
  expect(text).toMatch(/^accounts +33 +2 +8 KiB$/m);
  expect(text).toMatch(/^transfer ids +1,400 +2 +1 +6 +384 KiB$/m);
  expect(text).toMatch(/^in use +1 MiB, 874 bytes per transfer$/m);
  expect(text).toMatch(/^journal +64 MiB$/m);
  expect(text).toMatch(/^written since the checkpoint +3 MiB$/m);
  expect(text).toMatch(/^total file size +86 MiB$/m);
});

test("without transfers there are no bytes per transfer", () => {
  const tables = summary().tables.map((table) => ({ ...table, rows: 0, blocks: 0 }));
  const empty = summary({
    tables,
    indexes: [],
    blocksHigh: 0,
    blocksAcquired: 0,
    blocksReleased: 0,
  });
  const { json, text } = tablesView({ digest: null, summary: empty }, room(empty, 0, 0));
  expect(json).toMatchObject({ bytesInUse: 0, bytesOther: 0, bytesPerTransfer: null });
  expect(text).toMatch(/^in use +0 KiB$/m);
});
