/** Completes a page block in the grid's next staging block. Checkpoints and early writes make the same kind of block. */
import { pageSize } from "../../core/limits.ts";
import {
  BlockType,
  blockHeaderWords,
  blockWords,
  directoryAt,
  headerBytes,
  pageWords,
} from "../format.ts";
import type { Grid } from "../grid/grid.ts";

/** Records in the directory of the block at words[wordAt …) which page a unit holds. */
export function nameUnit(
  words: Uint32Array,
  wordAt: number,
  unit: number,
  table: number,
  page: number,
): void {
  if (unit === 1) words.fill(0, wordAt + blockHeaderWords, wordAt + pageWords);
  words[wordAt + directoryAt(unit)] = table;
  words[wordAt + directoryAt(unit) + 1] = page;
}

/** Seals the block. Its units 1 to `count` are filled and named. */
export function sealPages(grid: Grid, address: number, op: number, count: number): void {
  const { staging } = grid;
  const wordAt = grid.nextStaging();
  const table = staging.words[wordAt + directoryAt(1)]!;
  const page = staging.words[wordAt + directoryAt(1) + 1]!;
  const length = (count + 1) * pageSize - headerBytes;
  staging.words.fill(0, wordAt + (count + 1) * pageWords, wordAt + blockWords);
  grid.seals.seal(staging, wordAt, address, BlockType.pages, table, op, page, count, length);
}
