/**
 * The mutable table of books: one row for each name and currency in use. Its totals lie in a plain account. The row has
 * all else that an entry needs, so an ordinary entry reads no record.
 *
 * A row's key is its name's with the currency added to word 0. Its limits are a copy: its own from its settings, and
 * otherwise those of the chart as of `chartVersion`.
 *
 * From level 8, the table also has the sums of branches (shared/sums.ts) and parent rows (parents.ts).
 * Only their keys tell them from accounts.
 */
import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import { defineLayout } from "../../core/layout.ts";
import { u64ReadNumber, u128Copy, wordRange } from "../../core/u128.ts";
import { limitsBranch } from "../../protocol/books/branch-settings.ts";
import { type Limits, limitIn, type StoredSettings } from "../../protocol/books/chart.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { AccountSearch } from "../account-search.ts";
import type { Recycler } from "../indexes/recycler.ts";
import { RowPlaces } from "../indexes/row-places.ts";
import type { PagedTable } from "../store.ts";
import { writeLimit } from "./amounts.ts";
import type { Book } from "./directory.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { Domain, keyWords } from "./keys.ts";

/** `posting` and `tree` are a row plus one, or 0. */
export const bookAccountLayout = defineLayout("BookAccount", 128, [
  ["key", 16],
  ["plainRow", 8],
  /** The newest posting, and its time. */
  ["posting", 8],
  ["version", 8],
  /** The newest node of day-tree.ts. */
  ["tree", 8],
  ["min", 16],
  ["max", 16],
  ["flags", 4],
  ["type", 4],
  ["currency", 4],
  ["chartVersion", 4],
  /** The latest effective day of a posted line. */
  ["lastDay", 4],
  /** See frozen-branches.ts: the book's count when the account last looked, and the length of the frozen name or 0. */
  ["freezes", 4],
  ["frozenBytes", 4],
  /** The rows of its sums plus one, the narrowest first: the lower word of each, then a word with their fifth bytes. */
  ["sums", 20],
]);
export const bookAccountWords = bookAccountLayout.size / 4;
const field = bookAccountLayout.word;

/** With `limitsBranch`, its own limits also bind its branch. For `summed`, see shared/name-sums.ts. */
export const BookAccountFlag = {
  ownMin: 1,
  ownMax: 2,
  frozen: 4,
  limitsBranch: 8,
  summed: 16,
} as const;
const { ownMin, ownMax, frozen, summed } = BookAccountFlag;

/** A further flag: the name above the account that has so many parts limits its branch. */
export const limitedAt = (depth: number): number => 256 << depth;
export const limitedAbove = limitedAt(bookLimits.nameDepth) - limitedAt(1);

const { sharedDepths } = bookLimits;
assert(sharedDepths === 4, "one word has the upper bytes of all sums");

export const isAccountKey = (words: Uint32Array, at: number): boolean =>
  (words[at + 1]! & Domain.sum) === Domain.name;

/** The row of a sum that the account at words[at] has joined, or `none`. Free slots come last. */
export function sumOf(words: Uint32Array, at: number, slot: number): number {
  const upper = (words[at + field.sums + sharedDepths]! >>> (8 * slot)) & 0xff;
  return upper * wordRange + words[at + field.sums + slot]! - 1;
}

export function pointAtSum(words: Uint32Array, at: number, slot: number, row: number): void {
  const upperAt = at + field.sums + sharedDepths;
  const upper = Math.floor((row + 1) / wordRange);
  words[at + field.sums + slot] = row + 1;
  words[upperAt] = (words[upperAt]! & ~(0xff << (8 * slot))) | (upper << (8 * slot));
}

export function writeAccountKey(
  target: Uint32Array,
  at: number,
  nameKey: Uint32Array,
  currency: number,
): void {
  u128Copy(target, at, nameKey, 0);
  target[at] = nameKey[0]! + currency;
}

/** The reverse: writes the name's key, from that of its account at keys[at]. */
export function writeNameKey(
  target: Uint32Array,
  keys: Uint32Array,
  at: number,
  currency: number,
): Uint32Array {
  u128Copy(target, 0, keys, at);
  target[0] = keys[at]! - currency;
  return target;
}

/** Writes those limits of the row at words[at] that `which` names. Returns the ones that `limits` has. */
function writeLimits(
  words: Uint32Array,
  at: number,
  book: Book,
  limits: Limits,
  which: number,
): number {
  const currency = book.rules.currencies[words[at + field.currency]!]!;
  const decimals = book.rules.chart.currencies[currency]!;
  const min = limitIn(limits.min, currency);
  const max = limitIn(limits.max, currency);
  if ((which & ownMin) !== 0) writeLimit(words, at + field.min, min, decimals, true);
  if ((which & ownMax) !== 0) writeLimit(words, at + field.max, max, decimals, false);
  return (min === null ? 0 : ownMin) | (max === null ? 0 : ownMax);
}

