/** The balance of a name or pattern: the sum of the accounts that it selects (selection.ts). */

import { type AccountType, dayMax, QueryFlag } from "../protocol/books/format.ts";
import { unitsAt, wideAt } from "../protocol/books/integers.ts";
import { accountTotals, incomingTag, sumsTag, TotalsFlag } from "../protocol/books/items.ts";
import { type Currency, momentText, moneyText } from "../protocol/books/texts.ts";
import type { Balance } from "../protocol/books/values.ts";
import type { ReadChannel } from "./channel.ts";
import { checkFields, flagOf } from "./input.ts";
import { endedSince, type Reserved, reservedAt } from "./past-holds.ts";
import { type Selection, selectionOf } from "./selection.ts";
import { forEachAccount, netAt, periodOf, sideOf, signOf } from "./totals.ts";
import type { BalanceOptions } from "./types.ts";

export const balanceFields = ["through", "knownAt", "exact"];

/** The index of a type's sign. */
const sideIndex = (sign: bigint): 0 | 1 => (sign > 0n ? 0 : 1);

/** Of one or more accounts, as the ledger lists them. */
export class Totals {
  net = 0n;
  version = 0n;
  /** Undefined if it has no account. */
  firstType: AccountType | undefined;
  /** By the `sideIndex` of the accounts. */
  readonly held: [bigint, bigint] = [0n, 0n];
  readonly incoming: [bigint, bigint] = [0n, 0n];
  /** The `TotalsFlag`s of any account. */
  flags = 0;

  /** Adds the `accountTotals` at words[at]. */
  add(type: AccountType, words: Uint32Array, at: number): this {
    const side = sideIndex(signOf(type));
    this.firstType ??= type;
    const version = wideAt(words, at + accountTotals.version);
    this.net += netAt(words, at + accountTotals.through);
    this.held[side] += unitsAt(words, at + accountTotals.held);
    const flags = words[at + accountTotals.type]!;
    this.flags |= flags & (TotalsFlag.hasIncoming | TotalsFlag.lacksIncoming);
    if ((flags & TotalsFlag.hasIncoming) !== 0)
      this.incoming[side] += unitsAt(words, at + accountTotals.words);
    if (version > this.version) this.version = version;
    return this;
  }
}

/** The totals of a selection at the moment `knownAt`. */
export interface Listed {
  readonly selection: Selection;
  readonly totals: Totals;
  readonly knownAt: bigint;
}

/** Reads balances in one currency, at the times that a caller has asked for. */
export class BalanceReader {
  readonly period: ReturnType<typeof periodOf>;
  private readonly isPresent: boolean;

  constructor(
    private readonly channel: ReadChannel,
    private readonly currency: Currency,
    at: Omit<BalanceOptions, "exact">,
  ) {
    this.period = periodOf(at);
    this.isPresent = at.through === undefined && at.knownAt === undefined;
  }

  /** What a query of totals needs besides its name and moment. */
  get query(): { currency: number; through: number; tags: string[] } {
    const tags = this.isPresent ? [incomingTag] : [];
    return { currency: this.currency.number, through: this.period.through, tags };
  }

  async list(
    selection: Selection,
    moment = this.period.knownAt,
    query = this.query,
  ): Promise<Listed> {
    const totals = new Totals();
    const knownAt = await forEachAccount(
      this.channel,
      {
        currency: query.currency,
        through: query.through,
        knownAt: moment,
        text: selection.prefix,
        flags: selection.isSingle ? QueryFlag.exact : 0,
        tags: [`${sumsTag}${selection.depth}`, ...query.tags],
      },
      (name, type, words, at) => {
        if (selection.has(name)) totals.add(type, words, at);
      },
    );
    return { selection, totals, knownAt };
  }

  /** Null if `wants` declines the available amount. */
  async balanceOf(listed: Listed, wants = (_: bigint) => true): Promise<Balance | null> {
    const { channel, currency } = this;
    const { selection, totals, knownAt } = listed;
    const type = selection.type(channel, totals.firstType);
    const sign = signOf(type ?? "asset");
    const then = this.momentOfHolds(listed, sign);
    const held =
      then === null ? totals.held[sideIndex(sign)] : await this.heldAt(then, listed, sign);
    const available = sign * totals.net - held;
    if (!wants(available)) return null;
    let incoming = totals.incoming[sideIndex(sign)];
    // An account has changed between two pages.
    if ((totals.flags & TotalsFlag.lacksIncoming) !== 0) {
      const reserved = reservedAt(channel, selection.prefix, currency.code, knownAt);
      incoming = await this.sumOf(reserved, selection, sign, sign > 0n ? "debit" : "credit");
    }
    // Level 4 does not tell, but nothing is on its way to a name without accounts.
    const knowsIncoming = this.isPresent && (totals.flags !== 0 || totals.firstType === undefined);
    return {
      posted: moneyText(sign * totals.net, currency),
      held: moneyText(held, currency),
      available: moneyText(available, currency),
      ...(knowsIncoming && { incoming: moneyText(incoming, currency) }),
      version: momentText(totals.version),
      ...(type && { side: sideOf(type) }),
    };
  }

  /** The moment whose open holds count as held. Null if the listed totals have just those. */
  private momentOfHolds({ totals, knownAt }: Listed, sign: bigint): bigint | null {
    const { channel, period } = this;
    const listed = totals.held[sideIndex(sign)];
    const end = period.through < dayMax ? channel.chart!.zone.endOf(period.through) : knownAt;
    // At a moment that the caller has chosen, holds may be overdue. The ledger ends them before it tells the present.
    if (end >= totals.version && (listed === 0n || knownAt !== period.knownAt)) return null;
    return end > knownAt ? knownAt : end > 0n ? end : 1n;
  }

  private async heldAt(
    then: bigint,
    { selection, knownAt }: Listed,
    sign: bigint,
  ): Promise<bigint> {
    const { channel, currency, period } = this;
    // The answer to the tag shows the level of this history, which a restore may have lowered.
    const query = { currency: currency.number, through: dayMax, tags: [incomingTag] };
    const past = (await this.list(selection, then, query)).totals;
    const held = past.held[sideIndex(sign)];
    if (held === 0n) return held;
    const times = { then, day: period.through, knownAt };
    const ended = endedSince(channel, selection.prefix, currency.code, times, past.flags !== 0);
    return held - (await this.sumOf(ended, selection, sign, sign > 0n ? "credit" : "debit"));
  }

  /** @param side - The one on which a selected account counts. */
  private async sumOf(
    all: AsyncIterable<Reserved>,
    selection: Selection,
    sign: bigint,
    side: "debit" | "credit",
  ): Promise<bigint> {
    let sum = 0n;
    for await (const { [side]: account, units } of all) {
      if (selection.has(account) && signOf(this.channel.chart!.rules.of(account)!.type) === sign)
        sum += units;
    }
    return sum;
  }
}

export async function balance(
  channel: ReadChannel,
  account: string,
  code: string,
  at: BalanceOptions = {},
): Promise<Balance> {
  checkFields("the options", at, balanceFields);
  const selection = selectionOf("the account", account, flagOf("exact", at.exact));
  const currency = channel.withChart((chart) => chart.currency(code));
  const reader = new BalanceReader(
    channel,
    currency instanceof Promise ? await currency : currency,
    at,
  );
  // A misspelt pattern is refused before it costs a scan.
  if (account.includes("*")) await selection.check(channel);
  const listed = await reader.list(selection);
  if (listed.totals.firstType === undefined) await selection.check(channel);
  return (await reader.balanceOf(listed))!;
}
