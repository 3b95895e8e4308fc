/**
 * The `backup` message (docs/protocol/wire.md §12): a backup asks, and one replica answers with the same tag. The
 * replica never sends unasked, so a slow backup holds nothing but its own answers.
 *
 * A frame with this command but without the signature is invalid like any undefined command.
 */
import { assert } from "../core/assert.ts";
import { defineLayout } from "../core/layout.ts";
import { blockSize, headerSize, messageSizeMax, sectorSize } from "../core/limits.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy } from "../core/u128.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { zeroWords } from "./frame-rule.ts";
import { Command, frame } from "./header.ts";

/** "BAK1". */
export const backupSignature = 0x314b_4142;

export const lastRowsWords = 12;

export const backupHeader = defineLayout(
  "backup",
  128,
  [
    ["signature", 4],
    /** Chosen by the backup, and copied into the answer. */
    ["tag", 4],
    ["topic", 4],
    /** 0 in a question. */
    ["outcome", 4],
    /** `log`: the position to read from, as an op and a byte offset into its prepare. */
    ["op", 8],
    /** In a `state` question: the highest format level that the backup reads. A replica refuses 0. */
    ["offset", 4],
    ["padding", 4],
    /** `hold`, `blocks`, `release`: chosen by the backup. */
    ["hold", 16],
    /** In answers: that of the replica's file (wal/history.ts). */
    ["history", 16],
    /** In a `state` question: the latest time that the backup can restore, for the replica's metrics. Nanoseconds. */
    ["restorable", 8],
    /**
     * A `log` question whose `hold` begins with 1 asks for a witness. An answer with one has 1 in `offset`, the last
     * executed op in `op`, its checksum in `hold`, and here the ledger's last rows after it (`copyLastRows`).
     */
    ["lastRows", 4 * lastRowsWords],
    ["reserved", 8],
  ],
  128,
);

export const Topic = {
  /** The answer's body is a `stateBody`. The replica also starts to spool its committed ops. */
  state: 1,
  /** The answer's body is the next bytes of the committed prepares, back to back. It may be empty, or end anywhere. */
  log: 2,
  /** The replica keeps its durable checkpoint readable. The answer's body is the checkpoint state. */
  hold: 3,
  /** The question's body is 32-bit addresses. The answer has those blocks, from `blocksAt` on. */
  blocks: 4,
  release: 5,
} as const;
export type Topic = (typeof Topic)[keyof typeof Topic];

export const Outcome = {
  ok: 1,
  /** The replica is fetching its checkpoint, or holds a checkpoint for another backup. */
  later: 2,
  /** The op is overwritten, or the hold has ended. */
  gone: 3,
} as const;
export type Outcome = (typeof Outcome)[keyof typeof Outcome];

/** Blocks are read straight into the answer, which Direct I/O allows only at a sector boundary. Bytes. */
export const blocksAt = sectorSize;
export const blocksPerAnswer = Math.floor((messageSizeMax - blocksAt) / blockSize);

/** A single server sets this in a `levelMax` that was asked for. Without it, the value is just the level of its release. */
export const levelMaxAskedBit = 2 ** 30;

export const stateBody = defineLayout(
  "backup state",
  96,
  [
    ["op", 8],
    ["commit", 8],
    ["checkpointOp", 8],
    /** From a primary: every op after `op` gets a later timestamp. Otherwise 0. Nanoseconds. */
    ["time", 8],
    ["view", 4],
    /** 1: the replica is in normal status. */
    ["normal", 4],
    ["replicaCount", 4],
    ["slotCount", 4],
    ["checkpointInterval", 4],
    ["barOps", 4],
    ["clientsMax", 4],
    /** See `FormatOptions.levelMax`, and `levelMaxAskedBit`. */
    ["levelMax", 4],
    /** Of the prepare of op `commit`. */
    ["commitChecksum", 16],
    ["fileId", 8],
    /** 1: the file is no replacement from `recover`. */
    ["isFirstFile", 4],
    /** The format level of op `commit`. A backup refuses 0, which releases before 0.6.0 send. */
    ["level", 4],
  ],
  headerSize,
);

interface Memory {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

export interface BackupQuestion {
  readonly topic: Topic;
  readonly op?: number;
  readonly offset?: number;
  /** Four words. */
  readonly hold?: Uint32Array;
  /** Low and high word. */
  readonly restorable?: Uint32Array;
  readonly wantsWitness?: boolean;
  /** For `state`. */
  readonly level?: number;
  readonly addresses?: readonly number[];
}

export const questionSizeMax = headerSize + 4 * blocksPerAnswer;

const { word } = backupHeader;

/** @returns The size of the message. */
export function writeBackupQuestion(
  { bytes, words }: Memory,
  cluster: Uint32Array,
  tag: number,
  question: BackupQuestion,
): number {
  const { addresses = [] } = question;
  assert(addresses.length <= blocksPerAnswer, "the blocks fit one answer");
  beginHeader(bytes, words, 0, Command.backup, cluster, 4 * addresses.length);
  words[word.signature] = backupSignature;
  words[word.tag] = tag;
  words[word.topic] = question.topic;
  u64WriteNumber(words, word.op, question.op ?? 0);
  words[word.offset] = question.level ?? question.offset ?? 0;
  if (question.hold !== undefined) u128Copy(words, word.hold, question.hold, 0);
  if (question.wantsWitness) words[word.hold] = 1;
  if (question.restorable !== undefined) words.set(question.restorable, word.restorable);
  words.set(addresses, headerSize / 4);
  sealHeader(bytes, words, 0);
  return words[frame.word.size]!;
}

/** Writes the header of an answer whose body is in place. The caller adds the history, and seals it. */
export function beginBackupAnswer(
  { bytes, words }: Memory,
  cluster: Uint32Array,
  replica: number,
  asked: { readonly tag: number; readonly topic: number },
  outcome: Outcome,
  bodySize: number,
): void {
  beginHeader(bytes, words, 0, Command.backup, cluster, bodySize);
  bytes[frame.at.replica] = replica;
  words[word.signature] = backupSignature;
  words[word.tag] = asked.tag;
  words[word.topic] = asked.topic;
  words[word.outcome] = outcome;
}

/** For the message at byte `at`. The receiver of an answer checks its body. */
export function backupRuleHolds(words: Uint32Array, at: number): boolean {
  const first = at >>> 2;
  const topic = words[first + word.topic]!;
  const outcome = words[first + word.outcome]!;
  const bodySize = words[first + frame.word.size]! - headerSize;
  if (topic < Topic.state || topic > Topic.release || outcome > Outcome.gone) return false;
  if (words[first + word.padding] !== 0) return false;
  if (!zeroWords(words, first + word.reserved, 2)) return false;
  if (outcome !== 0) return true;
  if (!zeroWords(words, first + word.lastRows, lastRowsWords)) return false;
  if (!Number.isSafeInteger(u64ReadNumber(words, first + word.op))) return false;
  if (topic !== Topic.blocks) return bodySize === 0;
  return bodySize > 0 && bodySize % 4 === 0 && bodySize <= 4 * blocksPerAnswer;
}
