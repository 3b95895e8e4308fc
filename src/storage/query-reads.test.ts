// @module-tag quick
import { expect, test } from "vitest";
import { allocateWords, RunLayout } from "../../test/storage/run-layout.ts";
import { queriesRunningMax } from "../core/limits.ts";
import { partSize } from "./format.ts";
import { BlockCache } from "./grid/block-cache.ts";
import { cachedReadsMax } from "./grid/cached-reader.ts";
import { PartChecksums } from "./grid/part-checksums.ts";
import { partsMin } from "./grid/part-reader.ts";
import { QueryReads, queryReadsMax } from "./query-reads.ts";
import { positionZero } from "./runs/cut-position.ts";
import { noRow, unread } from "./runs/index-cursor.ts";
import { IndexId } from "./runs/options.ts";

const [runs, runRows, keys] = [18, 16, 4];

test.each([
  ["whole blocks", IndexId.userData128, [0, 0, 0]],
  ["parts", IndexId.userData64, [0]],
])("all queries read %s at once, in pairs the same, with the smallest caches", (_, id, upper) => {
  const layout = new RunLayout(1, 5);
  const { file, grid, builder } = layout;
  const index = layout.index(id);
  const keyOf = (row: number): number[] => [1 + (row % keys), ...upper];
  const all = Array.from({ length: runs * runRows }, (_, row) => row);
  const cut = (transfers: number) => ({ ...positionZero, transfers });
  for (let first = 0; first < all.length; first += runRows) {
    const entries = all.slice(first, first + runRows).map((row) => ({ row, key: keyOf(row) }));
    layout.addRun(index, 0, cut(first), cut(first + runRows), entries);
  }
  layout.write();
  const caches = {
    blocks: new BlockCache(file, 0, cachedReadsMax + queryReadsMax),
    parts: new BlockCache(file, 0, partsMin, partSize),
    rows: new BlockCache(file, 0, 8, 128),
    checksums: new PartChecksums(0, allocateWords),
  };
  const reads = new QueryReads(grid, caches, builder, (block) => expect.fail(block.reason));
  let walking = queriesRunningMax;
  const found = Array.from({ length: queriesRunningMax }, (_, query) => {
    const rows: number[] = [];
    const cursor = reads.createReader().createCursor();
    cursor.open(index, Uint32Array.from(keyOf(query)), 0, true, 0);
    const next = (): number => cursor.seek((rows.at(-1) ?? -1) + 1);
    const walk = (): void => {
      for (let row = next(); row !== noRow; row = next()) {
        if (row !== unread) rows.push(row);
        else if (!cursor.read(walk)) return;
      }
      walking -= 1;
    };
    walk();
    return rows;
  });
  expect(walking).toBe(queriesRunningMax);
  file.until(() => {
    expect(caches.blocks.unpinned, "slots left for an op").toBeGreaterThanOrEqual(cachedReadsMax);
    return walking === 0;
  });
  expect(found).toEqual(found.map((_, query) => all.filter((row) => row % keys === query % keys)));
  expect(caches.blocks.unpinned).toBe(caches.blocks.slots);
});
