/**
 * A session's *window*: several reads and writes in flight (docs/protocol/wire.md §7.6).
 *
 * Each such request travels in a *lane*, which carries one request at a time. So whatever a replica remembers of a
 * request, it remembers once per lane. A write may name the unanswered write before it. It then executes only directly
 * after that one, and only if that one's reply does not *stop* the window. A read that names a write waits for it.
 *
 * `lanesMax` and `windowBytesMax` decide results, so they belong to the format level.
 */
import { isRead } from "../protocol/operations.ts";
import { frame, replyHeader, requestHeader } from "./header.ts";

/** Reads have the lanes from 1 to this, and so have writes. Lane 0 is a request outside the window. */
export const lanesMax = 8;

/** The replies to a session's unanswered writes, with their headers. One that does not fit stops the window. Bytes. */
export const windowBytesMax = 32 * 1024;

/** A request that names a write, or a read above lane 1, with its header. Bytes. */
export const extraRequestSizeMax = 16 * 1024;

/** The number of values that `laneIndex` has. */
export const laneIndexes = 2 * lanesMax;

const { lane, answered, previous, request, operation } = requestHeader.word;

/** Differs between all requests that a session has in flight. Reads come first. Lane 0 counts as lane 1. */
export function laneIndex(words: Uint32Array): number {
  return Math.max(0, words[lane]! - 1) + (isRead(words[operation]!) ? 0 : lanesMax);
}

/** Whether the request is beyond the one read and the one write for which every session has room. */
export function isExtra(words: Uint32Array, word = 0): boolean {
  return (
    words[word + previous] !== 0 || (words[word + lane]! > 1 && isRead(words[word + operation]!))
  );
}

/** No write that is in flight behind this reply's will ever execute. */
export function stopsWindow(reply: Uint8Array): boolean {
  return reply[replyHeader.at.stops] === 1;
}

/** For the untrusted request at this word, whose padding beside the operation is zero. */
export function windowRuleHolds(words: Uint32Array, word: number): boolean {
  const before = words[word + previous]!;
  const known = words[word + answered]!;
  const number = words[word + request]!;
  if (words[word + lane] === 0) return before === 0 && known === 0;
  if (words[word + lane]! > lanesMax || known >= number) return false;
  if (isExtra(words, word) && words[word + frame.word.size]! > extraRequestSizeMax) return false;
  if (words[word + operation]! < 128) return false;
  return before === 0 || (known < before && before < number);
}
