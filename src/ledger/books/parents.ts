/**
 * Knows that no account is below a name, without a search. A search reads a part of every run of an index that grows with
 * the entries, and usually finds nothing.
 *
 * From level 8, each name that has an account below it gets a *parent row* in the table of book accounts, for that currency.
 * The row has only its key. Showing that a key is absent takes no read, and no memory beyond that table's caches.
 *
 * The rows follow the accounts from behind, as the totals do (totals/upkeep.ts), so they take no room from an entry. The same
 * pass covers the accounts from before the raise. One more row stores how far it is.
 *
 * Invariants:
 * - Each account before `next` has all its parent rows.
 * - Every answer follows from the log alone. A search may meet other names with the same term, which costs work, so replicas
 *   must agree on when they search.
 */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy } from "../../core/u128.ts";
import { colon } from "../../protocol/books/entry.ts";
import { bookLimits, recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import type { Words } from "../../protocol/books/words.ts";
import {
  bookAccountLayout,
  bookAccountWords,
  isAccountKey,
  writeAccountKey,
} from "./book-accounts.ts";
import { none, type Work } from "./disk.ts";
import { Domain, keyWords, type TextHash } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { chunkRecords } from "./records.ts";

const field = bookAccountLayout.word;
/** A parent's key is that of its name's sum in a currency that no chart has. */
const parentCurrencies = 1024;
export const parentsMax = bookLimits.nameDepth - 1;
const positionKey = Uint32Array.of(0, Domain.sum, 0, 0);
/** In the row with that key. */
const nextWord = keyWords;
assert(parentCurrencies >= bookLimits.currencies, "no sum has the key of a parent");

/** For the name of the account with the key at accountKey[from]. */
export function writeParentKey(
  target: Uint32Array,
  at: number,
  accountKey: Uint32Array,
  from: number,
): void {
  u128Copy(target, at, accountKey, from);
  target[at]! += parentCurrencies;
  target[at + 1]! |= Domain.sum;
}

/** For all names above the one in the record at memory.words[at]. They follow so many keys. Returns the new number of keys. */
export function writeParentKeys(
  keys: Uint32Array,
  count: number,
  hash: TextHash,
  memory: Words,
  at: number,
  currency: number,
): number {
  const book = memory.words[at + recordLayout.word.book]!;
  const nameAt = at + recordHeadWords;
  let to = count * keyWords;
  for (let length = 1; length < memory.words[nameAt]!; length += 1) {
    if (memory.bytes[4 * nameAt + 4 + length] !== colon) continue;
    writeAccountKey(keys, to, hash.of(book, Domain.name, memory, nameAt, length), currency);
    writeParentKey(keys, to, keys, to);
    to += keyWords;
  }
  return to / keyWords;
}

/** If the row at words[at] is the position, the row before which all accounts have their parent rows. Otherwise `none`. */
export function positionIn(words: Uint32Array, at: number): number {
  const isPosition = positionKey.every((word, index) => word === words[at + index]);
  return isPosition ? u64ReadNumber(words, at + nextWord) : none;
}

export class Parents {
  next: number;
  /** All accounts had their parent rows when this request began. */
  areCurrent = false;
  private positionRow = none;
  private readonly keys = new Uint32Array(chunkRecords * parentsMax * keyWords);
  /** By loaded name: where its keys end. */
  private readonly keysEnd = new Int32Array(chunkRecords);
  private readonly row = new Uint32Array(bookAccountWords);
  private readonly key = new Uint32Array(keyWords);

  constructor(private readonly parts: BookParts) {
    this.next = parts.accounts.table.firstRow;
  }

  get areKept(): boolean {
    return this.parts.disk.store.settings.level.keepsParents;
  }

  get isBehind(): boolean {
    return this.areKept && this.next < this.parts.accounts.table.count;
  }

  /** At a start. */
  *load(): Work {
    const { accounts } = this.parts;
    if (!this.areKept) return;
    yield* accounts.load(positionKey, 0, 1);
    this.positionRow = accounts.find(positionKey, 0);
    if (this.positionRow !== none) this.next = accounts.wide(this.positionRow, nextWord);
  }

  begin(): void {
    this.areCurrent = this.areKept && !this.isBehind;
  }

  /** Looks up what `lacksRow` needs for these accounts, all together. @param keys - Are overwritten. */
  *loadRows(keys: Uint32Array, count: number): Work {
    for (let at = 0; at < count * keyWords; at += keyWords) writeParentKey(keys, at, keys, at);
    yield* this.parts.accounts.load(keys, 0, count);
  }

  /** As `hadNoneBelow`, after `loadRows`. */
  lacksRow(accountKey: Uint32Array, at: number): boolean {
    writeParentKey(this.key, 0, accountKey, at);
    return this.areCurrent && this.parts.accounts.find(this.key, 0) === none;
  }

  /** Whether it is certain that no account was below this one when the request began. It need not be open itself. */
  *hadNoneBelow(accountKey: Uint32Array, at: number): Work<boolean> {
    if (!this.areCurrent) return false;
    u128Copy(this.key, 0, accountKey, at);
    yield* this.loadRows(this.key, 1);
    return this.lacksRow(accountKey, at);
  }

  /**
   * Adds the parent rows of the accounts from `next` to before `end`, while the request has room.
   * `parts.loaded` has a record with the name of each.
   */
  *add(end: number): Work {
    const { keys, keysEnd, row } = this;
    const { accounts, room, disk } = this.parts;
    const keyCount = this.gather(end);
    yield* accounts.load(keys, 0, keyCount);
    if (this.positionRow !== none) {
      accounts.table.want(this.positionRow);
      yield* disk.bring();
    } else if (room.fits(0, 0, 0, 1)) {
      u128Copy(row.fill(0), 0, positionKey, 0);
      this.positionRow = accounts.append(row, 0);
    } else {
      return;
    }
    for (let item = 0, key = 0; this.next < end; this.next += 1) {
      if (!isAccountKey(accounts.words(this.next), accounts.at(this.next))) continue;
      for (; key < keysEnd[item]!; key += 1) {
        if (accounts.find(keys, key * keyWords) !== none) continue;
        if (!room.fits(0, 0, 0, 1)) return this.store();
        u128Copy(row.fill(0), 0, keys, key * keyWords);
        accounts.append(row, 0);
      }
      item += 1;
    }
    this.store();
  }

  /** If only the rows from `first` on are left, and `add` has appended them all. */
  passOwnRows(first: number): void {
    if (!this.isBehind || this.next < first) return;
    this.next = this.parts.accounts.table.count;
    this.store();
  }

  /** Writes the keys of the names above the accounts. Returns their number. */
  private gather(end: number): number {
    const { keys, keysEnd } = this;
    const { accounts, loaded, index } = this.parts;
    let count = 0;
    for (let row = this.next, item = 0; row < end; row += 1) {
      if (!isAccountKey(accounts.words(row), accounts.at(row))) continue;
      const currency = accounts.words(row)[accounts.at(row) + field.currency]!;
      count = writeParentKeys(keys, count, index.hash, loaded.memory, loaded.at[item]!, currency);
      keysEnd[item] = count;
      item += 1;
    }
    return count;
  }

  private store(): void {
    const { accounts } = this.parts;
    const { positionRow } = this;
    accounts.table.touch(positionRow);
    u64WriteNumber(accounts.words(positionRow), accounts.at(positionRow) + nextWord, this.next);
  }
}
