/**
 * Timestamps are nanoseconds since 1970. They are printed as `2026-12-20T21:04:05.123456789Z`, with all digits, so a
 * printed value can be pasted into a filter.
 *
 * `readTime` is the one reader for options, files and the shell. It never guesses: a text that could mean two moments
 * is an error. Date libraries do guess, and keep only milliseconds.
 */
import { formatTimestamp } from "../core/format-timestamp.ts";
import { monthsNamed } from "./date-languages.ts";
import { dayMs, formatOffset, offsetsNamed, readOffset, readZone, type Zone } from "./zones.ts";

export { formatTimestamp };

const nsPerMs = 1_000_000n;
/** Characters. It bounds the work of the patterns. */
const textMax = 100;

/** Its message continues a sentence that begins with the value, and has no full stop. */
export class TimeError extends Error {}

export interface TimeRules {
  /** For times that name none. */
  readonly zone?: Zone | undefined;
  /** For dates such as 01/02/2026. */
  readonly dateOrder?: "dmy" | "mdy" | "ymd" | undefined;
  /** The time is an inclusive upper bound, so a date alone means the end of that day. */
  readonly isEnd?: boolean;
}

class Unreadable extends TimeError {}

const unreadable = (): TimeError =>
  new Unreadable(
    "is no valid time; a time is written as 2026-12-20T21:04:05Z, or with +01:00 instead of Z",
  );

/** For a number that would be a recent time in a coarser unit than nanoseconds: says so, as a `TimeError` does. */
export function otherUnitText(value: bigint): string | undefined {
  for (const [index, unit] of ["seconds", "milliseconds", "microseconds"].entries()) {
    const zeros = 9 - 3 * index;
    const ns = value * 10n ** BigInt(zeros);
    if (ns < 10n ** 17n || ns >= 2n ** 63n) continue;
    return `looks like ${unit} since 1970; append ${zeros} zeros for ${formatTimestamp(ns)}`;
  }
  return undefined;
}

function plainText(written: string): string {
  if (written.length > textMax) throw unreadable();
  const text = written
    .trim()
    .toLowerCase()
    .replace(/\s+/g, " ")
    .replace(/[‐‑–−]/g, "-");
  if (!/^\d{5}(?:[.,]\d+)?$/.test(text)) return text;
  throw new TimeError(
    "looks like a spreadsheet's count of days; format the column as a date, and save it again",
  );
}

/** Nanoseconds, not negative. docs/operating/command-line.md lists the forms. @throws {TimeError} */
export function readTime(written: string, rules: TimeRules = {}): bigint {
  const text = plainText(written);
  if (/^\d{18,19}$/.test(text)) return BigInt(text);
  const otherUnit = /^\d+$/.test(text) ? otherUnitText(BigInt(text)) : undefined;
  if (otherUnit !== undefined) throw new TimeError(otherUnit);
  const epoch = /^@(\d{1,10})(?:\.(\d{1,9}))?$/.exec(text);
  if (epoch !== null) return BigInt(epoch[1]! + (epoch[2] ?? "").padEnd(9, "0"));
  const ns = readCalendarTime(text, rules);
  if (ns < 0n) throw new TimeError("is before 1970; give a later time");
  return ns;
}

/** Undefined unless the text is a time with a zone. */
export function readTimestamp(text: string): bigint | undefined {
  try {
    return readTime(text);
  } catch (error) {
    if (error instanceof TimeError) return undefined;
    throw error;
  }
}

const weekday = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*[.,]? /;
/** The name that JavaScript or Java prints after an offset. */
const zoneComment = /(?<=[+-]\d\d:?\d\d|z) ?(?:\(.*\)|\[.*\])$/;
/** `date` prints the year after the zone, and git before it. */
const lateYear = / \d{4}\b/;
const basicClock = /^(\d{8}t\d\d)(\d\d)(\d\d)?/;
const clock =
  /(?:t|,? (?:at )?)(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,9}))?)?(?: ?([ap])\.?m\b\.?)?(?!\d)/;

