/** The exact text of a stored day, moment, amount or tag. */
import { dayOfEpoch } from "./format.ts";
import { unitsAt, wideAt } from "./integers.ts";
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

/** Some years of days, for entries that are backdated between others. */
const daysKeptMax = 2048;

/** @param convert - From a day or to one. */
export function rememberingDays<From, To>(convert: (value: From) => To): (value: From) => To {
  const known = new Map<From, To>();
  return remembering((value) => {
    if (known.size === daysKeptMax) known.clear();
    if (!known.has(value)) known.set(value, convert(value));
    return known.get(value)!;
  });
}

export const dayText: (day: number) => Day = rememberingDays((day) =>
  new Date((day - dayOfEpoch) * dayMs).toISOString().slice(0, 10),
);

const twoDigits = Array.from({ length: 60 }, (_, value) => String(value).padStart(2, "0"));
const daySeconds = dayMs / 1000;

/** Up to the point. `Date` takes several times as long, and the versions of accounts seldom share their second. */
const secondText = remembering((digits: string) => {
  const seconds = Number(digits);
  const day = dayText(dayOfEpoch + Math.floor(seconds / daySeconds));
  const hour = twoDigits[Math.floor(seconds / 3600) % 24];
  return `${day}T${hour}:${twoDigits[Math.floor(seconds / 60) % 60]}:${twoDigits[seconds % 60]}.`;
});

export function momentText(nanoseconds: bigint): Moment {
  const digits = String(nanoseconds).padStart(10, "0");
  return `${secondText(digits.slice(0, -9))}${digits.slice(-9)}Z`;
}

const threeDigits = Array.from({ length: 1000 }, (_, value) => String(value).padStart(3, "0"));
/** The millisecond of the last moment: the two words of its start, and its text. */
const millisecond = { high: 0, low: 0, text: momentText(0n).slice(0, -7) };

/** The moment in the two words at words[at]. Those of one request are close together, and need no `bigint`. */
export function momentAt(words: Uint32Array, at: number): Moment {
  const offset = (words[at + 1]! - millisecond.high) * 2 ** 32 + (words[at]! - millisecond.low);
  if (offset >= 0 && offset < 1e6) {
    const nanoseconds = offset % 1000;
    const rest = `${threeDigits[(offset - nanoseconds) / 1000]}${threeDigits[nanoseconds]}Z`;
    return millisecond.text + rest;
  }
  const text = momentText(wideAt(words, at));
  millisecond.high = words[at + 1]!;
  millisecond.low = words[at]! - Number(text.slice(-7, -1));
  millisecond.text = text.slice(0, -7);
  return text;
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
const endingsOf = remembering((unit: Unit): string[] => {
  if (!endings.has(unit)) endings.set(unit, new Array(10 ** unit.decimals));
  return endings.get(unit)!;
});

const zeroOf = remembering(({ decimals, code }: Unit) => `0.${"0".repeat(decimals)} ${code}`);
const upToThreeDigits = threeDigits.map((_, value) => String(value));

/** Faster than `String`, whose cache of results also keeps them alive. */
function wholeText(value: number): string {
  if (value < 1000) return upToThreeDigits[value]!;
  const thousands = Math.floor(value / 1000);
  return wholeText(thousands) + threeDigits[value - 1000 * thousands];
}

/** @param units - A `number` must be a safe integer. */
export function moneyText(units: bigint | number, unit: Unit): Money {
  const { code, decimals } = unit;
  if (decimals === 0) return `${units} ${code}`;
  if (units < 0) return `-${moneyText(-units, unit)}`;
  const value = Number(units);
  if (decimals > sharedDecimalsMax || value > Number.MAX_SAFE_INTEGER) {
    const digits = String(units).padStart(decimals + 1, "0");
    return `${digits.slice(0, -decimals)}.${digits.slice(-decimals)} ${code}`;
  }
  if (value === 0) return zeroOf(unit);
  const known = endingsOf(unit);
  const whole = Math.floor(value / known.length);
  const fraction = value - whole * known.length;
  known[fraction] ??= `.${String(fraction).padStart(decimals, "0")} ${code}`;
  return wholeText(whole) + known[fraction];
}

/** The amount in the four words at words[at], or NaN unless it is from 0 to 2^51. So sums of three are exact. */
export function smallUnitsAt(words: Uint32Array, at: number): number {
  const high = words[at + 1]!;
  if ((words[at + 2]! | words[at + 3]! | (high >>> 19)) !== 0) return Number.NaN;
  return high === 0 ? words[at]! : high * 2 ** 32 + words[at]!;
}

export function moneyAt(words: Uint32Array, at: number, unit: Unit): Money {
  const small = smallUnitsAt(words, at);
  return moneyText(Number.isNaN(small) ? unitsAt(words, at) : small, unit);
}

const ownField = { enumerable: true, writable: true, configurable: true };

/** @param pairs - Names and values in turn. */
export function tagsOfPairs(pairs: readonly string[]): Tags {
  const tags: Tags = {};
  for (let at = 0; at < pairs.length; at += 2) {
    const name = pairs[at]!;
    const value = pairs[at + 1]!;
    // An assignment would call the setter of `__proto__`, or fail if `Object.prototype` is frozen.
    if (name in tags) Object.defineProperty(tags, name, { ...ownField, value });
    else tags[name] = value;
  }
  return tags;
}

/** The name and value in the text of a tag. */
export function pairOf(text: string): [string, string] {
  const end = text.indexOf("\0");
  return [text.slice(0, Math.max(0, end)), text.slice(end + 1)];
}

export function tagsFrom(texts: readonly string[]): Tags {
  return Object.fromEntries(texts.map(pairOf));
}
