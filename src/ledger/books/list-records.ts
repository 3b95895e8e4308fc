/**
 * The lists that walk terms: entries, names, all records of a book, and an account's postings. A list may contain more
 * than was asked for, because terms can collide and only the first few conditions are used. The library filters it. No
 * list ever contains a record of another book.
 */

import { assert } from "../../core/assert.ts";
import { u64CompareAt, u64ReadNumber } from "../../core/u128.ts";
import { EntryView, entryKeyWord, entrySecondsWord } from "../../protocol/books/entry.ts";
import {
  bookLimits,
  EntryFlag,
  ItemKind,
  leftMark,
  QueryFlag,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { statementRow } from "../../protocol/books/items.ts";
import { listBits } from "../../protocol/books/marks.ts";
import { outcomeOf } from "../../protocol/books/remainders.ts";
import { textWords } from "../../protocol/books/words.ts";
import { sumWords } from "./day-tree.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import {
  bookTerm,
  Chain,
  Domain,
  keyWords,
  List,
  PostingList,
  postingTerm,
  termOf,
  writeChainKey,
} from "./keys.ts";
import { NameGaps } from "./name-gaps.ts";
import { OpenHolds } from "./open-holds.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { postingLayout, postingWords, writeMovedAccount } from "./postings.ts";
import { cellsFor, chunkRecords, type LoadedRecords } from "./records.ts";
import { RemainderReads } from "./remainder-reads.ts";
import { writeAsStated, writeForMerging } from "./shared/reads.ts";
import { TermWalk } from "./term-walk.ts";

const head = recordLayout.word;
const posting = postingLayout.word;

/** Conditions that are intersected. Each has a cursor with its own memory. */
const termsMax = 4;
const keyWord = recordHeadWords + entryKeyWord;
/** The cells of an entry that hold its key, and those that hold its memo too. */
const keyCells = cellsFor(keyWord + 1 + bookLimits.keyBytes / 4);
const memoCells = cellsFor(keyWord + 2 + (bookLimits.keyBytes + bookLimits.memoBytes) / 4);

/** Fewer wasted steps in a chunk are not worth a survey of holds. */
const wastedMin = 128;
/** What a step to another day counts as. It usually opens the cursor anew. */
const daySteps = 16;
/** A chunk with a shortcut ends after so many, so that the list can learn a better one. */
const stepsMax = chunkRecords * termsMax;

/** What a list knows about records that it would drop. */
interface Shortcut {
  /** Moves the page past such records. Returns false if there are none at its position. */
  skip(): boolean;
}

export class ListRecords {
  private readonly recordWalks: TermWalk[];
  private readonly postingWalks: TermWalk[];
  /** The chunk in progress. */
  private readonly rows = new Float64Array(chunkRecords);
  private readonly days = new Uint32Array(chunkRecords);
  /** For each of its rows: the next record in its chain, or for a posting its entry. */
  private readonly related = new Float64Array(chunkRecords);
  private readonly keys = new Uint32Array(chunkRecords * keyWords);
  private readonly hold = new EntryView();
  private readonly postings = new Uint32Array(chunkRecords * postingWords);
  /** Those that its walks have taken. */
  private steps = 0;
  private readonly partRows = new Float64Array(chunkRecords);
  private readonly overdue = new Uint8Array(chunkRecords);
  private readonly holds: OpenHolds;
  private readonly gaps: NameGaps;
  private readonly remainders: RemainderReads;

  /** @param follower - Memory for a record beside those of the chunk. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    private readonly follower: LoadedRecords,
  ) {
    const { disk } = parts;
    this.recordWalks = Array.from({ length: termsMax }, () => new TermWalk(disk, disk.books.terms));
    this.postingWalks = [new TermWalk(disk, disk.books.postingTerms)];
    this.holds = new OpenHolds(parts, page, follower);
    this.gaps = new NameGaps(disk, page);
    this.remainders = new RemainderReads(parts, page, follower);
  }

  /** Items: the whole record, and for an entry its followers. */
  *records(book: Book, kind: number): Work {
    const { page } = this;
    const terms = this.termsOf(book, kind);
    const held = kind === ItemKind.listEntries && (page.flags & QueryFlag.held) !== 0;
    const names = kind === ItemKind.listNames;
    const shortcut = this.shortcutOf(held, names, terms);
    do {
      const first = page.row;
      const wanted = held || shortcut !== null ? chunkRecords : page.limit - page.count;
      let count = yield* this.gather(this.recordWalks, terms, page.cells, wanted, shortcut);
      if (kind === ItemKind.listEntries) yield* this.findFollowers(count);
      if (names) yield* this.findNewerSettings(count);
      if (shortcut === this.gaps) this.noteGaps(first, count);
      if (held || names) count = this.dropFollowed(count);
      const wasted = this.steps - count * terms.length;
      if (page.changedThrough !== 0) count = yield* this.keepChanged(count);
      const done = yield* this.writeRecords(book, kind, count);
      if (done < count) return page.pause(this.days[done]!, this.rows[done]!);
      if (shortcut === this.holds && wasted >= this.parts.disk.chunkRows(wastedMin))
        yield* this.holds.learn(wasted);
    } while (page.more && page.count < page.limit && !page.isTired);
  }

