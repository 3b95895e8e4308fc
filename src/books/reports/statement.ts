/**
 * Statements. That of one account lists its postings. The ledger has no such list for a group, so that one is made of the
 * entries that name it, or in a rare currency of its accounts' postings (rare-currency.ts).
 *
 * Invariant: the first page decides whether it is a group, how it is read, and in which direction it counts. The cursor's
 * check carries all that, so that an account that opens between two pages changes nothing.
 */
import { checkReply } from "../../protocol/books/content.ts";
import { readEntry } from "../../protocol/books/decode.ts";
import { type AccountType, ItemKind, QueryFlag, queryRowMax } from "../../protocol/books/format.ts";
import {
  accountTotals,
  type Position,
  type Query,
  sumsTag,
  TotalsFlag,
} from "../../protocol/books/items.ts";
import { type Currency, dayText, momentText, moneyText } from "../../protocol/books/texts.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { flagOf, isUnder, nameOf } from "../input.ts";
import { belongsTo, type Cursor, otherList } from "../reads/cursor.ts";
import { findEntry } from "../reads/entries.ts";
import { backwards, isNewestFirst, readPage, type Source } from "../reads/lists.ts";
import { selectName, sideOfSum } from "../reads/selection.ts";
import {
  addSum,
  forEachAccount,
  netAt,
  periodOf,
  signOfSide,
  statedSide,
  sumAt,
  zeroSum,
} from "../reads/totals.ts";
import { itemsOf, type ReadChannel } from "../transport/channel.ts";
import type {
  PageOptions,
  StatementOptions,
  StatementPage,
  StatementRow,
  StatementSummary,
} from "../types.ts";
import { postingsOf, readPosting, type Side, unitsOf } from "./postings.ts";
import { isRare, mergePostings } from "./rare-currency.ts";

interface Form {
  readonly exact: boolean;
  /** A group's rows come from the postings of its accounts. */
  readonly merges?: boolean;
  /** 1 if debits raise the balance, else -1. */
  readonly sign: bigint;
}

export async function statementPage(
  channel: ReadChannel,
  account: string,
  code: string,
  options: StatementOptions,
  pageOptions?: PageOptions,
): Promise<StatementPage> {
  flagOf("exact", options.exact);
  flagOf("counterAccounts", options.counterAccounts);
  statedSide(options.side);
  const name = nameOf("the account", account);
  let summary: StatementSummary | undefined;
  const open = async (cursor: Cursor | null): Promise<Source<StatementRow>> => {
    const currency = await channel.withChart((chart) => chart.currency(code));
    const statement = new Statement(channel, name, currency, options);
    await selectName(name, options.exact ?? false).check(channel);
    if (cursor !== null) return statement.continued(cursor);
    const first = await statement.begun();
    summary = first.summary;
    return first.source;
  };
  const page = await readPage(channel, open, pageOptions);
  return summary === undefined ? page : { ...page, summary };
}

class Statement {
  private readonly newest: boolean;
  /** Of the account's postings, oldest first. */
  private readonly query: Query;

  constructor(
    private readonly channel: ReadChannel,
    private readonly name: string,
    private readonly currency: Currency,
    private readonly options: StatementOptions,
  ) {
    this.newest = isNewestFirst(options);
    const period = periodOf(options);
    this.query = { kind: ItemKind.listPostings, ...period, text: name, currency: currency.number };
  }

  async begun(): Promise<{ source: Source<StatementRow>; summary: StatementSummary }> {
    const { sum, knownAt, firstType, hasAccountsBelow } = await this.readTotals();
    // Without accounts below it, the name's own postings are the whole group, and much cheaper to list.
    const { exact = firstType !== undefined && !hasAccountsBelow } = this.options;
    const side = this.sideOf(firstType);
    const sign = signOfSide(side ?? "debit");
    const opening = sign * sum.opening;
    const closing = opening + sign * (sum.debits - sum.credits);
    const entries = { ...this.query, kind: ItemKind.listEntries, knownAt };
    const merges = !exact && (await isRare(this.channel, entries, this.currency.code));
    const money = (units: bigint) => moneyText(units, this.currency);
    return {
      source: this.source({ exact, merges, sign }, this.newest ? closing : opening, knownAt),
      summary: {
        exact,
        ...(side && { side }),
        knownAt: momentText(knownAt),
        opening: money(opening),
        debits: money(sum.debits),
        credits: money(sum.credits),
        closing: money(closing),
      },
    };
  }

  /** `readPage` refuses a cursor that fits no form. */
  async continued(cursor: Cursor): Promise<Source<StatementRow>> {
    const { channel, name, options } = this;
    for (const sign of options.exact ? [] : [1n, -1n]) {
      for (const merges of [false, true]) {
        const group = this.source({ exact: false, merges, sign }, cursor.balance);
        if (belongsTo(cursor, { book: channel.book, ...group })) return group;
      }
    }
    if (options.exact === false) throw otherList();
    const rule = channel.chart!.rules.of(name) ?? (await channel.readChart()).rules.of(name);
    if (rule === null) throw otherList();
    const sign = signOfSide(this.sideOf()!);
    if (cursor.checks !== undefined) return this.source({ exact: true, sign }, cursor.balance);
    const row = Math.min(queryRowMax, cursor.row + (this.newest ? 1 : 0));
    const net = await netBefore(channel, this.query, { ...cursor, row });
    return this.source({ exact: true, sign }, sign * net);
  }

