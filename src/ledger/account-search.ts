/**
 * Account id → row. While an op executes, ids are looked up in one hash table, `table`, which reads the ids from the
 * account rows themselves. If it does not hold all accounts, the accounts that a request names are added beforehand:
 *
 *     want ──▶ recent: accounts that no complete run has yet  ──┐
 *              older:  what the table had before it was full   ─┼─▶ table ◀── find (commit)
 *              indexes.findIds: all others, on disk            ─┘
 *
 * Both tables identify candidates by 32 bits of the hash. Only a candidate's row confirms the match, and that row may
 * have to be loaded first. The table's contents affect only speed: after `bring` it knows every wanted account.
 */

import { assert } from "../core/assert.ts";
import { u128IsZero } from "../core/u128.ts";
import { eventsMax } from "../protocol/operations.ts";
import { accountRecord } from "../protocol/records.ts";
import { keysMax } from "./indexes/hash-slots.ts";
import { IdTable } from "./indexes/id-table.ts";
import type { Recycler } from "./indexes/recycler.ts";
import { RowPlaces } from "./indexes/row-places.ts";
import { TransferIds } from "./indexes/transfer-ids.ts";
import { recordConstants } from "./record-constants.ts";
import type { CutPosition, LedgerStore, PagedTable, UniqueIndex } from "./store.ts";

const { idWords } = recordConstants;
/** Two accounts per event, and two more for its pending transfer. */
const wantedMax = 4 * eventsMax;
/** Initial capacity. It grows with the requests. */
const wantedMin = 256;
/** Limit regardless of memory: a full table must still take the ids that one request names and creates. */
const idsLimit = keysMax - wantedMax - eventsMax;

/** Any table of 128-byte rows that begin with their ids. The accounts of books are another. */
type SearchedStore = Pick<LedgerStore, "accounts" | "bring"> & {
  readonly accountIndexes: UniqueIndex;
};

export class AccountSearch {
  readonly table: IdTable;
  /** The table holds all accounts, so `want` is unnecessary. */
  complete = true;
  private readonly older: IdTable;
  private readonly recent: TransferIds;
  private readonly accounts: PagedTable;
  private readonly indexes: UniqueIndex;
  /** The borders that `recent` follows. */
  private covered = 0;
  private cut = 0;

  /** Ids that may be missing from the table, contiguous. */
  private ids = new Uint32Array(wantedMin * idWords);
  private idCount = 0;
  /** Offsets in `ids` of the ids whose candidate rows are being loaded. */
  private doubts = new Uint32Array(wantedMin);
  private doubtCount = 0;
  /** Offsets of the ids that the storage looks up, and its results. */
  private asked = new Uint32Array(wantedMin);
  private found = new Float64Array(wantedMin);
  private askedCount = 0;
  private sent = false;
  private readonly idsMax: number;

  /** @param idsMax - Most accounts in the table. The others are looked up on disk. */
  constructor(
    private readonly store: SearchedStore,
    seed: number,
    slotsLog2: number,
    memory: Recycler,
    idsMax: number,
  ) {
    this.idsMax = Math.min(idsMax, idsLimit);
    this.accounts = store.accounts;
    this.indexes = store.accountIndexes;
    const rows = {
      slabs: this.accounts.slabWords,
      places: new RowPlaces(this.accounts.slabShift, this.accounts.firstRow),
      rowWords: accountRecord.size / 4,
    };
    this.table = new IdTable(rows, null, seed, slotsLog2, memory);
    this.older = new IdTable(rows, null, seed, slotsLog2, memory);
    this.recent = new TransferIds(seed, slotsLog2, memory);
  }

  /**
   * Clears all state at startup. Returns the first account that the caller must add again: the very first if the table has room for
   * all accounts and their rows are in memory.
   */
  reset(): number {
    const { covered, cut } = this.indexes;
    this.table.clear();
    this.older.clear();
    this.covered = covered;
    this.cut = cut;
    this.recent.reset(borderAt(covered), borderAt(cut));
    const { complete, count, firstRow } = this.accounts;
    this.complete = complete && count - firstRow <= this.idsMax;
    return this.complete ? firstRow : covered;
  }

  /** Starts a request: follows the storage's borders and makes room. */
  begin(): void {
    assert(this.idCount === 0, "what was wanted was brought");
    const { covered, cut } = this.indexes;
    if (covered !== this.covered || cut !== this.cut) {
      this.covered = covered;
      this.cut = cut;
      this.recent.follow(borderAt(covered), borderAt(cut));
    }
    // Once there are two tables, they share the room.
    if (this.table.count > (this.complete ? this.idsMax : this.idsMax / 2)) {
      this.older.exchange(this.table);
      this.table.empty();
      this.complete = false;
    }
  }

  /** Adds the new account in `row`, whose id at words[at] is known to be absent. */
  insert(hash: number, words: Uint32Array, at: number, row: number): void {
    this.table.insert(hash, row);
    this.recent.insert(hash, words, at, row, false);
  }

