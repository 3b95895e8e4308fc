/**
 * Reads the dates and amounts of a bookkeeper's file. Nothing is rounded or guessed. `1,234` and `01/02/2026` are read
 * as an option says, or as other rows of the file prove. Otherwise they are errors.
 */

import type { Chart } from "../../protocol/books/chart.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day, Money } from "../../protocol/books/values.ts";
import { CellError, shown } from "../import/table.ts";
import { readDay, TimeError, type TimeRules } from "../timestamps.ts";
import { readZone } from "../zones.ts";
import type { WrittenRow } from "./journal-file.ts";

export interface ValueRules {
  readonly dateOrder?: TimeRules["dateOrder"];
  readonly decimalMark?: "point" | "comma" | undefined;
  /** For amounts that name none. */
  readonly currency?: string | undefined;
}

/** The styles that are the only way to read one of the texts. */
function provenStyles<Style>(
  styles: readonly Style[],
  texts: Iterable<string>,
  fits: (text: string, style: Style) => boolean,
): Style[] {
  const proven = new Set<Style>();
  for (const text of texts) {
    const fitting = styles.filter((style) => fits(text, style));
    if (fitting.length === 1) proven.add(fitting[0]!);
  }
  return [...proven];
}

/** The reader throws `CellError`. */
export function dateReader(
  rows: readonly WrittenRow[],
  chart: Chart,
  rules: ValueRules,
): (row: WrittenRow) => Day {
  const zone = readZone(chart.zone);
  const read = (text: string, dateOrder?: TimeRules["dateOrder"]): Day | { fault: string } => {
    try {
      return readDay(text, { zone, dateOrder });
    } catch (error) {
      if (error instanceof TimeError) return { fault: error.message };
      throw error;
    }
  };
  const texts = [...new Set(rows.map(({ date }) => date))];
  // A date that needs an order proves none: in 26/01/02, the year may come first.
  const orders = provenStyles(
    ["dmy", "mdy"] as const,
    texts,
    (text, order) => typeof read(text) === "string" && typeof read(text, order) === "string",
  );
  const order = rules.dateOrder ?? orders[0];
  const days = new Map(texts.map((text) => [text, read(text, order)]));
  return ({ date }) => {
    const day = days.get(date)!;
    if (typeof day === "string") return day;
    const fault =
      typeof read(date) === "string"
        ? `does not have the order ${order} of ${rules.dateOrder ? "--date-order" : "other rows"}; write all dates alike`
        : day.fault;
    throw new CellError("date", `${shown(date)} ${fault}.`);
  };
}

