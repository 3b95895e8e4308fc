/**
 * Chooses the file's superblock from its four copies. A pure function.
 *
 * An update writes the copies one after another, and is acknowledged once at least three read back correctly. After an
 * acknowledged update, three copies therefore hold it, hold a newer one, or are damaged. At most one valid copy can be
 * older. The choice follows from that:
 *
 * 1. The highest sequence of which two valid, identical copies exist. No newer update was acknowledged, since
 *    these two would both be older.
 * 2. If no two copies agree: the newest copy, provided that another valid copy is its parent. Only one copy can be
 *    older than an acknowledged update, so the last acknowledged update is this one or its parent. A crash leaves this
 *    state if one copy was already bad:
 *
 *      update 8 was acknowledged with copy 2 bad     8   8   bad   8
 *      power fails while copy 1 is written           9  torn bad   8      9 is chosen, 8 is its parent
 *
 *    Alternatively, 9 was acknowledged, the last copy lost its write, and two copies were corrupted later. Then 9 is
 *    right, and 8 would be one step behind what was acknowledged. Choosing an unacknowledged update is also safe:
 *    everything that it refers to is durable before it begins.
 *
 * | Copies                        | How it came about                                   |          |
 * | ----------------------------- | --------------------------------------------------- | -------- |
 * | 9 9 · ·, 9 torn 8 8, …        | a crash alone                                       | 1        |
 * | 9 torn bad 8, 9 bad torn 8, … | a crash, and one copy that was bad                  | 2        |
 * | 9 torn 7 8                    | a crash, and one copy that loses what is written    | 2        |
 * | 9 · · ·, all others bad       | a crash and two bad copies, or three: the one left  | refused  |
 * |                               | may be the one that lost an acknowledged update     |          |
 *
 * Anything else is damage, or a mixture of files: differing copies of one sequence, a lone copy more than one ahead of
 * the quorum (the others' later writes were lost), more than one copy left further behind, or consecutive sequences
 * that are not parent and child. The acknowledged state is then unknown, and the file is refused.
 *
 * Copies of all known versions take part alike: raising the version is an ordinary update. One intact copy of an
 * unknown version refuses the file, because a later release has begun to take it over.
 */
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { levelLatest } from "../core/format-level.ts";
import { u128Equal } from "../core/u128.ts";
import { superblockCopies, superblockCopySize } from "./data-file.ts";
import type { Memory } from "./headers.ts";
import {
  CopyFault,
  checkSuperblockCopy,
  copyFaultText,
  copyWords,
  superblockChecksumHolds,
  superblockLayout,
  superblockSequence,
} from "./superblock-layout.ts";

/** Copies that must agree when opening, and that must verify after an update. */
const superblockOpenQuorum = 2;
export const superblockUpdateQuorum = 3;

export interface SuperblockChoice {
  readonly error: DataFileError | null;
  /** A copy with the chosen content; −1 with an error. */
  readonly winner: number;
  /** Copies that do not carry it: broken, or left behind by a crash. To be rewritten. */
  readonly rewrite: readonly number[];
  /** Per copy. */
  readonly faults: readonly CopyFault[];
}

const word = superblockLayout.word;

/**
 * @param copies - The copies one after the other, each `superblockCopySize` bytes.
 * @param unreadable - Per copy: its read failed.
 */
export function chooseSuperblock(copies: Memory, unreadable: readonly boolean[]): SuperblockChoice {
  const faults: CopyFault[] = [];
  for (let copy = 0; copy < superblockCopies; copy += 1) {
    if (unreadable[copy]) faults.push(CopyFault.unreadable);
    else faults.push(checkSuperblockCopy(copies, copy * superblockCopySize, copy));
  }
  const refuse = (code: DataFileErrorCode, text: string): SuperblockChoice => {
    return { error: new DataFileError(code, text), winner: -1, rewrite: [], faults };
  };

  for (const copy of allCopies) {
    if (faults[copy] !== CopyFault.version) continue;
    if (!superblockChecksumHolds(copies, copy * superblockCopySize)) continue;
    const version = copies.words[copy * copyWords + word.formatVersion]!;
    return refuse(DataFileErrorCode.formatVersion, fileVersionText(version));
  }

  const valid = allCopies.filter((copy) => faults[copy] === CopyFault.none);
  const sequenceOf = (copy: number): number => superblockSequence(copies.words, copy * copyWords);
  const same = (a: number, b: number): boolean => {
    return u128Equal(copies.words, a * copyWords, copies.words, b * copyWords);
  };

  for (const a of valid) {
    for (const b of valid) {
      if (a >= b || sequenceOf(a) !== sequenceOf(b) || same(a, b)) continue;
      const text = `Superblock copies ${a} and ${b} contradict each other (both have sequence ${sequenceOf(a)}).`;
      return refuse(DataFileErrorCode.superblock, text);
    }
  }

  let winner = -1;
  for (const copy of valid) {
    const count = valid.filter((other) => same(other, copy)).length;
    if (count < superblockOpenQuorum) continue;
    if (winner === -1 || sequenceOf(copy) > sequenceOf(winner)) winner = copy;
  }
  if (winner === -1) winner = newestWithParent(copies.words, valid, sequenceOf);
  if (winner === -1) {
    const foreign = foreignFile(copies, faults);
    if (foreign !== null) return { error: foreign, winner, rewrite: [], faults };
    return refuse(DataFileErrorCode.superblock, textNoQuorum(faults, valid, sequenceOf));
  }

  for (const copy of valid) {
    const ahead = sequenceOf(copy) - sequenceOf(winner);
    if (ahead === 0) continue;
    const broken =
      ahead > 1 ||
      (ahead === 1 && !isChild(copies.words, copy, winner)) ||
      (ahead === -1 && !isChild(copies.words, winner, copy));
    if (!broken) continue;
    const text = `Superblock copy ${copy} (sequence ${sequenceOf(copy)}) does not belong to the history of the others (sequence ${sequenceOf(winner)}).`;
    return refuse(DataFileErrorCode.superblock, text);
  }
  const rewrite = allCopies.filter((copy) => !valid.includes(copy) || !same(copy, winner));
  if (rewrite.length === superblockCopies - 1) {
    // What is left behind vouches for the only copy: it goes last, when there are others.
    rewrite.sort((a, b) => Number(valid.includes(a)) - Number(valid.includes(b)));
  }
  return { error: null, winner, rewrite, faults };
}

