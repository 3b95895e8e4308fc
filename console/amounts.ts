/** Amounts are text or whole smallest units. Only a chart's coordinates are ever floats. */
import type { Money } from "../src/protocol/books/values.ts";

/** Answers have exactly the currency's decimals. */
export const unitsOf = (money: Money): bigint => BigInt(money.split(" ")[0]!.replace(".", ""));

/** A limit for all currencies may have more decimals than this one. Then it allows no part of the smallest unit. */
export function limitUnits(limit: string, decimals: number, bound: "min" | "max"): bigint {
  const [whole, fraction = ""] = limit.split(".");
  const units = BigInt(whole + fraction.padEnd(decimals, "0").slice(0, decimals));
  if (!/[1-9]/.test(fraction.slice(decimals))) return units;
  if (limit.startsWith("-")) return bound === "max" ? units - 1n : units;
  return bound === "min" ? units + 1n : units;
}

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
