/**
 * A retired data file keeps its contents, but no server or embedded ledger opens it. So its log is final.
 *
 *   in service ◀──▶ retired ──▶ retired, with successors: a resize has made files of it, which may hold later ops
 *
 * The mark is a bit of the file's version, because every release refuses a version that it does not know. Each change
 * is one ordinary superblock update, so a crash leaves the state before or after it.
 */
import { retiredVersionBit, superblockLayout } from "./superblock-layout.ts";

const { word } = superblockLayout;

export interface Retirement {
  /** The size of the cluster that a resize has made of this file, or 0. */
  readonly replicaCount: number;
  /** Bit r: that cluster's file for replica r may exist. */
  readonly successors: number;
}

export const withoutSuccessors: Retirement = { replicaCount: 0, successors: 0 };

/** Of the superblock copy at words[first]. Null: the file is in service. */
export function readRetirement(words: Uint32Array, first: number): Retirement | null {
  if ((words[first + word.formatVersion]! & retiredVersionBit) === 0) return null;
  return {
    replicaCount: words[first + word.successorCount]!,
    successors: words[first + word.successors]!,
  };
}

export function writeRetirement(words: Uint32Array, retirement: Retirement | null): void {
  const version = words[word.formatVersion]! & ~retiredVersionBit;
  words[word.formatVersion] = retirement === null ? version : version | retiredVersionBit;
  words[word.successorCount] = retirement?.replicaCount ?? 0;
  words[word.successors] = retirement?.successors ?? 0;
}

export function retiredText({ replicaCount }: Retirement): string {
  return replicaCount === 0
    ? "The data file was retired; if no other cluster continues its ledger, 'pacioli retire --undo' brings it back."
    : `The data file was retired when its ledger was resized to a cluster of ${replicaCount}; use that cluster, or ` +
        "if it never served, remove its files and run 'pacioli retire --undo' on this one.";
}
