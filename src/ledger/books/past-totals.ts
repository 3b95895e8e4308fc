/**
 * The totals of accounts through a day, as they were known at a moment. The work does not grow with their postings.
 *
 * The account's last posting before the moment has its totals then. If no posting up to there is dated after the day,
 * they are the answer. Otherwise take the first such posting, which *opens* its day. All before it count, so its totals
 * less its own change do. Of those after it, only late ones can count, and day-tree.ts has their sums.
 *
 * A *batch* of accounts takes each step together, and so waits for the disk about as often as one account:
 *
 *   search the index ─▶ fetch the postings ─▶ fetch those before the moment ─▶ walk the trees, level by level
 *
 * The index and the trees are read ahead into the caches, but only once the request has waited: until then, the caches
 * probably have them.
 */
import { copyWords } from "../../core/copy-words.ts";
import { u64ReadNumber, u128Copy, u128Subtract } from "../../core/u128.ts";
import { dayMax } from "../../protocol/books/format.ts";
import { togetherMax } from "../read-turn.ts";
import { recordConstants } from "../record-constants.ts";
import type { RangeStarts } from "../store.ts";
import { heldTotal, Total } from "./amounts.ts";
import { bookAccountLayout } from "./book-accounts.ts";
import { addSums, sumWords } from "./day-tree.ts";
import { none, type Work } from "./disk.ts";
import { keyHigh, keyLow, PostingList, postingTerm } from "./keys.ts";
import { LatePaths } from "./late-paths.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { postingLayout, postingWords } from "./postings.ts";
import type { LoadedRecords } from "./records.ts";
import { TermWalk } from "./term-walk.ts";

const field = bookAccountLayout.word;
const posting = postingLayout.word;

/** The two ends of the page's period. */
export const End = { before: 0, through: 1 } as const;
const ends = 2;

function subtractSums(target: Uint32Array, source: Uint32Array, at: number): void {
  u128Subtract(target, 0, target, 0, source, at);
  u128Subtract(target, 4, target, 4, source, at + 4);
}

const treeOf = (words: Uint32Array, at: number): number =>
  u64ReadNumber(words, at + posting.tree) - 1;

export class PastTotals {
  /** The batch, which the caller fills. Its accounts are in memory, and an account's index here is its *place*. */
  readonly accounts = new Float64Array(togetherMax);
  /** By place: the account as of the moment, in the form of its last posting. Only time, tree and totals are set. */
  readonly lasts = new Uint32Array(togetherMax * postingWords);
  private readonly existed = new Uint8Array(togetherMax);
  /** The postings that the searches have found. */
  private readonly rows = new Float64Array((1 + ends) * togetherMax);
  private readonly found = new Uint32Array(this.rows.length * postingWords);
  private foundCount = 0;
  /** Where `found` has each account's first posting after the moment, and its opener for each end; or `none`. */
  private readonly nextAt = new Int32Array(togetherMax);
  private readonly openerAt = new Int32Array(ends * togetherMax);
  private readonly sums = new Uint32Array(sumWords);
  private readonly asRecorded: TermWalk;
  private readonly openers: TermWalk;
  private readonly starts: RangeStarts;
  private readonly paths: LatePaths;

  /** @param spare - Memory that the list does not need. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    private readonly spare: LoadedRecords,
  ) {
    const { disk } = parts;
    this.asRecorded = new TermWalk(disk, disk.books.postingTerms);
    this.openers = new TermWalk(disk, disk.books.postingTerms);
    this.starts = disk.state.indexes.createRangeStarts();
    this.paths = new LatePaths(spare, 2 * togetherMax);
  }

  dayOf(end: number): number {
    return end === End.before ? this.page.from - 1 : this.page.through;
  }

  /** The account has no posting after the moment. */
  isPresent(place: number): boolean {
    return this.parts.accounts.wide(this.accounts[place]!, field.posting) <= this.page.postings;
  }

  /** After `load`: the account had a posting at the moment. */
  hasExisted(place: number): boolean {
    return this.existed[place] === 1;
  }

  /** Otherwise the totals through that end are zero, or those of `lasts`. */
  needsSearch(place: number, end: number): boolean {
    const { accounts } = this.parts;
    const account = this.accounts[place]!;
    const day = this.dayOf(end);
    return day > 0 && day < accounts.words(account)[accounts.at(account) + field.lastDay]!;
  }

  /** The account in memory does not have the answer. */
  mayWait(place: number): boolean {
    const searches = this.needsSearch(place, End.before) || this.needsSearch(place, End.through);
    return searches || !this.isPresent(place);
  }

  /** Loads the first accounts of the batch: all, unless the page tires, and at least one. Returns their number. */
  *load(countMax: number): Work<number> {
    const { disk } = this.parts;
    const count = yield* this.search(countMax);
    if (this.foundCount === 0) return count;
    yield* disk.fetch(disk.books.postings, this.rows, this.foundCount, this.found);
    yield* this.takePast(count);
    if (disk.waits > 0) for (let end = 0; end < ends; end += 1) yield* this.readTrees(count, end);
    return count;
  }

