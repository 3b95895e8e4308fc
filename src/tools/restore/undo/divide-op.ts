/**
 * Divides an op into several, so that its writes to books get more room than one op has. Each request becomes an op of
 * its own, and a write to a book, also within a bundle, one op for every few items.
 *
 * Invariant: every event and item keeps its order and its time. An item's time counts back from the end of its request,
 * so a part that ends at the time of its last item gives each of them the old one. An item whose span has shrunk begins
 * a part, so that no other counts back over it. No part ends within a list of entries.
 *
 * Entries that open accounts for an emptied item (lost-accounts.ts) become parts of their own, at the start of its span.
 */
import { readU64 } from "../../../backup/prepares.ts";
import type { PrepareRequests } from "../../../consensus/log/prepare-requests.ts";
import { assert } from "../../../core/assert.ts";
import { headerSize, headerWords } from "../../../core/limits.ts";
import { u128Copy } from "../../../core/u128.ts";
import { itemEnd, itemSpan, roomMax, writeEnvelopeHead } from "../../../protocol/books/envelope.ts";
import { cellWords, ItemKind } from "../../../protocol/books/format.ts";
import { wordsOf } from "../../../protocol/books/integers.ts";
import { listPosition } from "../../../protocol/books/marks.ts";
import { textAt, WordWriter } from "../../../protocol/books/words.ts";
import type { Memory } from "../../../wal/headers.ts";
import { frame, prepareHeader } from "../../../wire/header.ts";
import type { AddedEntry } from "./lost-accounts.ts";
import { type BookWrite, bookWritesOf, listWordAt, writesBook } from "./watched-books.ts";

const { word, at: byte } = prepareHeader;

interface Division {
  readonly itemsMax: number;
  /** By the word at which an item begins: the entries that must precede it. */
  readonly openers: ReadonlyMap<number, readonly AddedEntry[]>;
  /** Of the last op of the new log. */
  lastTime(): bigint;
}

interface Body {
  readonly bodySize: number;
  readonly time: bigint;
  readonly isLast: boolean;
  /** The logged op does not have its item. */
  readonly isAdded: boolean;
}

/**
 * Writes one part after the other into `part`, and yields it. The caller links and seals it.
 * @param logged - Has the times. `whole` is its rewritten copy.
 */
export function* divideOp(
  logged: Memory,
  whole: Memory,
  requests: PrepareRequests,
  division: Division,
  part: Memory,
): Generator<{ part: Memory; isAdded: boolean }> {
  assert(requests.open(logged), "a committed prepare has a sound table");
  while (requests.next()) {
    // Only a skipped write is still in a window.
    if (writesBook(requests.operation) && whole.words[requests.windowAt] === 0) {
      const writes = bookWritesOf(logged, requests);
      for (const write of writes) {
        const bodies = divideWrite(logged, whole, write, division, part);
        for (const { bodySize, time, isLast, isAdded } of bodies) {
          writeHeader(whole, requests, part, bodySize, time);
          part.bytes[byte.operation] = write.operation;
          // A session executes each request once. The prepare's checksum is no client's id.
          if (!isLast || write !== writes.at(-1))
            u128Copy(part.words, word.client, whole.words, frame.word.checksum);
          yield { part, isAdded };
        }
      }
      continue;
    }
    const { bodyAt, bodySize, timestamp } = requests;
    writeHeader(whole, requests, part, bodySize, readU64(timestamp, 0));
    part.bytes.set(whole.bytes.subarray(bodyAt, bodyAt + bodySize), headerSize);
    yield { part, isAdded: false };
  }
}

/** Writes only the bodies. */
function* divideWrite(
  logged: Memory,
  { words }: Memory,
  write: BookWrite,
  { itemsMax, openers, lastTime }: Division,
  part: Memory,
): Generator<Body> {
  const { items, itemsAt } = write.envelope;
  const head = words.subarray(write.at, itemsAt);
  let time = write.timeBefore;
  let at = itemsAt;
  let left = items;
  do {
    const first = at;
    // Only an opening hold of an earlier undo has a span that is not free.
    if (left > 0 && openers.has(at) && lastTime() <= time)
      yield* writeAdded(write, openers.get(at)!, time, part);
    let count = 0;
    for (; count < left; count += 1, at = itemEnd(words, at)) {
      if (count >= itemsMax && listPosition(listWordAt(words, at)) === 0) break;
      const loggedSpan = itemSpan(logged.words, at);
      if (count > 0 && (loggedSpan !== itemSpan(words, at) || openers.has(at))) break;
      time += BigInt(loggedSpan);
    }
    left -= count;
    const bodyWords = cellWords * Math.ceil((head.length + at - first) / cellWords);
    const body = part.words.subarray(headerWords, headerWords + bodyWords).fill(0);
    body.set(head);
    body.set([roomMax, count]);
    body.set(words.subarray(first, at), head.length);
    yield { bodySize: 4 * bodyWords, time, isLast: left === 0, isAdded: false };
  } while (left > 0);
}

/** They have no poster. @param timeBefore - The first one's nanoseconds follow it. */
function* writeAdded(
  { envelope: { memory, bookAt, chartVersion, today } }: BookWrite,
  entries: readonly AddedEntry[],
  timeBefore: bigint,
  part: Memory,
): Generator<Body> {
  const head = { rows: roomMax, items: 1, book: textAt(memory, bookAt), chartVersion, today };
  let time = timeBefore;
  for (const { content, nanoseconds } of entries) {
    const writer = new WordWriter().open(part, headerWords);
    writeEnvelopeHead(writer, head);
    writer.word(ItemKind.entry);
    writer.word(content.end - content.at);
    writer.copy(content.memory.words, content.at, content.end - content.at);
    while ((writer.at - headerWords) % cellWords !== 0) writer.word(0);
    time += BigInt(nanoseconds);
    yield { bodySize: 4 * (writer.at - headerWords), time, isLast: false, isAdded: true };
  }
}

function writeHeader(
  whole: Memory,
  request: PrepareRequests,
  { bytes, words }: Memory,
  bodySize: number,
  time: bigint,
): void {
  words.set(whole.words.subarray(0, headerWords));
  words[frame.word.size] = headerSize + bodySize;
  words[frame.word.release] = request.release;
  u128Copy(words, word.client, whole.words, request.clientAt);
  u128Copy(words, word.requestChecksum, whole.words, request.requestChecksumAt);
  words.set(whole.words.subarray(request.windowAt, request.windowAt + 2), word.keepFrom);
  words[word.request] = request.request;
  words.set(wordsOf(time).subarray(0, 2), word.timestamp);
  bytes[byte.operation] = request.operation;
  bytes[byte.requests] = 1;
}
