/** Translates the dates of a file from the language that the user states or that the file leaves no doubt about. */
import { UserError } from "../../core/user-error.ts";
import {
  allLanguages,
  DateLanguage,
  isLanguage,
  rivalsFor,
  usualLanguages,
} from "../date-languages.ts";
import { shown } from "../tables/table.ts";
import { TimeError } from "../timestamps.ts";

/** Characters. It bounds the work of the patterns. */
const textMax = 100;
/** Twelve months with seven weekdays fit. It bounds the work for a column that holds no dates. */
const examplesMax = 100;
/** With spaces and punctuation. */
const onlyNumbers = /^[ -@]*$/;
const threeShortNumbers = /^\P{Nd}*\p{Nd}{1,2}(?:\P{Nd}+\p{Nd}{1,2}){2}\P{Nd}*$/u;
const clock = /(?:T|,? )\d\d?:\d\d.*/;

const wordsOf = (text: string): string => text.replace(clock, "").replace(/[^\p{L}]/gu, "");
const hasDay = (text: string): boolean =>
  text.length <= textMax && /(?<!\p{Nd})\p{Nd}{1,2}(?!\p{Nd})/u.test(text);

/** For each reading, the first language that has it. */
function readingsOf(
  text: string,
  languages: readonly DateLanguage[],
  mayBeCut: boolean,
): Map<string, string> {
  const readings = new Map<string, string>();
  for (const language of languages) {
    const reading = language.translate(text.replace(clock, ""), mayBeCut);
    if (reading !== undefined && !readings.has(reading)) readings.set(reading, language.tag);
  }
  return readings;
}

function optionsText(readings: Map<string, string>): string {
  const names = new Intl.DisplayNames("en", { type: "language" });
  return [...readings.values()]
    .map((tag) => `--date-language=${tag} for ${names.of(tag)}`)
    .join(" or ");
}

/** Its message lacks the advice, which is too slow to find for every note in a column of dates. */
export class UnknownWords extends TimeError {}

export class DateSpelling {
  private readonly stated: DateLanguage[] | undefined;
  /** One date for each combination of words. */
  private readonly examples = new Map<string, string>();
  private readonly scores = new Map<DateLanguage, number>();
  private readable: number | undefined;
  private readonly advice = new Map<string, string>();

  /** @param texts - The file's dates. @throws {UserError} */
  constructor(tag: string | undefined, texts: Iterable<string> = []) {
    if (tag !== undefined && !isLanguage(tag)) {
      throw new UserError(
        `--date-language has ${shown(tag)}, which is no language that Node.js knows; give a code such as hr or pt-BR.`,
      );
    }
    this.stated = tag === undefined ? undefined : [new DateLanguage(tag)];
    for (const text of texts)
      if (this.examples.size < examplesMax && hasDay(text)) this.examples.set(wordsOf(text), text);
  }

  /** With or without a year. `03.10` does not count, because it is also an amount. */
  isDate(text: string): boolean {
    if (!hasDay(text)) return false;
    if (onlyNumbers.test(text))
      return /^\d\d?(?:[-/]\d\d?|\. ?\d\d?\.)$/.test(text.replace(clock, ""));
    return [...this.readings(text).keys()].some((reading) => !/^\d+\.\d+\.?$/.test(reading));
  }

  /** As `DateLanguage` gives it, and the time of day. @throws {TimeError} */
  translate(text: string): [date: string, time: string] {
    if (!hasDay(text)) return [text, ""];
    const [date, time] = [text.replace(clock, ""), clock.exec(text)?.[0] ?? ""];
    if (this.stated?.[0]?.isBuddhist && threeShortNumbers.test(date))
      throw new TimeError("has a year that may be Buddhist or Gregorian; write its four digits");
    if (onlyNumbers.test(date)) return [this.stated?.[0]?.translate(date, false) ?? date, time];
    const isGuess = this.stated === undefined && this.readings(text).size > 0;
    const languages = isGuess ? [...usualLanguages(), ...rivalsFor(date)] : [];
    let readings = isGuess ? readingsOf(text, languages, false) : this.readings(text);
    if (readings.size > 1) {
      const proven = readingsOf(
        text,
        languages.filter((each) => this.readsAll(each)),
        false,
      );
      if (proven.size !== 1)
        throw new TimeError(
          `has a month that depends on the language; add ${optionsText(readings)}, or the code of another language`,
        );
      readings = proven;
    }
    if (readings.size === 1) return [[...readings.keys()][0]!, time];
    throw new UnknownWords(
      `is no valid date in ${this.stated ? "the stated" : "a usual"} language`,
    );
  }

  /** Whether the first number of `10. márc. 14.` may be the year. Hungarian writes so, and Serbian puts the day there. */
  mayBeginWithYear(text: string): boolean {
    return this.stated?.[0]?.isYearFirst ?? /^\d\d\. ?\p{L}+\.? \d\d\.$/u.test(text);
  }

  /** What any language or option could make of the date, without its time of day. */
  allReadings(text: string): string[] {
    const date = text.replace(clock, "");
    if (!hasDay(date) || (onlyNumbers.test(date) && !this.stated)) return [date];
    const languages = [...(this.stated ?? []), ...usualLanguages(), ...rivalsFor(date)];
    return [date, ...readingsOf(date, languages, true).keys()];
  }

  private readings(text: string): Map<string, string> {
    return readingsOf(text, this.stated ?? usualLanguages(), this.stated !== undefined);
  }

  /** Notes in the column, which no language reads, do not count. */
  private readsAll(language: DateLanguage): boolean {
    this.readable ??= [...this.examples.values()].filter(
      (text) => this.readings(text).size > 0,
    ).length;
    return this.scoreOf(language) >= this.readable;
  }

  private scoreOf(language: DateLanguage): number {
    const score =
      this.scores.get(language) ??
      [...this.examples.values()].filter((text) => readingsOf(text, [language], false).size > 0)
        .length;
    this.scores.set(language, score);
    return score;
  }

  /** Of the languages that read the text, it names those that read most of the file. */
  adviceFor(text: string): string {
    const words = wordsOf(text);
    if (this.examples.has(words) && !this.advice.has(words)) {
      const able = allLanguages().filter((each) => readingsOf(text, [each], true).size > 0);
      const best = Math.max(...able.map((each) => this.scoreOf(each)));
      const likely = able.filter((each) => this.scoreOf(each) === best);
      this.advice.set(words, optionsText(readingsOf(text, likely, true)));
    }
    const option = this.advice.get(words) || "its language with --date-language=CODE";
    return `give ${option}, write it as YYYY-MM-DD`;
  }
}
