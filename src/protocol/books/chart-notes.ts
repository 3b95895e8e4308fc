/**
 * What a chart says only to the library: its revision, its fiscal year, under `"*"` in a limit by currency the limit that
 * a new currency gets, and with `inherit` what its rules state where that differs from what is in force. These *notes*
 * must change together with their chart, but format level 4 allows a chart no further field. So they are stored as a first
 * `zone`, which `JSON.parse` replaces with the real one:
 *
 *     {"zone":[REVISION or 0,[PATTERN,"min" or "max",LIMIT]…,"MM-DD" if any,INHERIT if any],"zone":"UTC",…}
 *     INHERIT: {"inherit":[[PATTERN,"min" or "max",STATED if any]…]}
 *
 * Invariant: no rule of the ledger depends on a note. It does not check them either, so a faulty one is ignored.
 */
import { type Chart, chartFault, isObject, limitPattern, type Rule } from "./chart.ts";
import {
  type LimitField,
  laterCurrencies,
  limitFields,
  rulesInForce,
  withoutNulls,
} from "./inheritance.ts";

type LimitNote = [pattern: string, field: LimitField, limit?: unknown];
type Note = LimitNote | string | { inherit: LimitNote[] };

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

function inheritFault(inherit: unknown): string | null {
  return inherit === undefined || typeof inherit === "boolean"
    ? null
    : "inherit must be true or false";
}

/** Whatever has the wrong form stays in the chart, so that `chartFault` names it. */
function takeNotes({ revision: _, fiscalYearStart, inherit, ...chart }: Chart): {
  chart: Chart;
  notes: Note[];
} {
  const notes: Note[] = [];
  const plain = (pattern: string, given: Rule): Rule => {
    const rule = inherit ? withoutNulls(given) : { ...given };
    for (const side of limitFields) {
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
    inheritFault(chart.inherit) ??
    chartFault(takeNotes(chart).chart)
  );
}

function statedNotes(stated: Chart["accounts"], inForce: Chart["accounts"]): LimitNote[] {
  return Object.entries(stated).flatMap(([pattern, rule]) =>
    limitFields.flatMap((field): LimitNote[] => {
      const limit = rule[field];
      if (JSON.stringify(limit) === JSON.stringify(inForce[pattern]![field])) return [];
      return [limit === undefined ? [pattern, field] : [pattern, field, limit]];
    }),
  );
}

/** @param given - As it is stated. */
export function chartJson(given: Chart): string {
  const accounts = rulesInForce(given);
  const { chart, notes } = takeNotes({ ...given, accounts });
  if (given.inherit) notes.push({ inherit: statedNotes(given.accounts, accounts) });
  const json = JSON.stringify(chart);
  if (given.revision === undefined && notes.length === 0) return json;
  return `{"zone":${JSON.stringify([given.revision ?? 0, ...notes])},${json.slice(1)}`;
}

/** Inside a string, these quotes would be escaped. */
const notesEnd = (json: string): number => json.search(/\],"\w+":/) + 1;

function notesIn(json: string): unknown[] {
  if (!json.startsWith('{"zone":[')) return [];
  try {
    return JSON.parse(json.slice('{"zone":'.length, notesEnd(json)));
  } catch {
    return [];
  }
}

/** The JSON of a stored chart or of stored settings, as a release before level 8 can merge it. Null if it needs no change. */
export function withoutShared(json: string): string | null {
  if (json === "{}") return null;
  const { shared, ...others } = JSON.parse(json);
  if (shared === undefined) return null;
  const fields = JSON.stringify(others);
  if (notesIn(json).length === 0) return fields;
  return `${json.slice(0, notesEnd(json))},${fields.slice(1)}`;
}

/** The chart in force. @param json - Its chart has passed `chartFault`. */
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

/** The chart as it was stated. @param inForce - What `chartOf` returns for this JSON. */
export function statedChartOf(json: string, inForce: Chart): Chart {
  const notes = notesIn(json).find(isObject)?.["inherit"];
  if (!Array.isArray(notes)) return inForce;
  const rules = new Map(Object.entries(inForce.accounts));
  for (const note of notes) {
    const [pattern, field, limit] = Array.isArray(note) ? note : [];
    if (!rules.has(pattern) || !limitFields.includes(field)) return inForce;
    const rule = { ...rules.get(pattern)!, [field]: limit };
    if (limit === undefined) delete rule[field as LimitField];
    rules.set(pattern, rule);
  }
  const stated = { ...inForce, accounts: Object.fromEntries(rules), inherit: true };
  return notedChartFault(stated) === null ? stated : inForce;
}

/**
 * A release before level 8 ignores the note on `inherit` of a chart that has `shared`, but shows any JSON without notes as
 * it is. So this returns such a chart as it was stated. Null if it needs no change.
 */
export function statedJson(json: string): string | null {
  const inForce = chartOf(json);
  const stated = inForce.shared === undefined ? inForce : statedChartOf(json, inForce);
  return stated === inForce ? null : JSON.stringify(stated);
}
