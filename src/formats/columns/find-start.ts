/**
 * Finds where the table of a CSV file begins: its separator, and its header or else its first row.
 *
 * Invariants: a line with a date or an amount is never the header. In a file without a header, only short lines
 * without either are titles.
 */
import { textOf } from "../tables/cells.ts";
import { delimiters, lineEnd } from "../tables/text-tables.ts";
import { isDateLike, isFigureLike, isMoneyLike } from "./cell-kinds.ts";

export interface Line {
  /** From 1. */
  readonly line: number;
  readonly cells: readonly string[];
}

type IsDate = (cell: string) => boolean;

export interface Start {
  /** Of the header, or of the first row. */
  readonly line: number;
  readonly delimiter: string;
  /** Undefined if the file has no header. */
  readonly names: readonly string[] | undefined;
  /** Whether a cell looks like a date of this file. */
  readonly isDate: IsDate;
  readonly titles: readonly Line[];
  /** The cells of the first rows. */
  readonly sample: readonly (readonly string[])[];
}

/** What the names of a line make it. A "partial" header lacks a column that is needed. */
export type Judge = (names: readonly string[]) => "whole" | "partial" | undefined;

const columnsMax = 1000;
const sampleMax = 300;
/** Lines. */
const recordMax = 10;
/** The first line of a DATEV batch. It has whole dates, unlike the rows, so it would be taken for the only row. */
const datevTitle = /^"?(?:EXTF|DTVF)"?[;,\t]"?\d{3}\b.*/;

/** Programs differ in the spaces, line ends and accents that they save. */
export const plain = (text: string): string => text.replace(/\s+/g, " ").trim().normalize();

/** Quotes protect separators and line ends. Returns the cells, and how many lines they took. */
function cellsIn(lines: readonly string[], delimiter: string): [string[], number] {
  const cells = [""];
  let isQuoted = false;
  for (const [at, line] of lines.entries()) {
    for (const character of `${line} `) {
      if (character === '"' && (isQuoted || cells.at(-1)!.trim() === "")) isQuoted = !isQuoted;
      else if (character === delimiter && !isQuoted) cells.push("");
      else cells[cells.length - 1] += character;
    }
    if (!isQuoted) return [cells, at + 1];
  }
  // A stray quote in a title must not hide the header.
  return [lines[0]!.split(delimiter), 1];
}

/** Every line is tried as a beginning, for the same reason. `isInner` ones are within the quotes of an earlier line. */
function linesOf(lines: readonly string[], delimiter: string): (Line & { isInner: boolean })[] {
  let next = 0;
  return lines.flatMap((text, at) => {
    if (text.trim() === "") return [];
    const [cells, count] = cellsIn(lines.slice(at, at + recordMax), delimiter);
    const isInner = at < next;
    if (!isInner) next = at + count;
    const cleaned = cells.slice(0, columnsMax).map((cell) => plain(textOf(cell)));
    return cleaned.some((cell) => cell !== "") ? { line: at + 1, cells: cleaned, isInner } : [];
  });
}

export function mostFrequent(values: readonly number[]): number {
  const counts = new Map<number, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return [...counts].reduce((best, each) => (each[1] > best[1] ? each : best), [0, 0])[0];
}

const datedIn = (lines: readonly Line[], isDate: IsDate): Line[] =>
  lines.filter(({ cells }) => cells.length > 1 && cells.some(isDate));
const hasValue = ({ cells }: Line, isDate: IsDate): boolean =>
  cells.some((cell) => isDate(cell) || isMoneyLike(cell));