  /** After `load`, if the account `needsSearch`: debits and credits through that end. Valid until the next call. */
  *through(place: number, end: number): Work<Uint32Array> {
    const { tree } = this.parts;
    const { found, lasts, sums } = this;
    const openerAt = this.openerAt[ends * place + end]!;
    if (openerAt === none) {
      copyWords(sums, 0, lasts, place * postingWords + posting.debits, sumWords);
      return sums;
    }
    copyWords(sums, 0, found, openerAt + posting.debits, sumWords);
    subtractSums(sums, found, openerAt + posting.debit);
    const before = treeOf(found, openerAt);
    const after = treeOf(lasts, place * postingWords);
    if (after === before) return sums;
    subtractSums(sums, yield* tree.through(before, dayMax), 0);
    addSums(sums, 0, yield* tree.through(after, this.dayOf(end)), 0);
    return sums;
  }

  private *search(countMax: number): Work<number> {
    const { page, asRecorded, openers } = this;
    const { disk } = this.parts;
    this.foundCount = 0;
    // The index was read ahead for the places before `aheadEnd`.
    for (let place = 0, aheadEnd = 0, paidFor = none; place < countMax; place += 1) {
      if (place > 0 && page.isTiredAfter(place < aheadEnd ? paidFor : none)) return place;
      if (place >= aheadEnd && disk.waits > 0) {
        aheadEnd = this.wantStarts(place, countMax);
        if (!this.starts.read(disk.onRead)) yield;
        paidFor = disk.waits;
      }
      const account = this.accounts[place]!;
      this.nextAt[place] = none;
      if (this.isPresent(place)) {
        this.takePresent(place);
      } else {
        yield* asRecorded.seek(postingTerm(PostingList.asRecorded, account), 0, page.postings);
        this.nextAt[place] = this.want(asRecorded.row);
      }
      for (let end = 0; end < ends; end += 1) {
        const term = postingTerm(PostingList.dayOpeners, account);
        const isOpened =
          this.needsSearch(place, end) &&
          (yield* openers.seek(term, this.dayOf(end) + 1, 0)) &&
          openers.row < page.postings;
        this.openerAt[ends * place + end] = isOpened ? this.want(openers.row) : none;
      }
    }
    return countMax;
  }

  /** Wants the blocks of the index for some places from `first` on. Returns the place after them. */
  private wantStarts(first: number, count: number): number {
    const { starts, page } = this;
    const index = this.parts.disk.books.postingTerms;
    let place = first;
    for (; place < count && !starts.isFull; place += 1) {
      const account = this.accounts[place]!;
      const all = postingTerm(PostingList.asRecorded, account);
      const opening = postingTerm(PostingList.dayOpeners, account);
      if (!this.isPresent(place)) starts.want(index, keyLow(all, 0), keyHigh(all), page.postings);
      for (let end = 0; end < ends; end += 1) {
        if (this.needsSearch(place, end))
          starts.want(index, keyLow(opening, this.dayOf(end) + 1), keyHigh(opening), 0);
      }
    }
    return place;
  }

  /** Returns where `found` will have the posting. */
  private want(row: number): number {
    this.rows[this.foundCount] = row;
    this.foundCount += 1;
    return (this.foundCount - 1) * postingWords;
  }

  private takePresent(place: number): void {
    const { accounts, disk } = this.parts;
    const { lasts } = this;
    const account = this.accounts[place]!;
    const words = accounts.words(account);
    const at = accounts.at(account);
    const plain = accounts.wide(account, field.plainRow);
    const totals = disk.state.accountWords(plain);
    const totalsAt = disk.state.accountAt(plain) + recordConstants.accountBalancesWord;
    const to = place * postingWords;
    copyWords(lasts, to + posting.time, words, at + field.version, 2);
    copyWords(lasts, to + posting.tree, words, at + field.tree, 2);
    u128Copy(lasts, to + posting.held, totals, totalsAt + heldTotal(words[at + field.type]!));
    u128Copy(lasts, to + posting.debits, totals, totalsAt + Total.debits);
    u128Copy(lasts, to + posting.credits, totals, totalsAt + Total.credits);
    this.existed[place] = 1;
  }

  /** Fills `lasts` for the accounts that have postings after the moment. */
  private *takePast(count: number): Work {
    const { disk } = this.parts;
    const { rows, nextAt, existed, lasts } = this;
    const { words } = this.spare.memory;
    let wanted = 0;
    for (let place = 0; place < count; place += 1) {
      if (nextAt[place] === none) continue;
      rows[wanted] = u64ReadNumber(this.found, nextAt[place]! + posting.previous) - 1;
      existed[place] = rows[wanted] === none ? 0 : 1;
      wanted += existed[place]!;
    }
    yield* disk.fetch(disk.books.postings, rows, wanted, words);
    for (let place = 0, at = 0; place < count; place += 1) {
      if (nextAt[place] === none || existed[place] === 0) continue;
      copyWords(lasts, place * postingWords, words, at, postingWords);
      at += postingWords;
    }
  }

  /** Brings the nodes that `through` needs into the caches. Only speed depends on it. */
  private *readTrees(count: number, end: number): Work {
    const { paths } = this;
    paths.begin(2 * count);
    for (let place = 0; place < count; place += 1) {
      const openerAt = this.openerAt[ends * place + end]!;
      if (openerAt === none) continue;
      const before = treeOf(this.found, openerAt);
      const after = treeOf(this.lasts, place * postingWords);
      if (after === before) continue;
      if (before !== none) paths.add(before, dayMax);
      paths.add(after, this.dayOf(end));
    }
    yield* paths.read();
  }
}
