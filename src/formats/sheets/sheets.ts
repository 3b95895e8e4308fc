/**
 * What a book answers, as rows for a table or CSV. Amounts are bare numbers, with the currency beside them. New columns
 * go at the end, because scripts may count them.
 */

import { unitsOf } from "../../books/reports/postings.ts";
import type { BalanceOptions, Books, Row, StatementRow } from "../../books/types.ts";
import { fixedPrefixOf } from "../../protocol/books/rules.ts";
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
export { unitsOf };

/** @param like - An amount of an answer, in the same currency. */
export function moneyLike(units: bigint, like: Money): Money {
  const decimals = figureOf(like).split(".")[1]?.length ?? 0;
  return moneyText(units, { code: currencyOf(like), decimals });
}

export const namesText = (names: readonly string[] = []): string => names.join(", ");

export const forceText = (force: readonly Force[]): string =>
  force.map(({ account, past }) => `${account} past ${past.join(" and ")}`).join(", ");

export const figureIfAny = (money: Money | undefined): string => (money ? figureOf(money) : "");

type NamedBalance = Balance & { account: string };
type PostedBalance = Pick<Row, "account" | "type"> & { posted: Money };

export const availableSheet: Sheet<NamedBalance> = {
  columns: ["account", "posted", "held", "available", "currency", "incoming", "side"],
  figures: ["posted", "held", "available", "incoming"],
  rowsOf: ({ account, posted, held, available, incoming, side = "" }) => [
    [
      account,
      ...[posted, held, available].map(figureOf),
      currencyOf(posted),
      figureIfAny(incoming),
      side,
    ],
  ],
};

export const postedSheet: Sheet<PostedBalance> = {
  columns: ["account", "type", "posted", "currency"],
  figures: ["posted"],
  rowsOf: ({ account, type, posted }) => [[account, type, figureOf(posted), currencyOf(posted)]],
};

export const statementSheet: Sheet<StatementRow> = {
  columns: [
    ...["date", "key", "change", "balance", "currency", "memo"],
    ...["opening", "accounts", "counter_accounts"],
  ],
  figures: ["change", "balance", "opening"],
  *rowsOf({ date, key, change, balance, memo = "", accounts, counterAccounts }) {
    const opening = moneyLike(unitsOf(balance) - unitsOf(change), balance);
    yield [
      ...[date, key, figureOf(change), figureOf(balance), currencyOf(change), memo],
      ...[figureOf(opening), namesText(accounts), namesText(counterAccounts)],
    ];
  },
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

/** All as of one moment, so that an exchange shows in both of its currencies or in neither. */
export async function balancesIn(
  books: Books,
  account: string,
  currencies: readonly string[],
  { exact, side, ...at }: BalanceOptions,
): Promise<NamedBalance[]> {
  const under = fixedPrefixOf(account);
  const least = { ...(under && { under }), depth: 1, titles: false, otherCurrencies: false };
  const { knownAt } =
    currencies.length > 1 ? await books.report("income", currencies[0]!, { ...at, ...least }) : at;
  const balanceIn = async (code: string): Promise<NamedBalance> => {
    const then = await books.balance(account, code, { ...at, exact, side, knownAt });
    if (knownAt === at.knownAt || (side ?? at.through ?? at.knownAt) !== undefined)
      return { account, ...then };
    // Without a side, only a present balance has `incoming`. It is still that of the moment if nothing
    // has touched the account.
    const now = await books.balance(account, code, { exact });
    return { account, ...(now.version === then.version ? now : then) };
  };
  return Promise.all(currencies.map(balanceIn));
}