/** Beside usual dates, `1/12` is a page or an installment. So other dates count only if most rows have no usual one. */
function dateTest(splits: readonly { lines: readonly Line[] }[], isOtherDate: IsDate): IsDate {
  const count = (isDate: IsDate): number =>
    Math.max(0, ...splits.map(({ lines }) => datedIn(lines.slice(0, sampleMax), isDate).length));
  const isAnyDate: IsDate = (cell) => isDateLike(cell) || isOtherDate(cell);
  const usual = count(isDateLike);
  // Each payment may have a heading such as `Mar 25`, so usual dates win a tie if no other has a figure.
  const winsTie =
    usual > 0 &&
    !splits.some(({ lines }) =>
      lines
        .slice(0, sampleMax)
        .some(
          ({ cells }) =>
            !cells.some(isDateLike) && cells.some(isFigureLike) && cells.some(isOtherDate),
        ),
    );
  const weight = 2 * usual + (winsTie ? 1 : 0);
  return weight > count((cell) => /\p{Nd}/u.test(cell)) || weight > count(isAnyDate)
    ? isDateLike
    : isAnyDate;
}

/** The line above the rows, if it has a word wherever the first has a date or a figure, and no value of theirs. */
function headerAbove(lines: readonly Line[], isDate: IsDate): Line | undefined {
  const dated = datedIn(lines, isDate);
  const width = mostFrequent(dated.map(({ cells }) => cells.length));
  const dateAt = mostFrequent(dated.map(({ cells }) => cells.findIndex(isDate)));
  const rows = dated.filter(({ cells }) => isDate(cells[dateAt] ?? ""));
  const first = rows.find(({ cells }) => cells.some(isFigureLike)) ?? rows[0]!;
  const isName = (text = ""): boolean => /^\D*\p{L}/u.test(text) && !isFigureLike(text);
  const fits = (cells: readonly string[]): boolean =>
    isName(cells[dateAt]) &&
    cells.filter((cell) => isName(cell)).length >= Math.max(2, width / 3) &&
    first.cells.every((cell, at) => !isFigureLike(cell) || !cells[at] || isName(cells[at])) &&
    !rows.some((row) => row.cells.some((cell, at) => cell !== "" && cell === cells[at]));
  return lines.findLast(
    (each) =>
      each.line < first.line &&
      each.cells.length >= width - 1 &&
      !hasValue(each, isDate) &&
      fits(each.cells),
  );
}

/** Undefined if the text has neither a header nor a row with a date. */
export function findStart(head: string, judge: Judge, isOtherDate: IsDate): Start | undefined {
  const texts = head.replace(datevTitle, "").split(lineEnd);
  const splits = delimiters
    .filter((delimiter) => head.includes(delimiter))
    .map((delimiter) => {
      const all = linesOf(texts, delimiter);
      return { delimiter, all, lines: all.filter(({ isInner }) => !isInner) };
    });
  const isDate = dateTest(splits, isOtherDate);
  type Split = (typeof splits)[number];
  const startAt = ({ delimiter, lines }: Split, { line, cells }: Line, isHeader = true): Start => ({
    line,
    delimiter,
    names: isHeader ? cells : undefined,
    isDate,
    titles: lines.filter((each) => each.line < line),
    sample: lines
      .filter((each) => each.line >= line + (isHeader ? 1 : 0))
      .slice(0, sampleMax)
      .map((each) => each.cells),
  });
  const named = (verdict: ReturnType<Judge>): Start | undefined => {
    const fits = (each: Line): boolean =>
      each.cells.length > 1 && !hasValue(each, isDate) && judge(each.cells) === verdict;
    const starts = splits.flatMap((split) => {
      const header = split.all.find(fits);
      return header === undefined ? [] : startAt(split, header);
    });
    return starts.sort((a, b) => a.line - b.line)[0];
  };

  const whole = named("whole");
  if (whole !== undefined) return whole;
  const counts = splits.map(({ lines }) => datedIn(lines, isDate).length);
  const split = splits[counts.indexOf(Math.max(1, ...counts))];
  const header = split && headerAbove(split.lines, isDate);
  if (header !== undefined) return startAt(split!, header);
  const isRow = (each: Line): boolean =>
    hasValue(each, isDate) ||
    each.cells.some((cell) => /^\d/.test(cell) || isFigureLike(cell)) ||
    each.cells.filter((cell) => cell !== "").length > 2;
  const first = split?.lines.find(isRow);
  const partial = named("partial");
  if (first === undefined || (partial && partial.line < datedIn(split!.lines, isDate)[0]!.line))
    return partial;
  return startAt(split!, first, false);
}
