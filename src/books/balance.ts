/** The balance of a name: the sum of its branch, or with `exact` of the one account. */
import { dayMax, QueryFlag } from "../protocol/books/format.ts";
import { unitsAt, wideAt } from "../protocol/books/integers.ts";
import { accountTotals, type Query } from "../protocol/books/items.ts";
import { dayText, momentText, moneyText } from "../protocol/books/texts.ts";
import type { Balance, Entry } from "../protocol/books/values.ts";
import type { Channel } from "./channel.ts";
import { findEntry } from "./entries.ts";
import { checkFields, flagOf, isUnder, nameOf } from "./input.ts";
import { entrySource, pagesOf } from "./lists.ts";
import { amountOf } from "./money.ts";
import { checkBranch, forEachAccount, netAt, periodOf, ruleOf, signOf } from "./totals.ts";
import type { BalanceOptions } from "./types.ts";

export const balanceFields = ["through", "knownAt", "exact"];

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
  at: BalanceOptions = {},
): Promise<Balance> {
  checkFields("the options", at, balanceFields);
  const name = nameOf("the account", account);
  const period = periodOf(at);
  const exact = flagOf("exact", at.exact);
  const currency = await channel.withChart((chart) => chart.currency(code));
  const query = { text: name, currency: currency.number, flags: exact ? QueryFlag.exact : 0 };
  const branch = await Branch.read(channel, { ...query, ...period });
  const signs = [...branch.held.keys()];
  if (signs.length === 0) await (exact ? ruleOf(channel, name) : checkBranch(channel, name));
  const chart = channel.chart!;
  // Accounts of opposite types count in the direction of the name's own, or else as an asset does.
  const own = chart.rules.of(name);
  const sign = own === null && signs.length === 1 ? signs[0]! : signOf(own?.type ?? "asset");

  let held = branch.held.get(sign) ?? 0n;
  const end = period.through < dayMax ? chart.zone.endOf(period.through) : branch.version;
  if (end < branch.version) {
    const then = end > 0n ? end : 1n;
    held = (await Branch.read(channel, { ...query, knownAt: then })).held.get(sign) ?? 0n;
    const ended =
      held === 0n ? [] : endedSince(channel, name, then, period.through, branch.knownAt);
    for await (const { lines } of ended) {
      for (const line of lines) {
        const lowered = sign > 0n ? line.credit : line.debit;
        const amount = amountOf("amount", line.amount, chart);
        const counts = exact ? lowered === name : isUnder(lowered, name);
        if (
          counts &&
          amount.currency.code === code &&
          signOf(chart.rules.of(lowered)!.type) === sign
        )
          held -= amount.units;
      }
    }
  }
  return {
    posted: moneyText(sign * branch.net, currency),
    held: moneyText(held, currency),
    available: moneyText(sign * branch.net - held, currency),
    version: momentText(branch.version),
  };
}

/**
 * The holds that were open at `then`, the end of the day, and whose end was later dated back to that day or before. A
 * capture among them is in the posted balance already.
 */
async function* endedSince(
  channel: Channel,
  account: string,
  then: bigint,
  day: number,
  knownAt: bigint,
): AsyncGenerator<Entry> {
  const hasEnded = async ({ key }: Entry): Promise<boolean> => {
    let entry = await findEntry(channel, key, knownAt);
    // An extension goes on under another key.
    while (entry?.hold !== undefined && entry.followers.length > 0)
      entry = await findEntry(channel, entry.followers[0]!, knownAt);
    return entry !== undefined && entry.hold === undefined && entry.date <= dayText(day);
  };
  const filter = { account, state: "held", knownAt: momentText(then) } as const;
  const holds = pagesOf(channel, () => entrySource(channel, filter));
  let after: string | undefined;
  do {
    const { items, next } = await holds.page({ after, limit: 1000 });
    const ended = await Promise.all(items.map(hasEnded));
    yield* items.filter((_, at) => ended[at]);
    after = next;
  } while (after !== undefined);
}
