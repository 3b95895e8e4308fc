/**
 * Compares a statement with an account. It only reads, and sees the books at one moment.
 *
 * Invariant: the parts of the explanation add up to the difference, exactly.
 */
import type { Books, Period } from "../../books/types.ts";
import { assert } from "../../core/assert.ts";
import { UserError } from "../../core/user-error.ts";
import { AmountReader } from "../../formats/columns/journal-values.ts";
import { refuseExisting } from "../../formats/output-file.ts";
import { unitsOf } from "../../formats/sheets/sheets.ts";
import { CellError } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day, Moment, Money } from "../../protocol/books/values.ts";
import {
  type BookItem,
  byDay,
  dateOf,
  dayNumber,
  excessOf,
  filtered,
  type Group,
  type Item,
  isPair,
  isWithin,
  type Span,
  type StatementItem,
  sumOf,
} from "./items.ts";
import { type Matching, match, withoutContradicted } from "./match.ts";
import { matchReferences, specific } from "./match-references.ts";
import { MatchesFile, rowIds, writeMatches } from "./matches-file.ts";
import { hasConflict, roleOf } from "./mentions.ts";
import { Originals } from "./originals.ts";
import { Pool } from "./pool.ts";
import { type Account, findAccount, lookUpEntries, readEntries } from "./read-account.ts";
import {
  type ApartRow,
  readStatement,
  type Statement,
  type StatementRules,
} from "./read-statement.ts";

export interface ReconcileOptions extends StatementRules, Period {
  /** How far apart the dates of a match by amount may be. */
  readonly days: number;
  /** The statement's balance at the end of the period, with the account's sign. */
  readonly closingBalance?: string | undefined;
  /** The path of a file in which the user has paired rows and entries. */
  readonly matches?: string | undefined;
  /** The path of a new such file, for what stays open. */
  readonly writeMatches?: string | undefined;
}

/** `"other_period"` is a match with one side outside the period. */
export type FindingKind =
  | "only_in_statement"
  | "only_in_books"
  | "amount_differs"
  | "reference_differs"
  | "ambiguous"
  | "other_period";

export interface Finding {
  kind: FindingKind;
  rows: { line: number; date: Day; amount: Money; reference: string; memo: string }[];
  entries: { key: string; date: Day; amount: Money; memo: string }[];
}

export interface Reconciliation {
  agrees: boolean;
  account: string;
  from: Day;
  through: Day;
  knownAt: Moment;
  columns: { name: string; role: string | null }[];
  /** Rows of the statement. `leftOut` are pending and failed payments, and those of other periods and currencies. */
  rows: Record<"compared" | "byHand" | "byReference" | "byAmount" | "leftOut", number>;
  /** The user's matches, and how many of them were accepted although their references conflict. */
  byHand: Record<"matches" | "entries" | "conflicting", number>;
  /** Rows that are no payments of the account, such as pending ones and balances. */
  setApart: ApartRow[];
  /** Reversals that were netted with their originals. */
  reversals: number;
  /** What `books` and `statement` are: closing balances, or without one of the statement, the period's changes. */
  compared: "balances" | "changes";
  books: Money;
  statement: Money;
  /** `statement` less `books`. */
  difference: Money;
  /** `"earlier"` is what the opening balances differ by, beyond the matches across the period's start. */
  explanation: Record<FindingKind | "earlier", Money>;
  /** More amounts of the statement occur in the books with the opposite sign. */
  looksInverted: boolean;
  /** Only if they disagree, no amount has a sign, and an unused column may give the sides: the options that use it. */
  sideAdvice?: string;
  findings: Finding[];
}

/** How long a cheque of an earlier period may have been on its way. */
const outstandingDays = 180;

const daysBefore = ({ from }: Span): Span => ({ from: from - outstandingDays, through: from - 1 });

function periodOf({ rows, firstDay, lastDay, leftOut }: Statement, options: Period): Span {
  const from = options.from === undefined ? firstDay : dayNumber(options.from);
  const through = options.through === undefined ? lastDay : dayNumber(options.through);
  if (from === undefined || through === undefined)
    throw new UserError(
      "the statement has no payments to compare; check the file, or give --from and --through.",
    );
  if (from > through)
    throw new UserError(
      `the period from ${dateOf(from)} through ${dateOf(through)} is empty; check --from and --through.`,
    );
  // A quiet account would agree with the file of another month or currency.
  if (rows.length === 0 ? leftOut > 0 : through < rows[0]!.day || from > rows.at(-1)!.day)
    throw new UserError(
      "all rows are of another period or currency, or are pending or have failed; check the file and the options.",
    );
  return { from, through };
}

