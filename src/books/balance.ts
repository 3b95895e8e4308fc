/** The balance of a name: the sum of its branch, or with `exact` of the one account. */

import { type AccountType, dayMax, QueryFlag } from "../protocol/books/format.ts";
import { unitsAt, wideAt } from "../protocol/books/integers.ts";
import {
  accountTotals,
  incomingTag,
  type Query,
  sumsTag,
  TotalsFlag,
} from "../protocol/books/items.ts";
import { momentText, moneyText } from "../protocol/books/texts.ts";
import type { Balance } from "../protocol/books/values.ts";
import type { ReadChannel } from "./channel.ts";
import { checkFields, flagOf, isUnder, nameOf } from "./input.ts";
import { endedSince, type Reserved, reservedAt } from "./past-holds.ts";
import {
  checkBranch,
  forEachAccount,
  leadingType,
  netAt,
  periodOf,
  ruleOf,
  sideOf,
  signOf,
} from "./totals.ts";
import type { BalanceOptions } from "./types.ts";

export const balanceFields = ["through", "knownAt", "exact"];

class Branch {
  knownAt = 0n;
  net = 0n;
  version = 0n;
  /** Undefined if it has no account. */
  firstType: AccountType | undefined;
  /** By the sign of the accounts' types. */
  readonly held = new Map<bigint, bigint>();
  readonly incoming = new Map<bigint, bigint>();
  /** The `TotalsFlag`s of any account. */
  flags = 0;

  static async read(channel: ReadChannel, query: Omit<Query, "kind">): Promise<Branch> {
    const branch = new Branch();
    const tags = [`${sumsTag}1`, ...(query.tags ?? [])];
    branch.knownAt = await forEachAccount(channel, { ...query, tags }, (_, type, words, at) => {
      const sign = signOf(type);
      branch.firstType ??= type;
      const version = wideAt(words, at + accountTotals.version);
      branch.net += netAt(words, at + accountTotals.through);
      branch.held.set(
        sign,
        (branch.held.get(sign) ?? 0n) + unitsAt(words, at + accountTotals.held),
      );
      const flags = words[at + accountTotals.type]!;
      branch.flags |= flags & (TotalsFlag.hasIncoming | TotalsFlag.lacksIncoming);
      if ((flags & TotalsFlag.hasIncoming) !== 0) {
        const incoming = unitsAt(words, at + accountTotals.words);
        branch.incoming.set(sign, (branch.incoming.get(sign) ?? 0n) + incoming);
      }
      if (version > branch.version) branch.version = version;
    });
    return branch;
  }
}

export async function balance(
  channel: ReadChannel,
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
  const isPresent = at.through === undefined && at.knownAt === undefined;
  const tags = isPresent ? [incomingTag] : [];
  const branch = await Branch.read(channel, { ...query, ...period, tags });
  const isEmpty = branch.firstType === undefined;
  if (isEmpty) await (exact ? ruleOf(channel, name) : checkBranch(channel, name));
  const chart = channel.chart!;
  const type = leadingType(channel, name, branch.firstType);
  const sign = signOf(type ?? "asset");

  /** @param side - The one on which an account of the name counts. */
  const sumOf = async (all: AsyncIterable<Reserved>, side: "debit" | "credit"): Promise<bigint> => {
    let sum = 0n;
    for await (const { [side]: account, units } of all) {
      const counts = exact ? account === name : isUnder(account, name);
      if (counts && signOf(channel.chart!.rules.of(account)!.type) === sign) sum += units;
    }
    return sum;
  };
  const [raising, lowering] =
    sign > 0n ? (["debit", "credit"] as const) : (["credit", "debit"] as const);
  const { knownAt } = branch;

  let held = branch.held.get(sign) ?? 0n;
  const end = period.through < dayMax ? chart.zone.endOf(period.through) : knownAt;
  // At a moment that the caller has chosen, holds may be overdue. The ledger ends them before it tells the present.
  if (end < branch.version || (held !== 0n && knownAt === period.knownAt)) {
    const then = end > knownAt ? knownAt : end > 0n ? end : 1n;
    // The answer to the tag shows the level of this history, which a restore may have lowered.
    const past = await Branch.read(channel, { ...query, knownAt: then, tags: [incomingTag] });
    held = past.held.get(sign) ?? 0n;
    const times = { then, day: period.through, knownAt };
    if (held !== 0n)
      held -= await sumOf(endedSince(channel, name, code, times, past.flags !== 0), lowering);
  }
  let incoming = branch.incoming.get(sign) ?? 0n;
  // An account has changed between two pages.
  if ((branch.flags & TotalsFlag.lacksIncoming) !== 0)
    incoming = await sumOf(reservedAt(channel, name, code, knownAt), raising);
  // Level 4 does not tell, but nothing is on its way to a name without accounts.
  const knowsIncoming = isPresent && (branch.flags !== 0 || isEmpty);
  return {
    posted: moneyText(sign * branch.net, currency),
    held: moneyText(held, currency),
    available: moneyText(sign * branch.net - held, currency),
    ...(knowsIncoming && { incoming: moneyText(incoming, currency) }),
    version: momentText(branch.version),
    ...(type && { side: sideOf(type) }),
  };
}
