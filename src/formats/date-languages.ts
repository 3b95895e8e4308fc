/** Reads the words of a date in one language. They come from `Intl`, whatever the machine's own locale and zone are. */

/** Words and numbers, without case and accents. */
const tokensOf = (text: string): string[] =>
  text
    .normalize("NFD")
    .toUpperCase()
    .replace(/[\u0300-\u036f]/g, "")
    .match(/[\p{L}\p{M}]+|\d+/gu) ?? [];

/** Unicode has the ten digits of each script in a row. */
function latinDigit(digit: string): string {
  let value = 0;
  while (/\p{Nd}/u.test(String.fromCodePoint(digit.codePointAt(0)! - value - 1))) value += 1;
  return String(value % 10);
}

const styles: Intl.DateTimeFormatOptions[] = [
  { dateStyle: "full", timeStyle: "short" },
  { weekday: "short", year: "numeric", month: "short", day: "numeric" },
  { month: "long" },
  { month: "short" },
];
const fixed = { timeZone: "UTC", calendar: "gregory", numberingSystem: "latn" };
/** In `mar 14/10`, the word may be a weekday before a day and a month, or a month before a day and a year. */
export const weekdayFirst = /^\p{L}+\.?,? \d\d?[-/.](?:0?[1-9]|1[0-2])\.?(?:$|,? \d\d?:)/u;
/** The Buddhist year of the Gregorian year 0. */
const buddhistOffset = 543;

export class DateLanguage {
  /** A name may have several tokens, as `tháng 10` has. Months count from 1. */
  private readonly names = new Map<string, { tokens: string[]; month: number }>();
  /** Weekdays, and words such as `de`. */
  private readonly fillers = new Set<string>();
  readonly isYearFirst: boolean;
  readonly isBuddhist: boolean;

  /** @param tag - One that passes `isLanguage`. */
  constructor(readonly tag: string) {
    const formats = styles.map((style) => new Intl.DateTimeFormat(tag, { ...style, ...fixed }));
    // The first days of a year's months fall on all seven weekdays.
    for (const format of formats)
      for (let month = 1; month <= 12; month += 1)
        this.learn(format.formatToParts(Date.UTC(2001, month - 1)), month);
    // Windows abbreviates März in this way.
    if (/^de\b/i.test(tag)) this.addName("Mrz", 3);
    for (const style of ["long", "short"] as const) {
      const fields = new Intl.DisplayNames(tag, { type: "dateTimeField", style });
      this.addFillers(`${fields.of("day")} ${fields.of("year")}`);
    }
    const types = formats[0]!.formatToParts(0).map(({ type }) => type);
    this.isYearFirst = types.indexOf("year") < types.indexOf("day");
    const years = new Intl.DateTimeFormat(tag, { era: "short", year: "numeric", timeZone: "UTC" });
    this.isBuddhist = years.resolvedOptions().calendar === "buddhist";
    if (this.isBuddhist) this.addFillers(years.format(0));
  }

  /**
   * The date as `readDay` takes it, or as `--10-3` if it has no year. Undefined unless
   * it has exactly one reading.
   * @param mayBeCut - Any beginning of a name counts, from three letters on.
   */
  translate(written: string, mayBeCut: boolean): string | undefined {
    let text = written
      .replace(/\p{Cf}/gu, "")
      .replace(/(?!\d)\p{Nd}/gu, latinDigit)
      .replace(/(?<=\d)(?:(?:st|nd|rd|th|er)\b|º)/i, "");
    if (this.isBuddhist)
      text = text.replace(/\b2[4-6]\d\d\b/, (year) => String(Number(year) - buddhistOffset));
    const tokens = tokensOf(text);
    const readings = this.readings(tokens, false);
    if (readings.size === 0 && mayBeCut)
      for (const reading of this.readings(tokens, true)) readings.add(reading);
    const numbers = /^\D*(\d{8}|\d+(?:[-/.] ?\d+){1,2}\.?)\D*$/.exec(text)?.[1];
    if (numbers !== undefined && this.numbersIn(tokens).length > 0) {
      // Spanish has `mar` for both Tuesday and March, but never begins a date with its month.
      if (weekdayFirst.test(text)) return numbers;
      readings.add(numbers);
    }
    return readings.size === 1 ? [...readings][0] : undefined;
  }

  private readings(tokens: string[], isCut: boolean): Set<string> {
    const fits = (name: string, token = ""): boolean =>
      name === token.replace(/^0/, "") || (isCut && token.length >= 3 && name.startsWith(token));
    const readings = new Set<string>();
    for (const { tokens: name, month } of this.names.values()) {
      const start = tokens.findIndex((_, at) =>
        name.every((part, offset) => fits(part, tokens[at + offset])),
      );
      if (start < 0) continue;
      const numbers = this.numbersIn(tokens.toSpliced(start, name.length));
      const isFirst = !tokens.slice(0, start).some((token) => /^\d/.test(token));
      const date = this.dateOf(month, numbers, isFirst);
      if (date !== undefined) readings.add(date);
    }
    return readings;
  }

  /** None if there is an unknown word. */
  private numbersIn(tokens: string[]): string[] {
    const rest = tokens.filter((token) => !this.fillers.has(token));
    return rest.every((token) => /^\d/.test(token)) ? rest : [];
  }

