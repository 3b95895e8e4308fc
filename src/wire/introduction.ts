/**
 * The first message of a replica that dials another (docs/protocol/wire.md §8.1). It says which member was meant, so
 * that any other member at that address can stay out of the conversation.
 *
 * It shares the retired command number of `hello`, whose reserved bytes it uses. Releases before 0.6.0 drop it, so it
 * needs no format level.
 */
import { defineLayout } from "../core/layout.ts";
import { headerSize } from "../core/limits.ts";
import { AccessCommand } from "./access-messages.ts";
import { beginHeader, sealHeader } from "./build.ts";
import { frameRuleHolds, zeroWords } from "./frame-rule.ts";
import { frame } from "./header.ts";

export const introductionHeader = defineLayout(
  "introduction",
  128,
  [
    ["unused", 8],
    ["kind", 4],
    ["to", 4],
    ["reserved", 112],
  ],
  128,
);

export const Introduction = {
  /** The message is no introduction. */
  none: 0,
  /** Other messages follow at once. Only a member that was not meant answers. */
  opening: 1,
  /** The sender waits for the answer. */
  probe: 2,
  answer: 3,
} as const;

interface Bytes {
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

export function writeIntroduction(
  { bytes, words }: Bytes,
  cluster: Uint32Array,
  kind: number,
  from: number,
  to: number,
): void {
  beginHeader(bytes, words, 0, AccessCommand.hello, cluster, 0);
  bytes[frame.at.replica] = from;
  words[introductionHeader.word.kind] = kind;
  words[introductionHeader.word.to] = to;
  sealHeader(bytes, words, 0);
}

/** The `Introduction` that a message with valid checksums is. */
export function introductionKind({ bytes, words }: Bytes): number {
  if (bytes[frame.at.command] !== AccessCommand.hello) return Introduction.none;
  const { unused, kind, reserved } = introductionHeader.word;
  const isValid =
    words[frame.word.size] === headerSize &&
    words[kind]! <= Introduction.answer &&
    frameRuleHolds(words, 0) &&
    zeroWords(words, unused, 2) &&
    zeroWords(words, reserved, 28);
  return isValid ? words[kind]! : Introduction.none;
}
