/**
 * Reads the amounts of a bookkeeper's file. Nothing is rounded or guessed. `1,234` is read as an option says, or as
 * other rows of the file prove. Otherwise it is an error.
 */

import type { Chart } from "../../protocol/books/chart.ts";
import { CellError, shown } from "../tables/table.ts";
import { isCurrencyLike } from "./cell-kinds.ts";
import type { DateRules } from "./file-dates.ts";
import { wordsOption } from "./words.ts";

export interface ValueRules extends DateRules {
  readonly decimalMark?: "point" | "comma" | undefined;
  /** For amounts that name none. */
  readonly currency?: string | undefined;
  /** Which of `5.00 DR` and `5.00 CR` is positive. Without it, both are errors. */
  readonly positive?: "debit" | "credit" | undefined;
}

/** Characters. It bounds the work of the patterns. */
const amountMax = 100;
const unitLast = /^(?<digits>[\d.,'’ ]+?) ?(?<unit>[\p{L}\p{Sc}][\p{L}\p{Sc}\w.-]*)?$/u;
/** The dot in `Rs.500` is no decimal mark. */
const unitFirst =
  /^(?<unit>[\p{L}\p{Sc}]\S* |\p{L}*\p{Ll}\.|[\p{L}\p{Sc}]+)(?<digits>[\d.,'’ ]+)$/u;
/** Groups have three digits. In India, all but the last have two. */
const numbers = {
  point: /^(\d*|[1-9]\d{0,2}(?:[,'’ ]\d{3})+|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d+))?$/,
  comma: /^(\d*|[1-9]\d{0,2}(?:[.'’ ]\d{3})+)(?:,(\d+))?$/,
};
const marks = ["point", "comma"] as const;

/** What programs write. It has one reading, so it needs none of the patterns above. */
const simple = /^-?\d{1,30}(?:[.,]\d\d?)?$/;
/** `-$5`, `$-5`, `5-`, `5- €`, `($5)` and `$(5)`. The groups are the text without its sign. */
const negatives = [
  /^([\p{L}\p{Sc} ]*)[-−–] ?([^+]*)$/u,
  /^([^+]*[\d\p{Sc}]) ?[-−–]( \D+)?$/u,
  /^([^\d+]*)\( ?([^+]*?) ?\)(\D*)$/,
];
/** `+5`, `+ €5`, `€+5` and `5+`. */
const plus = /(?<=^[\p{L}\p{Sc} ]*)\+ ?|(?<=\d) ?\+(?=$| \D+$)/u;
/** `12.-` and `12,--` are whole amounts. */
const noCents = /(?<=\d)([.,])[-–]{1,2}(?=$| \D+$)/;
/** How a spreadsheet's accounting format shows zero. */
const dash = /^\p{Sc}? ?[-−–—] ?\p{Sc}?$/u;

/** Its mark could be a decimal mark or none: `1,200` and `Rs.500`. The group is the digits after it. */
const openMark = /(?:^\D*[1-9]\d{0,2}[.,](?=\d{3}\D*$)|\p{L}\.)(\d+)\D*$/u;

interface Parts {
  readonly digits: string;
  readonly unit: string;
  readonly isNegative: boolean;
  /** Only for an amount such as `5 DR`, whose sign is then that of its side. */
  readonly side?: { readonly name: "d" | "c"; readonly hasMinus: boolean };
}

function unsignedParts(amount: string, isNegative: boolean): Parts | null {
  // In `$1 000`, the unit does not reach to the space.
  const spaced = amount.replace(plus, "").replace(/(?<=\p{Sc})(?=\d)/u, " ");
  const parts = (unitLast.exec(spaced) ?? unitFirst.exec(spaced))?.groups;
  if (parts === undefined) return null;
  return { digits: parts["digits"]!, unit: parts["unit"]?.trim() ?? "", isNegative };
}

function partsOf(written: string, positive: ValueRules["positive"]): Parts | null {
  if (written.length > amountMax) return null;
  const amount = written.replace(noCents, (_, mark) => `${mark}00`);
  if (dash.test(amount)) return { digits: "0", unit: "", isNegative: false };
  const side = positive && /(?: |(?<=\d))([dc])r\.?$/i.exec(amount);
  if (!side) return signedParts(amount);
  const name = side[1]!.toLowerCase() as "d" | "c";
  const parts = signedParts(amount.slice(0, side.index));
  const isNegative = name !== positive[0];
  return parts && { ...parts, isNegative, side: { name, hasMinus: parts.isNegative } };
}

function signedParts(amount: string): Parts | null {
  for (const pattern of /[-−–(]/.test(amount) ? negatives : []) {
    const match = pattern.exec(amount);
    // The hyphen in `GIFT-CARD 5` belongs to the currency.
    if (match === null || /^\p{L}+-\S* \d/u.test(amount)) continue;
    return unsignedParts(match.slice(1).join(""), true);
  }
  return unsignedParts(amount, false);
}

const otherSymbols: Record<string, string[]> = {
  USD: ["US$"],
  EUR: ["Euros", "EURO", "EUROS", "euro", "euros"],
  CHF: ["Fr.", "SFr."],
  DKK: ["kr."],
  INR: ["Rs", "Rs."],
  JPY: ["円", "￥"],
};

function symbolsOf(code: string): string[] {
  if (!/^[A-Z]{3}$/.test(code)) return [];
  const symbols = (["narrowSymbol", "symbol"] as const).flatMap((currencyDisplay) =>
    new Intl.NumberFormat("en", { style: "currency", currency: code, currencyDisplay })
      .formatToParts(0)
      .flatMap(({ type, value }) => (type === "currency" ? value : [])),
  );
  const name = new Intl.DisplayNames("en", { type: "currency" }).of(code)!;
  return [...symbols, name, ...(otherSymbols[code] ?? [])];
}

/** The reader takes the codes and symbols that a row states. */
function currencyReader(
  chart: Pick<Chart, "currencies">,
  preferred: string | undefined,
): (units: string[]) => string {
  const all = Object.keys(chart.currencies);
  const meanings = new Map(all.map((code) => [code, [code]]));
  for (const code of all) {
    for (const unit of new Set([...symbolsOf(code), code.toLowerCase()])) {
      if (!all.includes(unit)) meanings.set(unit, [...(meanings.get(unit) ?? []), code]);
    }
  }
  return (units) => {
    const unknown = units.find((unit) => !meanings.has(unit));
    if (unknown !== undefined) {
      // A known currency is hardly another word for the book's.
      const likely = isCurrencyLike(unknown)
        ? undefined
        : (preferred ?? (all.length === 1 ? all[0] : undefined));
      throw new CellError(
        "amount",
        `the chart has no currency ${shown(unknown)}; correct it, or add it with 'pacioli books define', or if it is a word for one of the chart's currencies, debit or credit, say which, as in ${wordsOption(likely ?? "CODE", unknown)}.`,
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

export interface Amount {
  /** In the currency's smallest unit. It may be negative. */
  readonly units: bigint;
  readonly code: string;
}

/**
 * Show it all amounts of a file with `observe`, then `read` them. Both take the currency that the row or the header
 * states, or "".
 */
export class AmountReader {
  /** By the currency as it is written: `3,50 €` proves nothing about `$1,200`. */
  private readonly proven = { point: new Set<string>(), comma: new Set<string>() };
  /** The sides that occur with a minus, as in `-5 DR`, and without one. */
  private readonly sides = { signed: new Set<string>(), unsigned: new Set<string>() };
  private readonly shifts = new Map<bigint, number>();
  private readonly codes = new Map<string, string>();
  private readonly currencyOf: (units: string[]) => string;

  constructor(
    private readonly chart: Pick<Chart, "currencies">,
    private readonly rules: ValueRules,
  ) {
    this.currencyOf = currencyReader(chart, rules.currency);
  }

  /** If so, an amount that was read before all were observed may be ambiguous after all. */
  get isInconsistent(): boolean {
    return (
      this.hasCorrections || [...this.proven.point].some((group) => this.proven.comma.has(group))
    );
  }

  /** A minus only repeats the side if all amounts of that side have one, and none of the other. */
  private get hasCorrections(): boolean {
    const { signed, unsigned } = this.sides;
    return signed.size > 1 || [...signed].some((side) => unsigned.has(side));
  }

  /** If an amount of this size had a mark that could mean something else, the power of ten that would change it. */
  shiftOf(units: bigint): number | undefined {
    return this.shifts.get(units) ?? this.shifts.get(-units);
  }

  observe(amount: string, currency: string): void {
    if (simple.test(amount)) {
      if (amount.includes(".")) this.proven.point.add(currency);
      else if (amount.includes(",")) this.proven.comma.add(currency);
      return;
    }
    const parts = this.partsOf(amount);
    if (parts === null) return;
    if (parts.side && /[1-9]/.test(parts.digits))
      this.sides[parts.side.hasMinus ? "signed" : "unsigned"].add(parts.side.name);
    const fitting = marks.filter((mark) => numbers[mark].test(parts.digits));
    if (fitting.length === 1) this.proven[fitting[0]!].add(groupOf(parts.unit, currency));
  }

  /** @throws {CellError} */
  read(amount: string, currency: string): Amount {
    const { whole, fraction, unit } = this.digitsOf(amount, currency);
    const code = this.codeOf(unit, currency);
    const decimals = this.chart.currencies[code]!;
    if (fraction.length > decimals && /[1-9]/.test(fraction.slice(decimals)))
      throw faultOf(amount, `has more decimals than ${code}, which has ${decimals}; round it`);
    const digits = whole + fraction.slice(0, decimals).padEnd(decimals, "0");
    // A number holds 15 digits exactly, and is parsed faster.
    const units = BigInt(digits.length <= 15 ? Number(digits) : digits);
    const places = openMark.exec(amount)?.[1]?.length;
    if (places === undefined) return { units, code };
    // Nobody writes half a rupee as `INR.500`.
    if (fraction.length > Math.max(2, decimals) && amount.includes(`${unit}.${fraction}`) && unit) {
      throw faultOf(
        amount,
        `has a dot that may belong to ${shown(unit)}; add ${wordsOption(code, `${unit}.`)} if it does, or write a 0 before it`,
      );
    }
    this.shifts.set(units, fraction === "" ? -places : places);
    return { units, code };
  }

  /** `whole` has the sign, and `unit` is the currency within the amount. @throws {CellError} */
  digitsOf(amount: string, currency: string): { whole: string; fraction: string; unit: string } {
    const { decimalMark } = this.rules;
    if (simple.test(amount)) {
      const at = Math.max(amount.indexOf("."), amount.indexOf(","));
      if (at < 0) return { whole: amount, fraction: "", unit: "" };
      if (decimalMark !== (amount[at] === "." ? "comma" : "point"))
        return { whole: amount.slice(0, at), fraction: amount.slice(at + 1), unit: "" };
    }
    const parts = this.partsOf(amount);
    const group = groupOf(parts?.unit ?? "", currency);
    const proven = decimalMark
      ? [decimalMark]
      : marks.filter((mark) => this.proven[mark].has(group));
    const possible = proven.length === 1 ? proven : marks;
    const [reading, other] = possible
      .map((each) => parts && numbers[each].exec(parts.digits))
      .filter((match) => match !== null);
    if (parts === null || reading === undefined) {
      const example = possible[0] === "point" ? "1234.50" : "1234,50";
      const other = /^\P{L}*$|\de[-+]?\d/iu.test(amount)
        ? ""
        : ", explain a currency or side in it with --words=MEANING=WORD";
      throw faultOf(
        amount,
        `is no amount; write it like ${example}${other}, or delete the row if it is a note`,
      );
    }
    if (other !== undefined && other[2] !== reading[2]) {
      throw faultOf(
        amount,
        "could have decimals or thousands; add --decimal-mark=point or --decimal-mark=comma",
      );
    }
    if (parts.side?.hasMinus && this.hasCorrections) {
      throw faultOf(
        amount,
        "has both a sign and a side, which may mean a correction; remove the sign, and write the side on which it counts",
      );
    }
    const whole = (parts.isNegative ? "-" : "") + (reading[1]!.replace(/\D/g, "") || "0");
    return { whole, fraction: reading[2] ?? "", unit: parts.unit };
  }

  /** The chart's currency that both texts mean. Either may be "". @throws {CellError} */
  codeOf(unit: string, currency: string): string {
    const group = groupOf(unit, currency);
    let code = this.codes.get(group);
    if (code === undefined) {
      code = this.currencyOf([unit, currency].filter((each) => each !== ""));
      this.codes.set(group, code);
    }
    return code;
  }

  private partsOf(amount: string): Parts | null {
    // A chart may have a currency `CR`.
    const isCurrency = Object.hasOwn(this.chart.currencies, amount.slice(-2).toUpperCase());
    return partsOf(amount, isCurrency ? undefined : this.rules.positive);
  }
}

/** Undefined if a value cannot be read. */
export function ifReadable<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof CellError) return undefined;
    throw error;
  }
}

const groupOf = (unit: string, currency: string): string =>
  unit === "" ? currency : `${unit}\n${currency}`;

const faultOf = (amount: string, text: string): CellError =>
  new CellError("amount", `${shown(amount)} ${text}.`);
