/** The exact text of a stored day, moment, amount or tag. */
import { dayOfEpoch } from "./format.ts";
import type { Day, Moment, Money, Tags } from "./values.ts";

export const dayMs = 86_400_000;

/** Neighbouring entries mostly share their day and their second. */
export function remembering<From, To>(convert: (value: From) => To): (value: From) => To {
  let last: { value: From; result: To } | null = null;
  return (value) => {
    if (last === null || value !== last.value) last = { value, result: convert(value) };
    return last.result;
  };
}

export const dayText: (day: number) => Day = remembering((day) =>
  new Date((day - dayOfEpoch) * dayMs).toISOString().slice(0, 10),
);
const secondText = remembering((second: string) =>
  new Date(1000 * Number(second)).toISOString().slice(0, 20),
);

export function momentText(nanoseconds: bigint): Moment {
  const digits = String(nanoseconds).padStart(10, "0");
  return `${secondText(digits.slice(0, -9))}${digits.slice(-9)}Z`;
}

export interface Currency {
  readonly code: string;
  readonly decimals: number;
  /** Its position in the chart. */
  readonly number: number;
}

type Unit = Omit<Currency, "number">;

/** By currency: the text of each fraction with the code, such as ".50 USD". Results then share these strings. */
const endings = new WeakMap<Unit, string[]>();
const sharedDecimalsMax = 3;
const exactMax = BigInt(Number.MAX_SAFE_INTEGER);

export function moneyText(units: bigint, unit: Unit): Money {
  const { code, decimals } = unit;
  if (decimals === 0) return `${units} ${code}`;
  if (units < 0n) return `-${moneyText(-units, unit)}`;
  if (decimals > sharedDecimalsMax || units > exactMax) {
    const digits = String(units).padStart(decimals + 1, "0");
    return `${digits.slice(0, -decimals)}.${digits.slice(-decimals)} ${code}`;
  }
  let known = endings.get(unit);
  if (known === undefined) {
    known = new Array(10 ** decimals);
    endings.set(unit, known);
  }
  const value = Number(units);
  const fraction = value % known.length;
  known[fraction] ??= `.${String(fraction).padStart(decimals, "0")} ${code}`;
  return (value - fraction) / known.length + known[fraction];
}

export function tagsFrom(texts: readonly string[]): Tags {
  return Object.fromEntries(
    texts.map((text) => {
      const end = text.indexOf("\0");
      return [text.slice(0, Math.max(0, end)), text.slice(end + 1)];
    }),
  );
}
