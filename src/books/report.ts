import { type AccountType, accountTypes } from "../protocol/books/format.ts";
import { unitsAt } from "../protocol/books/integers.ts";
import { accountTotals, sumsTag } from "../protocol/books/items.ts";
import { type Currency, momentText, moneyText } from "../protocol/books/texts.ts";
import type { Channel } from "./channel.ts";
import { checkFields, integerOf, malformed, nameOf } from "./input.ts";
import {
  checkBranch,
  forEachAccount,
  forEachOfTypes,
  netAt,
  periodFields,
  periodOf,
  signOf,
  type Visit,
} from "./totals.ts";
import type { Report, ReportKind, ReportOptions, Row } from "./types.ts";

export const reportFields = [...periodFields, "under", "depth"];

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
  checkFields("the options", options, reportFields);
  const types = reportTypes[kind];
  const period = periodOf(options);
  const text = options.under === undefined ? "" : nameOf("under", options.under);
  const depth = options.depth === undefined ? null : integerOf("depth", options.depth, 1000);
  const currency = await channel.withChart((chart) => chart.currency(code));
  await checkBranch(channel, text);
  const totals = new Map(accountTypes.map((type) => [type, new Sum("", type)]));
  const groups = new Map<string, Sum>();
  const rows: Row[] = [];
  const visit: Visit = (name, type, words, at) => {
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
  };
  const tags = depth === null ? [] : [sumsTag + depth];
  const query = { ...period, text, currency: currency.number, tags };
  // The other kinds need all types, because they show the net income.
  const knownAt = await (kind === "income"
    ? forEachOfTypes(channel, types, query, visit)
    : forEachAccount(channel, query, visit));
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