  /** Items: day, debit, credit, key, memo. */
  *statement(account: number): Work {
    const { page, related, postings } = this;
    const { disk, loaded, reply } = this.parts;
    const { words } = loaded.memory;
    const terms = [postingTerm(PostingList.byDay, account)];
    do {
      const count = yield* this.gather(
        this.postingWalks,
        terms,
        page.postings,
        page.limit - page.count,
      );
      yield* disk.fetch(disk.books.postings, this.rows, count, postings);
      for (let item = 0; item < count; item += 1) {
        related[item] = u64ReadNumber(postings, item * postingWords + posting.entry);
      }
      const ready = yield* loaded.loadAll(related, count, memoCells);
      let done = 0;
      for (; done < ready; done += 1) {
        const keyAt = loaded.at[done]! + keyWord;
        const at = reply.reserve(statementRow.words);
        reply.set(at + statementRow.day, this.days[done]!);
        reply.put(
          at + statementRow.change,
          postings,
          done * postingWords + posting.debit,
          sumWords,
        );
        reply.copyText(words, keyAt);
        reply.copyText(words, keyAt + textWords(words, keyAt));
        if (!page.keep()) break;
      }
      if (done < count) return page.pause(this.days[done]!, this.rows[done]!);
    } while (page.more && page.count < page.limit && !page.isTired);
  }

  /** One entry with its followers, and then its accounts' totals after it, as `post_entries` answers them. */
  *entry(row: number): Work {
    const { loaded, reply, disk, room } = this.parts;
    const { postings } = this;
    yield* loaded.load(row);
    const recordAt = reply.at;
    reply.copy(loaded.memory.words, 0, loaded.word(head.words));
    yield* this.remainders.renewLeft();
    room.spend(cellsFor(loaded.word(head.words)));
    if (this.mayHaveParts(0)) yield* this.writeParts(row, 0);
    yield* this.writeFollowers(row, recordAt);
    let next = loaded.row(head.postingsBefore);
    const chunkRows = disk.chunkRows(chunkRecords);
    for (
      const end = next + (loaded.word(head.postings) & ~listBits);
      next < end;
      next += chunkRows
    ) {
      const wanted = Math.min(chunkRows, end - next);
      const count = yield* disk.fetchRun(disk.books.postings, next, wanted, postings);
      for (let at = 0; at < count * postingWords; at += postingWords)
        writeMovedAccount(reply, postings, at);
    }
    this.page.keep();
  }

  private termsOf({ number }: Book, kind: number): number[] {
    if (kind === ItemKind.listRecords) return [bookTerm(List.records, number)];
    const { page } = this;
    const { hash } = this.parts.index;
    const { memory } = this.parts.envelope;
    const list = kind === ItemKind.listEntries ? List.entries : List.names;
    const terms: number[] = [];
    if (list === List.entries && (page.flags & QueryFlag.held) !== 0)
      terms.push(bookTerm(List.holds, number));
    if (memory.words[page.textAt] !== 0)
      terms.push(termOf(list, hash.of(number, Domain.name, memory, page.textAt), 0));
    for (let tag = 0, at = page.tagsAt; tag < page.tags && terms.length < termsMax; tag += 1) {
      terms.push(termOf(list, hash.of(number, Domain.tag, memory, at), 0));
      at += textWords(memory.words, at);
    }
    return terms.length > 0 ? terms : [bookTerm(list, number)];
  }

  /** Level 4 has none, because its pages end where they did in its release. */
  private shortcutOf(held: boolean, names: boolean, terms: number[]): Shortcut | null {
    const { page } = this;
    if (!this.parts.extendsEntries) return null;
    if (held) return this.holds.begin();
    return names && page.step > 0 && page.from === 0 ? this.gaps.begin(terms) : null;
  }