function calendarText(whole: string): string {
  return whole
    .replace(weekday, "")
    .replace(zoneComment, "")
    .replace(basicClock, (_, hours, minutes, seconds = "00") => `${hours}:${minutes}:${seconds}`);
}

/** As `2026-12-20`. A time of day may follow, unless its zone puts it on another day in ours. @throws {TimeError} */
export function readDay(written: string, rules: TimeRules): string {
  try {
    const text = calendarText(plainText(written));
    const match = clock.exec(text);
    const after = match === null ? "" : text.slice(match.index + match[0].length);
    const year = lateYear.exec(after)?.[0] ?? "";
    const day = readDate(text.slice(0, match?.index) + year, rules);
    if (day < Date.UTC(1500, 0)) throw unreadable();
    if (after !== year) {
      const zone = zoneOf(rules);
      const ms = Number(readCalendarTime(text, rules) / nsPerMs);
      if (ms < zone.startOfDay(day) || ms >= zone.startOfDay(day + dayMs)) {
        throw new TimeError(`is on another day in ${zone.name}; write only the date`);
      }
    }
    return new Date(day).toISOString().slice(0, 10);
  } catch (error) {
    throw error instanceof Unreadable
      ? new TimeError("is no valid date; write it as YYYY-MM-DD")
      : error;
  }
}

function readCalendarTime(whole: string, rules: TimeRules): bigint {
  const text = calendarText(whole);
  const match = clock.exec(text);
  if (match === null) {
    const day = readDate(text, rules);
    const start = (wallMs: number): bigint => BigInt(zoneOf(rules).startOfDay(wallMs)) * nsPerMs;
    return rules.isEnd ? start(day + dayMs) - 1n : start(day);
  }
  const [found, hourText, minutes, seconds = 0, fraction = "", half] = match;
  let hours = Number(hourText);
  if (hours > (half === undefined ? 23 : 12)) throw unreadable();
  if (half !== undefined) hours = (hours % 12) + (half === "p" ? 12 : 0);
  const after = text.slice(match.index + found.length);
  const year = lateYear.exec(after)?.[0] ?? "";
  const day = readDate(text.slice(0, match.index) + year, rules);
  const wallMs = day + 1000 * (hours * 3600 + Number(minutes) * 60 + Number(seconds));
  const offset = offsetOf(wallMs, after.replace(year, "").trim(), rules);
  return BigInt(wallMs - offset) * nsPerMs + BigInt(fraction.padEnd(9, "0"));
}

/** From 0. */
function monthNamed(name: string): number {
  const [month = -1, other] = monthsNamed(name);
  if (other === undefined) return month;
  throw new TimeError("has a month that depends on the language; write it as YYYY-MM-DD");
}

/** The wall time of the day's midnight. */
function readDate(text: string, rules: TimeRules): number {
  const [yearText, monthText, dayText] = dateParts(text, rules);
  const year = Number(yearText) + (yearText.length > 2 ? 0 : Number(yearText) < 70 ? 2000 : 1900);
  const month = monthText.length > 2 ? monthNamed(monthText) : Number(monthText) - 1;
  const date = new Date(Date.UTC(year, month, Number(dayText)));
  // A day that the month does not have rolls over.
  if (date.getUTCFullYear() !== year || date.getUTCMonth() !== month) throw unreadable();
  return date.getTime();
}

/** Rewrites `2025. 04. 19.`, `2025年4月19日`, `19apr25`, `19042025` and `19 de abril de 2025`. */
const withUsualSeparators = (text: string): string =>
  text
    .replace(/(?<=\d)(?:st|nd|rd|th)\b/, "")
    .replace(/(?<=\d)[.日]$/, "")
    .replace(/(?<=\d)(?:\. |[年月])(?=\d)/g, ".")
    .replaceAll(" de ", " ")
    .replace(/^(\d\d?)(\p{L}{3})(\d+)$/u, "$1-$2-$3")
    .replace(/^(\d\d)(\d\d)((?:19|20)\d\d)$/, "$1/$2/$3");