  /** Undoes the newest insert, which is that of `row`. The row must still exist. */
  remove(row: number): void {
    this.table.remove(row);
    this.recent.remove(row);
  }

  /** Call after each request that inserts. */
  settle(): void {
    this.table.settle();
    this.recent.settle();
  }

  /** At startup: adds an account that is in memory. Its id is at words[at]. */
  restore(words: Uint32Array, at: number, row: number): void {
    const hash = this.table.hash(words, at);
    if (this.complete) {
      assert(this.table.find(hash, words, at) === 0, "an account exists once");
      this.table.insert(hash, row);
      this.table.settle();
    }
    if (row < this.covered) return;
    this.recent.restore(hash, words, at, row);
    this.recent.settleRestored();
  }

  /** The row of an account not yet in a complete run, or −1. These ids are in memory, so it needs no page. */
  findRecent(words: Uint32Array, at: number): number {
    const { recent } = this;
    return recent.find(recent.hash(words, at), words, at) - 1;
  }

  /** Requests the account with the id at words[at], if it exists. */
  want(words: Uint32Array, at: number): void {
    assert(!this.sent, "what was wanted is brought first");
    const { table, accounts } = this;
    const hash = table.hash(words, at);
    const guess = table.guess(hash);
    if (guess > 0 && accounts.want(guess - 1) && table.isIdOf(guess, words, at)) return;
    table.want(hash, accounts);
    // No account has the id 0, which posts and voids name.
    if (this.complete || u128IsZero(words, at)) return;
    assert(this.idCount < wantedMax, "a request names a bounded number of accounts");
    if (this.idCount === this.asked.length) this.grow();
    const idAt = this.idCount * idWords;
    this.idCount += 1;
    for (let word = 0; word < idWords; word += 1) this.ids[idAt + word] = words[at + word]!;
    if (guess > 0) this.doubt(idAt);
    else this.seek(idAt, hash);
  }

  private grow(): void {
    const length = Math.min(wantedMax, 4 * this.asked.length);
    const { ids, doubts, asked } = this;
    this.ids = new Uint32Array(length * idWords);
    this.ids.set(ids);
    this.doubts = new Uint32Array(length);
    this.doubts.set(doubts);
    this.asked = new Uint32Array(length);
    this.asked.set(asked);
    this.found = new Float64Array(length);
  }

  /** Loads all wanted accounts. Returns false if it must wait. Call it again after the callback. */
  bring(onFetched: () => void): boolean {
    for (;;) {
      if (this.askedCount > 0) {
        if (!this.sent) {
          this.sent = true;
          const { ids, asked, askedCount, found } = this;
          if (!this.indexes.findIds(ids, asked, askedCount, found, onFetched)) return false;
        }
        this.takeFound();
      }
      if (!this.store.bring(onFetched)) return false;
      if (this.doubtCount === 0) break;
      this.settleDoubts();
    }
    this.idCount = 0;
    return true;
  }

  private doubt(idAt: number): void {
    this.doubts[this.doubtCount] = idAt;
    this.doubtCount += 1;
  }

  /** Searches elsewhere for the id at ids[idAt], which matches no candidate in the table. */
  private seek(idAt: number, hash: number): void {
    const { ids, recent, older } = this;
    const reference = recent.find(hash, ids, idAt);
    if (reference > 0) {
      this.enter(hash, reference - 1);
      return;
    }
    let entered = false;
    for (let guess = older.guess(hash); guess !== 0; guess = older.guessNext(hash)) {
      if (this.enter(hash, guess - 1)) entered = true;
    }
    if (entered) {
      this.doubt(idAt);
    } else if (this.covered > this.accounts.firstRow) {
      this.asked[this.askedCount] = idAt;
      this.askedCount += 1;
    }
  }

  /** Adds an account to the table and requests its row. Returns false if the table already had it. */
  private enter(hash: number, row: number): boolean {
    this.accounts.want(row);
    const { table } = this;
    for (let guess = table.guess(hash); guess !== 0; guess = table.guessNext(hash)) {
      if (guess === row + 1) return false;
    }
    table.insert(hash, row);
    table.settle();
    return true;
  }

  private takeFound(): void {
    const { ids, asked, askedCount, found, table } = this;
    for (let index = 0; index < askedCount; index += 1) {
      if (found[index]! > 0) this.enter(table.hash(ids, asked[index]!), found[index]! - 1);
    }
    this.askedCount = 0;
    this.sent = false;
  }

  /** Call once the candidates' rows are loaded. */
  private settleDoubts(): void {
    const { ids, doubts, doubtCount, table } = this;
    this.doubtCount = 0;
    for (let index = 0; index < doubtCount; index += 1) {
      const idAt = doubts[index]!;
      if (table.findRow(ids, idAt) < 0) this.seek(idAt, table.hash(ids, idAt));
    }
  }
}

function borderAt(row: number): CutPosition {
  return { transfers: row, usedUpIds: 0 };
}
