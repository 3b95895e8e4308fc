/** Encodes a `read_feed` request, and turns its reply into events (docs/protocol/operations.md §17). */

import { HistoryChanged } from "../../core/request-error.ts";
import { u64WriteNumber } from "../../core/u128.ts";
import { checkReply } from "../../protocol/books/content.ts";
import { type Currencies, lastBalances, placedRecordAt } from "../../protocol/books/decode.ts";
import { itemHeadWords, roomMax, writeEnvelopeHead } from "../../protocol/books/envelope.ts";
import {
  BookStatus,
  bookLimits,
  cellWords,
  recordHeadWords,
  recordLayout,
} from "../../protocol/books/format.ts";
import { movedAccount } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { allocateWords, textAt, WordReader, WordWriter } from "../../protocol/books/words.ts";
import {
  FeedKind,
  FeedStart,
  feedPageLayout,
  feedQueryLayout,
  feedTables,
  feedWantsBalances,
  isImportedMark,
  markOf,
} from "../../protocol/feed.ts";
import { Operation } from "../../protocol/operations.ts";
import { transferRecord } from "../../protocol/records.ts";
import { readAccount, readTransfer } from "../codec.ts";
import { allocateMemory, type Memory } from "../fields.ts";
import type { Request } from "../forms.ts";
import { type Cursor, CursorWriter, editionOf } from "./cursor.ts";
import type { FeedEvent, FeedPage } from "./types.ts";

export interface FeedQuery {
  /** Empty for the whole feed. */
  readonly book: string;
  readonly after: Cursor | null;
  readonly atEnd: boolean;
  readonly limit: number;
  /** Only a ledger from level 9 on adds them. */
  readonly balances?: boolean;
}

const field = feedPageLayout.word;
const head = recordLayout.word;
const rowWords = transferRecord.size / 4;
const timeWord = transferRecord.word.timestamp;

/** Its result is a copy of the reply, so that decoding cannot throw inside the session. */
export function feedRequestOf({ book, after, atEnd, limit, balances }: FeedQuery): Request<Memory> {
  const writer = new WordWriter().open(allocateWords(2 * cellWords));
  writeEnvelopeHead(writer, { rows: roomMax, items: balances ? 2 : 1, book });
  writer.word(atEnd ? FeedStart.atEnd : FeedStart.atPosition);
  writer.word(feedQueryLayout.size / 4);
  const queryAt = writer.reserve(feedQueryLayout.size / 4);
  const query = feedQueryLayout.word;
  for (const [kind, row] of (after?.position ?? []).entries())
    u64WriteNumber(writer.memory.words, queryAt + query.position + 2 * kind, row);
  writer.set(queryAt + query.check, after?.check ?? 0);
  writer.set(queryAt + query.limit, limit);
  if (balances) writer.set(writer.reserve(itemHeadWords), feedWantsBalances);
  const cells = Math.ceil(writer.at / cellWords);
  return {
    operation: Operation.readFeed,
    events: cells,
    results: roomMax,
    write: ({ words }, at) => words.set(writer.memory.words.subarray(0, cells * cellWords), at),
    read({ words }, at, count) {
      const copy = allocateMemory(4 * count * cellWords);
      copy.words.set(words.subarray(at, at + count * cellWords));
      return copy;
    },
  };
}

