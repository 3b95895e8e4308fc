/** Balances and reports: sums over the ledger's list of accounts with their totals, all as of one moment. */

import { checkReply } from "../protocol/books/content.ts";
import {
  type AccountType,
  accountTypes,
  bookLimits,
  dayMax,
  growsByDebit,
  ItemKind,
} from "../protocol/books/format.ts";
import { unitsAt, wideAt } from "../protocol/books/integers.ts";
import { accountTotals, type Query } from "../protocol/books/items.ts";
import { Refused } from "../protocol/books/refused.ts";
import { type Currency, momentText, moneyText } from "../protocol/books/texts.ts";
import type { Balance } from "../protocol/books/values.ts";
import { textAt } from "../protocol/books/words.ts";
import { dayOf, momentOf } from "./calendar.ts";
import type { Channel, Page } from "./channel.ts";
import { checkFields, integerOf, isUnder, malformed, nameOf } from "./input.ts";
import { unknownAccount } from "./post.ts";
import type { Period, Report, ReportKind, ReportOptions, Row } from "./types.ts";

const pageAccounts = 4096;

export const periodFields = ["from", "through", "knownAt"];

export function periodOf(period: Period): { from: number; through: number; knownAt: bigint } {
  const from = period.from === undefined ? 0 : dayOf("from", period.from);
  const through = period.through === undefined ? dayMax : dayOf("through", period.through);
  if (from > through)
    throw new Refused("malformed", `from ${period.from} is after through ${period.through}`);
  // To the ledger, 0 is now.
  const knownAt = period.knownAt === undefined ? 0n : momentOf("knownAt", period.knownAt) || 1n;
  return { from, through, knownAt };
}

/** Debits less credits, of the pair at words[at]. */
export function netAt(words: Uint32Array, at: number): bigint {
  return unitsAt(words, at) - unitsAt(words, at + 4);
}

export function signOf(type: AccountType): bigint {
  return growsByDebit(accountTypes.indexOf(type) + 1) ? 1n : -1n;
}

type Visit = (name: string, type: AccountType, words: Uint32Array, at: number) => void;

/** Returns the moment of the totals. */
export async function forEachAccount(
  channel: Channel,
  given: Omit<Query, "kind">,
  visit: Visit,
): Promise<bigint> {
  const query = { ...given, kind: ItemKind.listTotals, limit: pageAccounts };
  for (let page = await channel.read(query); ; ) {
    const current = page;
    // The next request goes out first, so that the ledger works on it meanwhile.
    const [next] = await Promise.all([
      current.more ? channel.read({ ...query, ...current.next }) : null,
      Promise.resolve().then(() => visitPage(current, query.text ?? "", visit)),
    ]);
    if (next === null) return current.next.knownAt;
    page = next;
  }
}

function visitPage(page: Page, under: string, visit: Visit): void {
  const reader = page.items();
  const { words } = reader.memory;
  for (let index = 0; index < page.count; index += 1) {
    const name = textAt(reader.memory, reader.text(bookLimits.nameBytes));
    const at = reader.skip(accountTotals.words);
    const type = accountTypes[words[at + accountTotals.type]! - 1];
    checkReply(reader.sound && type !== undefined);
    if (isUnder(name, under)) visit(name, type!, words, at);
  }
}

/** A misspelt name must not pass for an account without a balance. */
export async function checkBranch(channel: Channel, name: string): Promise<void> {
  if (name === "" || channel.chart?.rules.hasBranch(name)) return;
  if (!(await channel.readChart()).rules.hasBranch(name)) throw unknownAccount(name);
}

class Branch {
  knownAt = 0n;
  net = 0n;
  version = 0n;
  /** By the sign of the accounts' types. */
  readonly held = new Map<bigint, bigint>();

  static async read(channel: Channel, query: Omit<Query, "kind">): Promise<Branch> {
    const branch = new Branch();
    branch.knownAt = await forEachAccount(channel, query, (_, type, words, at) => {
      const sign = signOf(type);
      const version = wideAt(words, at + accountTotals.version);
      branch.net += netAt(words, at + accountTotals.through);
      branch.held.set(
        sign,
        (branch.held.get(sign) ?? 0n) + unitsAt(words, at + accountTotals.held),
      );
      if (version > branch.version) branch.version = version;
    });
    return branch;
  }
}

