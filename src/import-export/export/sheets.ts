/**
 * What a book answers, as rows for a table or CSV. Amounts are bare numbers, with the currency beside them. New columns
 * go at the end, because scripts may count them.
 */

import type {
  BalanceOptions,
  Books,
  Report,
  ReportKind,
  ReportOptions,
  Row,
  StatementRow,
} from "../../books/types.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Balance, Entry, Force, Money } from "../../protocol/books/values.ts";

export type Items<Item> = AsyncIterable<Item> | Iterable<Item>;

export interface Sheet<Item> {
  readonly columns: readonly string[];
  /** The columns with amounts. All others may hold any text of a user. */
  readonly figures: readonly string[];
  rowsOf(item: Item): Iterable<readonly string[]>;
}

export const figureOf = (money: Money): string => money.slice(0, money.indexOf(" "));
export const currencyOf = (money: Money): string => money.slice(money.indexOf(" ") + 1);
/** Of an amount with all decimals of its currency, as in every answer. */
export const unitsOf = (money: Money): bigint => BigInt(figureOf(money).replace(".", ""));

export const forceText = (force: readonly Force[]): string =>
  force.map(({ account, past }) => `${account} past ${past.join(" and ")}`).join(", ");

const figureIfAny = (money: Money | undefined): string => (money ? figureOf(money) : "");

type NamedBalance = Balance & { account: string };
type PostedBalance = Pick<Row, "account" | "type"> & { posted: Money };

export const availableSheet: Sheet<NamedBalance> = {
  columns: ["account", "posted", "held", "available", "currency", "incoming"],
  figures: ["posted", "held", "available", "incoming"],
  rowsOf: ({ account, posted, held, available, incoming }) => [
    [
      account,
      ...[posted, held, available].map(figureOf),
      currencyOf(posted),
      figureIfAny(incoming),
    ],
  ],
};

export const postedSheet: Sheet<PostedBalance> = {
  columns: ["account", "type", "posted", "currency"],
  figures: ["posted"],
  rowsOf: ({ account, type, posted }) => [[account, type, figureOf(posted), currencyOf(posted)]],
};

export const statementSheet: Sheet<StatementRow> = {
  columns: ["date", "key", "change", "balance", "currency", "memo"],
  figures: ["change", "balance"],
  rowsOf: ({ date, key, change, balance, memo = "" }) => [
    [date, key, figureOf(change), figureOf(balance), currencyOf(change), memo],
  ],
};

/**
 * One row for each line. The amounts of holds and their adjustments have their own column, so that a sum counts only
 * what was posted.
 */
export const entrySheet: Sheet<Entry> = {
  columns: [
    "date",
    "key",
    "state",
    "debit",
    "credit",
    "amount",
    "hold",
    "currency",
    "memo",
    "remaining",
    "action",
    "force",
    "line_memo",
  ],
  figures: ["amount", "hold", "remaining"],
  *rowsOf({ date, key, state, lines, hold, remaining, memo = "", action = "", force = [] }) {
    const how = [action, forceText(force)];
    if (lines.length === 0) yield [date, key, state, "", "", "", "", "", memo, "", ...how, ""];
    const posts = hold === undefined && state !== "adjusted";
    for (const [at, { debit, credit, amount, memo: lineMemo = "" }] of lines.entries()) {
      const sign = action === "release-part" && unitsOf(amount) > 0n ? "-" : "";
      const figures = posts ? [figureOf(amount), ""] : ["", sign + figureOf(amount)];
      const last = [figureIfAny(remaining?.[at]?.amount), ...how, lineMemo];
      yield [date, key, state, debit, credit, ...figures, currencyOf(amount), memo, ...last];
    }
  },
};

const reportFigures = ["opening", "debits", "credits", "closing"] as const;

/** Totals have no account, so no name can pass for one. */
export const reportSheet: Sheet<Report> = {
  columns: ["account", "type", ...reportFigures, "currency"],
  figures: reportFigures,
  *rowsOf({ rows, totals, netIncome }) {
    const code = currencyOf(netIncome);
    const decimals = figureOf(netIncome).split(".")[1]?.length ?? 0;
    const figures = (row: Omit<Row, "account">) => reportFigures.map((name) => figureOf(row[name]));
    const sum = (side: "debits" | "credits"): string =>
      figureOf(
        moneyText(
          totals.reduce((units, row) => units + unitsOf(row[side]), 0n),
          { code, decimals },
        ),
      );
    for (const row of rows) yield [row.account, row.type, ...figures(row), code];
    for (const row of totals) yield ["", `total ${row.type}`, ...figures(row), code];
    yield ["", "total", "", sum("debits"), sum("credits"), "", code];
    yield ["", "net income", "", "", "", figureOf(netIncome), code];
  },
};

/** One report for each currency in use, or else for the first. All show the same moment. */
export async function reportsIn(
  books: Books,
  kind: ReportKind,
  currencies: readonly string[],
  options: ReportOptions,
): Promise<Report[]> {
  const reports: Report[] = [];
  for (const code of currencies) {
    const knownAt = reports[0]?.knownAt ?? options.knownAt;
    reports.push(await books.report(kind, code, { ...options, knownAt }));
  }
  const used = reports.filter(({ rows }) => rows.length > 0);
  return used.length > 0 ? used : reports.slice(0, 1);
}

export async function postedIn(
  books: Books,
  currencies: readonly string[],
  options: ReportOptions,
): Promise<PostedBalance[]> {
  const reports = await reportsIn(books, "trial-balance", currencies, options);
  return reports.flatMap(({ rows }) =>
    rows.map(({ account, type, closing }) => ({ account, type, posted: closing })),
  );
}

/** All as of one moment, so that an exchange shows in both of its currencies or in neither. */
export async function balancesIn(
  books: Books,
  account: string,
  currencies: readonly string[],
  { exact, ...at }: BalanceOptions,
): Promise<NamedBalance[]> {
  const { knownAt } =
    currencies.length > 1
      ? await books.report("income", currencies[0]!, { ...at, under: account, depth: 1 })
      : at;
  const balanceIn = async (code: string): Promise<NamedBalance> => {
    const then = await books.balance(account, code, { ...at, exact, knownAt });
    if (knownAt === at.knownAt || (at.through ?? at.knownAt) !== undefined)
      return { account, ...then };
    // Only a present balance has `incoming`. It is still that of the moment if nothing has touched the account.
    const now = await books.balance(account, code, { exact });
    return { account, ...(now.version === then.version ? now : then) };
  };
  return Promise.all(currencies.map(balanceIn));
}
