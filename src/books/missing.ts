/**
 * A missing value never widens a call. A query that finds nothing gives `null`, so a field is refused as `null` if the call
 * would then move or show more, or lose a guard. `strict: false` lets it mean "unset" instead.
 *
 * `undefined` is how a program passes on an option that it did not get, so it means "unset". The exceptions are the fields
 * whose absence means "all". No mode takes `null` or `undefined` for those.
 */
import { isObject } from "../protocol/books/chart.ts";
import { bookLimits } from "../protocol/books/format.ts";
import { Refused } from "../protocol/books/refused.ts";
import { wordsOf } from "./reads/matchers.ts";

/**
 * `"copying"` is for tools that rebuild an old book, whose entries no newer rule may refuse. A refusal stands for one call
 * with a `null` in its options. Each new entry of that call gets it, because a booked one is still answered.
 */
export type Strictness = "strict" | "lenient" | "copying" | Refused;

/** An argument, or an object in one. Nothing has checked it yet. */
type Given = Readonly<Record<string, unknown>>;

interface Check {
  readonly field: string;
  /** What the call does without the field. */
  readonly meaning: string;
  /** Its absence means "all". */
  readonly inEveryMode?: true;
  /** Whether the other fields leave it any effect. Default: always. */
  matters?(given: Given): boolean;
  /** Finds the values that work as `null` does. */
  isEmpty?(value: unknown): boolean;
}

const filter = (field: string): Check => ({ field, meaning: "filter nothing out" });
const branch = (field: string): Check => ({ ...filter(field), inEveryMode: true });
const tags: Check = {
  ...filter("tags"),
  isEmpty: (value) => isObject(value) && Object.keys(value).length === 0,
};
const accountTags: Check = { ...tags, field: "accountTags" };
const text: Check = {
  ...filter("text"),
  isEmpty: (value) => typeof value === "string" && wordsOf(value) === null,
};
const entries = [branch("account"), tags, filter("state")];
const report = [branch("under"), branch("match"), tags, accountTags];
const write = [{ field: "dryRun", meaning: "really change the book" }];

/** By method, or by the kind of object. Any other `null` is harmless, or has a meaning of its own. */
const checks: Readonly<Record<string, readonly Check[]>> = {
  "an entry": [
    { field: "lines", meaning: "settle or reverse all that is left", inEveryMode: true },
    {
      field: "settles",
      meaning: "book the lines without ending a hold",
      matters: ({ reverses, action }) => (reverses ?? action) == null,
    },
    {
      field: "reverses",
      meaning: "book the lines without the limit of an original entry",
      matters: ({ settles, hold }) => (settles ?? hold) == null,
    },
    {
      field: "hold",
      meaning: "move the money instead of holding it",
      matters: ({ reverses, action }) => (reverses ?? action) == null,
    },
    {
      field: "action",
      meaning: "end the whole hold",
      matters: ({ settles, hold }) => settles != null && hold == null,
    },
    { field: "expect", meaning: "post without a guard" },
  ],
  "a line": [
    { field: "upTo", meaning: "move the whole amount, whatever the balance" },
    {
      field: "floor",
      meaning: "let the balance fall to zero",
      matters: ({ upTo }) => upTo != null,
    },
  ],
  "a hold": [{ field: "seconds", meaning: "hold the money without a deadline" }],
  "an expectation": [
    { field: "min", meaning: "set no lower bound" },
    { field: "max", meaning: "set no upper bound" },
    { field: "version", meaning: "accept any version" },
  ],
  "a chart": [{ field: "revision", meaning: "define it without a revision" }],
  settings: [{ field: "version", meaning: "overwrite newer settings" }],
  "a query": [tags, accountTags, text],
  openBooks: [{ field: "book", meaning: 'open the book "main"', inEveryMode: true }],
  define: write,
  post: write,
  postMany: [{ field: "atomic", meaning: "book each entry on its own" }],
  update: write,
  lock: write,
  entries,
  findEntries: [...entries, text, filter("amount")],
  accounts: [branch("under"), tags],
  findAccounts: [branch("under"), tags, text],
  balances: [branch("match"), tags, accountTags, filter("min"), filter("max")],
  report,
  streamReport: report,
  generalLedger: [branch("account"), filter("currency")],
};

/** How the value is missing, or null if the call may go on. */
function lackIn(given: Given, check: Check, strictness: Strictness): string | null {
  const value = given[check.field];
  if (check.inEveryMode) return value == null && check.field in given ? "null or undefined" : null;
  if (value === undefined || strictness !== "strict") return null;
  if (value === null) return (check.matters?.(given) ?? true) ? "null" : null;
  return check.isEmpty?.(value) ? "empty" : null;
}

/** Returns the refusal of the first missing value. It allocates nothing otherwise. */
export function judge(strictness: Strictness, place: string, value: unknown): Refused | null {
  const ofPlace = checks[place];
  if (ofPlace === undefined || typeof value !== "object" || value === null) return null;
  for (const check of ofPlace) {
    const lack = lackIn(value as Given, check, strictness);
    if (lack === null) continue;
    const message = `${check.field} in ${place} must not be ${lack}; give it a value, or leave it out to ${check.meaning}`;
    return new Refused("malformed", message);
  }
  return null;
}

/** @throws {Refused} for the first missing value. */
export function requireValues(strictness: Strictness, place: string, value: unknown): void {
  const refusal = judge(strictness, place, value);
  if (refusal !== null) throw refusal;
}

/** Looking up fields that are absent costs several times as much as this test, which nearly every entry fails. */
function mayHaveNull(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  for (const field in value) if ((value as Given)[field] === null) return true;
  // The getters of a class are not enumerable.
  return value.constructor !== Object;
}

const judgePart: typeof judge = (strictness, place, value) =>
  mayHaveNull(value) ? judge(strictness, place, value) : null;

function judgeEach(strictness: Strictness, place: string, list: unknown): Refused | null {
  // Any other list is refused later.
  if (!Array.isArray(list) || list.length > bookLimits.lines) return null;
  for (const element of list) {
    const refusal = judgePart(strictness, place, element);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** As `judge`, with the objects in the entry. */
export function judgeEntry(strictness: Strictness, entry: object | undefined): Refused | null {
  if (typeof strictness === "object") return strictness;
  if (entry == null) return null;
  const { lines, hold, expect } = entry as Given;
  const ofEntry = (lines == null ? judge : judgePart)(strictness, "an entry", entry);
  if (ofEntry !== null || strictness !== "strict") return ofEntry;
  return (
    judgePart(strictness, "a hold", hold) ??
    judgeEach(strictness, "a line", lines) ??
    judgeEach(strictness, "an expectation", expect)
  );
}
