/** The check of a `match`. One that fits nothing is a slip in the question, so the remedy is another pattern. */
import { editDistance } from "../../core/edit-distance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { Selection } from "./selection.ts";

/** A larger edit distance is not a typo. */
const distanceMax = 2;

const wordsOf = (pattern: string): string[] =>
  pattern
    .toLowerCase()
    .split(":")
    .filter((part) => part !== "*");

/** It is 1 for the same word, less for a typo, and 0 for another word. A short word allows fewer typos. */
function likeness(typed: string, word: string): number {
  const allowed = Math.min(distanceMax, Math.floor(typed.length / 3));
  if (Math.abs(typed.length - word.length) > allowed) return 0;
  const distance = editDistance(typed, word);
  return distance > allowed ? 0 : 1 / (1 + distance);
}

/** The first pattern that has most of the typed parts, in any place. Undefined if none has any. */
function nearestPattern(match: string, patterns: readonly string[]): string | undefined {
  const typed = wordsOf(match);
  let nearest: string | undefined;
  let best = 0;
  for (const pattern of patterns) {
    const words = wordsOf(pattern);
    let score = 0;
    for (const part of typed) score += Math.max(0, ...words.map((word) => likeness(part, word)));
    if (score > best) [nearest, best] = [pattern, score];
  }
  return nearest;
}

/** @throws {Refused} if the chart allows no account of the selection. */
export async function checkMatch(channel: ReadChannel, selection: Selection): Promise<void> {
  try {
    await selection.check(channel);
  } catch (error) {
    if (!(error instanceof Refused) || error.code !== "unknown_account") throw error;
    const { text } = selection;
    const { rules } = channel.chart ?? (await channel.readChart());
    const nearest = nearestPattern(text, Object.keys(rules.chart.accounts));
    const remedy = nearest
      ? `try ${nearest}`
      : "write the name from its first part, with * for any one part";
    throw new Refused("unknown_account", `no account of the chart matches ${text}; ${remedy}`, {
      account: text,
    });
  }
}
