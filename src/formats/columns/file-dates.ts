/** Reads the dates of a bookkeeper's file. What a date leaves open comes from an option or from other rows, or is an error. */

import type { Chart } from "../../protocol/books/chart.ts";
import type { Day } from "../../protocol/books/values.ts";
import { weekdayFirst } from "../date-languages.ts";
import { CellError, shown } from "../tables/table.ts";
import { readDay, TimeError, type TimeRules } from "../timestamps.ts";
import { zoneOfChart } from "../zones.ts";
import { DateSpelling, UnknownWords } from "./date-spelling.ts";
import { ifReadable } from "./journal-values.ts";
import { firstDayFor, withYear, type YearRules } from "./missing-year.ts";

type Order = TimeRules["dateOrder"];

export interface DateRules extends YearRules {
  readonly dateOrder?: Order;
  /** A code such as `hr` or `pt-BR`. */
  readonly dateLanguage?: string | undefined;
}

/** A file's dates in the order of its rows. Only those that may lack a year are repeated. */
export class WrittenDates {
  readonly distinct = new Set<string>();
  readonly inOrder: string[] = [];

  add(text: string): void {
    if (text === this.inOrder.at(-1)) return;
    if (this.distinct.has(text) && /.\d{4}|\d{4}.|\d[-/.]\d+[-/.]\d/.test(text)) return;
    this.distinct.add(text);
    this.inOrder.push(text);
  }
}

function attempt<Value>(read: () => Value): Value | TimeError {
  try {
    return read();
  } catch (error) {
    if (error instanceof TimeError) return error;
    throw error;
  }
}

function remembered<Value>(read: (text: string) => Value): (text: string) => Value | TimeError {
  const values = new Map<string, Value | TimeError>();
  return (text) => {
    const value = values.get(text) ?? attempt(() => read(text));
    values.set(text, value);
    return value;
  };
}

function orThrow<Value>(value: Value | TimeError): Value {
  if (value instanceof TimeError) throw value;
  return value;
}

/** It leaves nothing open. With times of day, a file may have a million of them. */
const isoDate = /^(?:19|20)\d\d-\d\d-\d\d(?:$|[T ]\d)/;
/** `3.1` is none, because a spreadsheet makes that of `3.10`. */
const dayAndMonth = /^(?!\d+\.\d$)(\d\d?)[-/.] ?(\d\d?)\.?$/;

/** DATEV writes 1 September as `0109`, and a spreadsheet makes `109` of that. */
export const compactDate = /^(\d\d?)(\d\d)$/;
const separated = (text: string): string => text.replace(compactDate, "$1/$2");

/** Among other dates, such a number is rather a year or an account. */
function areCompact(written: readonly string[]): boolean {
  const dates = new Set(written.filter((text) => /\d/.test(text)));
  return 2 * [...dates].filter((text) => compactDate.test(text)).length > dates.size;
}

/** For `readDay`. A date without a year has a leap year for now. */
interface Spelled {
  readonly text: string;
  readonly lacksYear: boolean;
  /** The time of day, if `text` leaves it out. */
  readonly time: string;
}

const inLeapYear = (date: string): string =>
  date.replace(/^--/, "2000-").replace(dayAndMonth, "$1/$2/2000");

