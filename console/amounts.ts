/** Amounts are text or whole smallest units. Only a chart's coordinates are ever floats. */
import { limitUnits, rangeOf } from "../src/books/reads/matchers.ts";
import type { Money } from "../src/protocol/books/values.ts";

/** Answers have exactly the currency's decimals. */
export const unitsOf = (money: Money): bigint => BigInt(money.split(" ")[0]!.replace(".", ""));

export const currencyOf = (money: Money): string => money.split(" ")[1]!;

export const sum = (amounts: readonly bigint[]): bigint => amounts.reduce((a, b) => a + b, 0n);

export function figure(units: bigint, decimals = 0): string {
  if (units < 0n) return `−${figure(-units, decimals)}`;
  const digits = String(units).padStart(decimals + 1, "0");
  const whole = digits.slice(0, digits.length - decimals).replace(/\B(?=(\d{3})+$)/g, ",");
  return decimals === 0 ? whole : `${whole}.${digits.slice(-decimals)}`;
}

/** One total for each currency. */
export function totalsOf(
  lines: readonly { amount: Money }[],
): { code: string; units: bigint; decimals: number }[] {
  const totals = new Map<string, { code: string; units: bigint; decimals: number }>();
  for (const { amount } of lines) {
    const code = currencyOf(amount);
    const units = (totals.get(code)?.units ?? 0n) + unitsOf(amount);
    totals.set(code, { code, units, decimals: /\.(\d+) /.exec(amount)?.[1]?.length ?? 0 });
  }
  return [...totals.values()];
}

/** As the console prints numbers, and otherwise with a decimal comma. */
const numberForms = [
  /^(\d+|[1-9]\d{0,2}(?:[,'\s]\d{3})+)(?:\.(\d+))?$/,
  /^(\d+|[1-9]\d{0,2}(?:[.'\s]\d{3})+)(?:,(\d+))?$/,
];

/** An amount as people type or paste it, in the form of the API and without its sign. Undefined if it is none. */
export function typedAmount(text: string, currencies: readonly string[]): string | undefined {
  if (text.length > 40) return undefined;
  const words = text.replace(/^[-−+(\p{Sc}\s]+|[-)\p{Sc}\s]+$/gu, "").split(/\s+/);
  const codeOf = (word: string) =>
    currencies.find((code) => code.toLowerCase() === word.toLowerCase());
  const code = words.map(codeOf).find(Boolean);
  const number = words.filter((word) => !codeOf(word)).join(" ");
  const [, whole, fraction] = numberForms.map((form) => form.exec(number)).find(Boolean) ?? [];
  return (
    whole && whole.replace(/\D/g, "") + (fraction ? `.${fraction}` : "") + (code ? ` ${code}` : "")
  );
}

/** What a search for an amount asks the API, and how its heading says that. */
export interface SoughtAmount {
  amount: string;
  title: string;
  /** For a search that is narrower than `~`: the text that widens it. */
  wider?: string;
}

const roughPercent = 5n;
/** The most that a currency can have. */
const decimalsMax = 18;

/**
 * `533.41` is exact, and `530-540` a range. `533` is what people remember of anything from 532.50 to 533.99, and `~533`
 * may be some percent off. Undefined for other text.
 */
export function soughtAmount(
  text: string,
  currencies: readonly string[],
): SoughtAmount | undefined {
  const exact = typedAmount(text.replace(/^[~≈]/, ""), currencies);
  if (exact === undefined) return typedRange(text, currencies);
  const [number, code] = exact.split(" ") as [string, string?];
  const [whole, fraction] = number.split(".");
  const decimals = (fraction?.length ?? 0) + 2;
  const units = limitUnits(number, decimals, "min");
  const textOf = (scaled: bigint) => figure(scaled, decimals).replaceAll(",", "");
  const range = (least: string, most: string) => `${least}..${most}${code ? ` ${code}` : ""}`;
  if (/^[~≈]/.test(text)) {
    const slack = (units * roughPercent) / 100n;
    const amount = range(textOf(units - slack), textOf(units + slack));
    return { amount, title: `an amount within ${roughPercent}% of ${exact}` };
  }
  const wider = `~${exact}`;
  if (fraction !== undefined || units === 0n)
    return { amount: exact, title: `the amount ${exact}`, wider };
  const amount = range(textOf(units - 50n), `${whole}.${"9".repeat(decimalsMax)}`);
  return { amount, title: `an amount of about ${exact}`, wider };
}

function typedRange(text: string, currencies: readonly string[]): SoughtAmount | undefined {
  const ends = text.split(/\.\.|[-–]| to /).map((end) => typedAmount(end.trim(), currencies));
  if (ends.length !== 2 || ends.includes(undefined)) return undefined;
  const [[least, first], [most, code = first]] = ends.map((end) => end!.split(" ")) as [
    string[],
    string[],
  ];
  const unit = code ? ` ${code}` : "";
  const amount = `${least}..${most}${unit}`;
  if ((first ?? code) !== code || rangeOf(amount) === null) return undefined;
  return { amount, title: `an amount from ${least} to ${most}${unit}` };
}

/** As in "1 200 USD to 1 300 USD". */
const amountWordsMax = 7;

/** The longest run of words that is an amount, or of equal ones the last, and the other words. */
export function amountAmongWords(text: string, currencies: readonly string[]) {
  const words = text.split(/\s+/);
  for (let length = Math.min(words.length, amountWordsMax); length > 0; length -= 1) {
    for (let start = words.length - length; start >= 0; start -= 1) {
      const sought = soughtAmount(words.slice(start, start + length).join(" "), currencies);
      if (sought) return { sought, text: words.toSpliced(start, length).join(" ") || undefined };
    }
  }
  return undefined;
}