/**
 * For a statement that disagrees. Repayments of a debt that is written without a minus look the same as withdrawals
 * without one, so a statement that agrees is never refused for this.
 * @throws {UserError} if the balances speak for the column.
 */
function sideAdviceOf({ sides, negatesBalances }: Statement): string | undefined {
  if (sides === undefined) return undefined;
  if (!negatesBalances) return `if ${sides.column} tells debits from credits, add ${sides.use}`;
  throw new UserError(
    `the balances fall, so ${sides.column} seems to tell debits from credits; add ${sides.use}, or if all amounts have one side, add ${sides.skip}.`,
  );
}

function closingOf(
  statement: Statement,
  period: Span,
  chart: Chart,
  code: string,
  options: ReconcileOptions,
): bigint | undefined {
  const { opening, rows } = statement;
  const ofFile =
    opening === undefined
      ? undefined
      : opening + sumOf(rows.filter(({ day }) => day <= period.through));
  if (options.closingBalance === undefined) return ofFile;
  try {
    const { units } = new AmountReader(chart, options).read(options.closingBalance, code);
    if (ofFile === undefined || units === ofFile) return units;
    const money = moneyText(ofFile, { code, decimals: chart.currencies[code]! });
    const advice = sideAdviceOf(statement);
    throw new UserError(
      `--closing-balance differs from the file's own, ${money}; ${advice ? `${advice}; otherwise ` : ""}check that the file is complete, and write Pending as the balance of any row that the bank has not booked yet.`,
    );
  } catch (error) {
    throw error instanceof CellError ? new UserError(`--closing-balance: ${error.message}`) : error;
  }
}

/** The matches with a side outside the period. */
function crossing({ byHand, byReference, byAmount }: Matching, period: Span): Group[] {
  const isOutside = (item: Item): boolean => !isWithin(item, period);
  return [...byHand, ...byReference, ...byAmount].filter(
    ({ rows, entries }) => rows.some(isOutside) || entries.some(isOutside),
  );
}

const excessAmong = (groups: readonly Group[], counts: (item: Item) => boolean): bigint =>
  groups.reduce((sum, group) => sum + excessOf(filtered(group, counts)), 0n);

/**
 * Reads what the entries reverse, and which other payments the rows could mean.
 * @param span - The days that `all` was read from. All before it are read here.
 */
async function readOriginals(
  account: Account,
  code: string,
  all: Group,
  span: Span,
): Promise<Originals> {
  const hasReversals = all.entries.some(({ reverses }) => reverses !== undefined);
  if (!hasReversals || all.rows.every((row) => specific(row).length === 0))
    return new Originals(span);
  const originals = new Originals({ ...span, from: -Infinity }, all);
  const unknown = originals.find(all.entries);
  originals.find(all.entries, await lookUpEntries(account, code, unknown, all.rows));
  await readEntries(
    account,
    code,
    { from: -Infinity, through: span.from - 1 },
    all.rows,
    (entry) => {
      originals.tally(entry);
      return false;
    },
  );
  for (const entry of all.entries) if (isWithin(entry, span)) originals.tally(entry);
  return originals;
}

/**
 * Matches leftover rows by reference with much older entries, such as cheques that were cashed late. Last month's rent
 * has this month's reference too, so they count only if they bring the opening balances closer.
 * @param gap - What those differ by.
 */
