/**
 * What a chart says only to `define`: its revision, and under `"*"` in a limit by currency, the limit that a new currency
 * gets. These *notes* must change together with their chart, but format level 4 allows a chart no further field. So they
 * are stored as a first `zone`, which `JSON.parse` replaces with the real one:
 *
 *     {"zone":[REVISION or 0,[PATTERN,"min" or "max",LIMIT]…],"zone":"UTC",…}
 *
 * Invariant: no rule of the ledger depends on a note. It does not check them either, so a faulty one is ignored.
 */
import { type Chart, chartFault, isObject, limitPattern, type Rule } from "./chart.ts";

export const laterCurrencies = "*";

type LimitNote = [pattern: string, side: "min" | "max", limit: unknown];

const isRevision = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) > 0;
const isLimit = (value: unknown): value is string =>
  typeof value === "string" && limitPattern.test(value);

export function revisionFault(revision: unknown): string | null {
  if (revision === undefined || isRevision(revision)) return null;
  return "revision must be a whole number from 1 up";
}

/** Whatever has the wrong form stays in the chart, so that `chartFault` names it. */
function takeNotes({ revision: _, ...chart }: Chart): { chart: Chart; notes: LimitNote[] } {
  const notes: LimitNote[] = [];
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
  return { chart, notes };
}

/** `chartFault` of a chart that may have notes. */
export function notedChartFault(chart: Chart): string | null {
  return revisionFault(chart.revision) ?? chartFault(takeNotes(chart).chart);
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
    const [pattern, side, later] = Array.isArray(note) ? note : [];
    if (typeof pattern !== "string" || !Object.hasOwn(chart.accounts, pattern)) continue;
    const limit = side === "min" || side === "max" ? chart.accounts[pattern]![side as "min"] : null;
    if (isObject(limit) && isLimit(later)) limit[laterCurrencies] = later;
  }
  return chart;
}
