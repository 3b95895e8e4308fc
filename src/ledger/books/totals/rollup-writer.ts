/**
 * Writes the next rollup: sums the postings after the last one by group and day, and adds that to the groups' totals.
 *
 * Invariant: a rollup follows from the tables alone, and takes only as many postings as are sure to fit its rows.
 */
import { assert } from "../../../core/assert.ts";
import { copyWords } from "../../../core/copy-words.ts";
import { u64ReadNumber, u64WriteNumber, u128Add } from "../../../core/u128.ts";
import { cellWords, dayBits, dayMax } from "../../../protocol/books/format.ts";
import { type Disk, none, type Work } from "../disk.ts";
import { Places } from "../places.ts";
import { postingLayout, postingWords } from "../postings.ts";
import { type Groups, memberLayout } from "./groups.ts";
import { type PostingSpan, rollupPostingsMax } from "./posting-span.ts";
import { type Changed, groupRange, groupTotals, heldChange, type Rollups } from "./rollups.ts";
import { addAmount, carryInto, wideWords } from "./wide-sums.ts";

const posting = postingLayout.word;
const member = memberLayout.word;

/** Groups, and days of groups, in one rollup. */
const placesMax = 1024;
/** Held and incoming for a group, or debits and credits for one of its days. */
const pairWords = 2 * wideWords;

export class RollupWriter {
  private readonly groupPlaces = new Places(placesMax);
  private readonly dayPlaces = new Places(placesMax);
  /** By the place of a group: its number, its newest posting in the span, and its changes. */
  private readonly numbers = new Uint32Array(placesMax);
  private readonly newest = new Uint32Array(placesMax);
  private readonly holdLanes = new Float64Array(placesMax * pairWords);
  private readonly dayLanes = new Float64Array(placesMax * pairWords);
  /** Of each day of a group: the group's number, the day and its place, as one number that sorts by them. */
  private readonly days = new Float64Array(placesMax);
  private readonly held = new Uint32Array(rollupPostingsMax * heldChange.words);
  private readonly change = new Uint32Array(pairWords);
  private groupCount = 0;
  private dayCount = 0;
  private heldCount = 0;

  constructor(
    private readonly disk: Disk,
    private readonly groups: Groups,
    private readonly rollups: Rollups,
    private readonly span: PostingSpan,
  ) {}

  /** @param end - It takes no posting from here on. @param rowsMax - Of the table of sums. */
  *run(end: number, rowsMax: number): Work {
    const { span, rollups } = this;
    const { sums } = this.disk.books;
    const first = rollups.last.postings;
    const rowsEnd = sums.count + rowsMax;
    const countMax = Math.min(rollupPostingsMax, end - first);
    yield* span.load(first, countMax);
    const count = this.sum(countMax, rowsMax);
    assert(count > 0, "a rollup makes progress");
    const looks = yield* span.loadIncoming(count);
    for (let look = 0; look < looks; look += 1) {
      const index = span.looks[look]!;
      if (span.changesIncoming(index)) this.countChange(index, member.incoming, wideWords);
    }
    const changed = yield* this.writeGroups();
    const heldRow = rollups.appendWords(this.held, this.heldCount * heldChange.words);
    yield* rollups.append(
      { postings: first + count, heldRow, heldChanges: this.heldCount },
      changed,
    );
    assert(sums.count <= rowsEnd, "a rollup stays within its rows");
  }

  /** Returns how many postings it has taken. */
  private sum(countMax: number, rowsMax: number): number {
    const { span, held } = this;
    this.groupPlaces.clear(placesMax);
    this.dayPlaces.clear(placesMax);
    this.holdLanes.fill(0, 0, this.groupCount * pairWords);
    this.dayLanes.fill(0, 0, this.dayCount * pairWords);
    this.groupCount = 0;
    this.dayCount = 0;
    this.heldCount = 0;
    const { each, shared } = this.rollups.directoryRowsMax;
    let index = 0;
    for (; index < countMax && this.fitsAnother(rowsMax - shared, 1 + each); index += 1) {
      const group = span.group(index);
      this.newest[this.placeOf(group)] = index;
      if (span.posts(index)) this.addToDay(group, index * postingWords);
      if (!span.changesHeld(index)) continue;
      this.countChange(index, member.held, 0);
      held[this.heldCount * heldChange.words + heldChange.index] = index;
      copyWords(held, this.heldCount * heldChange.words + heldChange.amount, span.change, 0, 4);
      this.heldCount += 1;
    }
    return index;
  }

