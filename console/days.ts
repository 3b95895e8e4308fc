/** Days are ISO text. They are computed in UTC, so the browser's zone never shifts one. */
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

export function today(timeZone: string): Day {
  // The first use of a time zone takes a browser tens of milliseconds.
  if (timeZone === "UTC") return dayAt(Date.now());
  const parts = new Intl.DateTimeFormat("en", { timeZone }).formatToParts();
  const part = (wanted: string) =>
    parts.find(({ type }) => type === wanted)!.value.padStart(2, "0");
  return `${part("year")}-${part("month")}-${part("day")}`;
}

export const monthName = (day: Day): string => months[Number(day.slice(5, 7)) - 1] ?? "";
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

export function usualPeriods(now: Day): [name: string, from: Day, through: Day][] {
  const month = Number(now.slice(5, 7)) - 1;
  return Object.entries({ month: 1, quarter: 3, year: 12 }).flatMap(([unit, length]) =>
    ["This", "Last"].map((word, back): [string, Day, Day] => {
      const from = monthStart(now, -(month % length) - back * length);
      return [`${word} ${unit}`, from, addDays(monthStart(from, length), -1)];
    }),
  );
}