/** A spreadsheet writes October 2025 as `Oct-25`. The groups are the separator and the number. */
const monthAndNumber = /^(?:\p{L}+\.?|\d\d?)( ?['’]|[-/. ])(\d\d)$/u;

/** Whether all dates without a year could be months of one or two years instead. @param days - By text, as `MM-DD`. */
function mayBeMonths(days: ReadonlyMap<string, string>, first: Day): boolean {
  const year = Number(first.slice(2, 4));
  const numbers = [...days].map(([text, day]) => {
    const [, separator, number] = monthAndNumber.exec(text) ?? [];
    const isLikely = Math.abs(Number(number) - year) <= 1 || /^\p{L}.*[^ \d]\d\d$/u.test(text);
    return separator && isLikely && number === day.slice(3) ? Number(number) : Number.NaN;
  });
  return Math.max(...numbers) - Math.min(...numbers) <= 1;
}

/** The reader throws `CellError`. @param written - In the order of the rows. @throws {UserError} */
export function dateReader(
  written: readonly string[],
  chart: Pick<Chart, "zone">,
  rules: DateRules,
): (date: string) => Day {
  const zone = zoneOfChart(chart);
  const usual = areCompact(written) ? separated : String;
  const open = written.filter((text) => !isoDate.test(text)).map(usual);
  const texts = [...new Set(open)];
  const spelling = new DateSpelling(rules.dateLanguage, texts);
  const fits = (text: string, dateOrder?: Order): boolean =>
    typeof attempt(() => readDay(text, { zone, dateOrder })) === "string";
  // `Apr 02/10` or `Mar 14/25` shows that the word in `Mar 14/10` is no weekday.
  const monthsFirst = texts.filter(
    (text) => /^\p{L}+\.?,? \d+[-/.]\d\d$/u.test(text) && fits(text),
  );
  const hasMonthsFirst = monthsFirst.some(
    (text) => !weekdayFirst.test(text) || text.slice(0, 3) !== monthsFirst[0]!.slice(0, 3),
  );
  const spell = remembered((text): Spelled => {
    const isPlain =
      rules.dateLanguage === undefined && (hasMonthsFirst || !weekdayFirst.test(text));
    if (isPlain && (fits(text, "dmy") || fits(text, "mdy")))
      return { text, lacksYear: false, time: "" };
    const [date, time] = spelling.translate(text);
    const whole = inLeapYear(date);
    return { text: whole === date ? date + time : whole, lacksYear: whole !== date, time };
  });
  const spelled = texts.map(spell).flatMap((each) => (each instanceof TimeError ? [] : each));
  // A date that needs an order proves none: in 26/01/02, the year may come first.
  const provenBy = (dates: Spelled[]): Order => {
    const proof = dates.find(({ text }) => fits(text) && fits(text, "dmy") !== fits(text, "mdy"));
    return proof && (fits(proof.text, "dmy") ? "dmy" : "mdy");
  };
  const order = rules.dateOrder ?? provenBy(spelled.filter(({ lacksYear }) => !lacksYear));
  const shortOrder =
    order === "ymd" ? "mdy" : (order ?? provenBy(spelled.filter(({ lacksYear }) => lacksYear)));
  const ordered = remembered((date) => {
    const { text, lacksYear, time } = orThrow(spell(date));
    const dateOrder = lacksYear ? shortOrder : order;
    const isOpen = /^\d\d\.? ?\p{L}+\.? \d\d\b/u.test(text) && spelling.mayBeginWithYear(date);
    if (isOpen && rules.dateOrder !== "ymd" && rules.dateOrder !== "dmy")
      throw new TimeError(
        "may begin with its year or its day; give --date-order=ymd or --date-order=dmy",
      );
    const day = attempt(() => readDay(text, { zone, dateOrder }));
    if (day instanceof TimeError && dateOrder === undefined && fits(text, "ymd"))
      throw new TimeError(`${day.message}, or --date-order=ymd if the year comes first`);
    if (typeof day === "string" || !fits(text)) return { day: orThrow(day), lacksYear, time };
    throw new TimeError(
      `does not have the order ${dateOrder} of ${rules.dateOrder ? "--date-order" : "other rows"}; write all dates alike`,
    );
  });
  const short = new Map<string, string>();
  for (const text of texts) {
    const date = ordered(text);
    if (!(date instanceof TimeError) && date.lacksYear) short.set(text, date.day.slice(5));
  }
  const first = attempt(() => {
    if (short.size === 0) throw new TimeError("has no year; write it as YYYY-MM-DD");
    const day = firstDayFor(
      open.flatMap((text) => short.get(text) ?? []),
      rules,
    );
    if (rules.dateOrder === "mdy" || rules.dateOrder === "ymd" || !mayBeMonths(short, day))
      return day;
    throw new TimeError(
      "may be a month and its year; give --date-order=mdy if it is a month and a day, or write it as YYYY-MM-DD",
    );
  });
  const read = remembered((date) => {
    if (isoDate.test(date)) return readDay(date, { zone });
    const { day, lacksYear, time } = orThrow(ordered(date));
    return lacksYear ? readDay(withYear(day.slice(5), orThrow(first)) + time, { zone }) : day;
  });
  return (date) => {
    const day = read(usual(date));
    if (typeof day === "string") return day;
    const fault =
      day instanceof UnknownWords ? `${day.message}; ${spelling.adviceFor(date)}` : day.message;
    const other = fault.startsWith("is no valid") ? ", or delete the row if it moved no money" : "";
    throw new CellError("date", `${shown(date)} ${fault}${other}.`);
  };
}

/** Each day that was read, with each that other options would have made of its text. One without a year is `MM-DD`. */
export function* otherDaysOf(
  written: Iterable<string>,
  dayOf: (date: string) => Day,
  chart: Pick<Chart, "zone">,
  rules: DateRules,
): Generator<[read: Day, other: string]> {
  const zone = zoneOfChart(chart);
  const spelling = new DateSpelling(rules.dateLanguage);
  const seen = new Set<string>();
  for (const text of written) {
    const read = isoDate.test(text) ? undefined : ifReadable(() => dayOf(text));
    // Dates that differ only in their time of day have the same readings.
    const id = text.replace(/\d\d?:\d\d(?::[\d.]+)?/, "");
    if (read === undefined || seen.has(id)) continue;
    seen.add(id);
    for (const date of spelling.allReadings(separated(text))) {
      const whole = inLeapYear(date);
      for (const dateOrder of ["dmy", "mdy", "ymd"] as const) {
        const day = attempt(() => readDay(whole, { zone, dateOrder }));
        if (typeof day === "string") yield [read, whole === date ? day : day.slice(5)];
      }
    }
  }
}
