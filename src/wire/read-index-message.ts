/**
 * The `read_index` message, with which members find the op that a read must see (docs/protocol/replication.md §2.16),
 * and the mark with which a client asks a follower or standby to answer a read itself (docs/protocol/wire.md §7.4).
 */
import { defineLayout } from "../core/layout.ts";
import { clientsMaxLimit, headerSize } from "../core/limits.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { zeroWords } from "./frame-rule.ts";
import { frame, requestHeader } from "./header.ts";

/** The body has a bit per session slot: its client has read at the sender since the sender's last question. */
export const readIndexHeader = defineLayout(
  "read_index",
  128,
  [
    /** Chosen by the member that asks, and copied into the answer. */
    ["nonce", 16],
    /** From the primary: the index of its round. Otherwise 0. */
    ["op", 8],
    /** 1: an answer; 0: a question. */
    ["answer", 4],
    ["reserved", 100],
  ],
  128,
);

export const readIndexSizeMax = headerSize + clientsMaxLimit / 8;

export function readIndexRuleHolds(words: Uint32Array, at: number): boolean {
  const word = at >>> 2;
  const size = words[word + frame.word.size]!;
  if (size > readIndexSizeMax || size % 4 !== 0) return false;
  if (!Number.isSafeInteger(u64ReadNumber(words, word + readIndexHeader.word.op))) return false;
  if (words[word + readIndexHeader.word.answer]! > 1) return false;
  return zeroWords(words, word + readIndexHeader.word.reserved, 25);
}

/** It travels in a field that may hold any value, so a request stays valid by TigerBeetle's rules. */
export const readHereMark = 0xfeed_0000;

export function asksToReadHere(request: Uint32Array): boolean {
  return request[requestHeader.word.previousRequestLatency]! >>> 16 === readHereMark >>> 16;
}