/** Characters. It bounds the work of the patterns. */
const amountMax = 100;
const unitLast = /^\+?(?<digits>[\d.,'’ ]+?) ?(?<unit>[\p{L}\p{Sc}][\p{L}\p{Sc}\w.-]*)?$/u;
const unitFirst = /^\+?(?<unit>[\p{L}\p{Sc}]\S* |[\p{L}\p{Sc}]+)(?<digits>[\d.,'’ ]+)$/u;
/** Groups have three digits. In India, all but the last have two. */
const numbers = {
  point: /^(\d*|[1-9]\d{0,2}(?:[,'’ ]\d{3})+|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d+))?$/,
  comma: /^(\d*|[1-9]\d{0,2}(?:[.'’ ]\d{3})+)(?:,(\d+))?$/,
};
const marks = ["point", "comma"] as const;

function partsOf(amount: string): { digits: string; unit: string } | null {
  if (amount.length > amountMax) return null;
  // In `$1 000`, the unit does not reach to the space.
  const spaced = amount.replace(/(?<=\p{Sc})(?=\d)/u, " ");
  const parts = (unitLast.exec(spaced) ?? unitFirst.exec(spaced))?.groups;
  return parts === undefined
    ? null
    : { digits: parts["digits"]!, unit: parts["unit"]?.trim() ?? "" };
}

/** By the currency as it is written: `3,50 €` proves nothing about `$1,200`. */
function provenMarks(rows: readonly WrittenRow[]): Map<string, ValueRules["decimalMark"]> {
  const groups = new Map<string, Set<string>>();
  for (const { amount, currency } of rows) {
    const parts = partsOf(amount);
    if (parts === null) continue;
    const group = `${parts.unit} ${currency}`;
    groups.set(group, (groups.get(group) ?? new Set<string>()).add(parts.digits));
  }
  return new Map(
    [...groups].map(([group, texts]) => {
      const proven = provenStyles(marks, texts, (text, mark) => numbers[mark].test(text));
      return [group, proven.length === 1 ? proven[0] : undefined];
    }),
  );
}

function symbolOf(code: string): string | undefined {
  if (!/^[A-Z]{3}$/.test(code)) return undefined;
  return new Intl.NumberFormat("en", {
    style: "currency",
    currency: code,
    currencyDisplay: "narrowSymbol",
  })
    .formatToParts(0)
    .find(({ type }) => type === "currency")?.value;
}

/** The reader takes the codes and symbols that a row states. */
function currencyReader(chart: Chart, preferred: string | undefined): (units: string[]) => string {
  const all = Object.keys(chart.currencies);
  const meanings = new Map(all.map((code) => [code, [code]]));
  for (const code of all) {
    for (const unit of new Set([symbolOf(code), code.toLowerCase()])) {
      if (unit !== undefined && !all.includes(unit))
        meanings.set(unit, [...(meanings.get(unit) ?? []), code]);
    }
  }
  return (units) => {
    const unknown = units.find((unit) => !meanings.has(unit));
    if (unknown !== undefined) {
      throw new CellError(
        "amount",
        `the chart has no currency ${shown(unknown)}; correct it, or add it to the chart.`,
      );
    }
    const [first = all, second] = units.map((unit) => meanings.get(unit)!);
    const codes = second?.filter((code) => first.includes(code)) ?? first;
    if (codes.length === 1) return codes[0]!;
    if (preferred !== undefined && codes.includes(preferred)) return preferred;
    throw new CellError(
      "amount",
      codes.length === 0
        ? "the row names two currencies; correct one."
        : `the currency could be ${codes[0]} or ${codes[1]}; add a currency column, or --currency.`,
    );
  };
}

/** The reader throws `CellError`. Its amounts have all decimals of their currency. */
export function amountReader(
  rows: readonly WrittenRow[],
  chart: Chart,
  rules: ValueRules,
): (row: WrittenRow) => Money {
  const proven = provenMarks(rows);
  const currencyOf = currencyReader(chart, rules.currency);
  return ({ amount, currency }) => {
    const fault = (text: string) => new CellError("amount", `${shown(amount)} ${text}.`);
    const parts = partsOf(amount);
    if (parts === null && /^\D*[-−–(]\D{0,4}\d|\d ?-$/.test(amount.slice(0, amountMax))) {
      throw fault(
        "is negative; remove the sign, and exchange debit and credit if the money went the other way",
      );
    }
    const mark = rules.decimalMark ?? proven.get(`${parts?.unit} ${currency}`);
    const possible = mark === undefined ? marks : [mark];
    const [reading, other] = possible
      .map((each) => parts && numbers[each].exec(parts.digits))
      .filter((match) => match !== null);
    if (parts === null || reading === undefined) {
      throw fault(`is no amount; write it like ${possible[0] === "point" ? "1234.50" : "1234,50"}`);
    }
    if (other !== undefined && other[2] !== reading[2]) {
      throw fault(
        "could have decimals or thousands; add --decimal-mark=point or --decimal-mark=comma",
      );
    }
    const code = currencyOf([parts.unit, currency].filter((unit) => unit !== ""));
    const decimals = chart.currencies[code]!;
    const fraction = (reading[2] ?? "").replace(/0+$/, "");
    if (fraction.length > decimals)
      throw fault(`has more decimals than ${code}, which has ${decimals}; round it`);
    return moneyText(BigInt(reading[1]!.replace(/\D/g, "") + fraction.padEnd(decimals, "0")), {
      code,
      decimals,
    });
  };
}