async function withOutstanding(
  account: Account,
  code: string,
  matching: Matching,
  period: Span,
  days: number,
  gap: bigint,
): Promise<Matching> {
  const { left, around } = matching;
  const { rows } = left;
  if (gap === 0n || rows.length === 0) return matching;
  const span = { from: period.from - days, through: period.through + days };
  const paired = new Set(matching.byHand.flatMap(({ entries }) => entries.map(({ key }) => key)));
  const older = await readEntries(
    account,
    code,
    daysBefore(span),
    rows,
    ({ key }, isLinked) => isLinked && !paired.has(key),
  );
  // A payout may be of entries on both sides of the period's start.
  const entries = [...older, ...around.entries, ...left.entries].sort(byDay);
  const pool = new Pool({ rows, entries }, period, 0);
  const found = matchReferences(pool);
  const rest = gap - excessAmong(found, ({ day }) => day < period.from);
  if (rest * rest >= gap * gap) return matching;
  const originals = await readOriginals(account, code, { rows, entries }, span);
  const { byReference, conflicting } = withoutContradicted(
    { byReference: found, byAmount: [], conflicting: matching.conflicting },
    originals,
  );
  return {
    ...matching,
    byReference: [...matching.byReference, ...byReference],
    conflicting,
    left: pool.free(left),
    around: pool.free(around),
  };
}

function looksInverted({ rows, entries }: Group): boolean {
  const amounts = new Set(entries.map(({ units }) => String(units)));
  const count = (sign: bigint): number =>
    rows.filter(({ units }) => amounts.has(String(sign * units))).length;
  return count(-1n) > count(1n);
}

function findingsOf(matching: Matching, period: Span): Record<FindingKind, Group[]> {
  return {
    only_in_statement: matching.left.rows.map((row) => ({ rows: [row], entries: [] })),
    only_in_books: matching.left.entries.map((entry) => ({ rows: [], entries: [entry] })),
    amount_differs: matching.differing,
    reference_differs: matching.conflicting,
    ambiguous: matching.ambiguous.toSorted((a, b) => a.rows[0]!.day - b.rows[0]!.day),
    other_period: crossing(matching, period),
  };
}

function findingOf(
  kind: FindingKind,
  { rows, entries }: Group,
  money: (units: bigint) => Money,
): Finding {
  return {
    kind,
    rows: rows.map(({ line, day, units, reference, memo }) => ({
      line,
      date: dateOf(day),
      amount: money(units),
      reference,
      memo,
    })),
    entries: entries.map(({ key, day, units, memo }) => ({
      key,
      date: dateOf(day),
      amount: money(units),
      memo,
    })),
  };
}

/** Reads both sides and matches them. `figures` are those of the books and of the statement. */
async function compare(
  account: Account,
  statement: Statement,
  code: string,
  options: ReconcileOptions,
  matches: MatchesFile | undefined,
) {
  const { books, chart, name, knownAt } = account;
  const { days } = options;
  const period = periodOf(statement, options);
  // A group may allow accounts of the other side, which have no postings.
  const at = { through: dateOf(period.through), knownAt, side: "debit" } as const;
  const posted = account.sign * unitsOf((await books.balance(name, code, at)).posted);
  const closing = closingOf(statement, period, chart, code, options);
  const span = { from: period.from - days, through: period.through + days };
  const keeps = (item: StatementItem | BookItem): boolean =>
    isWithin(item, span) || (matches?.pairs(item) ?? false);
  const rows = statement.rows.filter(keeps);
  const entries = await readEntries(account, code, matches?.widened(span) ?? span, rows, keeps);
  const all = { rows, entries };
  const inside = filtered(all, (item) => isWithin(item, period));
  const originals = await readOriginals(account, code, all, span);
  const first = match(all, period, days, matches?.matchesIn.bind(matches), originals);
  if (closing === undefined) {
    const figures = [sumOf(inside.entries), sumOf(inside.rows)] as const;
    return { period, inside, matching: first, figures, earlier: undefined };
  }
  const gapOf = (matching: Matching): bigint =>
    closing -
    posted -
    excessOf(inside) -
    excessAmong(crossing(matching, period), ({ day }) => day < period.from);
  const matching = await withOutstanding(account, code, first, period, days, gapOf(first));
  return {
    period,
    inside,
    matching,
    figures: [posted, closing] as const,
    earlier: gapOf(matching),
  };
}

