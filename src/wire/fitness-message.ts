/**
 * The `fitness` message, in which a follower tells its primary how well it could lead (docs/protocol/replication.md
 * §2.17). It shares its number with `rejection`, which only clients receive.
 *
 * A receiver ignores the reserved bytes and unknown flags, so that later releases can add to it.
 */
import { defineLayout } from "../core/layout.ts";
import { headerSize } from "../core/limits.ts";
import { u64ReadNumber, u64WriteNumber } from "../core/u128.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { Command, frame } from "./header.ts";

export const fitnessHeader = defineLayout(
  "fitness",
  128,
  [
    ["diskMs", 4],
    ["lostMs", 4],
    ["lag", 4],
    ["reaches", 4],
    ["flags", 4],
    ["padding", 4],
    ["opAcknowledgedMax", 8],
    ["reserved", 96],
  ],
  128,
);

export const FitnessFlag = {
  /** It follows the view in normal operation, and has a vote. */
  votes: 1,
  /** Its state is open and complete, and it has caught up since it started. */
  mayLead: 2,
  lacksRoom: 4,
  /** It was slow a short while ago. */
  resting: 8,
  /** Its state is open and complete, in whatever status. */
  open: 16,
  /** It knows the cluster's time. Releases before 0.6.0 set neither this flag nor the next. */
  hasTime: 32,
  /** It has been without that time for longer than a start explains. */
  lacksTime: 64,
} as const;

export class FitnessFields {
  /** Its longest recent wait for its disk. */
  diskMs = 0;
  /** For how much of a recent second its process was late and got no processor. */
  lostMs = 0;
  /** Ops that it knows to be committed and has not executed. */
  lag = 0;
  /** Bit r: replica r answers its pings. */
  reaches = 0;
  /** Bits of `FitnessFlag`. */
  flags = 0;
  /** The highest op that its checkpoint lets it acknowledge. */
  opAcknowledgedMax = 0;
}

const { word } = fitnessHeader;
const wordMax = 0xffff_ffff;

export function writeFitness(
  bytes: Uint8Array,
  words: Uint32Array,
  cluster: Uint32Array,
  view: number,
  replica: number,
  fields: FitnessFields,
): void {
  beginHeader(bytes, words, 0, Command.fitness, cluster, 0);
  words[frame.word.view] = view;
  bytes[frame.at.replica] = replica;
  words[word.diskMs] = Math.min(fields.diskMs, wordMax);
  words[word.lostMs] = Math.min(fields.lostMs, wordMax);
  words[word.lag] = Math.min(fields.lag, wordMax);
  words[word.reaches] = fields.reaches;
  words[word.flags] = fields.flags;
  u64WriteNumber(words, word.opAcknowledgedMax, fields.opAcknowledgedMax);
  sealHeader(bytes, words, 0);
}

/** For the message at the start of the memory. */
export function readFitness(words: Uint32Array, target: FitnessFields): void {
  target.diskMs = words[word.diskMs]!;
  target.lostMs = words[word.lostMs]!;
  target.lag = words[word.lag]!;
  target.reaches = words[word.reaches]!;
  target.flags = words[word.flags]!;
  target.opAcknowledgedMax = u64ReadNumber(words, word.opAcknowledgedMax);
}

export function fitnessRuleHolds(words: Uint32Array, at: number): boolean {
  return words[(at >>> 2) + frame.word.size] === headerSize;
}
