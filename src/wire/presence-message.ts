/**
 * The `presence` message, in which a member tells the replicas which sessions' clients are connected to it, and which
 * it knows to be gone (docs/protocol/replication.md §2.18). It has the number of `fitness`, and differs by having a
 * body.
 *
 * The body has two words for every 32 slots of the session table: a bit per slot for "connected", then one for "gone".
 */
import { defineLayout } from "../core/layout.ts";
import { clientsMaxLimit, headerSize, headerWords } from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { Command, frame } from "./header.ts";

export const presenceHeader = defineLayout(
  "presence",
  128,
  [
    /** The last op that the sender has executed. The body says nothing about later sessions. */
    ["commit", 8],
    ["reserved", 120],
  ],
  128,
);

export const presenceWords = (slots: number): number => 2 * Math.ceil(slots / 32);

/** For a message with the command `fitness`. */
export const isPresence = (words: Uint32Array): boolean => words[frame.word.size] !== headerSize;

export function writePresence(
  bytes: Uint8Array,
  words: Uint32Array,
  cluster: Uint32Array,
  replica: number,
  commit: number,
  body: Uint32Array,
): void {
  beginHeader(bytes, words, 0, Command.fitness, cluster, body.byteLength);
  bytes[frame.at.replica] = replica;
  u64WriteNumber(words, presenceHeader.word.commit, commit);
  words.set(body, headerWords);
  sealHeader(bytes, words, 0);
}

export function presenceRuleHolds(words: Uint32Array, at: number): boolean {
  const bodySize = words[(at >>> 2) + frame.word.size]! - headerSize;
  return bodySize > 0 && bodySize % 8 === 0 && bodySize <= 4 * presenceWords(clientsMaxLimit);
}
