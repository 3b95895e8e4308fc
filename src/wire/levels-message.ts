/**
 * The `levels` message, in which members report their format levels (docs/protocol/replication.md §2.15). The first
 * release drops its command unread and keeps the connection.
 *
 * Releases that are years apart must understand each other here. So a receiver ignores the reserved bytes and any
 * body, and the fields below never move.
 */
import { defineLayout } from "../core/layout.ts";
import { u128Copy } from "../core/u128.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { Command, frame } from "./header.ts";

export const levelsHeader = defineLayout(
  "levels",
  128,
  [
    /** Chosen by the member that asks, and copied into the answer. */
    ["nonce", 16],
    ["fileVersion", 4],
    ["levelMin", 1],
    ["supported", 1],
    ["max", 1],
    ["level", 1],
    /** 1: an answer; 0: a question. */
    ["answer", 1],
    /** In a primary's question: the level that the receiver's file must be ready for before it answers; or 0. */
    ["ready", 1],
    /** Why `max` is lower than the sender's option: 1 more than the index in `backupHolds`, or 0. */
    ["hold", 1],
    ["reserved", 101],
  ],
  128,
);

/** The format levels of one member. */
export interface LevelRange {
  /** The lowest and the highest level that its release runs. */
  readonly levelMin: number;
  readonly supported: number;
  /** The highest level that it agrees to raise the cluster to. */
  readonly max: number;
  /** The level of the last op that it has executed. */
  readonly level: number;
}

/** A connected backup cannot read a higher level, or the member has just started and one may reconnect. Only append. */
export const backupHolds = ["backup", "just_started"] as const;

export interface LevelReport extends LevelRange {
  /** Absent unless the member has lowered its `max` for backups. */
  readonly hold?: (typeof backupHolds)[number];
  /** The durable format version of its data file. */
  readonly fileVersion: number;
}

export interface LevelsFields extends LevelReport {
  readonly nonce: Uint32Array;
  readonly answer: boolean;
  readonly ready: number;
}

export function writeLevels(
  bytes: Uint8Array,
  words: Uint32Array,
  cluster: Uint32Array,
  replica: number,
  fields: LevelsFields,
): void {
  const { at, word } = levelsHeader;
  beginHeader(bytes, words, 0, Command.levels, cluster, 0);
  bytes[frame.at.replica] = replica;
  u128Copy(words, word.nonce, fields.nonce, 0);
  words[word.fileVersion] = fields.fileVersion;
  bytes[at.levelMin] = fields.levelMin;
  bytes[at.supported] = fields.supported;
  bytes[at.max] = fields.max;
  bytes[at.level] = fields.level;
  bytes[at.answer] = fields.answer ? 1 : 0;
  bytes[at.ready] = fields.ready;
  bytes[at.hold] = fields.hold === undefined ? 0 : 1 + backupHolds.indexOf(fields.hold);
  sealHeader(bytes, words, 0);
}

/** For the message at the start of the memory. */
export function readLevelReport(bytes: Uint8Array, words: Uint32Array): LevelReport {
  const { at, word } = levelsHeader;
  const hold = backupHolds[bytes[at.hold]! - 1];
  return {
    ...(hold !== undefined && { hold }),
    levelMin: bytes[at.levelMin]!,
    supported: bytes[at.supported]!,
    max: bytes[at.max]!,
    level: bytes[at.level]!,
    fileVersion: words[word.fileVersion]!,
  };
}

export function levelsRuleHolds(bytes: Uint8Array, words: Uint32Array, at: number): boolean {
  const fields = levelsHeader.at;
  const supported = bytes[at + fields.supported]!;
  const inRange = (level: number): boolean => level >= 1 && level <= supported;
  if (!inRange(bytes[at + fields.levelMin]!) || !inRange(bytes[at + fields.max]!)) return false;
  if (!inRange(bytes[at + fields.level]!) || bytes[at + fields.ready]! > supported) return false;
  return bytes[at + fields.answer]! <= 1 && words[(at >>> 2) + levelsHeader.word.fileVersion] !== 0;
}
