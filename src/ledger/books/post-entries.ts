/**
 * `post_entries`. One pass looks up the keys, accounts and ids of all entries together. Then each entry is judged and
 * booked in turn, and sees those before it. An ordinary entry needs no further read and allocates nothing. One that
 * repeats, links, opens an account or is late may wait for the disk.
 *
 * With the addon, a kernel takes the common entries through both passes (entry-kernel.ts). This code is its twin.
 *
 * The entries of a list pass through the same steps twice: see entry-list.ts.
 *
 * Key and content are compared before any rule, so a retry succeeds whatever has changed since.
 */

import { assert } from "../../core/assert.ts";
import type { EntryKernels } from "../../core/entry-kernels.ts";
import { u128Copy } from "../../core/u128.ts";
import { movedAccountsMax } from "../../protocol/books/entry.ts";
import {
  entryAt,
  isPadded,
  itemEnd,
  itemHeadWords,
  itemSpan,
  itemsMax,
  roomMax,
} from "../../protocol/books/envelope.ts";
import {
  BookStatus,
  EntryFlag,
  ItemKind,
  linkFlags,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { listBits, Mark } from "../../protocol/books/marks.ts";
import { textWords } from "../../protocol/books/words.ts";
import { bookAccountLayout, writeAccountKey, writeNameKey } from "./book-accounts.ts";
import type { Booking } from "./booking.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import type { Draft } from "./draft.ts";
import { EntryKernel } from "./entry-kernel.ts";
import { EntryList, ItemPosition } from "./entry-list.ts";
import { answerEntry } from "./entry-results.ts";
import { FindBranches } from "./find-branches.ts";
import { followFreezes, hasMissedFreezes } from "./frozen-branches.ts";
import { Domain, keyWords } from "./keys.ts";
import { LatePaths } from "./late-paths.ts";
import type { Links } from "./links.ts";
import type { BookParts } from "./parts.ts";
import { writeTime } from "./plain-rows.ts";
import { lookupsMax } from "./record-index.ts";
import { cellsFor } from "./records.ts";
import { again } from "./room.ts";
import { checkDate, EntryRules, firstOpenDay } from "./rules.ts";

const head = recordLayout.word;
const field = bookAccountLayout.word;
const { ok } = BookStatus;

export class PostEntries {
  private readonly rules: EntryRules;
  private readonly list: EntryList;
  private readonly branches: FindBranches;
  private readonly kernel: EntryKernel | null;
  /** Of the well-formed entries in order: its own key, then the one that it links to. With their rows before the request. */
  private readonly keys: Uint32Array;
  private readonly keyRows: Float64Array;
  private readonly accountKeys: Uint32Array;
  private readonly accountCurrencies: Uint32Array;
  private readonly accountDays: Uint32Array;
  /** The next item to execute. Before that, its `key` and `account` are the next of each to write. */
  private readonly next = new ItemPosition();
  /** The first items, whose own lines and accounts fit the room. */
  private gathered = 0;
  /** The first of those, which may be executed. */
  private items = 0;
  /** By item: the lines of all entries up to it. */
  private readonly linesThrough = new Uint32Array(itemsMax);
  private readonly likelyRows = new Float64Array(lookupsMax);
  private readonly nameKey = new Uint32Array(keyWords);
  private readonly latePaths: LatePaths;
  /** Of the entry in progress: the record with its key, and its target. */
  private existing = none;
  private target = none;

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
    private readonly links: Links,
    private readonly booking: Booking,
    kernels: EntryKernels | null,
  ) {
    this.rules = new EntryRules(parts, draft);
    this.list = new EntryList(parts, draft, this.next);
    this.branches = new FindBranches(parts, draft);
    this.latePaths = new LatePaths(parts.loaded);
    this.kernel = kernels === null ? null : new EntryKernel(parts, kernels);
    const shared = this.kernel?.memory;
    this.keys = shared?.keys ?? new Uint32Array(lookupsMax * keyWords);
    this.keyRows = shared?.keyRows ?? new Float64Array(lookupsMax);
    this.accountKeys = shared?.accountKeys ?? new Uint32Array(roomMax * keyWords);
    this.accountCurrencies = shared?.accountCurrencies ?? new Uint32Array(roomMax);
    this.accountDays = shared?.accountDays ?? new Uint32Array(roomMax);
  }

  *run(book: Book, end: Uint32Array): Work {
    const { kernel, list, next } = this;
    const { reply } = this.parts;
    this.items = yield* this.prefetch(book, end);
    while (this.hasNext) {
      if (this.isForKernel) yield* kernel!.book(this.items);
      if (next.item < reply.results) this.passBooked();
      else yield* this.runTwin(book, end);
    }
    assert(!list.isOpen, "a request ends between two lists");
  }

  private get hasNext(): boolean {
    return this.next.item < this.items && (this.list.isOpen || !this.parts.room.isSpent);
  }

  private get isForKernel(): boolean {
    return !this.list.isOpen && this.kernel?.takes(this.next.item) === true;
  }

  /** Moves on to the first item that the kernel has not booked. */
  private passBooked(): void {
    const { next } = this;
    const { envelope, reply } = this.parts;
    const { itemKeys, itemAccounts } = this.kernel!.memory;
    while (next.item < reply.results) {
      next.key += itemKeys[next.item]!;
      next.account += itemAccounts[next.item]!;
      next.pass(envelope.memory.words);
    }
  }

  /**
   * Executes the next item, and those after it until one is for the kernel. V8 takes long to compile this loop, and would
   * do so again for the first entry of the kernel if both shared a function.
   */
  private *runTwin(book: Book, end: Uint32Array): Work {
    const { draft, booking, list, next, parts, items } = this;
    const { envelope, accounts, disk, marksEntries } = parts;
    const { words } = envelope.memory;
    do {
      const { item, at } = next;
      if (marksEntries && !list.isOpen && list.open() && list.end > items)
        return this.stop(this.gathered, list.end > this.gathered ? this.noRoom : again);
      next.pass(words);
      writeTime(draft.time, 0, end, next.back);
      let status = this.begin(book, at);
      if (status === ok)
        status = this.existing === none ? this.admit(book, words[at]!) : yield* this.compare();
      const linked = draft.entry.has(linkFlags);
      if (status === ok && linked) status = yield* this.resolveLink();
      if (status === ok && this.branches.areNeeded) status = yield* this.branches.run(book);
      if (status === ok) {
        assert(this.existing === none, "a key is booked once");
        draft.apply(accounts, disk.state);
        if (draft.unopened > 0) yield* booking.loadUnopened(book);
        if (hasMissedFreezes(draft, book)) yield* followFreezes(parts, draft, book);
        if (booking.gatherSums(book)) yield* draft.sums!.find(book);
        draft.sums?.apply();
        status = this.rules.check(book);
      }
      if (status === ok && !booking.fits(textWords(words, envelope.posterOf(at)), list.isJudging))
        status = this.noRoom;
      if (status === ok && (linked || draft.opens > 0) && !(yield* booking.idsAreFree()))
        status = again;
      if (status === again) return this.stop(item, again);
      if (list.isOpen) status = list.verdict(status);
      if (!answerEntry(parts, draft, book, status)) return this.stop(item, this.noRoom);
      if (status === ok && list.isOpen) draft.planned.add(draft);
      if (status === ok && words[at] !== ItemKind.dryRun && !list.isJudging) {
        if (draft.mustPrepare) yield* booking.prepare(book);
        booking.write(RecordKind.entry, book, words, envelope.posterOf(at));
      }
      if (list.isOpen) list.pass();
    } while (this.hasNext && !this.isForKernel);
  }

  private *resolveLink(): Work<number> {
    const { list, target } = this;
    if (list.changes(target)) return BookStatus.malformed;
    const status = yield* this.links.resolve(target, list.isBooking);
    return status !== ok || list.claimChanges(this.draft.link) ? status : BookStatus.malformed;
  }

  /** Ends the request early: see `EntryList.stop`. */
  private stop(item: number, status: typeof again | typeof BookStatus.tooLarge): void {
    this.list.stop(item, status);
    this.items = 0;
  }

  /** The status of an entry that does not fit. */
  private get noRoom(): typeof again | typeof BookStatus.tooLarge {
    return this.list.hasWholeRoom ? BookStatus.tooLarge : again;
  }

  /** Returns how many items can be executed at most. */
  private *prefetch(book: Book, end: Uint32Array): Work<number> {
    const { kernel } = this;
    const { index, accounts, plain } = this.parts;
    this.gathered = this.gather(book, end);
    let items = this.gathered;
    const free = yield* plain.freeIds();
    while (items > 0 && this.linesThrough[items - 1]! > free) items -= 1;
    yield* index.findAll(this.keys, this.next.key, this.keyRows);
    const own = this.next.account;
    const all = kernel === null ? own : yield* kernel.settlements.plan(items, own);
    yield* accounts.load(this.accountKeys, 0, all);
    kernel?.findAccounts(all);
    if (kernel !== null) yield* kernel.sift(items);
    if (this.wantNewNames(own)) {
      yield* index.findWanted();
      if (kernel?.mayBook) yield* kernel.openings.plan(book, items, own);
    }
    if (items > 1) yield* this.readAhead(all);
    this.next.begin(this.parts.envelope);
    return items;
  }

  private gather(book: Book, end: Uint32Array): number {
    const { kernel } = this;
    const { envelope, plain } = this.parts;
    const { entry, time } = this.draft;
    const { memory, rows } = envelope;
    kernel?.begin(book, end);
    this.next.begin(envelope);
    let back = envelope.span;
    let lines = 0;
    // The first item that the kernel has not planned.
    let planned = -1;
    for (let item = 0, at = envelope.itemsAt; item < envelope.items; item += 1) {
      back -= itemSpan(memory.words, at);
      writeTime(time, 0, end, back);
      if (kernel !== null && item > planned)
        planned = kernel.plan(item, at, this.next.key, this.next.account);
      const plan = item < planned ? kernel!.memory : null;
      if (plan !== null || this.open(book, at)) {
        const ownLines = plan?.itemLines[item] ?? entry.moves.lines;
        const accounts = plan?.itemAccounts[item] ?? entry.moves.accounts;
        lines += ownLines;
        if (lines > rows || this.next.account + accounts > rows) return item;
        plain.planTransfers(time, ownLines);
        if (plan === null) {
          this.gatherEntry(book);
        } else {
          writeTime(plan.itemTime, 2 * item, time, 0);
          this.next.key += plan.itemKeys[item]!;
          this.next.account += accounts;
        }
      }
      this.linesThrough[item] = lines;
      at = itemEnd(memory.words, at);
    }
    return envelope.items;
  }

  private gatherEntry(book: Book): void {
    const { entry } = this.draft;
    const { moves, memory } = entry;
    this.gatherKey(book, entry.keyAt);
    if (entry.has(linkFlags)) this.gatherKey(book, entry.linkAt);
    for (let account = 0; account < moves.accounts; account += 1, this.next.account += 1) {
      const key = this.parts.index.hash.of(book.number, Domain.name, memory, moves.nameAt(account));
      writeAccountKey(this.accountKeys, this.next.account * keyWords, key, moves.currency(account));
      this.accountCurrencies[this.next.account] = moves.currency(account);
      this.accountDays[this.next.account] = entry.date;
    }
  }

  private gatherKey(book: Book, at: number): void {
    const { index, envelope } = this.parts;
    const key = index.hash.of(book.number, Domain.entry, envelope.memory, at);
    u128Copy(this.keys, this.next.key * keyWords, key, 0);
    this.next.key += 1;
  }

  /** Returns false if all of these accounts are open. */
  private wantNewNames(count: number): boolean {
    const { accountKeys, accountCurrencies, nameKey } = this;
    const { accounts, index } = this.parts;
    const rows = this.kernel?.memory.accountRows;
    let wanted = false;
    for (let account = 0, at = 0; account < count; account += 1, at += keyWords) {
      if ((rows?.[account] ?? accounts.find(accountKeys, at)) !== none) continue;
      index.want(writeNameKey(nameKey, accountKeys, at, accountCurrencies[account]!));
      wanted = true;
    }
    return wanted;
  }

  /** Reads what entries will probably load: repeated ones, targets, and the sums of late postings. */
  private *readAhead(accounts: number): Work {
    const { likelyRows, keyRows, latePaths } = this;
    let count = 0;
    for (let key = 0; key < this.next.key; key += 1) {
      likelyRows[count] = keyRows[key]!;
      if (keyRows[key] !== none) count += 1;
    }
    yield* this.parts.loaded.warm(likelyRows, count);
    const lateTrees = this.kernel?.memory.lateTrees;
    latePaths.begin(accounts);
    for (let account = 0; account < accounts; account += 1) {
      const root = lateTrees?.[account] ?? this.lateTree(account);
      if (root !== none) latePaths.add(root, this.accountDays[account]!);
    }
    yield* latePaths.read();
  }

  private lateTree(account: number): number {
    const { accounts } = this.parts;
    const day = this.accountDays[account]!;
    const row = day === 0 ? none : accounts.find(this.accountKeys, account * keyWords);
    if (row === none || day >= accounts.words(row)[accounts.at(row) + field.lastDay]!) return none;
    return accounts.wide(row, field.tree) - 1;
  }

  /** Reads the item at `at` into the draft's entry. Returns false if it is malformed. */
  private open(book: Book, at: number): boolean {
    const { envelope, extendsEntries, marksEntries } = this.parts;
    const { memory } = envelope;
    const { words } = memory;
    const { entry } = this.draft;
    if (words[at]! < ItemKind.entry || words[at]! > ItemKind.entryBy) return false;
    if (!entry.open(memory, entryAt(words, at), itemEnd(words, at))) return false;
    if (entry.has(EntryFlag.extended) && !extendsEntries) return false;
    if (entry.isMarked && !marksEntries) return false;
    if (entry.marksSides && !this.parts.statesSides) return false;
    if ((entry.marks & Mark.nets) !== 0 && !this.parts.netsRefunds) return false;
    if (words[at] === ItemKind.entryBy && !(extendsEntries && envelope.hasSoundPoster(at)))
      return false;
    // Padding must not hide a link, for which the item's span is longer.
    if ((entry.flags & linkFlags & ~words[at + itemHeadWords]!) !== 0) return false;
    for (let account = 0; account < entry.moves.accounts; account += 1) {
      if (entry.moves.currency(account) >= book.ledgers.length) return false;
    }
    return words[entry.keyAt]! > 0;
  }

  private begin(book: Book, at: number): number {
    const { draft, list } = this;
    const { entry } = draft;
    if (!this.open(book, at)) return BookStatus.malformed;
    const linked = entry.has(linkFlags);
    draft.begin(linked ? movedAccountsMax : entry.moves.accounts);
    draft.day = entry.date || this.parts.envelope.today;
    u128Copy(draft.key, 0, this.keys, this.next.key * keyWords);
    const fitsList = list.isOpen ? this.claimKeys(linked) : (entry.marks & listBits) === 0;
    this.existing = this.takeKey();
    this.target = linked ? this.takeKey() : none;
    for (let account = 0; account < entry.moves.accounts; account += 1, this.next.account += 1) {
      draft.place(this.accountKeys, this.next.account * keyWords);
    }
    return fitsList && draft.count === entry.moves.accounts ? ok : BookStatus.malformed;
  }

  /** Returns false if an earlier entry of the list has the same key or target. */
  private claimKeys(linked: boolean): boolean {
    const { list, keys } = this;
    const at = this.next.key * keyWords;
    const isNew = list.claim(keys, at, false);
    return (!linked || list.claim(keys, at + keyWords, true)) && isNew;
  }

  private takeKey(): number {
    const key = this.next.key;
    this.next.key += 1;
    const row = this.keyRows[key]!;
    return row === none ? this.parts.index.findRecent(this.keys, key * keyWords) : row;
  }

  private *compare(): Work<number> {
    const { loaded, room, statesSides } = this.parts;
    const { entry } = this.draft;
    const words = recordHeadWords + entry.end - entry.at;
    yield* loaded.load(this.existing, cellsFor(words + 2));
    room.spend(cellsFor(words));
    const stored = loaded.word(head.contentWords);
    const same = entry.repeats(loaded.memory.words, recordHeadWords, stored, statesSides);
    return same ? BookStatus.exists : BookStatus.keyReused;
  }

  /** For an entry whose key is free. */
  private admit(book: Book, kind: number): number {
    if (this.list.isRefused) return BookStatus.otherRefused;
    if (this.list.isJudging && this.parts.room.isSpent) return this.noRoom;
    return this.checkDay(book, kind);
  }

  private checkDay(book: Book, kind: number): number {
    const { envelope } = this.parts;
    const { entry, time, day } = this.draft;
    if (envelope.chartVersion !== book.chartVersion) return BookStatus.outdated;
    const status = checkDate(entry.date, envelope.today, time);
    if (status !== ok || day > book.lockedThrough) return status;
    // An undo puts such an entry in the place of a release, whose day may be locked, and an import copies it.
    const standsIn = isPadded(kind) || entry.has(EntryFlag.copied);
    const isBlank = standsIn && entry.moves.lines === 0 && !entry.has(linkFlags);
    if (!(entry.releases || isBlank) || !this.parts.extendsEntries) return BookStatus.periodLocked;
    if (entry.releases && !entry.has(EntryFlag.copied))
      this.draft.day = firstOpenDay(book.lockedThrough, envelope.today, time);
    return ok;
  }
}
