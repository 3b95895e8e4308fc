/**
 * What a chart says only to the library: its revision, its fiscal year, and under `"*"` in a limit by currency, the limit
 * that a new currency gets. These *notes* must change together with their chart, but format level 4 allows a chart no
 * further field. So they are stored as a first `zone`, which `JSON.parse` replaces with the real one:
 *
 *     {"zone":[REVISION or 0,[PATTERN,"min" or "max",LIMIT]…,"MM-DD" if any],"zone":"UTC",…}
 *
 * Invariant: no rule of the ledger depends on a note. It does not check them either, so a faulty one is ignored.
 */
import { type Chart, chartFault, isObject, limitPattern, type Rule } from "./chart.ts";

export const laterCurrencies = "*";

type Note = [pattern: string, side: "min" | "max", limit: unknown] | string;

const isRevision = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) > 0;
const isLimit = (value: unknown): value is string =>
  typeof value === "string" && limitPattern.test(value);
/** Every month has the day, so every quarter begins on it. */
const isYearStart = (value: unknown): value is string =>
  typeof value === "string" && /^(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])$/.test(value);

function yearStartFault(start: unknown): string | null {
  if (start === undefined || isYearStart(start)) return null;
  return 'fiscalYearStart must be a month and a day up to the 28th, such as "04-01" for April 1';
}

export function revisionFault(revision: unknown): string | null {
  if (revision === undefined || isRevision(revision)) return null;
  return "revision must be a whole number from 1 up";
}

/** Whatever has the wrong form stays in the chart, so that `chartFault` names it. */
function takeNotes({ revision: _, fiscalYearStart, ...chart }: Chart): {
  chart: Chart;
  notes: Note[];
} {
  const notes: Note[] = [];
  const plain = (pattern: string, given: Rule): Rule => {
    const rule = { ...given };
    for (const side of ["min", "max"] as const) {
      const limit = rule[side];
      if (!isObject(limit) || !isLimit(limit[laterCurrencies])) continue;
      const { [laterCurrencies]: later, ...others } = limit;
      notes.push([pattern, side, later]);
      rule[side] = others;
    }
    return rule;
  };
  if (isObject(chart.accounts)) {
    const rules = Object.entries(chart.accounts);
    chart.accounts = Object.fromEntries(
      rules.map(([pattern, rule]) => [pattern, isObject(rule) ? plain(pattern, rule) : rule]),
    );
  }
  if (fiscalYearStart !== undefined) notes.push(fiscalYearStart);
  return { chart, notes };
}

/** `chartFault` of a chart that may have notes. */
export function notedChartFault(chart: Chart): string | null {
  return (
    revisionFault(chart.revision) ??
    yearStartFault(chart.fiscalYearStart) ??
    chartFault(takeNotes(chart).chart)
  );
}

export function chartJson(given: Chart): string {
  const { chart, notes } = takeNotes(given);
  const json = JSON.stringify(chart);
  if (given.revision === undefined && notes.length === 0) return json;
  return `{"zone":${JSON.stringify([given.revision ?? 0, ...notes])},${json.slice(1)}`;
}

function notesIn(json: string): unknown[] {
  if (!json.startsWith('{"zone":[')) return [];
  try {
    // Inside a string, these quotes would be escaped.
    return JSON.parse(json.slice('{"zone":'.length, json.search(/\],"\w+":/) + 1));
  } catch {
    return [];
  }
}

/** @param json - Its chart has passed `chartFault`. */
export function chartOf(json: string): Chart {
  const chart: Chart = JSON.parse(json);
  const [revision, ...notes] = notesIn(json);
  if (isRevision(revision)) chart.revision = revision;
  for (const note of notes) {
    if (isYearStart(note)) chart.fiscalYearStart = note;
    const [pattern, side, later] = Array.isArray(note) ? note : [];
    if (typeof pattern !== "string" || !Object.hasOwn(chart.accounts, pattern)) continue;
    const limit = side === "min" || side === "max" ? chart.accounts[pattern]![side as "min"] : null;
    if (isObject(limit) && isLimit(later)) limit[laterCurrencies] = later;
  }
  return chart;
}
