/**
 * The unique keys and terms of records (keys.ts). They follow from a record's bytes alone, so a start derives those of
 * the newest records again with the same code.
 *
 * Invariants:
 * - A unique key is added only after a lookup has shown it to be absent.
 * - A cell has at most one unique key. A record with two has the second on its second cell: that of a follower, a part
 *   or a freeze. Each remainder of a reversal has one on its own first cell.
 * - Cuts count rows, so terms must not outgrow them. Only an account with a line has terms, at most ten for its posting.
 */

import { assert } from "../../core/assert.ts";
import { u64ReadNumber, u128Copy } from "../../core/u128.ts";
import { colon, EntryView, movedAccountsMax } from "../../protocol/books/entry.ts";
import { itemsMax } from "../../protocol/books/envelope.ts";
import {
  bookLimits,
  cellWords,
  EntryFlag,
  linkFlags,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { settingsAt } from "../../protocol/books/records.ts";
import { remainderHead, remaindersAt, remaindersShift } from "../../protocol/books/remainders.ts";
import { allocateWords, textWords, type Words, WordWriter } from "../../protocol/books/words.ts";
import { timestampHighMax } from "../../protocol/records.ts";
import type { Recycler } from "../indexes/recycler.ts";
import { TransferIds } from "../indexes/transfer-ids.ts";
import { type Disk, none, type Work } from "./disk.ts";
import {
  bookTerm,
  Chain,
  Domain,
  keyHigh,
  keyLow,
  keyWords,
  List,
  TextHash,
  termOf,
  writeChainKey,
} from "./keys.ts";
import type { LoneTerms } from "./lone-terms.ts";
import { KeyPlaces, Places } from "./places.ts";

const head = recordLayout.word;
const termsMax = (accounts: number): number =>
  accounts * bookLimits.nameDepth + bookLimits.tags + 3;
/** An entry's own key, and the one that it links to. */
export const lookupsMax = 2 * itemsMax;

/** The keys that the writer of an entry has computed already: the entry's, and its accounts' one after the other. */
export interface KnownKeys {
  readonly key: Uint32Array;
  readonly accountKeys: Uint32Array;
}

export interface ChainEnd {
  readonly length: number;
  /** Of the last record, or `none`. */
  readonly row: number;
}

/** Some chains have their keys on the second cell of a record. */
const recordOfKey = (chain: number, row: number): number =>
  row !== none && (chain === Chain.followers || chain === Chain.parts || chain === Chain.freezes)
    ? row - 1
    : row;

/** Chains have no gaps, so doubling and halving find the end. */
class EndSearch implements ChainEnd {
  length = 0;
  row = none;
  private absent = Number.POSITIVE_INFINITY;

  constructor(readonly owner: number) {}

  get isDone(): boolean {
    return this.length + 1 === this.absent;
  }

  /** The number in the chain to look for. */
  get next(): number {
    return Math.min(Math.max(1, 2 * this.length), Math.floor((this.length + this.absent) / 2));
  }

  /** @param row - Of the record with that number, or `none`. */
  learn(row: number): void {
    if (row === none) this.absent = this.next;
    else [this.length, this.row] = [this.next, row];
  }
}

export class RecordIndex {
  readonly hash = new TextHash();
  /** Only the kernel needs them. */
  loneTerms: LoneTerms | null = null;
  /** By term: the first record with which this request has opened an account below that name. */
  readonly opened = new Map<number, number>();
  /** The keys that no complete run has yet. */
  private readonly recent: TransferIds;
  /** Keys that were looked up ahead, with their cells at that time. `recent` has all that were added since. */
  private readonly ahead = new KeyPlaces(lookupsMax);
  private readonly aheadRows = new Float64Array(lookupsMax);
  private aheadFound = 0;
  private readonly key = new Uint32Array(keyWords);
  private readonly one = new Float64Array(1);
  private readonly offsets = new Uint32Array(lookupsMax);
  private readonly references = new Float64Array(lookupsMax);
  private readonly entry = new EntryView();
  private readonly terms = new Places(termsMax(movedAccountsMax));
  /** By account of an entry. All zero between two entries. */
  private readonly hasLine = new Uint8Array(movedAccountsMax);
  private readonly tag = allocateWords(2 + bookLimits.tagBytes / 4);
  /** Of the record that is being added. */
  private row = 0;
  private book = 0;
  private day = 0;

  constructor(
    private readonly disk: Disk,
    seed: number,
    memory: Recycler,
  ) {
    this.recent = new TransferIds(seed, 15, memory);
  }

  /** Before each request, or with `reset` before the records from `covered` on are added again. */
  follow(reset = false): void {
    const { keys } = this.disk.books;
    const covered = { transfers: keys.covered, usedUpIds: 0 };
    const cut = { transfers: keys.cut, usedUpIds: 0 };
    if (reset) this.recent.reset(covered, cut);
    else this.recent.follow(covered, cut);
    this.ahead.clear(lookupsMax);
    this.aheadFound = 0;
    if (this.opened.size > 0) this.opened.clear();
  }

  /** After at most one op's worth of records. */
  settle(): void {
    this.recent.settleRestored();
  }

  /** The cell with this key if it is a recent one, which includes all of the current request. */
  findRecent(key: Uint32Array, at: number): number {
    return this.recent.find(this.recent.hash(key, at), key, at) - 1;
  }

  /** Writes the cell of each key, or `none`, to `rows`. */
  *findAll(keys: Uint32Array, count: number, rows: Float64Array): Work {
    const { offsets, references, disk } = this;
    disk.state.warmed = this.recent.warmAll(keys, count);
    let asked = 0;
    for (let index = 0; index < count; index += 1) {
      rows[index] = this.findRecent(keys, index * keyWords);
      if (rows[index] !== none) continue;
      offsets[asked] = index * keyWords;
      asked += 1;
    }
    if (asked === 0 || disk.books.keys.covered === 0) return;
    if (!disk.books.keys.findIds(keys, offsets, asked, references, disk.onRead)) yield;
    for (let index = 0; index < asked; index += 1) {
      rows[offsets[index]! / keyWords] = references[index]! - 1;
    }
  }

  /** Notes a key that the request will probably add. Only speed depends on it. */
  want(key: Uint32Array): void {
    if (this.ahead.count < lookupsMax) this.ahead.place(key, 0);
  }

  /** Looks up the wanted keys together, which costs far less than one by one. */
  *findWanted(): Work {
    const { ahead, aheadRows, aheadFound: first } = this;
    const keys = ahead.keys.subarray(first * keyWords);
    yield* this.findAll(keys, ahead.count - first, aheadRows.subarray(first));
    this.aheadFound = ahead.count;
  }

  /** Whether the key was wanted, and no record has it even now. */
  isKnownAbsent(key: Uint32Array): boolean {
    const place = this.ahead.find(key, 0);
    if (place === none || place >= this.aheadFound) return false;
    return this.aheadRows[place] === none && this.findRecent(key, 0) === none;
  }

  *find(key: Uint32Array): Work<number> {
    const place = this.aheadFound === 0 ? none : this.ahead.find(key, 0);
    if (place !== none && place < this.aheadFound)
      return this.aheadRows[place] === none ? this.findRecent(key, 0) : this.aheadRows[place]!;
    u128Copy(this.key, 0, key, 0);
    yield* this.findAll(this.key, 1, this.one);
    return this.one[0]!;
  }

  /** The record with this number in a chain, or `none`. */
  *inChain(chain: number, owner: number, sequence: number): Work<number> {
    writeChainKey(this.key, 0, chain, owner, sequence);
    return recordOfKey(chain, yield* this.find(this.key));
  }

  *endOfChain(chain: number, owner: number): Work<ChainEnd> {
    const search = new EndSearch(owner);
    while (!search.isDone) search.learn(yield* this.inChain(chain, owner, search.next));
    return search;
  }

  /** The same for `count` owners from `first` on, which share their waits for the disk. */
  *endsOfChains(chain: number, first: number, count: number): Work<ChainEnd[]> {
    assert(count <= lookupsMax, "the keys are looked up together");
    const searches = Array.from({ length: count }, (_, index) => new EndSearch(first + index));
    const keys = new Uint32Array(count * keyWords);
    const rows = new Float64Array(count);
    for (let open = searches; open.length > 0; open = open.filter(({ isDone }) => !isDone)) {
      for (const [index, { owner, next }] of open.entries())
        writeChainKey(keys, index * keyWords, chain, owner, next);
      yield* this.findAll(keys, open.length, rows);
      for (const [index, search] of open.entries()) search.learn(recordOfKey(chain, rows[index]!));
    }
    return searches;
  }

  /** Adds the record at memory.words[at], whose first cell is `row`. */
  add(memory: Words, at: number, row: number, known: KnownKeys | null = null): void {
    const { words } = memory;
    const kind = words[at + head.kind]!;
    if (kind === RecordKind.dayNode) return;
    const { times, terms } = this.disk.books;
    const book = words[at + head.book]!;
    this.row = row;
    this.book = book;
    this.day = 0;
    times.addShort(row, words[at + head.time]!, words[at + head.time + 1]!);
    const all = bookTerm(List.records, book);
    terms.addShort(row, keyLow(all, 0), keyHigh(all));
    this.loneTerms?.forget(all);
    const sequence = words[at + head.sequence]!;
    if (kind === RecordKind.chart) this.addToChain(row, Chain.charts, book, sequence);
    else if (kind === RecordKind.lock) this.addToChain(row, Chain.locks, book, sequence);
    else if (kind === RecordKind.settings) this.addSettings(memory, at);
    else if (kind === RecordKind.account)
      this.addName(List.accounts + words[at + head.detail]!, memory, at);
    else this.addEntry(memory, at, known);
  }

  private addEntry(memory: Words, at: number, known: KnownKeys | null): void {
    const { entry, hash, book, row } = this;
    const { words } = memory;
    assert(entry.openRecord(memory, at), "a stored entry was checked");
    const isExpiry = words[at + head.kind] === RecordKind.expiry;
    if (!isExpiry) this.addKey(row, known?.key ?? hash.of(book, Domain.entry, memory, entry.keyAt));
    if (entry.has(linkFlags)) {
      const target = u64ReadNumber(words, at + head.target);
      const chain = entry.extensions.isPart ? Chain.parts : Chain.followers;
      this.addToChain(row + 1, chain, target, words[at + head.sequence]!);
      if (words[at + head.detail]! >>> remaindersShift > 0) this.addRemainders(words, at);
    }
    if (isExpiry) return;
    const { moves } = entry;
    this.day = words[at + head.day]!;
    this.terms.clear(termsMax(moves.accounts));
    this.addTerm(bookTerm(List.entries, book));
    if (entry.has(EntryFlag.hold)) this.addHold(words, at);
    for (let tag = 0, tagAt = entry.tagsAt; tag < entry.tags; tag += 1) {
      this.addTerm(termOf(List.entries, hash.of(book, Domain.tag, memory, tagAt), 0));
      tagAt += textWords(words, tagAt);
    }
    const { hasLine } = this;
    for (let line = 0; line < moves.lines; line += 1) {
      hasLine[moves.debit(line)] = 1;
      hasLine[moves.credit(line)] = 1;
    }
    for (let account = 0; account < moves.accounts; account += 1) {
      if (hasLine[account] === 0) continue;
      hasLine[account] = 0;
      const nameAt = moves.nameAt(account);
      const keys = known?.accountKeys ?? hash.of(book, Domain.name, memory, nameAt);
      this.addTerm(termOf(List.entries, keys, known === null ? 0 : account * keyWords));
      this.addAncestors(List.entries, memory, nameAt);
    }
  }

  private addRemainders(words: Uint32Array, at: number): void {
    for (const from of remaindersAt(words, at, this.entry.moves.end)) {
      const owner = u64ReadNumber(words, from + remainderHead.owner);
      const sequence = words[from + remainderHead.sequence]!;
      this.addToChain(this.row + (from - at) / cellWords, Chain.remainders, owner, sequence);
    }
  }

  private addHold(words: Uint32Array, at: number): void {
    const { state, books } = this.disk;
    const { secondsAt } = this.entry;
    this.addTerm(bookTerm(List.holds, this.book));
    if (words[secondsAt] === 0) return;
    state.computeExpiry(words, at + head.time, words, secondsAt);
    const { expiresAt } = state;
    // A later deadline never comes.
    if (expiresAt[1]! <= timestampHighMax)
      books.terms.addShort(this.row, expiresAt[0]!, expiresAt[1]!);
  }

  private addSettings(memory: Words, at: number): void {
    const { words } = memory;
    const { hash, book, row } = this;
    const sequence = words[at + head.sequence]!;
    if (sequence === 0) this.addKey(row, hash.of(book, Domain.name, memory, at + recordHeadWords));
    else this.addToChain(row, Chain.settings, u64ReadNumber(words, at + head.target), sequence);
    const freeze = words[at + head.row]!;
    if (freeze !== 0) this.addToChain(row + 1, Chain.freezes, book, freeze);
    this.addName(List.names, memory, at);
    const nameAt = at + recordHeadWords;
    if (words[nameAt + textWords(words, nameAt)] === "{}".length) return;
    for (const [name, value] of Object.entries(settingsAt(memory, at).tags ?? {})) {
      new WordWriter().open(this.tag).text(`${name}\0${value}`);
      this.addTerm(termOf(List.names, hash.of(book, Domain.tag, this.tag, 0), 0));
    }
  }

  /** For a record whose content begins with a name. */
  private addName(list: number, memory: Words, at: number): void {
    const nameAt = at + recordHeadWords;
    this.terms.clear(termsMax(1));
    this.addTerm(bookTerm(list, this.book));
    this.addTerm(termOf(list, this.hash.of(this.book, Domain.name, memory, nameAt), 0));
    this.addAncestors(list, memory, nameAt);
  }

  private addAncestors(list: number, memory: Words, nameAt: number): void {
    const { words, bytes } = memory;
    for (let length = 1; length < words[nameAt]!; length += 1) {
      if (bytes[4 * nameAt + 4 + length] !== colon) continue;
      const term = termOf(list, this.hash.of(this.book, Domain.name, memory, nameAt, length), 0);
      this.addTerm(term);
      if (list >= List.accounts) this.noteOpened(term, this.row);
    }
  }

  /** The record in this row opens an account below the name with this term. */
  noteOpened(term: number, row: number): void {
    if (!this.opened.has(term)) this.opened.set(term, row);
  }

  private addTerm(term: number): void {
    // An index takes each pair of key and row once.
    if (term === bookTerm(List.records, this.book) || this.terms.claim(term, 0) !== none) return;
    this.disk.books.terms.addShort(this.row, keyLow(term, this.day), keyHigh(term));
    if (this.day === 0) this.loneTerms?.forget(term);
  }

  private addToChain(row: number, chain: number, owner: number, sequence: number): void {
    writeChainKey(this.key, 0, chain, owner, sequence);
    this.addKey(row, this.key);
  }

  addKey(row: number, key: Uint32Array, at = 0): void {
    this.recent.addSparse(key, at, row);
    this.disk.books.keys.ids.addLong(row, key, at);
  }
}
