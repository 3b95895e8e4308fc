/**
 * A restore starts a new history: the same cluster, with other ops after the restore point. The superblock, pings and
 * backups all hold it in the layout below. A cluster that was never restored has zeros. So may one that a release before
 * 0.7.0 has restored at level 1.
 */
import { defineLayout } from "../core/layout.ts";
import { u64ReadNumber, u64WriteNumber } from "../core/u128.ts";

export const historyLayout = defineLayout("History", 16, [
  ["id", 8],
  ["sessionsEndedOp", 8],
]);

/** A restore gives its files at least this version. It shuts out early 0.1.0, which would ignore their history. */
export const historyFileVersion = 2;

export interface History {
  /** Low and high word. */
  readonly id: readonly [number, number];
  /** Sessions that began at or before this op have ended. 0: sessions continue, as after a restore from a copy. */
  readonly sessionsEndedOp: number;
}

const { word } = historyLayout;

export function readHistory(words: Uint32Array, at: number): History {
  return {
    id: [words[at + word.id]!, words[at + word.id + 1]!],
    sessionsEndedOp: u64ReadNumber(words, at + word.sessionsEndedOp),
  };
}

export function writeHistory(words: Uint32Array, at: number, history: History): void {
  words.set(history.id, at + word.id);
  u64WriteNumber(words, at + word.sessionsEndedOp, history.sessionsEndedOp);
}

/** The history of a cluster that was never restored. */
export function isOriginal({ id }: History): boolean {
  return id[0] === 0 && id[1] === 0;
}

export function sameHistory(a: History, b: History): boolean {
  return a.id[0] === b.id[0] && a.id[1] === b.id[1];
}

/** Sixteen hexadecimal digits. */
export function historyText({ id }: History): string {
  return [id[1], id[0]].map((half) => half.toString(16).padStart(8, "0")).join("");
}
