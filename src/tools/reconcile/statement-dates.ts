/** Reads the dates of a statement. A provider cuts its days in its own zone, so a day counts as it is written. */

import { type DateRules, dateReader, WrittenDates } from "../../formats/columns/file-dates.ts";
import { CellError } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { dayNumber, shortened } from "./items.ts";

const time = /(?<=\d\.?|日)(?:(?:T|,? (?:at |- )?)\d\d?:\d\d|-\d\d\.\d\d\.\d\d| as of ).*/;
/** As in `Dec 20 20:04:00 UTC 2026` and `Dec 20 20:04:00 2026 +0100`. */
const lateYear = /^(\D+ \d\d?) \d\d?:\d\d.*( \d{4})(?: \S+)?$/;
const shortYear = /^(\d\d?)([-/.])(\d\d?)\2(\d\d)$/;

/** Without the time of day. */
export const dayText = (text: string): string =>
  shortened(
    text
      .replace(lateYear, "$1$2")
      .replace(time, "")
      .replace(/^(\d{8})\d{6}(?!\d).*/, "$1"),
  );

/** In `22/03/25`, the year could come first. A statement's dates show that it does not, since it covers few years. */
function hasYearLast(texts: Iterable<string>): boolean {
  const dates = [...texts].map((text) => shortYear.exec(text)).filter((date) => date !== null);
  const spread = (part: number): number => {
    const numbers = [...new Set(dates.map((date) => Number(date[part])))];
    return Math.max(...numbers) - Math.min(...numbers);
  };
  if (dates.length === 0 || dates.some((date) => Number(date[1]) > 31)) return false;
  if (dates.some((date) => date[1]!.length === 1 || Number(date[3]) > 12)) return true;
  const isDotted = dates.every((date) => date[2] === ".");
  return spread(4) <= 1 && spread(1) >= (isDotted ? spread(4) : 10);
}

/** Show it all dates with `observe`, since any of them may settle the order of day and month. */
export class StatementDates {
  private readonly texts = new WrittenDates();
  private read: ((text: string) => string) | undefined;

  constructor(
    private readonly chart: Chart,
    private readonly rules: DateRules,
  ) {}

  observe(text: string): void {
    this.texts.add(text);
  }

  /** Since 1970. @throws {CellError} */
  dayOf(text: string): number {
    if (text === "")
      throw new CellError(
        "date",
        "the row has no date; fill it in, or delete the row if it is no payment.",
      );
    if (!this.texts.distinct.has(text))
      throw new CellError("date", "the file has changed meanwhile; repeat the command.");
    this.read ??= this.reader();
    return dayNumber(this.read(text));
  }

  private reader(): (text: string) => string {
    const isYearLast = this.rules.dateOrder !== "ymd" && hasYearLast(this.texts.distinct);
    const whole = (text: string): string =>
      isYearLast && shortYear.test(text)
        ? text.replace(/\d\d$/, (year) => (year < "70" ? "20" : "19") + year)
        : text;
    const read = dateReader(this.texts.inOrder.map(whole), this.chart, this.rules);
    return (text) => read(whole(text));
  }
}
