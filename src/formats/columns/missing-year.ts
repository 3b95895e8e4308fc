/**
 * Gives a year to dates that have none.
 *
 * Invariant: they all lie in the twelve months from one first day, which the options state. The order of the rows never
 * chooses a year, because files run in both directions. It can only cause a refusal.
 */

import type { Period } from "../../books/types.ts";
import { UserError } from "../../core/user-error.ts";
import type { Day } from "../../protocol/books/values.ts";
import { shown } from "../tables/table.ts";
import { TimeError } from "../timestamps.ts";
import { dayMs } from "../zones.ts";

/** A period of at most a year takes the place of `year` for dates in and near it. */
export interface YearRules extends Pick<Period, "from" | "through"> {
  /** `2025`, or where the twelve months begin: `2025-12` or `2025-12-15`. */
  readonly year?: string | undefined;
}

const nearDays = 31;
/** Such a step against the direction of the other rows is more likely a short one into another year. */
const jumpDays = 270;

const daysOf = (day: Day): number => Date.parse(day) / dayMs;
const dayAt = (days: number): Day => new Date(days * dayMs).toISOString().slice(0, 10);
const exists = (day: Day): boolean => !Number.isNaN(daysOf(day)) && dayAt(daysOf(day)) === day;
const firstDayOf = (year: string): Day => `${year}-01-01`.slice(0, 10);
const stepsOf = (values: number[]): number[] =>
  values.slice(1).map((value, at) => value - values[at]!);
const isOneWay = (steps: number[]): boolean =>
  steps.every((step) => step >= 0) || steps.every((step) => step <= 0);
const onOrAfter = (first: Day, date: string): Day =>
  `${Number(first.slice(0, 4)) + (date < first.slice(5) ? 1 : 0)}-${date}`;

/** @throws {UserError} */
export function checkYear(year: string): void {
  if (/^(?:19|2\d)\d\d(?:-\d\d){0,2}$/.test(year) && exists(firstDayOf(year))) return;
  throw new UserError(
    `--year has ${shown(year)}; write a year from 1900 to 2999, or the file's first month or day, as in 2025-12 or 2025-12-15.`,
  );
}

/** If the dates may cross New Year, the month in which they most likely begin. */
function monthBeforeNewYear(dates: readonly string[]): string | undefined {
  const months = dates.map((date) => Number(date.slice(0, 2)));
  const used = [...new Set(months)].sort((a, b) => a - b);
  const steps = stepsOf(months);
  if (used.at(-1)! - used[0]! < 6) return undefined;
  if (isOneWay(steps) && steps.every((step) => Math.abs(step) < 6)) return undefined;
  const starts = stepsOf(used)
    .map((gap, at) => ({ gap, start: used[at + 1]! }))
    .sort((a, b) => b.gap - a.gap);
  const sorted = starts.find(({ start }) =>
    isOneWay(stepsOf(months.map((month) => (month + 12 - start) % 12))),
  );
  return String((sorted ?? starts[0]!).start).padStart(2, "0");
}

function overruns(first: Day, dates: readonly string[]): boolean {
  const steps = stepsOf(dates.map((date) => daysOf(onOrAfter(first, date))));
  const jumps = steps.filter((step) => Math.abs(step) > jumpDays);
  const drift = steps.reduce((sum, step) => (Math.abs(step) > jumpDays ? sum : sum + step), 0);
  return Math.abs(drift) > nearDays && jumps.length > 0 && jumps.every((jump) => jump * drift < 0);
}

function firstDayNear({ from, through }: YearRules, dates: readonly string[]): Day | undefined {
  if (from === undefined || through === undefined) return undefined;
  if (onOrAfter(from, through.slice(5)) !== through) return undefined;
  const spare = Math.max(0, 364 - (daysOf(through) - daysOf(from)));
  const first = dayAt(daysOf(from) - Math.min(nearDays, Math.floor(spare / 2)));
  const last = dayAt(daysOf(through) + nearDays);
  return dates.every((date) => onOrAfter(first, date) <= last) ? first : undefined;
}

/** @param dates - As `MM-DD`, in the order of the rows. At least one. @throws {TimeError} */
export function firstDayFor(dates: readonly string[], rules: YearRules): Day {
  const { year } = rules;
  const month = monthBeforeNewYear(dates);
  const first = year === undefined ? firstDayNear(rules, dates) : firstDayOf(year);
  if (first === undefined) {
    const near = rules.from ?? rules.through;
    const likely = near
      ? Number(near.slice(0, 4)) - (month && near.slice(5) < month ? 1 : 0)
      : "YYYY";
    throw new TimeError(
      month === undefined
        ? `has no year; state it, as in --year=${likely}`
        : `has no year; state the file's earliest month, as in --year=${likely}-${month}`,
    );
  }
  if (year?.length === 4 && month !== undefined) {
    throw new TimeError(
      `has no year, and the file may cross New Year; state its earliest month, as in --year=${year}-${month} or --year=${Number(year) - 1}-${month}, or --year=${year}-01 if all dates are in ${year}`,
    );
  }
  if (!overruns(first, dates)) return first;
  throw new TimeError(
    `has no year, and the rows seem to run beyond the twelve months from ${first}; state their earliest day with --year=YYYY-MM-DD, divide a longer file, or sort the rows by date`,
  );
}

/** @param date - As `MM-DD`. @throws {TimeError} for 29 February. */
export function withYear(date: string, first: Day): Day {
  const day = onOrAfter(first, date);
  if (exists(day)) return day;
  throw new TimeError(
    `does not exist in ${day.slice(0, 4)}; state the right year with --year, or correct the row`,
  );
}
