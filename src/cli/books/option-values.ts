/** Reads the options that several actions share. Dates and times without a zone are in the book's. */
import type { Books, Chart, Day, Period, Tags } from "../../books/index.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { formatTimestamp, readDay, TimeError } from "../../formats/timestamps.ts";
import { zoneOfChart } from "../../formats/zones.ts";
import { CommandError } from "../command-error.ts";
import { timeOf } from "../time-options.ts";
import type { BooksValues } from "./syntax.ts";

export interface BookRun {
  readonly books: Books;
  readonly chart: Chart & { readonly lockedThrough?: Day };
  readonly values: BooksValues;
  readonly terminal: Terminal;
}

export function dayOption(
  { chart, values }: BookRun,
  option: "from" | "through" | "date",
): Day | undefined {
  try {
    return values[option] && readDay(values[option], { zone: zoneOfChart(chart) });
  } catch (error) {
    if (!(error instanceof TimeError)) throw error;
    throw new CommandError(
      `--${option} must be a date such as 2026-11-30, not '${values[option]}'.`,
    );
  }
}

export function periodOf(run: BookRun): Period {
  const zone = zoneOfChart(run.chart);
  const time = run.values["known-at"];
  const knownAt = time && formatTimestamp(timeOf("known-at", time, { zone, isEnd: true }));
  return { from: dayOption(run, "from"), through: dayOption(run, "through"), knownAt };
}

export function tagsOf(written: readonly string[], option = "tag"): Tags {
  const tags = new Map<string, string>();
  for (const tag of written) {
    const end = tag.indexOf("=");
    if (end < 1 || tags.has(tag.slice(0, end))) {
      throw new CommandError(`--${option} must be NAME=VALUE, once for each name, not '${tag}'.`);
    }
    tags.set(tag.slice(0, end), tag.slice(end + 1));
  }
  return Object.fromEntries(tags);
}
