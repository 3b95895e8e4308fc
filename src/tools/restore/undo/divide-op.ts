/**
 * Divides an op into several, so that its writes to books get more room than one op has. Each request becomes an op of
 * its own, and a write to a book, also within a bundle, one op for every few items.
 *
 * Invariant: every event and item keeps its order and its time. An item's time counts back from the end of its request,
 * so a part that ends at the time of its last item gives each of them the old one. An item whose span has shrunk begins
 * a part, so that no other counts back over it. No part ends within a list of entries.
 */
import { readU64 } from "../../../backup/prepares.ts";
import type { PrepareRequests } from "../../../consensus/log/prepare-requests.ts";
import { assert } from "../../../core/assert.ts";
import { headerSize, headerWords } from "../../../core/limits.ts";
import { u128Copy } from "../../../core/u128.ts";
import { itemEnd, itemSpan, roomMax } from "../../../protocol/books/envelope.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { wordsOf } from "../../../protocol/books/integers.ts";
import { listPosition } from "../../../protocol/books/marks.ts";
import type { Memory } from "../../../wal/headers.ts";
import { frame, prepareHeader } from "../../../wire/header.ts";
import { type BookWrite, bookWritesOf, listWordAt, writesBook } from "./watched-books.ts";

const { word, at: byte } = prepareHeader;

/**
 * Writes one part after the other into `part`, and yields it. The caller links and seals it.
 * @param logged - Has the times. `whole` is its rewritten copy.
 */
export function* divideOp(
  logged: Memory,
  whole: Memory,
  requests: PrepareRequests,
  itemsMax: number,
  part: Memory,
): Generator<Memory> {
  assert(requests.open(logged), "a committed prepare has a sound table");
  while (requests.next()) {
    if (writesBook(requests.operation)) {
      const writes = bookWritesOf(logged, requests);
      for (const write of writes) {
        for (const { bodySize, time, isLast } of divideWrite(
          logged,
          whole,
          write,
          itemsMax,
          part,
        )) {
          writeHeader(whole, requests, part, bodySize, time);
          part.bytes[byte.operation] = write.operation;
          // A session executes each request once. The prepare's checksum is no client's id.
          if (!isLast || write !== writes.at(-1))
            u128Copy(part.words, word.client, whole.words, frame.word.checksum);
          yield part;
        }
      }
      continue;
    }
    const { bodyAt, bodySize, timestamp } = requests;
    writeHeader(whole, requests, part, bodySize, readU64(timestamp, 0));
    part.bytes.set(whole.bytes.subarray(bodyAt, bodyAt + bodySize), headerSize);
    yield part;
  }
}

/** Writes only the bodies. */
function* divideWrite(
  logged: Memory,
  { words }: Memory,
  write: BookWrite,
  itemsMax: number,
  part: Memory,
): Generator<{ bodySize: number; time: bigint; isLast: boolean }> {
  const { items, itemsAt } = write.envelope;
  const head = words.subarray(write.at, itemsAt);
  let time = write.timeBefore;
  let at = itemsAt;
  let left = items;
  do {
    const first = at;
    let count = 0;
    for (; count < left; count += 1, at = itemEnd(words, at)) {
      if (count >= itemsMax && listPosition(listWordAt(words, at)) === 0) break;
      const loggedSpan = itemSpan(logged.words, at);
      if (count > 0 && loggedSpan !== itemSpan(words, at)) break;
      time += BigInt(loggedSpan);
    }
    left -= count;
    const bodyWords = cellWords * Math.ceil((head.length + at - first) / cellWords);
    const body = part.words.subarray(headerWords, headerWords + bodyWords).fill(0);
    body.set(head);
    body.set([roomMax, count]);
    body.set(words.subarray(first, at), head.length);
    yield { bodySize: 4 * bodyWords, time, isLast: left === 0 };
  } while (left > 0);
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
  words[word.request] = request.request;
  words.set(wordsOf(time).subarray(0, 2), word.timestamp);
  bytes[byte.operation] = request.operation;
  bytes[byte.requests] = 1;
}
