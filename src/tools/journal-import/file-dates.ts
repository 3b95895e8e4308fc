/** Reads the dates of a bookkeeper's file. What a date leaves open comes from an option or from other rows, or is an error. */
import { CellError, shown } from "../../formats/tables/table.ts";
import { readDay, TimeError, type TimeRules } from "../../formats/timestamps.ts";
import { readZone } from "../../formats/zones.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { Day } from "../../protocol/books/values.ts";
import { DateSpelling, UnknownWords } from "./date-spelling.ts";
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
    if (this.distinct.has(text) && /\d{4}|\d[-/.]\d+[-/.]\d/.test(text)) return;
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

/** For `readDay`. A date without a year has a leap year for now. */
interface Spelled {
  readonly text: string;
  readonly lacksYear: boolean;
  /** The time of day, if `text` leaves it out. */
  readonly time: string;
}

/** The reader throws `CellError`. @param written - In the order of the rows. @throws {UserError} */
export function dateReader(
  written: readonly string[],
  chart: Pick<Chart, "zone">,
  rules: DateRules,
): (date: string) => Day {
  const zone = readZone(chart.zone);
  const open = written.filter((text) => !isoDate.test(text));
  const texts = [...new Set(open)];
  const spelling = new DateSpelling(rules.dateLanguage, texts);
  const fits = (text: string, dateOrder?: Order): boolean =>
    typeof attempt(() => readDay(text, { zone, dateOrder })) === "string";
  const spell = remembered((text): Spelled => {
    if (rules.dateLanguage === undefined && (fits(text, "dmy") || fits(text, "mdy")))
      return { text, lacksYear: false, time: "" };
    const [date, time] = spelling.translate(text);
    const whole = date.replace(/^--/, "2000-").replace(dayAndMonth, "$1/$2/2000");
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
    const day = attempt(() => readDay(text, { zone, dateOrder }));
    if (day instanceof TimeError && dateOrder === undefined && fits(text, "ymd"))
      throw new TimeError(`${day.message}, or --date-order=ymd if the year comes first`);
    if (typeof day === "string" || !fits(text)) return { day: orThrow(day), lacksYear, time };
    throw new TimeError(
      `does not have the order ${dateOrder} of ${rules.dateOrder ? "--date-order" : "other rows"}; write all dates alike`,
    );
  });
  const short = open
    .map(ordered)
    .flatMap((each) => (each instanceof TimeError || !each.lacksYear ? [] : each.day.slice(5)));
  const first =
    short.length === 0
      ? new TimeError("has no year; write it as YYYY-MM-DD")
      : attempt(() => firstDayFor(short, rules));
  const read = remembered((date) => {
    if (isoDate.test(date)) return readDay(date, { zone });
    const { day, lacksYear, time } = orThrow(ordered(date));
    return lacksYear ? readDay(withYear(day.slice(5), orThrow(first)) + time, { zone }) : day;
  });
  return (date) => {
    const day = read(date);
    if (typeof day === "string") return day;
    const fault =
      day instanceof UnknownWords ? `${day.message}; ${spelling.adviceFor(date)}` : day.message;
    const other = fault.startsWith("is no valid") ? ", or delete the row if it moved no money" : "";
    throw new CellError("date", `${shown(date)} ${fault}${other}.`);
  };
}
