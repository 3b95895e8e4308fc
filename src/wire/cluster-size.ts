/**
 * A client asks for the number of replicas and for the format levels by sending a ping with an impossible session
 * number. The pong then carries them in place of the ping's timestamp: the count in the low word, and a byte for each
 * level in the high word. TigerBeetle does not know the question, and echoes the timestamp as usual.
 */
import { levelFirst } from "../core/format-level.ts";
import { replicasMax } from "../core/limits.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { pingClientHeader, pongClientHeader } from "./header.ts";
import type { LevelRange } from "./levels-message.ts";

export const clusterSizeQuestion = Number.MAX_SAFE_INTEGER;

/** `pacioli status` asks with the timestamp 0. A client that wants a session has a mark there (access-messages.ts). */
export function isStatusPing(ping: Uint32Array): boolean {
  const { session, pingTimestampMonotonic } = pingClientHeader.word;
  if (u64ReadNumber(ping, session) !== clusterSizeQuestion) return false;
  return u64ReadNumber(ping, pingTimestampMonotonic) === 0;
}

/** The number of replicas in a pong. Null if the pong echoes a timestamp that is 0 or a mark. */
export function readClusterSize(pong: Uint32Array): number | null {
  const count = pong[pongClientHeader.word.pingTimestampMonotonic]!;
  return count === 0 || count > replicasMax ? null : count;
}

const levelsWord = pongClientHeader.word.pingTimestampMonotonic + 1;

/** For the unsealed pong at the start of `words`. */
export function writePongLevels(words: Uint32Array, range: LevelRange): void {
  const { level, levelMin, supported, max } = range;
  words[levelsWord] = level | (levelMin << 8) | (supported << 16) | (max << 24);
}

/** A server from before format levels leaves the word 0, and has only level 1. */
export function readPongLevels(words: Uint32Array): LevelRange {
  const byte = (index: number): number =>
    (words[levelsWord]! >>> (8 * index)) & 0xff || levelFirst.number;
  return { level: byte(0), levelMin: byte(1), supported: byte(2), max: byte(3) };
}
