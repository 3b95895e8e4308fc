/** The arguments of a report, checked and copied at the call, and the cursor that ties a later page to them. */
import { isObject } from "../../protocol/books/chart.ts";
import type { AccountType } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { flagOf, integerOf, malformed, nameOf, tagPairs, tagTexts, tooLarge } from "../input.ts";
import { askedTags } from "../reads/asked-tags.ts";
import { checkOf, listChanged } from "../reads/cursor.ts";
import { selectionOf } from "../reads/selection.ts";
import { periodFields, periodOf } from "../reads/totals.ts";
import type { ReportKind, ReportOptions } from "../types.ts";
import { monthsIn } from "./fiscal-year.ts";

export const reportLimits = {
  /** Without those of the year before. */
  columns: 120,
  excludedTags: 100,
  /** Also the rows up to which a report has titles by default. */
  pageRows: 10_000,
} as const;

export const reportTypes: Readonly<Record<ReportKind, readonly AccountType[]>> = {
  "trial-balance": ["asset", "liability", "equity", "income", "expense"],
  "balance-sheet": ["asset", "liability", "equity"],
  income: ["income", "expense"],
};

export const reportFields = [
  ...periodFields,
  ...["under", "depth", "columns", "previousYear", "excludeTags", "hideZeros"],
  ...["match", "accountTags", "tags", "by"],
  ...["titles", "otherCurrencies", "limit", "after", "onProgress"],
];

export type Question = Readonly<ReturnType<typeof questionOf>>;

export function questionOf(kind: ReportKind, code: string, options: ReportOptions) {
  checkWord("the kind", kind, reportTypes);
  const { under, depth, columns, titles, otherCurrencies = true, limit, after } = options;
  if (columns !== undefined) checkWord("columns", columns, monthsIn);
  const { match, onProgress } = options;
  if (onProgress !== undefined && typeof onProgress !== "function")
    throw malformed("onProgress", "a function", onProgress);
  const by = options.by === undefined ? undefined : divisionOf(options.by);
  return {
    kind,
    code,
    knownAt: periodOf(options).knownAt,
    from: options.from,
    through: options.through,
    under: under === undefined ? "" : nameOf("under", under),
    depth: depth === undefined ? undefined : integerOf("depth", depth, 1000),
    columns,
    previousYear: flagOf("previousYear", options.previousYear),
    excluded: excludedOf(options.excludeTags),
    hideZeros: flagOf("hideZeros", options.hideZeros),
    match: match === undefined ? undefined : selectionOf("match", match).text,
    accountTags: askedTags("accountTags", options.accountTags, by?.["accountTag"]),
    entryTags: askedTags("tags", options.tags, by?.["tag"]),
    by,
    onProgress,
    titles: titles === undefined ? undefined : flagOf("titles", titles),
    otherCurrencies: flagOf("otherCurrencies", otherCurrencies),
    limit: limit === undefined ? undefined : integerOf("limit", limit, reportLimits.pageRows),
    after: after === undefined ? undefined : parseCursor(after),
  };
}

function checkWord(what: string, word: string, table: object): void {
  const words = Object.keys(table);
  if (!words.includes(word)) throw malformed(what, `one of ${words.join(", ")}`, word);
}

/** It has one field, with the name of a tag. */
function divisionOf(by: unknown): Record<string, string> {
  const [first, second] = Object.entries(isObject(by) ? by : {}).filter(([, name]) => name != null);
  const [field = "", name] = first ?? [];
  if (second !== undefined || !["tag", "accountTag"].includes(field) || typeof name !== "string")
    throw malformed("by", 'either { tag: "NAME" } or { accountTag: "NAME" }', by);
  return { [field]: tagPairs({ [name]: "" })[0]! };
}

/** The texts of the tags, sorted. */
function excludedOf(tags: ReportOptions["excludeTags"] = {}): string[] {
  if (!isObject(tags))
    throw malformed("excludeTags", 'an object such as { closing: "2025" }', tags);
  const texts: string[] = [];
  for (const [name, values] of Object.entries(tags)) {
    for (const value of Array.isArray(values) ? values : [values]) {
      if (texts.push(...tagTexts({ [name]: value })) > reportLimits.excludedTags)
        throw tooLarge("excludeTags", reportLimits.excludedTags, "values");
    }
  }
  return [...new Set(texts)].sort();
}

interface Place {
  readonly knownAt: bigint;
  /** Of the next row. */
  readonly key: string;
}

/** As in ../reads/cursor.ts, it ends with a check of its question and one of its history. */
const cursorPattern = /^(\d{1,19})\.([\w-]{1,1700})\.([\da-f]{24})$/;

function parseCursor(after: unknown): Place & { checks: string } {
  const [, knownAt, key, checks] = (typeof after === "string" && cursorPattern.exec(after)) || [];
  if (checks === undefined) throw malformed("after", "the `next` of a report", after);
  return { knownAt: BigInt(knownAt!), key: Buffer.from(key!, "base64url").toString(), checks };
}

const placeText = ({ knownAt, key }: Place): string =>
  `${knownAt}.${Buffer.from(key).toString("base64url")}`;

function questionCheck(question: Question, book: string, place: Place): string {
  const { knownAt, titles, otherCurrencies, limit, after, onProgress, ...decisive } = question;
  return checkOf([placeText(place), book, decisive]);
}

export function cursorText(question: Question, book: string, history: string, at: Place): string {
  return `${placeText(at)}.${questionCheck(question, book, at)}${checkOf(history)}`;
}

/** A cursor's moment may have been rounded up to a microsecond. */
export const isLater = (ofCursor: bigint, moment: bigint): boolean => ofCursor >= moment + 1000n;

export function checkCursor(question: Question, book: string, history: string): void {
  const { after, knownAt } = question;
  if (after === undefined) return;
  const isOtherMoment = knownAt !== 0n && isLater(after.knownAt, knownAt);
  if (isOtherMoment || !after.checks.startsWith(questionCheck(question, book, after))) {
    throw new Refused(
      "malformed",
      "after belongs to another report; repeat the other arguments of the first page",
    );
  }
  if (!after.checks.endsWith(checkOf(history))) throw listChanged();
}
