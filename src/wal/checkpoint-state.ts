/**
 * Checks whether this replica's superblock can move to a checkpoint state that a peer sent. The storage layer checks
 * its references into the grid. The state alone does not show whether it is part of the cluster's history: that follows
 * from its sender, and from the checkpoint ids in prepares.
 */
import { u64ReadNumber, u128Equal, u128IsZero } from "../core/u128.ts";
import { Operation } from "../protocol/operations.ts";
import { Command, frame, prepareHeader } from "../wire/header.ts";
import type { FormatOptions } from "./data-file.ts";
import { headerIntact, headerOp, type Memory } from "./headers.ts";
import { checkpointLayout } from "./superblock-layout.ts";

const word = checkpointLayout.word;

export function checkpointStateOp(words: Uint32Array, at: number): number {
  return u64ReadNumber(words, at + word.op);
}

/**
 * Checks the state at byte `at`, which is `checkpointStateWords` words long.
 * @param format - The format of this replica's file, which the whole cluster shares.
 * @returns Null, or the fault as a phrase that follows "the checkpoint".
 */
export function checkpointStateFault(
  memory: Memory,
  at: number,
  format: FormatOptions,
): string | null {
  const { words, bytes } = memory;
  const first = at / 4;
  if (!headerIntact(bytes, at)) return "has a corrupt prepare header";
  if (bytes[at + frame.at.command] !== Command.prepare) return "has a header that is not a prepare";
  if (!u128Equal(words, first + frame.word.cluster, format.cluster, 0)) {
    return "belongs to another cluster";
  }
  const operation = bytes[at + prepareHeader.at.operation]!;
  if (operation === Operation.reserved || operation === Operation.root) {
    return "ends with a root or reserved prepare";
  }
  const op = checkpointStateOp(words, first);
  if (headerOp(words, first) !== op) return "has a different op from its prepare";
  if (!Number.isSafeInteger(op) || op < 1 || op % format.checkpointInterval !== 0) {
    return "is not at a checkpoint boundary";
  }
  if (u128IsZero(words, first + word.parentId)) return "has no parent";
  // The first checkpoint's parent is the state of a new file, which has none.
  const isFirst = op === format.checkpointInterval;
  if (u128IsZero(words, first + word.grandparentId) !== isFirst)
    return "has an invalid grandparent";
  for (let index = word.reserved; index < word.storageRoot; index += 1) {
    if (words[first + index] !== 0) return "has a different layout";
  }
  return null;
}
