/** Fiscal years and the columns of reports, on the texts of days. It imports no code, so the console uses it too. */
import type { Day } from "../../protocol/books/values.ts";

export interface Days {
  readonly from: Day;
  readonly through: Day;
}

export const monthsIn = { month: 1, quarter: 3, year: 12 } as const;
export type Interval = keyof typeof monthsIn;

const earlier = (...days: Day[]): Day => days.sort()[0]!;

/** A day that its month lacks runs over into the next. */
function moved(day: Day, months: number, days = 0): Day {
  const date = new Date(day);
  date.setUTCMonth(date.getUTCMonth() + months, date.getUTCDate() + days);
  return date.toISOString().slice(0, 10);
}

/** The first day of the fiscal year that has this day. */
export function yearStartOf(day: Day, fiscalYearStart = "01-01"): Day {
  const start = `${day.slice(0, 5)}${fiscalYearStart}`;
  return start <= day ? start : moved(start, -12);
}

/** Months are those of the calendar. The first and last part may be short. */
export function* partsOf(
  { from, through }: Days,
  interval: Interval,
  fiscalYearStart?: string,
): Generator<Days> {
  const months = monthsIn[interval];
  const first = yearStartOf(from, interval === "month" ? undefined : fiscalYearStart);
  for (let start = first; start <= through; start = moved(start, months)) {
    const end = moved(start, months, -1);
    if (end < from) continue;
    yield { from: start < from ? from : start, through: earlier(end, through) };
  }
}

/** A period that ends with February does so in both years. */
export function yearBefore(days: Days): Days {
  const through = moved(moved(days.through, 0, 1), -12, -1);
  const from = moved(days.from, -12);
  return { from: earlier(from, through), through };
}

/** Companies number their fiscal years differently, so only parts of the calendar get a short name. */
export function labelOf({ from, through }: Days): string {
  const year = from.slice(0, 4);
  const month = Number(from.slice(5, 7)) - 1;
  const isWhole = (months: number): boolean =>
    from.endsWith("-01") && month % months === 0 && through === moved(from, months, -1);
  if (isWhole(monthsIn.month)) return from.slice(0, 7);
  if (isWhole(monthsIn.quarter)) return `${year}-Q${month / 3 + 1}`;
  return isWhole(monthsIn.year) ? year : `${from}..${through}`;
}