/** If no two copies agree: the newest, if its parent is present and at most one copy is older than that; else −1. */
function newestWithParent(
  words: Uint32Array,
  valid: readonly number[],
  sequenceOf: (copy: number) => number,
): number {
  const [newest, parent, ...older] = [...valid].sort((a, b) => sequenceOf(b) - sequenceOf(a));
  if (newest === undefined || parent === undefined || older.length > 1) return -1;
  const next = sequenceOf(newest) === sequenceOf(parent) + 1;
  return next && isChild(words, newest, parent) ? newest : -1;
}

/** Which copies are rewritten and why, for the operator; null when none is. */
export function rewriteNote(choice: SuperblockChoice): RewriteNote | null {
  if (choice.rewrite.length === 0) return null;
  const damaged = choice.rewrite.some((copy) => choice.faults[copy] !== CopyFault.none);
  const parts = choice.rewrite.map((copy) => {
    const fault = choice.faults[copy]!;
    const what = fault === CopyFault.none ? leftBehindText : copyFaultText(fault);
    return `superblock copy ${copy} ${what}`;
  });
  const alone = choice.rewrite.length === superblockCopies - 1;
  const source = alone ? `copy ${choice.winner}` : "the others";
  return { text: `${parts.join(", ")}: rewritten from ${source}`, damaged };
}

export interface RewriteNote {
  readonly text: string;
  /** Not merely left behind. */
  readonly damaged: boolean;
}

/** A copy of the sequence before, which a crash leaves. */
export const leftBehindText = "is left behind by an interrupted update";

const allCopies: readonly number[] = Array.from({ length: superblockCopies }, (_, copy) => copy);

function isChild(words: Uint32Array, child: number, parent: number): boolean {
  return u128Equal(words, child * copyWords + word.parent, words, parent * copyWords);
}

/** Tells a file that is not ours, or of another version, from a damaged one. */
function foreignFile(copies: Memory, faults: readonly CopyFault[]): DataFileError | null {
  const noMagic = faults.filter((fault) => fault === CopyFault.magic).length;
  const unreadable = faults.filter((fault) => fault === CopyFault.unreadable).length;
  if (noMagic > 0 && noMagic + unreadable === superblockCopies) {
    const text = "This is not a Pacioli data file: no superblock was found.";
    return new DataFileError(DataFileErrorCode.notDataFile, text);
  }
  for (const copy of allCopies) {
    if (faults[copy] !== CopyFault.version) continue;
    const version = copies.words[copy * copyWords + word.formatVersion]!;
    const agreeing = allCopies.filter((other) => {
      return (
        faults[other] === CopyFault.version &&
        copies.words[other * copyWords + word.formatVersion] === version
      );
    });
    if (agreeing.length < superblockOpenQuorum) continue;
    return new DataFileError(DataFileErrorCode.formatVersion, fileVersionText(version));
  }
  return null;
}

/** @param known - The highest version that the release reads. */
export function fileVersionText(version: number, known = levelLatest.fileVersion): string {
  const range = known === 1 ? "1" : `1 to ${known}`;
  return `The data file has format version ${version}, this program reads ${range}.`;
}

function textNoQuorum(
  faults: readonly CopyFault[],
  valid: readonly number[],
  sequenceOf: (copy: number) => number,
): string {
  const parts = allCopies.map((copy) => {
    if (valid.includes(copy)) return `copy ${copy} alone has sequence ${sequenceOf(copy)}`;
    return `copy ${copy} ${copyFaultText(faults[copy]!)}`;
  });
  return `No two superblock copies agree: ${parts.join(", ")}.`;
}