  /** Finds the next rows below `end` that have all terms, and moves the page's position past them. The walks leapfrog. */
  private *gather(
    walks: TermWalk[],
    terms: number[],
    end: number,
    wanted: number,
    shortcut: Shortcut | null = null,
  ): Work<number> {
    const { page } = this;
    const { step } = page;
    const countMax = Math.min(wanted, this.parts.disk.chunkRows(chunkRecords));
    let count = 0;
    page.more = false;
    this.steps = 0;
    let paidFor = none;
    for (
      let turn = 0, agreed = 0, moved = false;
      !page.isPastEnd;
      turn = (turn + 1) % terms.length
    ) {
      // The walks load many entries at once, and rows that are found together are fetched together.
      if (moved && paidFor === none) paidFor = this.parts.disk.waits;
      const hasSteps = shortcut === null || this.steps < stepsMax;
      page.more = moved && (page.isTiredAfter(paidFor) || !hasSteps);
      if (page.more) break;
      if (shortcut?.skip()) {
        agreed = 0;
        moved = true;
        if (page.isPastEnd) break;
      }
      const walk = walks[turn]!;
      if (!(yield* walk.seek(terms[turn]!, page.from, page.row, step))) break;
      this.parts.room.spend(2);
      this.steps += walk.day === page.from ? 1 : daySteps;
      if (walk.day !== page.from || walk.row !== page.row || walk.row >= end) {
        const known = walk.row < end;
        if (known) page.moveTo(walk.day, walk.row);
        else if (step > 0) page.moveTo(walk.day + 1, 0);
        else page.moveTo(walk.day, end - 1);
        agreed = known ? 1 : 0;
        moved = true;
      } else {
        agreed += 1;
      }
      if (agreed < terms.length || page.isPastEnd) continue;
      page.more = count === countMax;
      if (page.more) break;
      this.rows[count] = page.row;
      this.days[count] = page.from;
      count += 1;
      page.moveTo(page.from, page.row + step);
      agreed = 0;
      moved = true;
    }
    return count;
  }

  private *findFollowers(count: number): Work {
    for (let item = 0; item < count; item += 1) {
      writeChainKey(this.keys, item * keyWords, Chain.followers, this.rows[item]!, 1);
    }
    yield* this.parts.index.findAll(this.keys, count, this.related);
  }

  private *findNewerSettings(count: number): Work {
    const { loaded, index } = this.parts;
    yield* loaded.loadAll(this.rows, count, 1);
    for (let item = 0; item < count; item += 1) {
      const sequence = loaded.word(head.sequence, item);
      const first = sequence === 0 ? this.rows[item]! : loaded.row(head.target, item);
      writeChainKey(this.keys, item * keyWords, Chain.settings, first, sequence + 1);
    }
    yield* index.findAll(this.keys, count, this.related);
  }

  private isFollowed(item: number): boolean {
    return this.related[item] !== none && this.related[item]! < this.page.cells;
  }

  /** Keeps the holds that are open, or the settings that are the newest. */
  private dropFollowed(count: number): number {
    let kept = 0;
    for (let item = 0; item < count; item += 1) {
      if (this.isFollowed(item)) continue;
      this.rows[kept] = this.rows[item]!;
      this.days[kept] = this.days[item]!;
      this.related[kept] = this.related[item]!;
      kept += 1;
    }
    return kept;
  }

  /** Notes the runs of replaced settings in a chunk that began at the row `first`. */
  private noteGaps(first: number, count: number): void {
    const { page, rows } = this;
    // Another term collides with the list's, and has days.
    if (count > 0 && this.days[count - 1] !== 0) return;
    const chunkEnd = page.more && page.from === 0 ? page.row : page.cells;
    for (let item = 0, from = first; item < count; from = rows[item]! + 1, item += 1) {
      const start = item;
      while (item < count && this.isFollowed(item)) item += 1;
      const end = item < count ? rows[item]! : chunkEnd;
      if (item > start) this.gaps.add(from, end, item - start);
    }
  }

  /** Of open holds, keeps those that `changedThrough` asks for (docs/protocol/books.md §11.2). */
  private *keepChanged(count: number): Work<number> {
    const { rows, days, related, partRows } = this;
    const { index, loaded, room } = this.parts;
    yield* this.findOverdue(count);
    for (let item = 0; item < count; item += 1)
      writeChainKey(this.keys, item * keyWords, Chain.parts, rows[item]!, 1);
    yield* index.findAll(this.keys, count, partRows);
    // A follower's key lies on its second cell. A hold without one stands in for it, and is ignored.
    for (let item = 0; item < count; item += 1)
      related[item] = related[item] === none ? rows[item]! : related[item]! - 1;
    yield* loaded.loadAll(related, count, 1);
    room.spend(2 * count);
    let kept = 0;
    for (let item = 0; item < count; item += 1) {
      const isSettled =
        related[item] !== rows[item] && loaded.word(head.kind, item) === RecordKind.entry;
      const isExtended = (loaded.word(recordHeadWords, item) & EntryFlag.hold) !== 0;
      const isDated = loaded.word(head.day, item) <= this.page.changedThrough;
      const isChanged = partRows[item] !== none || (isSettled && (isExtended || isDated));
      if (!isChanged && this.overdue[item] === 0) continue;
      rows[kept] = rows[item]!;
      days[kept] = days[item]!;
      kept += 1;
    }
    related.fill(none, 0, kept);
    return kept;
  }