export function decodePage(memory: Memory, { book, after, limit }: FeedQuery): FeedPage {
  const { words, wide } = memory;
  const [results, status, length = 0] = words;
  checkReply(results === 1 && 3 + length <= words.length);
  if (status === BookStatus.unknownBook && after === null)
    throw new Refused("unknown_book", `the ledger has no book "${book}"; create it with define()`);
  if (status === BookStatus.outdated || status === BookStatus.unknownBook)
    throw new HistoryChanged();
  const reader = new WordReader().open(memory, 3, 3 + length);
  const count = reader.word(limit);
  const at = reader.skip(feedPageLayout.size / 4);
  checkReply(status === BookStatus.ok && reader.sound);
  const wideAt = (word: number): bigint => wide[(at + word) / 2]!;
  const history = wideAt(field.history).toString(16);
  const marks = Array.from(words.subarray(at + field.marks, at + field.marks + feedTables));
  const position = marks.map((_, kind) => Number(wideAt(field.position + 2 * kind)));
  const cursor = new CursorWriter(book, history, position, marks);
  if (after !== null && after.history !== history) {
    // An import may have been repeated since the restore, with other rows before the same last one.
    const mayDiffer = editionOf(after.history) !== editionOf(history) || marks.some(isImportedMark);
    throw new HistoryChanged(mayDiffer ? undefined : cursor.text);
  }
  const events = decodeEvents(memory, reader, cursor);
  checkReply(events.length === count);
  const remaining = Number(wideAt(field.remaining));
  const nextTimestamp = remaining > 0 ? wideAt(field.nextTime) : undefined;
  return { events, cursor: cursor.text, remaining, nextTimestamp };
}

function decodeEvents(memory: Memory, reader: WordReader, cursor: CursorWriter): FeedEvent[] {
  const { words, wide } = memory;
  const books = new Map<number, Currencies & { name: string }>();
  const events: FeedEvent[] = [];
  let book!: Currencies & { name: string };
  while (!reader.finished) {
    const kind = reader.word(FeedKind.balances);
    const length = reader.word();
    const at = reader.skip(length);
    checkReply(reader.sound && length % 2 === 0);
    if (kind === FeedKind.book) {
      books.set(words[at]!, readBook(new WordReader().open(memory, at + 1, at + length)));
    } else if (kind === FeedKind.balances) {
      const last = events.at(-1) as FeedEvent & { type: "record" };
      const size = words[at]! * movedAccount.words;
      checkReply(last?.data.type === "entry" && size < length);
      const accounts = new WordReader().open(memory, at + 1, at + 1 + size);
      last.balances = lastBalances(accounts, last.data.recorded, book);
    } else if (kind === FeedKind.record) {
      const from = at + 2;
      book = books.get(words[from + head.book]!)!;
      const size = Math.max(recordHeadWords, words[from + head.words]!);
      checkReply(book !== undefined && 2 + size <= length);
      cursor.advance(kind, markOf(kind, words, from + head.time), Number(wide[at / 2]));
      const timestamp = wide[(from + head.time) / 2]!;
      const data = placedRecordAt(memory, from, book);
      const { id, text } = cursor;
      events.push({ type: "record", id, cursor: text, timestamp, data, book: book.name });
    } else {
      checkReply(length === (kind === FeedKind.expiry ? 2 + rowWords : rowWords));
      events.push(plainEvent(memory, at, kind, cursor));
    }
  }
  return events;
}

function plainEvent(memory: Memory, at: number, kind: number, writer: CursorWriter): FeedEvent {
  writer.advance(kind, markOf(kind, memory.words, kind === FeedKind.expiry ? at : at + timeWord));
  const { id, text: cursor } = writer;
  if (kind === FeedKind.account) {
    const data = readAccount(memory, at);
    return { type: "account", id, cursor, timestamp: data.timestamp, data };
  }
  const isExpiry = kind === FeedKind.expiry;
  const data = readTransfer(memory, isExpiry ? at + 2 : at);
  const timestamp = isExpiry ? memory.wide[at / 2]! : data.timestamp;
  return { type: isExpiry ? "expiry" : "transfer", id, cursor, timestamp, data };
}

function readBook(reader: WordReader): Currencies & { name: string } {
  const nameAt = reader.text(bookLimits.bookNameBytes);
  const jsonAt = reader.text(bookLimits.chartBytes);
  checkReply(reader.sound);
  const currencies = Object.entries<number>(JSON.parse(textAt(reader.memory, jsonAt))).map(
    ([code, decimals], number) => ({ code, decimals, number }),
  );
  return {
    name: textAt(reader.memory, nameAt),
    numbered(number) {
      checkReply(number < currencies.length);
      return currencies[number]!;
    },
  };
}
