/** Decides the period and the columns of a report. */
import { dayMax } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Day } from "../../protocol/books/values.ts";
import { dayOf } from "../calendar.ts";
import type { Earnings, ReportColumn } from "../types.ts";
import { labelOf, partsOf, yearBefore, yearStartOf } from "./fiscal-year.ts";
import { type Question, reportLimits } from "./question.ts";
import type { Snapshot } from "./snapshot.ts";

export type Column = Omit<ReportColumn, keyof Earnings>;

export interface Layout {
  readonly from: Day | undefined;
  readonly through: Day | undefined;
  readonly columns: readonly Column[];
}

/** A day such as 9999-12-31 means no end, too. */
export function lastDayOf(through: Day | undefined, snapshot: Snapshot): Day | Promise<Day> {
  return through !== undefined && dayOf("through", through) < dayMax ? through : snapshot.day();
}

export function layoutOf(question: Question, lastDay: Day, fiscalYearStart?: string): Layout {
  const from = question.from ?? yearStartOf(lastDay, fiscalYearStart);
  const whole = { from, through: lastDay < from ? from : lastDay };
  if (dayOf("from", whole.through) === dayMax)
    throw new Refused("malformed", `from ${from} is too far in the future for columns`);
  const parts = question.columns ? [...partsOf(whole, question.columns, fiscalYearStart)] : [whole];
  if (parts.length > reportLimits.columns) {
    throw new Refused(
      "too_large",
      `a report may have at most ${reportLimits.columns} columns, not ${parts.length}; choose a shorter period`,
    );
  }
  const columns = parts.flatMap((days) =>
    question.previousYear ? [days, { ...yearBefore(days), previousYear: true }] : [days],
  );
  return { ...whole, columns: columns.map((days) => ({ label: labelOf(days), ...days })) };
}
