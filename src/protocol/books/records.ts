/**
 * The parts of a stored record: `recordLayout`, its content, its poster, and what was derived.
 *
 *     settings:  content: name, JSON
 *     chart:     content: JSON        derived: the book's name, the ledger of each currency
 *
 * Entries and expiries are read through `EntryView`. The functions here trust the record at memory.words[at].
 */
import type { Chart, Settings } from "./chart.ts";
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

export function settingsAt(memory: Words, at: number): Settings {
  const nameAt = at + recordHeadWords;
  return JSON.parse(textAt(memory, nameAt + textWords(memory.words, nameAt)));
}

/**
 * Format level 4 allows a chart no further field. So its revision is stored as a first `zone`, which `JSON.parse`
 * replaces with the real one. The revision thus changes together with its chart, and release 0.2.0 still reads both.
 */
const revisionPattern = /^\{"zone":([1-9]\d{0,15}),/;

export function chartJson({ revision, ...chart }: Chart): string {
  const json = JSON.stringify(chart);
  return revision === undefined ? json : `{"zone":${revision},${json.slice(1)}`;
}

function chartOf(json: string): Chart {
  const revision = Number(revisionPattern.exec(json)?.[1]);
  return Number.isSafeInteger(revision) ? { ...JSON.parse(json), revision } : JSON.parse(json);
}

export interface ChartRecord {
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
