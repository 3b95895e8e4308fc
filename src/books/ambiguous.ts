/**
 * Decides for every optional field of the API whether its `null` is ambiguous. A query that finds nothing gives `null`, so
 * it may stand for a value that is missing. It is ambiguous if the call then moves or shows more, or loses a guard.
 *
 * `undefined` never counts. It is how a program passes on an option that it did not get, JSON drops it, and a caller needs
 * some way to say "unset" in an expression.
 *
 * Invariant: the table's type comes from `Books`, so a new method or optional field does not compile until it is decided.
 */
import { isObject, type NewSettings, type Rule, type SharedRule } from "../protocol/books/chart.ts";
import { bookLimits } from "../protocol/books/format.ts";
import type { Refused } from "../protocol/books/refused.ts";
import type { Expectation, NewEntry, NewLine } from "../protocol/books/values.ts";
import { wordsOf } from "./reads/matchers.ts";
import type { Books, ChartPart, PageOptions, SharedInForce } from "./types.ts";
import { type Notice, Strictness } from "./warnings.ts";

/** An argument, or an object in one. Nothing has checked it yet. */
type Given = Readonly<Record<string, unknown>>;

interface Ambiguity {
  readonly code: Notice["code"];
  /** What the call then does. */
  readonly effect: string;
  /** Default: to omit the field. */
  readonly explicit?: string;
  /** Whether the other fields leave it any effect. Default: always. */
  matters?(given: Given): boolean;
  /** Finds the values that work as `null` does. */
  isEmpty?(value: unknown): boolean;
}

/** For a harmless `null`, the reason. */
type Decision = Ambiguity | string;

const isDetail = "it changes neither the amounts nor whose they are";
const isNarrower = "the call then does less";
const isOpenEnd = "a date or moment that is null usually means an open end";
const isStart = "a cursor is null before the first page";
const isFalse = "null reads as false, and the caller has named the accounts";
const isKept = "what the book has stays";
const isRemoval = "null is the explicit form that removes it";
const isDerived = "the other fields decide it, or the call is refused";
const isShown = "the result says what it was";
const isAsOmitted = "the call is judged as if it were omitted";

const ofEntry = (effect: string, matters?: Ambiguity["matters"]): Ambiguity => ({
  code: "PACIOLI_NULL_IN_ENTRY",
  effect,
  ...(matters && { matters }),
});
const ofGuard = (effect: string): Ambiguity => ({ code: "PACIOLI_NULL_GUARD", effect });
const ofFlag = (effect: string): Ambiguity => ({
  code: "PACIOLI_NULL_OPTION",
  effect,
  explicit: "pass false",
});
const filter: Ambiguity = { code: "PACIOLI_EMPTY_FILTER", effect: "filters nothing out" };
const tags: Ambiguity = {
  ...filter,
  isEmpty: (value) => isObject(value) && Object.keys(value).length === 0,
};
const text: Ambiguity = {
  ...filter,
  isEmpty: (value) => typeof value === "string" && wordsOf(value) === null,
};

const call = { signal: isDetail, timeoutMs: isDetail };
const write = { ...call, dryRun: ofFlag("really changes the book") };
const moment = { ...call, knownAt: isOpenEnd };
const until = { ...moment, through: isOpenEnd };
const period = { ...until, from: isOpenEnd };
const entries = { ...period, order: isDetail, account: filter, tags, state: filter };
const accounts = { ...call, under: filter, tags };
const report = {
  ...period,
  under: filter,
  excludeTags: "a query that finds nothing to exclude gives null",
  depth: isDetail,
  columns: isDetail,
  previousYear: isDetail,
  hideZeros: isDetail,
  titles: isDetail,
  otherCurrencies: isDetail,
  limit: isDetail,
  after: isStart,
};

type OptionalIn<T> = T extends object
  ? { [Field in keyof T]-?: object extends Pick<T, Field> ? Field : never }[keyof T]
  : never;
export type Decisions<T> = Readonly<Record<OptionalIn<T>, Decision>>;
type LastOf<List extends unknown[]> =
  Required<List> extends [...unknown[], infer Last] ? Last : never;

/** A method's row is about its last argument. */
type Table = { readonly [Method in keyof Books]: Decisions<LastOf<Parameters<Books[Method]>>> } & {
  readonly openBooks: typeof ofOpening;
  readonly page: Decisions<PageOptions>;
  readonly "an entry": Decisions<NewEntry>;
  readonly "a line": Decisions<NewLine>;
  readonly "a hold": Decisions<NewEntry["hold"]>;
  readonly "an expectation": Decisions<Expectation>;
  readonly "a chart": Decisions<ChartPart>;
  readonly "a rule": Decisions<Partial<Rule>>;
  readonly "a shared rule": Decisions<Partial<SharedRule>>;
  readonly "the shared limits": Decisions<SharedInForce>;
  readonly "the settings": Decisions<NewSettings>;
  readonly "a lock": Decisions<Parameters<Books["lock"]>[0]>;
};

/** index.ts checks its type, because only that file knows the options of a ledger. */
export const ofOpening = {
  book: { code: "PACIOLI_NULL_BOOK", effect: 'opens the book "main"', explicit: 'pass "main"' },
  by: isDetail,
  chart: isKept,
  strict: "the books then warn",
  timeoutMs: isDetail,
  onRequest: isDetail,
  onFailure: isDetail,
  now: isDetail,
  levelMax: isDetail,
  largeJournal: isDetail,
  cacheGridBytes: isDetail,
  cacheAccountsBytes: isDetail,
  cacheFiltersBytes: isDetail,
  changedAccountsBytes: isDetail,
} as const;

