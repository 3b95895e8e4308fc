/**
 * `read_feed`: merges accounts, transfers, expiries and records of books into one page (docs/protocol/operations.md §17).
 *
 * The next event is always the earliest among the next rows of the four tables. A position counts rows, not time, so an
 * imported row with an old timestamp is still ahead of every reader. Whatever an event refers to is earlier and was
 * committed no later, so it comes first.
 *
 * It runs between two ops and writes nothing. A page ends at its limit, with its room, or after a few waits for the disk,
 * which are fewer once an op is waiting.
 */
import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import { u64CompareAt, u64WriteNumber, wordRange } from "../../core/u128.ts";
import { itemEnd, itemHeadWords } from "../../protocol/books/envelope.ts";
import { BookStatus } from "../../protocol/books/format.ts";
import {
  FeedStart,
  feedEventsMax,
  feedPageLayout,
  feedQueryLayout,
  feedWantsBalances,
  markOf,
} from "../../protocol/feed.ts";
import type { Work } from "../books/disk.ts";
import type { BookParts } from "../books/parts.ts";
import { again } from "../books/room.ts";
import {
  AccountSource,
  ExpirySource,
  RecordSource,
  type Source,
  TransferSource,
} from "./sources.ts";

const query = feedQueryLayout.word;
const field = feedPageLayout.word;

export class ReadFeed {
  private readonly records: RecordSource;
  private readonly all: readonly Source[];
  private readonly head = new Uint32Array(feedPageLayout.size / 4);
  private sources: readonly Source[] = [];
  private count = 0;

  /** @param history - The two words that name the history of the data file. */
  constructor(
    private readonly parts: BookParts,
    private readonly history: () => ArrayLike<number>,
  ) {
    const { disk } = parts;
    this.records = new RecordSource(parts);
    this.all = [
      new AccountSource(disk),
      new TransferSource(disk),
      new ExpirySource(disk),
      this.records,
    ];
  }

  /** Answers the request's first item. */
  *run(): Work {
    const { envelope, reply } = this.parts;
    if (envelope.items === 0) return;
    reply.beginResult();
    reply.endResult(yield* this.answer());
  }

  private *answer(): Work<number> {
    const { memory, items, itemsAt, bookAt } = this.parts.envelope;
    const { words } = memory;
    const at = itemsAt + itemHeadWords;
    const atEnd = words[itemsAt] === FeedStart.atEnd;
    const sound =
      (atEnd || words[itemsAt] === FeedStart.atPosition) &&
      words[itemsAt + 1] === feedQueryLayout.size / 4 &&
      words[at + query.limit]! <= feedEventsMax;
    if (!sound) return BookStatus.malformed;
    const book = this.parts.findBook();
    if (book === null && words[bookAt] !== 0) return BookStatus.unknownBook;
    const wantsBalances = items > 1 && words[itemEnd(words, itemsAt)] === feedWantsBalances;
    this.records.select(book, wantsBalances && this.parts.disk.store.settings.level.feedsBalances);
    this.sources = book === null ? this.all : [this.records];
    this.head.fill(0);
    let check = 0;
    for (const source of this.sources) {
      const from = at + query.position + 2 * source.kind;
      // A huge number is inexact, but still beyond the end.
      const position = atEnd ? source.end : words[from + 1]! * wordRange + words[from]!;
      if (!(yield* this.seek(source, position))) return BookStatus.outdated;
      check ^= this.head[field.marks + source.kind]!;
    }
    if (!atEnd && check !== words[at + query.check]) return BookStatus.outdated;
    return yield* this.writePage(words[at + query.limit]!);
  }

  /** Returns false if the table has no such position. */
  private *seek(source: Source, position: number): Work<boolean> {
    const { kind } = source;
    source.position = 0;
    if (position === 0) return true;
    if (position > source.end || !(yield* source.loadBefore(position))) return false;
    u64WriteNumber(this.head, field.position + 2 * kind, position);
    this.head[field.marks + kind] = markOf(kind, source.words, source.timeAt);
    source.advance();
    return true;
  }

  private *writePage(limit: number): Work<number> {
    const { reply, disk } = this.parts;
    const { head, sources } = this;
    const countAt = reply.at;
    reply.zeros(1 + head.length);
    assert(!reply.full, "the smallest room holds the head of a page");
    this.count = 0;
    // A table's first event may lie far behind this page, so no more is read before that one is taken.
    for (const source of sources) yield* source.load(1);
    const waitsEnd = disk.waits + disk.budgets.waitsMax;
    for (let empty = this.merge(limit); empty !== null; empty = this.merge(limit)) {
      const isTired = disk.waits >= waitsEnd || disk.mustGiveWay;
      yield* empty.load(isTired ? 1 : disk.chunkRows(limit - this.count + 1));
      if (isTired) break;
    }
    const next = this.earliest();
    if (next !== null && this.count === 0 && limit > 0) return again;
    if (next !== null) copyWords(head, field.nextTime, next.words, next.timeAt, 2);
    let remaining = 0;
    for (const source of sources) if (source.next < source.count) remaining += source.remaining;
    u64WriteNumber(head, field.remaining, remaining);
    head.set(this.history(), field.history);
    reply.memory.words[countAt] = this.count;
    reply.memory.words.set(head, countAt + 1);
    return BookStatus.ok;
  }

  /** Writes events. Returns the source whose chunk has run out, or null if the page is complete. */
  private merge(limit: number): Source | null {
    const { reply } = this.parts;
    for (
      let source = this.earliest();
      source !== null && this.count < limit;
      source = this.earliest()
    ) {
      const { at } = reply;
      source.write(reply);
      if (reply.full) {
        reply.backTo(at);
        break;
      }
      this.count += 1;
      source.advance();
      if (source.next === source.count) return source;
    }
    return null;
  }

  private earliest(): Source | null {
    let first: Source | null = null;
    for (const source of this.sources) {
      if (source.next === source.count) continue;
      if (
        first === null ||
        u64CompareAt(source.words, source.timeAt, first.words, first.timeAt) < 0
      )
        first = source;
    }
    return first;
  }
}