  private sideOf(anyType?: AccountType): StatementOptions["side"] {
    const { side, exact = false } = this.options;
    return side ?? sideOfSum(selectName(this.name, exact), this.channel.chart!.rules, anyType);
  }

  /** `firstType` is undefined without an account. */
  private async readTotals() {
    const scope = this.options.exact ? { flags: QueryFlag.exact } : { tags: [`${sumsTag}1`] };
    const query = { ...this.query, ...scope };
    const sum = zeroSum();
    let firstType: AccountType | undefined;
    let hasAccountsBelow = false;
    const knownAt = await forEachAccount(this.channel, query, (name, type, words, at) => {
      addSum(sum, sumAt(words, at));
      firstType ??= type;
      // The ledger sums only a branch with several accounts.
      const isSum = (words[at + accountTotals.type]! & TotalsFlag.isSum) !== 0;
      hasAccountsBelow ||= isSum || name !== this.name;
    });
    return { sum, knownAt, firstType, hasAccountsBelow };
  }

  private source(
    { exact, merges, sign }: Form,
    start: bigint,
    knownAt?: bigint,
  ): Source<StatementRow> {
    const { name, currency, newest } = this;
    const { counterAccounts = !exact, side } = this.options;
    const form = exact ? undefined : `group ${sign}`;
    const query = exact || merges ? this.query : { ...this.query, kind: ItemKind.listEntries };
    let balance = start;
    const rowOf = (key: string, date: string, memo: string | undefined, net: bigint) => {
      const change = sign * net;
      const after = newest ? balance : balance + change;
      balance = newest ? after - change : after;
      const row: StatementRow = {
        key,
        date,
        change: moneyText(change, currency),
        balance: moneyText(after, currency),
      };
      if (memo) row.memo = memo;
      return row;
    };
    const groupRowOf = (entry: Entry): StatementRow | null => {
      const postings = postingsOf(entry, name, currency.code);
      if (postings.length === 0) return null;
      const row = rowOf(entry.key, entry.date, entry.memo, netOf(postings));
      row.accounts = namesIn(postings, "account");
      if (counterAccounts)
        row.counterAccounts = namesIn(postings, "counterAccount").filter(
          (other) => !isUnder(other, name),
        );
      return row;
    };
    const merge = async (asked: Query, limit: number) => {
      const { items, ...rest } = await mergePostings(this.channel, asked, limit);
      return { ...rest, items: items.flatMap((entry) => groupRowOf(entry) ?? []) };
    };
    return {
      query: newest ? backwards(query) : query,
      // Without a stated side, it is that of released cursors.
      variant: side === undefined ? form : `${form ?? "account"} ${side}`,
      knownAt,
      get balance() {
        return balance;
      },
      read(reader, chart) {
        if (!exact) return groupRowOf(readEntry(reader, chart));
        const { day, net, key, memo } = readPosting(reader);
        return rowOf(key, dayText(day), memo, net);
      },
      fetch: merges ? merge : undefined,
      finish: async (rows) => {
        if (exact && counterAccounts) await Promise.all(rows.map((row) => this.addOtherSides(row)));
      },
    };
  }

  private async addOtherSides(row: StatementRow): Promise<void> {
    const entry = await findEntry(this.channel, row.key);
    checkReply(entry !== undefined);
    const postings = postingsOf(entry!, this.name, this.currency.code);
    const own = postings.filter(({ account }) => account === this.name);
    row.counterAccounts = namesIn(own, "counterAccount");
  }
}

const namesIn = (postings: readonly Side[], field: "account" | "counterAccount"): string[] => [
  ...new Set(postings.map((posting) => posting[field])),
];

const netOf = (postings: readonly Side[]): bigint =>
  postings.reduce((net, { side, amount }) => net + signOfSide(side) * unitsOf(amount), 0n);

/** Debits less credits of one account before a position: the total of that day, less its postings from there on. */
async function netBefore(channel: ReadChannel, query: Query, position: Position): Promise<bigint> {
  const day = { ...query, knownAt: position.knownAt, through: position.from };
  let net = 0n;
  const exact = { ...day, from: 0, flags: QueryFlag.exact };
  await forEachAccount(channel, exact, (_name, _type, words, at) => {
    net = netAt(words, at + accountTotals.through);
  });
  for (let page = { next: position, more: true }; page.more;) {
    const rows = await channel.read({ ...day, ...page.next, limit: 1000 });
    for (const posting of itemsOf(rows, readPosting)) net -= posting.net;
    page = rows;
  }
  return net;
}