export function applyRule(words: Uint32Array, at: number, book: Book, rule: Limits): void {
  writeLimits(words, at, book, rule, ~words[at + field.flags]!);
  words[at + field.chartVersion] = book.chartVersion;
}

/** The next entry applies the rule to what the settings leave open. */
export function applySettings(
  words: Uint32Array,
  at: number,
  book: Book,
  settings: StoredSettings,
): void {
  const own = writeLimits(words, at, book, settings, ownMin | ownMax);
  words[at + field.flags] =
    (words[at + field.flags]! & (summed | limitedAbove)) |
    own |
    (settings.frozen === true ? frozen : 0) |
    (limitsBranch(settings) ? BookAccountFlag.limitsBranch : 0);
  words[at + field.chartVersion] = 0;
}

export class BookAccounts {
  readonly table: PagedTable;
  readonly search: AccountSearch;
  private readonly places: RowPlaces;

  constructor(
    private readonly disk: Disk,
    seed: number,
    memory: Recycler,
    keysMax: number,
  ) {
    const { accounts, accountKeys } = disk.books;
    const bring = (onDone: () => void): boolean => disk.store.bring(onDone);
    const store = { accounts, accountIndexes: accountKeys, bring };
    this.table = accounts;
    this.search = new AccountSearch(store, seed, 15, memory, keysMax);
    this.places = new RowPlaces(accounts.slabShift);
  }

  words(row: number): Uint32Array {
    return this.table.slabWords[this.places.slab(row)]!;
  }

  at(row: number): number {
    return this.places.index(row) * bookAccountWords;
  }

  /** A field of two words. */
  wide(row: number, word: number): number {
    return u64ReadNumber(this.words(row), this.at(row) + word);
  }

  /** Loads the accounts with the keys number `first` to `end` that exist, and their parts. Keys may be those of the other rows. */
  *load(keys: Uint32Array, first: number, end: number): Work {
    const { search, table, disk } = this;
    const plain = disk.state.accounts;
    if (search.complete && table.complete && plain.complete) return;
    for (let index = first; index < end; index += 1) search.want(keys, index * keyWords);
    while (!search.bring(disk.onRead)) yield;
    for (let index = first; index < end; index += 1) {
      const row = this.find(keys, index * keyWords);
      if (row !== none && isAccountKey(keys, index * keyWords)) this.wantParts(row);
    }
    yield* disk.bring();
  }

  /** Requests the other rows that an entry on this account changes: its plain account and its sums. */
  wantParts(row: number): void {
    this.disk.state.accounts.want(this.wide(row, field.plainRow));
    for (let slot = 0; slot < sharedDepths; slot += 1) {
      const sum = sumOf(this.words(row), this.at(row), slot);
      if (sum === none) break;
      this.table.want(sum);
    }
  }

  /** After `load` in the same request: the row, or `none`. */
  find(key: Uint32Array, at: number): number {
    return this.search.table.findRow(key, at);
  }

  /** Adds the row at source[at]. */
  append(source: Uint32Array, at: number): number {
    assert(this.find(source, at) === none, "an account is opened once");
    const row = this.table.append();
    this.write(row, source, at);
    this.search.insert(this.search.table.hash(source, at), source, at, row);
    this.disk.books.accountKeys.ids.addLong(row, source, at);
    return row;
  }

  write(row: number, source: Uint32Array, at: number): void {
    this.table.touch(row);
    copyWords(this.words(row), this.at(row), source, at, bookAccountWords);
  }

  addFlags(row: number, flags: number): void {
    this.table.touch(row);
    this.words(row)[this.at(row) + field.flags]! |= flags;
  }

  /** At a start: adds the keys that memory holds. */
  *rebuild(): Work {
    const { table, search, disk } = this;
    const { accountKeys } = disk.books;
    for (let row = search.reset(); row < table.count; disk.store.release()) {
      const end = Math.min(table.count, row + roomMax);
      table.wantRange(row, end);
      yield* disk.bring();
      for (; row < end; row += 1) {
        search.restore(this.words(row), this.at(row), row);
        if (row >= accountKeys.covered) accountKeys.ids.addLong(row, this.words(row), this.at(row));
      }
    }
  }
}
