/**
 * Format levels in the log (docs/protocol/replication.md §11). Every prepare names its level in its header, and an
 * `upgrade` op names the level that it sets. The byte is zero at level 1.
 */
import { assert } from "../core/assert.ts";
import { type FormatSettings, formatSettings, levelFirst } from "../core/format-level.ts";
import { defineLayout } from "../core/layout.ts";
import { headerSize } from "../core/limits.ts";
import { zeroWords } from "./frame-rule.ts";
import { frame, prepareHeader } from "./header.ts";

export const upgradeBody = defineLayout(
  "upgrade",
  64,
  [
    ["level", 4],
    ["changedPagesMax", 4],
    ["reserved", 56],
  ],
  headerSize,
);

const levelWord = prepareHeader.at.level >>> 2;
const levelShift = 8 * (prepareHeader.at.level % 4);

/** The level of the prepare whose header is at words[at]. This release may not support it. */
export function prepareLevel(words: Uint32Array, at: number): number {
  return (words[at + levelWord]! >>> levelShift) & 0xff || levelFirst.number;
}

/** For the unsealed header at the start of `bytes`. */
export function writePrepareLevel(bytes: Uint8Array, level: number): void {
  assert(level >= levelFirst.number && level <= 0xff, "a level fits its byte");
  bytes[prepareHeader.at.level] = level === levelFirst.number ? 0 : level;
}

/** Writes the body of the `upgrade` op at the start of `words`. */
export function writeUpgrade(words: Uint32Array, settings: FormatSettings): void {
  words.fill(0, upgradeBody.word.level, (headerSize + upgradeBody.size) / 4);
  words[upgradeBody.word.level] = settings.level.number;
  words[upgradeBody.word.changedPagesMax] = settings.changedPagesMax;
}

/** The settings of the `upgrade` op at words[at]. Null if they are invalid, or if this release cannot run them. */
export function readUpgrade(words: Uint32Array, at: number): FormatSettings | null {
  if (words[at + frame.word.size] !== headerSize + upgradeBody.size) return null;
  const level = words[at + upgradeBody.word.level]!;
  if (level === levelFirst.number || level !== prepareLevel(words, at)) return null;
  if (!zeroWords(words, at + upgradeBody.word.reserved, 14)) return null;
  return formatSettings(level, words[at + upgradeBody.word.changedPagesMax]!);
}
