/**
 * Adds up groups for a period and a moment: their totals at the last rollup before the moment, and the postings between
 * the two. The work grows with the groups, and not with their accounts or their history.
 *
 * A sum has no page to end early. If it must give way to an op, it starts again afterwards (ledger/read-turn.ts), and finds
 * in the caches what it has read.
 */
import { copyWords } from "../../../core/copy-words.ts";
import { u64CompareAt, u64ReadNumber } from "../../../core/u128.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import type { Disk, Work } from "../disk.ts";
import { postingLayout, postingWords } from "../postings.ts";
import { cellsFor } from "../records.ts";
import { Groups } from "./groups.ts";
import { PostingSpan, spanPostingsMax } from "./posting-span.ts";
import { groupTotals, heldChange, type Rollup, Rollups, warmGroupsMax } from "./rollups.ts";
import { addAmount, addWide, carryInto, wideWords } from "./wide-sums.ts";

const posting = postingLayout.word;

/** The wide sums of a result. `before` and `through` are debits, then credits. */
export const groupSum = defineWords({
  held: wideWords,
  incoming: wideWords,
  before: 2 * wideWords,
  through: 2 * wideWords,
});

export interface SumQuery {
  /** For the number of each group, in rising order: the result that it counts towards. */
  readonly places: ReadonlyMap<number, number>;
  readonly results: number;
  /** The moment. */
  readonly postings: number;
  readonly from: number;
  readonly through: number;
  /** Only for the present. */
  readonly withIncoming: boolean;
  /** It gives up once the request has waited so often for the disk. */
  readonly waitsMax: number;
}

export interface Sums {
  /** A `groupSum` for each result. */
  readonly words: Uint32Array;
  /** Two words for each: the time of its newest posting, or 0. */
  readonly versions: Uint32Array;
}

export class GroupSums {
  readonly groups: Groups;
  readonly rollups: Rollups;
  readonly span: PostingSpan;
  /** Of the query in progress. */
  private lanes = new Float64Array(0);
  private versions = new Uint32Array(0);

  constructor(private readonly disk: Disk) {
    this.groups = new Groups(disk);
    this.rollups = new Rollups(disk);
    this.span = new PostingSpan(disk, this.groups);
  }

  /** At a start. */
  *load(): Work {
    yield* this.groups.load();
    yield* this.rollups.load();
  }

  /** Null if the totals have not reached the moment yet, or take too many waits. */
  *run(query: SumQuery): Work<Sums | null> {
    const { disk } = this;
    // Its earlier attempts count.
    if (disk.waits > query.waitsMax) return null;
    const [rollup, next] = yield* disk.repeatable(this.rollups.around(query.postings));
    const count = query.postings - rollup.postings;
    if (!this.groups.isComplete || count > spanPostingsMax) return null;
    const words = new Uint32Array(query.results * groupSum.words);
    this.lanes = new Float64Array(words.length);
    this.versions = new Uint32Array(2 * query.results);
    if (!(yield* disk.repeatable(this.addAllRolledUp(query, rollup)))) return null;
    yield* this.span.load(rollup.postings, count);
    this.addSpan(query, count, next === null);
    if (next !== null) yield* this.addHeldChanges(query, count, next);
    if (query.withIncoming) yield* this.addIncoming(query, count);
    carryInto(words, 0, this.lanes, 0, words.length / wideWords);
    return { words, versions: this.versions };
  }

  /** Returns false if that takes too many waits. */
  private *addAllRolledUp(query: SumQuery, rollup: Rollup): Work<boolean> {
    const groups = [...query.places.keys()];
    for (const [index, group] of groups.entries()) {
      if (this.disk.waits > query.waitsMax) return false;
      if (index % warmGroupsMax === 0)
        yield* this.rollups.warm(rollup, groups.slice(index, index + warmGroupsMax));
      yield* this.addRolledUp(query, rollup, group, query.places.get(group)!);
    }
    return true;
  }

  private *addRolledUp(query: SumQuery, rollup: Rollup, group: number, place: number): Work {
    const { lanes, versions, rollups } = this;
    const { totals, tree } = rollups;
    const at = place * groupSum.words;
    yield* rollups.loadTotals(rollup, group);
    if (u64CompareAt(totals, groupTotals.version, versions, 2 * place) > 0)
      copyWords(versions, 2 * place, totals, groupTotals.version, 2);
    addWide(lanes, at + groupSum.held, totals, groupTotals.held, 2);
    const root = u64ReadNumber(totals, groupTotals.tree) - 1;
    for (const [to, day] of [
      [at + groupSum.before, query.from - 1],
      [at + groupSum.through, query.through],
    ] as const) {
      if (day >= totals[groupTotals.lastDay]!) addWide(lanes, to, totals, groupTotals.debits, 2);
      else if (day > 0) addWide(lanes, to, yield* tree.through(root, day), 0, 2);
    }
  }

  /** @param isOpen - No rollup has these postings yet. */
  private addSpan({ places, from, through }: SumQuery, count: number, isOpen: boolean): void {
    const { span, lanes, versions } = this;
    const { words } = span;
    for (let index = 0, at = 0; index < count; index += 1, at += postingWords) {
      const place = places.get(span.group(index));
      if (place === undefined) continue;
      const to = place * groupSum.words;
      versions[2 * place] = words[at + posting.time]!;
      versions[2 * place + 1] = words[at + posting.time + 1]!;
      if (words[at + posting.day]! < from) this.addPosted(to + groupSum.before, at);
      if (words[at + posting.day]! <= through) this.addPosted(to + groupSum.through, at);
      if (isOpen && span.changesHeld(index)) addAmount(lanes, to + groupSum.held, span.change, 0);
    }
  }

  private addPosted(to: number, at: number): void {
    addAmount(this.lanes, to, this.span.words, at + posting.debit);
    addAmount(this.lanes, to + wideWords, this.span.words, at + posting.credit);
  }

  /** The members have moved on since, but the next rollup has kept each change. */
  private *addHeldChanges({ places }: SumQuery, count: number, next: Rollup): Work {
    const { disk, span } = this;
    const length = next.heldChanges * heldChange.words;
    const words = new Uint32Array(cellsFor(length) * cellWords);
    yield* disk.fetchRun(disk.books.sums, next.heldRow, cellsFor(length), words);
    for (let at = 0; at < length && words[at + heldChange.index]! < count; at += heldChange.words) {
      const place = places.get(span.group(words[at + heldChange.index]!));
      if (place !== undefined)
        addAmount(
          this.lanes,
          place * groupSum.words + groupSum.held,
          words,
          at + heldChange.amount,
        );
    }
  }

  private *addIncoming({ places }: SumQuery, count: number): Work {
    const { span } = this;
    const looks = yield* span.loadIncoming(count);
    for (const index of span.looks.subarray(0, looks)) {
      const place = places.get(span.group(index));
      if (place !== undefined && span.changesIncoming(index))
        addAmount(this.lanes, place * groupSum.words + groupSum.incoming, span.change, 0);
    }
  }
}