export const decisions: Table = {
  "an entry": {
    lines: ofEntry(
      "takes all that is left of the entry that it settles or reverses",
      ({ settles, reverses, action }) => (settles ?? reverses) != null && action !== "release",
    ),
    settles: ofEntry(
      "books the lines without ending a hold",
      ({ reverses, action }) => (reverses ?? action) == null,
    ),
    reverses: ofEntry(
      "books the lines without the limit of an original entry",
      ({ settles, hold }) => (settles ?? hold) == null,
    ),
    hold: ofEntry(
      "moves the money instead of holding it",
      ({ reverses, action }) => (reverses ?? action) == null,
    ),
    action: ofEntry(
      "ends the whole hold, and captures it unless lines is []",
      ({ settles, hold }) => settles != null && hold == null,
    ),
    expect: ofGuard("guards nothing"),
    force: isNarrower,
    date: isDetail,
    memo: isDetail,
    tags: isDetail,
    data: isDetail,
  },
  "a line": {
    upTo: ofGuard("moves the whole amount, whatever the balance"),
    floor: { ...ofGuard("lets the balance fall to zero"), matters: ({ upTo }) => upTo != null },
    side: isAsOmitted,
    exact: isFalse,
    memo: isDetail,
  },
  "a hold": { seconds: ofEntry("holds the money without a deadline") },
  "an expectation": {
    min: ofGuard("sets no lower bound"),
    max: ofGuard("sets no upper bound"),
    version: ofGuard("accepts any version"),
    currency: isDerived,
    side: isAsOmitted,
    exact: isFalse,
  },
  "a chart": {
    revision: ofGuard("lets it replace the rules of a newer chart"),
    zone: isKept,
    fiscalYearStart: isKept,
    currencies: isKept,
    accounts: isKept,
    shared: isKept,
    inherit: isKept,
    lockedThrough: isKept,
  },
  "a rule": { type: isDerived, min: isRemoval, max: isRemoval },
  "a shared rule": { side: isDerived, min: isRemoval, max: isRemoval, counting: isAsOmitted },
  "the shared limits": { side: isAsOmitted, min: isRemoval, max: isRemoval },
  "the settings": {
    min: isRemoval,
    max: isRemoval,
    title: isRemoval,
    tags: isKept,
    frozen: isKept,
    frozenBelow: isKept,
    exact: isFalse,
    shared: isRemoval,
  },
  "a lock": { reopen: isNarrower },
  openBooks: ofOpening,
  define: write,
  post: write,
  postMany: { ...call, atomic: ofFlag("books the other entries although one is refused") },
  update: write,
  lock: write,
  chart: call,
  entry: moment,
  entries,
  findEntries: { ...entries, text, amount: filter },
  account: call,
  accounts,
  findAccounts: { ...accounts, text },
  balance: { ...until, exact: isFalse, side: isShown },
  balances: { ...until, match: filter, tags, min: filter, max: filter },
  statement: {
    ...period,
    order: isDetail,
    counterAccounts: isDetail,
    exact: isAsOmitted,
    side: isShown,
  },
  report,
  streamReport: report,
  generalLedger: { ...period, account: filter, currency: filter },
  records: moment,
  events: { ...call, after: isStart, balances: isDetail },
  locate: call,
  backup: { ...call, keep: isNarrower },
  close: {},
  page: { ...call, after: isStart, limit: isDetail },
};

export type Place = keyof Table;

interface Check extends Required<Pick<Ambiguity, "matters" | "isEmpty">> {
  readonly field: string;
  readonly notice: Notice;
}

function checksOf(place: Place): Check[] {
  return Object.entries<Decision>(decisions[place]).flatMap(([field, decision]) => {
    if (typeof decision === "string") return [];
    const { code, effect, explicit = `omit ${field}`, matters = () => true, isEmpty } = decision;
    const value = `\`${field}: null\`${isEmpty ? ` or empty ${field}` : ""}`;
    const text = `${value} in ${place} ${effect}; give it a value, or ${explicit} to mean that`;
    return { field, matters, isEmpty: isEmpty ?? (() => false), notice: { code, text } };
  });
}

const checks = new Map(
  (Object.keys(decisions) as Place[]).map((place) => [place, checksOf(place)]),
);

/** Warns about each ambiguous field, or returns a strict book's refusal of the first. It allocates nothing otherwise. */
export function judge(strictness: Strictness, place: Place, value: unknown): Refused | null {
  if (typeof value !== "object" || value === null) return null;
  for (const check of checks.get(place)!) {
    const field = (value as Given)[check.field];
    if (field === undefined) continue;
    if (!(field === null ? check.matters(value as Given) : check.isEmpty(field))) continue;
    const refusal = strictness.refusalOf(check.notice);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** @throws {Refused} if the book is strict. */
export function requireExplicit(strictness: Strictness, place: Place, value: unknown): void {
  const refusal = judge(strictness, place, value);
  if (refusal !== null) throw refusal;
}

/** For a call that posts. Its ambiguous options refuse each entry on its own, because a booked one is still answered. */
export function strictnessOfCall(
  strictness: Strictness,
  method: "post" | "postMany",
  options: unknown,
): Strictness {
  const refusal = judge(strictness, method, options);
  return refusal === null ? strictness : Strictness.refusingEntries(refusal);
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

function judgeEach(strictness: Strictness, place: Place, list: unknown): Refused | null {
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
  if (strictness === Strictness.silent || entry == null) return null;
  const { lines, hold, expect } = entry as Given;
  return (
    strictness.ofEveryEntry ??
    judgePart(strictness, "an entry", entry) ??
    judgePart(strictness, "a hold", hold) ??
    judgeEach(strictness, "a line", lines) ??
    judgeEach(strictness, "an expectation", expect)
  );
}