/** @throws {UserError} if the file or the options cannot be understood. */
export async function reconcile(
  books: Books,
  chart: Chart,
  name: string,
  path: string,
  options: ReconcileOptions,
): Promise<Reconciliation> {
  if (options.currency !== undefined && !Object.hasOwn(chart.currencies, options.currency))
    throw new UserError(`the chart has no currency '${options.currency}'; check --currency.`);
  if (options.writeMatches !== undefined) refuseExisting(options.writeMatches);
  const account = await findAccount(books, chart, name, options.knownAt);
  const statement = await readStatement(path, account, options);
  const code = statement.code ?? account.usual;
  if (code === undefined) throw new UserError("the statement names no currency; give --currency.");
  const money = (units: bigint): Money =>
    moneyText(units, { code, decimals: chart.currencies[code]! });
  const ids = rowIds((options.matches ?? options.writeMatches) === undefined ? [] : statement.rows);
  const matches =
    options.matches === undefined ? undefined : await MatchesFile.read(options.matches, ids, money);
  const { period, inside, matching, figures, earlier } = await compare(
    account,
    statement,
    code,
    options,
    matches,
  );

  const found = Object.entries(findingsOf(matching, period)) as [FindingKind, Group[]][];
  const isInside = (item: Item): boolean => isWithin(item, period);
  // A closing balance also contains what came before the period.
  const isCounted = earlier === undefined ? isInside : ({ day }: Item) => day <= period.through;
  const parts = found.map(
    ([kind, groups]) =>
      [kind, excessAmong(groups, kind === "other_period" ? isCounted : isInside)] as const,
  );
  const difference = figures[1] - figures[0];
  assert(
    parts.reduce((sum, [, units]) => sum + units, earlier ?? 0n) === difference,
    "the findings explain the difference",
  );
  // Balances must be equal. Changes may differ at a file's accidental first and last days, but not at a chosen end.
  const isBeyondChosenEnd = (item: Item): boolean =>
    !isCounted(item) && (item.day < period.from ? options.from : options.through) !== undefined;
  const agrees =
    (earlier === undefined || (earlier === 0n && difference === 0n)) &&
    found.every(([kind, groups]) =>
      kind === "other_period" ? excessAmong(groups, isBeyondChosenEnd) === 0n : groups.length === 0,
    );
  const sideAdvice = agrees ? undefined : sideAdviceOf(statement);
  if (options.writeMatches !== undefined) {
    const { byHand } = matching;
    const paired = new Set(byHand);
    const open = found.map(
      ([kind, groups]) => [kind, groups.filter((group) => !paired.has(group))] as const,
    );
    // What is open may have its partner in the days around the period.
    const around = agrees ? [] : [matching.around];
    await writeMatches(
      options.writeMatches,
      [...open, ["outside_period", around], ["by_hand", byHand]],
      ids,
      money,
    );
  }
  const countRows = (groups: readonly Group[]): number =>
    groups.reduce((count, { rows }) => count + rows.filter(isInside).length, 0);
  return {
    agrees,
    account: account.name,
    from: dateOf(period.from),
    through: dateOf(period.through),
    knownAt: account.knownAt,
    columns: statement.columns.map((column) => ({
      name: column.name,
      role: column.role === "skip" ? null : (roleOf(column) ?? null),
    })),
    rows: {
      compared: inside.rows.length,
      byHand: countRows(matching.byHand),
      byReference: countRows(matching.byReference),
      byAmount: countRows(matching.byAmount),
      leftOut: statement.leftOut + statement.rows.length - inside.rows.length,
    },
    byHand: {
      matches: matching.byHand.length,
      entries: matching.byHand.reduce((count, { entries }) => count + entries.length, 0),
      conflicting: matching.byHand.filter(
        (group) =>
          Math.min(group.rows.length, group.entries.length) === 1 &&
          hasConflict(group, isPair(group)),
      ).length,
    },
    setApart: statement.setApart,
    reversals: matching.reversals,
    compared: earlier === undefined ? "changes" : "balances",
    books: money(figures[0]),
    statement: money(figures[1]),
    difference: money(difference),
    explanation: Object.fromEntries([
      ["earlier", money(earlier ?? 0n)],
      ...parts.map(([kind, units]) => [kind, money(units)]),
    ]),
    looksInverted: !agrees && looksInverted(inside),
    ...(sideAdvice && { sideAdvice }),
    findings: found.flatMap(([kind, groups]) =>
      groups.map((group) => findingOf(kind, group, money)),
    ),
  };
}
