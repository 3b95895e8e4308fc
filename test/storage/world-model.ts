/** The model that world.ts compares the storage engine with. The content of a row follows from one number. */
import { assert } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { PagedTable } from "../../src/storage/tables/paged-table.ts";
import type { IndexedRows } from "./index-model.ts";

/** Rows as the numbers that their content is computed from. */
export class Model {
  readonly append: number[][] = [[], [], [], []];
  readonly paged: number[][] = [[], []];

  get indexed(): IndexedRows {
    return {
      transfers: this.append[0]!,
      usedUpIds: this.append[3]!,
      accounts: this.paged[0]!.length,
    };
  }

  copy(): Model {
    const copy = new Model();
    for (const [index, rows] of this.append.entries()) copy.append[index] = rows.slice();
    for (const [index, rows] of this.paged.entries()) copy.paged[index] = rows.slice();
    return copy;
  }
}

export interface Checkpoint {
  readonly op: number;
  readonly root: Uint32Array;
  readonly model: Model;
  readonly trailers: readonly Uint8Array[];
  /** File offsets of all blocks that it needs. */
  readonly offsets: ReadonlySet<number>;
}

const range = (first: number, end: number): number[] =>
  Array.from({ length: end - first }, (_, at) => first + at);

/** The words that are not zero in a sparse row. So many sheets of each share a block: 1, 8, 8, 4, 3, 2 and 1. */
export const rowShapes: readonly (readonly number[])[] = [
  range(0, 32),
  [],
  [0, 12, 20, 31],
  [0, 1, 4, 12, 13, 20, 28, 31],
  [0, ...range(23, 32)],
  range(0, 16),
  range(16, 32),
];

/** A salt holds its row's shape above its lowest word. */
export function shapedSalt(random: Prng, shape: number): number {
  return shape * 2 ** 32 + random.u32();
}

/** Word `word` of a row whose number is `salt`. */
export function content(salt: number, word: number): number {
  if (salt >= 2 ** 32 && !rowShapes[Math.floor(salt / 2 ** 32)]!.includes(word)) return 0;
  return (Math.imul(salt ^ 0x5bd1_e995, word + 0x9e37) ^ (salt + word)) >>> 0;
}

export function pagedByte(salt: number, byte: number): number {
  return salt === 0 ? 0 : (content(salt, byte >>> 2) >>> (8 * (byte & 3))) & 0xff;
}

export function checkPagedRow(table: PagedTable, row: number, salt: number): void {
  const bytes = table.slabBytes[row >>> table.slabShift]!;
  const at = (row & (2 ** table.slabShift - 1)) * table.rowSize;
  for (let byte = 0; byte < table.rowSize; byte += 1) {
    assert(bytes[at + byte] === pagedByte(salt, byte), `${table.name} row ${row} is as written`);
  }
}

export function checkRow(
  words: Uint32Array,
  at: number,
  length: number,
  salt: number,
  what: string,
): void {
  for (let word = 0; word < length; word += 1) {
    assert(words[at + word] === content(salt, word), `a row of ${what} is as written`);
  }
}
