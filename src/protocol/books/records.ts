/**
 * The parts of a stored record: `recordLayout`, its content, its poster, and what was derived.
 *
 *     settings:  content: name, JSON
 *     chart:     content: JSON        derived: the book's name, the ledger of each currency
 *
 * Entries and expiries are read through `EntryView`. The functions here trust the record at memory.words[at].
 */

import type { Chart, StoredSettings } from "./chart.ts";
import { chartOf, statedChartOf } from "./chart-notes.ts";
import { recordHeadWords, recordLayout } from "./format.ts";
import { textAt, textWords, type Words } from "./words.ts";

const head = recordLayout.word;

export function posterAt(words: Uint32Array, at: number): number {
  return at + recordHeadWords + words[at + head.contentWords]!;
}

/** Of settings, or of the first use of an account. */
export function accountNameAt(memory: Words, at: number): string {
  return textAt(memory, at + recordHeadWords);
}

export function settingsAt(memory: Words, at: number): StoredSettings {
  const nameAt = at + recordHeadWords;
  return JSON.parse(textAt(memory, nameAt + textWords(memory.words, nameAt)));
}

export interface ChartRecord {
  /** With the limits that its rules inherit. */
  readonly chart: Chart;
  readonly version: number;
  readonly bookName: string;
  /** By currency. */
  readonly ledgers: Uint32Array;
}

export function chartAt(memory: Words, at: number): ChartRecord {
  const { words } = memory;
  const poster = posterAt(words, at);
  const nameAt = poster + textWords(words, poster);
  return {
    chart: chartOf(textAt(memory, at + recordHeadWords)),
    version: words[at + head.sequence]!,
    bookName: textAt(memory, nameAt),
    ledgers: words.slice(nameAt + textWords(words, nameAt), at + words[at + head.words]!),
  };
}

/** The chart as programs see it. The ledger has no use for it. */
export function statedChartAt(memory: Words, at: number, { chart } = chartAt(memory, at)): Chart {
  return statedChartOf(textAt(memory, at + recordHeadWords), chart);
}