export async function balance(
  channel: Channel,
  account: string,
  code: string,
  at: Period = {},
): Promise<Balance> {
  checkFields("the options", at, ["through", "knownAt"]);
  const name = nameOf("the account", account);
  const period = periodOf(at);
  const currency = await channel.withChart((chart) => chart.currency(code));
  const query = { text: name, currency: currency.number };
  const branch = await Branch.read(channel, { ...query, ...period });
  const signs = [...branch.held.keys()];
  if (signs.length === 0) await checkBranch(channel, name);
  let holds = branch;
  if (period.through < dayMax) {
    const end = channel.chart!.zone.endOf(period.through);
    if (end < branch.version)
      holds = await Branch.read(channel, { ...query, knownAt: end > 0n ? end : 1n });
  }
  // Accounts of opposite types count in the direction of the name's own, or else as an asset does.
  const own = channel.chart!.rules.of(name);
  const sign = own === null && signs.length === 1 ? signs[0]! : signOf(own?.type ?? "asset");
  const held = holds.held.get(sign) ?? 0n;
  return {
    posted: moneyText(sign * branch.net, currency),
    held: moneyText(held, currency),
    available: moneyText(sign * branch.net - held, currency),
    version: momentText(branch.version),
  };
}

const reportTypes: Readonly<Record<ReportKind, readonly AccountType[]>> = {
  "trial-balance": ["asset", "liability", "equity", "income", "expense"],
  "balance-sheet": ["asset", "liability", "equity"],
  income: ["income", "expense"],
};

class Sum {
  /** Debits less credits. */
  opening = 0n;
  debits = 0n;
  credits = 0n;

  constructor(
    readonly account: string,
    readonly type: AccountType,
  ) {}

  add({ opening, debits, credits }: Sum): void {
    this.opening += opening;
    this.debits += debits;
    this.credits += credits;
  }

  get isEmpty(): boolean {
    return this.opening === 0n && this.debits === 0n && this.credits === 0n;
  }

  row(currency: Currency): Row {
    const { account, type, opening, debits, credits } = this;
    const sign = signOf(type);
    return {
      account,
      type,
      opening: moneyText(sign * opening, currency),
      debits: moneyText(debits, currency),
      credits: moneyText(credits, currency),
      closing: moneyText(sign * (opening + debits - credits), currency),
    };
  }
}

export async function report(
  channel: Channel,
  kind: ReportKind,
  code: string,
  options: ReportOptions = {},
): Promise<Report> {
  if (!Object.keys(reportTypes).includes(kind))
    throw malformed("the kind", `one of ${Object.keys(reportTypes).join(", ")}`, kind);
  checkFields("the options", options, [...periodFields, "under", "depth"]);
  const types = reportTypes[kind];
  const period = periodOf(options);
  const text = options.under === undefined ? "" : nameOf("under", options.under);
  const depth = options.depth === undefined ? null : integerOf("depth", options.depth, 1000);
  const currency = await channel.withChart((chart) => chart.currency(code));
  await checkBranch(channel, text);
  const totals = new Map(accountTypes.map((type) => [type, new Sum("", type)]));
  const groups = new Map<string, Sum>();
  const rows: Row[] = [];
  const knownAt = await forEachAccount(
    channel,
    { ...period, text, currency: currency.number },
    (name, type, words, at) => {
      const sum = new Sum(depth === null ? name : name.split(":", depth).join(":"), type);
      sum.opening = netAt(words, at + accountTotals.before);
      sum.debits =
        unitsAt(words, at + accountTotals.through) - unitsAt(words, at + accountTotals.before);
      sum.credits =
        unitsAt(words, at + accountTotals.through + 4) -
        unitsAt(words, at + accountTotals.before + 4);
      totals.get(type)!.add(sum);
      if (sum.isEmpty || !types.includes(type)) return;
      const group = `${type} ${sum.account}`;
      if (depth === null) rows.push(sum.row(currency));
      else if (groups.has(group)) groups.get(group)!.add(sum);
      else groups.set(group, sum);
    },
  );
  for (const sum of groups.values()) if (!sum.isEmpty) rows.push(sum.row(currency));
  rows.sort((a, b) =>
    a.account === b.account
      ? types.indexOf(a.type) - types.indexOf(b.type)
      : a.account < b.account
        ? -1
        : 1,
  );
  const result = new Sum("", "income");
  for (const type of reportTypes.income) result.add(totals.get(type)!);
  return {
    knownAt: momentText(knownAt),
    rows,
    totals: types.map((type) => {
      const { account: _, ...total } = totals.get(type)!.row(currency);
      return total;
    }),
    netIncome: moneyText(
      result.credits - result.debits - (kind === "balance-sheet" ? result.opening : 0n),
      currency,
    ),
  };
}
