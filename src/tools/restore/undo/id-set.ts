/** What an undo removes: 128-bit ids in their wire form, and entries. Asking for another id almost never allocates. */

import { readU64 } from "../../../backup/prepares.ts";
import type { Movements } from "../../../protocol/books/entry.ts";
import { textAt } from "../../../protocol/books/words.ts";

const filterBitsLog2 = 26;

export function readU128(words: Uint32Array, at: number): bigint {
  return (readU64(words, at + 2) << 64n) | readU64(words, at);
}

/** A string, because a Set hashes only the low 64 bits of a bigint. */
export function idKey(words: Uint32Array, at: number): string {
  return Buffer.from(words.buffer, words.byteOffset + 4 * at, 16).toString("latin1");
}

function bitOf(words: Uint32Array, at: number): number {
  let hash = 0;
  for (let word = at; word < at + 4; word += 1) hash = Math.imul(hash ^ words[word]!, 0x9e37_79b1);
  return hash >>> (32 - filterBitsLog2);
}

/** The name of a book has no space. */
export const entryId = (book: string, key: string): string => `${book} ${key}`;

export function entryOfId(id: string): { book: string; key: string } {
  const end = id.indexOf(" ");
  return { book: id.slice(0, end), key: id.slice(end + 1) };
}

export function entryText({ book, key }: { book?: string; key?: string }): string {
  return `entry ${JSON.stringify(key)} of book ${book}`;
}

/** A line of a list whose entry only the ledger can tell (find-entries.ts). */
export interface LooseKey {
  readonly book: string | undefined;
  /** The key as written, and what else it may stand for. */
  readonly spellings: readonly string[];
}

export class IdSet {
  /** The `entryId`s of entries. They count in `size`. */
  readonly entries = new Set<string>();
  /** By book and key as written. They count in `size`, and an undo first moves them to `entries`. */
  readonly looseKeys = new Map<string, LooseKey>();
  private readonly keys = new Set<string>();
  private readonly filter = new Uint8Array(2 ** filterBitsLog2 / 8);
  private readonly halves = new BigUint64Array(2);
  private readonly words = new Uint32Array(this.halves.buffer);

  get size(): number {
    return this.keys.size + this.entries.size + this.looseKeys.size;
  }

  add(id: bigint): void {
    this.halves.set([id, id >> 64n]);
    const bit = bitOf(this.words, 0);
    this.filter[bit >>> 3]! |= 1 << (bit & 7);
    this.keys.add(idKey(this.words, 0));
  }

  has(words: Uint32Array, at: number): boolean {
    const bit = bitOf(words, at);
    return (this.filter[bit >>> 3]! & (1 << (bit & 7))) !== 0 && this.keys.has(idKey(words, at));
  }

  pages(idsMax: number): Generator<Uint32Array> {
    return pagesOf(this.keys, idsMax);
  }
}

/** The ids of these `idKey`s back to back, in their order. Each page is valid until the next. */
export function* pagesOf(keys: Iterable<string>, idsMax: number): Generator<Uint32Array> {
  const words = new Uint32Array(4 * idsMax);
  const bytes = Buffer.from(words.buffer);
  let size = 0;
  for (const key of keys) {
    size += bytes.write(key, size, "latin1");
    if (size < bytes.length) continue;
    yield words;
    size = 0;
  }
  if (size > 0) yield words.subarray(0, size / 4);
}

export const accountId = (book: string, currency: number, name: string): string =>
  JSON.stringify([book, currency, name]);

/** With `parts`, that of a branch above the account. */
export function accountIdAt(
  book: string,
  moves: Movements,
  account: number,
  parts?: number,
): string {
  const name = textAt(moves.memory, moves.nameAt(account));
  return accountId(book, moves.currency(account), name.split(":", parts).join(":"));
}