  /** Whether one more posting fits, even if it brings a group, a day and a change of what is held. */
  private fitsAnother(rowsMax: number, groupRows: number): boolean {
    const rows =
      (this.groupCount + 1) * groupRows +
      (this.dayCount + 1) * this.rollups.tree.nodeCellsMax +
      ((this.heldCount + 1) * heldChange.words) / cellWords;
    return rows <= rowsMax && this.groupCount < placesMax && this.dayCount < placesMax;
  }

  private placeOf(group: number): number {
    const place = this.groupPlaces.claim(group, this.groupCount);
    if (place !== none) return place;
    this.numbers[this.groupCount] = group;
    this.groupCount += 1;
    return this.groupCount - 1;
  }

  private addToDay(group: number, at: number): void {
    const { words } = this.span;
    const day = words[at + posting.day]!;
    // The odd factor spreads the days of one group over the slots.
    const key = day * groupRange + ((group + 40_503 * day) % groupRange);
    let place = this.dayPlaces.claim(key, this.dayCount);
    if (place === none) {
      place = this.dayCount;
      this.days[place] = (group * 2 ** dayBits + day) * placesMax + place;
      this.dayCount += 1;
    }
    addAmount(this.dayLanes, place * pairWords, words, at + posting.debit);
    addAmount(this.dayLanes, place * pairWords + wideWords, words, at + posting.credit);
  }

  /** Adds the span's `change` to a field of the posting's member, and to that of its group. */
  private countChange(index: number, field: number, lane: number): void {
    const { span, groups } = this;
    const account = span.account(index);
    groups.members.touch(account);
    const words = groups.memberWords(account);
    const at = groups.memberAt(account) + field;
    u128Add(words, at, words, at, span.change, 0);
    addAmount(this.holdLanes, this.placeOf(span.group(index)) * pairWords + lane, span.change, 0);
  }

  private *writeGroups(): Work<Changed[]> {
    const { rollups } = this;
    const { totals } = rollups;
    const days = this.days.subarray(0, this.dayCount).sort();
    const changed: Changed[] = [];
    let end = 0;
    const groups = this.numbers.slice(0, this.groupCount).sort();
    yield* rollups.warm(rollups.last, groups);
    for (const group of groups) {
      const place = this.placeOf(group);
      const from = end;
      while (end < days.length && days[end]! < (group + 1) * 2 ** dayBits * placesMax) end += 1;
      yield* rollups.loadTotals(rollups.last, group);
      yield* this.writeDays(days.subarray(from, end));
      const timeAt = this.newest[place]! * postingWords + posting.time;
      copyWords(totals, groupTotals.version, this.span.words, timeAt, 2);
      carryInto(totals, groupTotals.held, this.holdLanes, place * pairWords, 2);
      changed.push({ group, row: rollups.appendWords(totals, cellWords) });
    }
    return changed;
  }

  /** Adds days to the totals that are loaded. */
  private *writeDays(days: Float64Array): Work {
    const { change } = this;
    const { totals, tree } = this.rollups;
    const dayAt = (index: number): number =>
      index < days.length ? Math.floor(days[index]! / placesMax) & dayMax : none;
    let root = u64ReadNumber(totals, groupTotals.tree) - 1;
    for (let index = 0; index < days.length; index += 1) {
      carryInto(change.fill(0), 0, this.dayLanes, (days[index]! % placesMax) * pairWords, 2);
      carryInto(totals, groupTotals.debits, change, 0, 2);
      root = yield* tree.add(root, dayAt(index), change, 0, dayAt(index + 1));
      totals[groupTotals.lastDay] = Math.max(totals[groupTotals.lastDay]!, dayAt(index));
    }
    u64WriteNumber(totals, groupTotals.tree, root + 1);
  }
}