  private dateOf(month: number, numbers: string[], isMonthFirst: boolean): string | undefined {
    const [first, second] = numbers;
    const shape = numbers.join(" ");
    if (/^\d\d?$/.test(shape)) return `--${month}-${first}`;
    if (/^\d{4} \d\d?$/.test(shape)) return `${first}-${month}-${second}`;
    if (/^\d\d? \d{4}$/.test(shape)) return `${second}-${month}-${first}`;
    if (!/^\d\d? \d\d?$/.test(shape) || this.isBuddhist) return undefined;
    const name = englishMonths[month - 1];
    return isMonthFirst ? `${name} ${first} ${second}` : `${first} ${name} ${second}`;
  }

  private learn(parts: Intl.DateTimeFormatPart[], month: number): void {
    const literal = (at: number): string => (parts[at]?.type === "literal" ? parts[at].value : "");
    for (const [at, { type, value }] of parts.entries()) {
      if (type === "month") {
        this.addName(value, month);
        // Hebrew joins a preposition to the name, and Chinese a word to the number.
        const [before, after] = [
          /\p{L}*$/u.exec(literal(at - 1))!,
          /^\p{L}*/u.exec(literal(at + 1))!,
        ];
        this.addName(before[0] + value + after[0], month);
      } else this.addFillers(value);
    }
    // Japanese has no space before the weekday.
    this.addFillers(parts.map(({ type, value }) => (type === "month" ? " " : value)).join(""));
  }

  private addFillers(text: string): void {
    for (const word of tokensOf(text.replace(/\d/g, " "))) this.fillers.add(word);
  }

  private addName(name: string, month: number): void {
    const tokens = tokensOf(name);
    if (/\p{L}/u.test(name)) this.names.set(`${month} ${tokens}`, { tokens, month });
  }
}

const englishMonths =
  "january february march april may june july august september october november december".split(
    " ",
  );

/** From 0, or -1. */
const englishMonth = (name: string): number =>
  englishMonths.findIndex((each) => each.startsWith(name));

/** Characters. */
const tagMax = 35;

/** For any other tag, `Intl` would use the machine's language. */
export function isLanguage(tag: string): boolean {
  try {
    return tag.length <= tagMax && Intl.DateTimeFormat.supportedLocalesOf(tag).length > 0;
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

/** Polish, Croatian and Czech use some names for different months, so none may be here without the others. */
const usualTags = "en de de-AT fr es it pt nl sv da nb pl hr cs ru tr".split(" ");
let usual: DateLanguage[] | undefined;
const loaded = new Map<string, DateLanguage>();

function languageOf(tag: string): DateLanguage {
  if (!loaded.has(tag)) loaded.set(tag, new DateLanguage(tag));
  return loaded.get(tag)!;
}

/** Those that are tried if the user names none. */
export function usualLanguages(): readonly DateLanguage[] {
  usual ??= usualTags.map(languageOf);
  return usual;
}

/** Those with a code of two letters. `Intl` has no list, and trying all codes of three letters would take a second. */
function otherTags(): string[] {
  const letters = [..."abcdefghijklmnopqrstuvwxyz"];
  const tags = letters.flatMap((a) => letters.map((b) => a + b));
  return Intl.DateTimeFormat.supportedLocalesOf(tags).filter((tag) => !usualTags.includes(tag));
}

/** Loading them takes about a second, so they serve only for advice. */
export function allLanguages(): readonly DateLanguage[] {
  return [...usualLanguages(), ...otherTags().map(languageOf)];
}

/** For each word in the name of a month, the other languages that have it. It loads much faster than they do. */
function monthWords(): Map<string, Set<string>> {
  const words = new Map<string, Set<string>>();
  for (const tag of otherTags()) {
    for (const style of ["long", "short"] as const) {
      const { format } = new Intl.DateTimeFormat(tag, { day: "numeric", month: style, ...fixed });
      const year = Array.from({ length: 12 }, (_, month) => format(Date.UTC(2001, month)));
      for (const word of tokensOf(year.join(" ").replace(/\d/g, " ")))
        words.set(word, (words.get(word) ?? new Set<string>()).add(tag));
    }
  }
  return words;
}

let tagsByWord: Map<string, Set<string>> | undefined;

/**
 * The other languages that may read a date differently from the usual ones. An English month has no rivals: `Jan` is
 * June in Sesotho, but programs write English whatever the country is.
 */
export function rivalsFor(text: string): DateLanguage[] {
  const words = tokensOf(text).filter((word) => word.length >= 3 && !/^\d/.test(word));
  if (words.length === 0 || words.some((word) => englishMonth(word.toLowerCase()) >= 0)) return [];
  tagsByWord ??= monthWords();
  return [...new Set(words.flatMap((word) => [...(tagsByWord!.get(word) ?? [])]))].map(languageOf);
}

const meanings = new Map<string, number[]>();

/** The months, from 0, that a name in small letters means in the usual languages and their rivals. */
export function monthsNamed(name: string): number[] {
  const english = englishMonth(name);
  if (english >= 0) return [english];
  let months = meanings.get(name);
  if (months === undefined) {
    const datesIn = (languages: readonly DateLanguage[]): string[] =>
      languages.flatMap((each) => each.translate(`1 ${name} 2001`, false) ?? []);
    const dates = datesIn(usualLanguages());
    if (dates.length > 0) dates.push(...datesIn(rivalsFor(name)));
    months = [...new Set(dates)].map((date) => Number(date.split("-")[1]) - 1);
    if (months.length > 0) meanings.set(name, months);
  }
  return months;
}