  /** If the query asks for them: marks the holds whose deadline is not after the page's moment. */
  private *findOverdue(count: number): Work {
    const { page, overdue } = this;
    const { loaded, disk, room } = this.parts;
    const { words } = loaded.memory;
    overdue.fill(0, 0, count);
    if ((page.flags & QueryFlag.overdue) === 0) return;
    yield* loaded.loadAll(this.rows, count, 1);
    room.spend(count);
    for (let item = 0; item < count; item += 1) {
      const at = loaded.at[item]!;
      const secondsAt = at + recordHeadWords + entrySecondsWord;
      if (words[secondsAt] === 0) continue;
      disk.state.computeExpiry(words, at + head.time, words, secondsAt);
      if (u64CompareAt(disk.state.expiresAt, 0, page.knownAt, 0) <= 0) overdue[item] = 1;
    }
  }

  /** Returns how many rows of the chunk it has dealt with. */
  private *writeRecords(book: Book, kind: number, count: number): Work<number> {
    const { page } = this;
    const { loaded, reply } = this.parts;
    const ready = yield* loaded.loadAll(this.rows, Math.min(count, page.limit - page.count));
    const listed = kind === ItemKind.listEntries ? RecordKind.entry : RecordKind.settings;
    const paidFor = this.parts.disk.waits;
    for (let item = 0; item < ready; item += 1) {
      if (loaded.word(head.book, item) !== book.number) continue;
      if (kind !== ItemKind.listRecords && loaded.word(head.kind, item) !== listed) continue;
      const followed = kind === ItemKind.listEntries && this.isFollowed(item);
      const mayHaveParts = kind === ItemKind.listEntries && this.mayHaveParts(item);
      if ((followed || mayHaveParts) && item > 0 && page.isTiredAfter(paidFor)) return item;
      const recordAt = reply.at;
      if (kind === ItemKind.listNames) writeForMerging(this.parts, page, book, item);
      else if (loaded.word(head.kind, item) === RecordKind.chart)
        writeAsStated(this.parts, book, item);
      else reply.copy(loaded.memory.words, loaded.at[item]!, loaded.word(head.words, item));
      if (mayHaveParts) yield* this.writeParts(this.rows[item]!, item);
      if (followed) yield* this.writeFollowers(this.rows[item]!, recordAt);
      else reply.word(0);
      if (!page.keep()) return item;
    }
    return ready;
  }

  /** Of a loaded entry. */
  private mayHaveParts(item: number): boolean {
    const { loaded, extendsEntries } = this.parts;
    return extendsEntries && (loaded.word(recordHeadWords, item) & EntryFlag.hold) !== 0;
  }

  /** The parts of a loaded hold, and what the last one has left. */
  private *writeParts(row: number, item: number): Work {
    const { loaded, reply, room } = this.parts;
    const { follower, hold } = this;
    const last = yield* this.writeChain(Chain.parts, row);
    if (last === none) return;
    assert(hold.openRecord(loaded.memory, loaded.at[item]!), "a stored entry was checked");
    yield* follower.load(last);
    const end = follower.word(head.words);
    room.spend(cellsFor(end));
    reply.word(leftMark);
    reply.copy(follower.memory.words, end - 4 * hold.moves.lines, 4 * hold.moves.lines);
  }

  /** @param recordAt - Where the reply has the entry's record. */
  private *writeFollowers(row: number, recordAt: number): Work {
    const { reply } = this.parts;
    const followersAt = reply.at;
    yield* this.writeChain(Chain.followers, row);
    yield* this.remainders.complete(row, recordAt, followersAt);
    reply.word(0);
  }

  /** Writes the outcome and key of each member. Returns the last one's row, or `none`. */
  private *writeChain(chain: number, row: number): Work<number> {
    const { index, reply, room } = this.parts;
    const { follower } = this;
    let last = none;
    for (let sequence = 1; !reply.full; sequence += 1) {
      const next = yield* index.inChain(chain, row, sequence);
      if (next === none || next >= this.page.cells) break;
      yield* follower.load(next, keyCells);
      room.spend(keyCells);
      reply.word(outcomeOf(follower.word(head.detail)));
      reply.copyText(follower.memory.words, keyWord);
      last = next;
    }
    return last;
  }
}