function dateParts(
  written: string,
  { dateOrder }: TimeRules,
): [year: string, month: string, day: string] {
  const text = withUsualSeparators(written);
  const yearFirst =
    /^(\d{4})[-/.](\d\d?|[a-z]{3})[-/.](\d\d?)$/.exec(text) ?? /^(\d{4})(\d\d)(\d\d)$/.exec(text);
  if (yearFirst !== null) return [yearFirst[1]!, yearFirst[2]!, yearFirst[3]!];
  const short = /^(\d\d)[-/. ]+(\d\d?|\p{L}{3,})[-/., ]+(\d\d?)$/u.exec(text);
  if (short !== null && dateOrder === "ymd") return [short[1]!, short[2]!, short[3]!];
  const yearLast = /^(\d\d?|\p{L}{3,})([-/. ]+)(\d\d?|\p{L}{3,})[-/., ]+(\d\d|\d{4})$/u.exec(text);
  if (yearLast === null) throw unreadable();
  const [first, separator, second, year] = yearLast.slice(1) as [string, string, string, string];
  if (first.length > 2) return [year, first, second];
  if (second.length > 2) return [year, second, first];
  let order = dateOrder === "ymd" ? undefined : dateOrder;
  // With two digits, the year could also come first.
  if (year.length === 4) {
    if (separator.startsWith(".") || Number(first) > 12 || Number(first) === Number(second))
      order ??= "dmy";
    if (Number(second) > 12) order ??= "mdy";
  }
  if (order !== undefined) return order === "dmy" ? [year, second, first] : [year, first, second];
  throw new TimeError(
    "does not tell the day from the month; write it as YYYY-MM-DD, or import with --date-order=dmy or --date-order=mdy",
  );
}

function zoneOf({ zone }: TimeRules): Zone {
  if (zone !== undefined) return zone;
  throw new TimeError(
    "has no zone; add --zone=UTC or a name such as --zone=Europe/Berlin, or end the time with Z or +01:00",
  );
}

/** The last zone that a time named. Opening one is too slow to do for every row. */
let lastNamed: Zone | undefined;

/** @param name - What follows the time of day. */
function offsetOf(wallMs: number, name: string, rules: TimeRules): number {
  if (name === "") return offsetIn(zoneOf(rules), wallMs);
  // Go prints an abbreviation after the offset.
  const offset = readOffset(name.replace(/(?<=\d) [a-z]{3,4}$/, ""));
  if (offset !== undefined) return offset;
  if (name.includes("/")) {
    if (lastNamed?.name !== name) lastNamed = readZone(name);
    if (lastNamed !== undefined) return offsetIn(lastNamed, wallMs);
  }
  if (!/^[a-z/_]+$/.test(name)) throw unreadable();
  const meanings = offsetsNamed(name);
  if (meanings.length === 0)
    throw new TimeError("has an unknown zone; replace it with an offset such as +01:00");
  if (meanings.length === 1) return meanings[0]!;
  const fitting = rules.zone?.offsetsOf(wallMs).filter((one) => meanings.includes(one));
  if (fitting?.length === 1) return fitting[0]!;
  throw new TimeError(
    `has a zone that can mean ${meanings.map(formatOffset).join(" or ")}; write the offset, or give its region as --zone`,
  );
}

function offsetIn(zone: Zone, wallMs: number): number {
  const offsets = zone.offsetsOf(wallMs);
  if (offsets.length === 1) return offsets[0]!;
  throw new TimeError(
    offsets.length === 0
      ? `was skipped when the clocks changed in ${zone.name}; correct the time or the zone`
      : `occurred twice in ${zone.name}; end it with ${offsets.map(formatOffset).join(" or ")}`,
  );
}
