/** Days are ISO text. They are computed in UTC, so the browser's zone never shifts one. */
import { partsOf } from "../src/books/reports/fiscal-year.ts";
import type { Period } from "../src/books/types.ts";
import type { Day, Moment } from "../src/protocol/books/values.ts";

export const dayMs = 86_400_000;
const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

export const dayAt = (ms: number): Day => new Date(ms).toISOString().slice(0, 10);
export const addDays = (day: Day, days: number): Day => dayAt(Date.parse(day) + days * dayMs);

/** The first day of the month so many after that of `day`. */
export function monthStart(day: Day, later = 0): Day {
  const date = new Date(day);
  return dayAt(date.setUTCMonth(date.getUTCMonth() + later, 1));
}

export const monthEnd = (day: Day): Day => addDays(monthStart(day, 1), -1);

export function today(timeZone: string): Day {
  // The first use of a time zone takes a browser tens of milliseconds.
  if (timeZone === "UTC") return dayAt(Date.now());
  const parts = new Intl.DateTimeFormat("en", { timeZone }).formatToParts();
  const part = (wanted: string) =>
    parts.find(({ type }) => type === wanted)!.value.padStart(2, "0");
  return `${part("year")}-${part("month")}-${part("day")}`;
}

const monthName = (day: Day): string => months[Number(day.slice(5, 7)) - 1] ?? "";
export const dayText = (day: Day): string =>
  `${Number(day.slice(8, 10))} ${monthName(day)} ${day.slice(0, 4)}`;

export function momentText(moment: Moment | number): string {
  const text = new Date(moment).toISOString();
  return `${dayText(text)}, ${text.slice(11, 19)} UTC`;
}

export function periodText({ from, through }: Period): string {
  if (from && through) return `${dayText(from)} – ${dayText(through)}`;
  if (from) return `From ${dayText(from)}`;
  return through ? `Through ${dayText(through)}` : "All time";
}

/** The shortest exact name of a period: "2024", "Jan – Mar 2024", "Feb 2024" or "1 – 15 Feb 2024". */
export function spanText(from: Day, through: Day): string {
  const year = from.slice(0, 4);
  if (from === `${year}-01-01` && through === `${year}-12-31`) return year;
  const wholeMonths = from === monthStart(from) && through === monthEnd(through);
  const wordsOf = (day: Day) =>
    dayText(day)
      .split(" ")
      .slice(wholeMonths ? 1 : 0);
  const [first, last] = [wordsOf(from), wordsOf(through)];
  while (first.length > 0 && first.at(-1) === last[first.length - 1]) first.pop();
  return [first.join(" "), last.join(" ")].filter(Boolean).join(" – ");
}

type NamedPeriod = [name: string, from: Day, through: Day];

/** @param last - The date of the last entry. Books that ended over a year ago offer their own last periods. */
export function usualPeriods(now: Day, last = now, fiscalYearStart?: string): NamedPeriod[] {
  const isOld = last < monthStart(now, -12);
  const day = isOld ? last : now;
  const around = { from: monthStart(day, -24), through: monthStart(day, 13) };
  return (["month", "quarter", "year"] as const).flatMap((unit) => {
    const begun = [...partsOf(around, unit, fiscalYearStart)].filter(({ from }) => from <= day);
    return ["This", "Last"].map((word, back): NamedPeriod => {
      const { from, through } = begun.at(-1 - back)!;
      return [isOld ? spanText(from, through) : `${word} ${unit}`, from, through];
    });
  });
}
