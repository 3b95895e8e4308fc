/**
 * The balance of a name or pattern: the sum of the accounts that it selects (selection.ts).
 *
 * Invariant: the holds of all accounts count, as they do for a guard. No figure depends on the order of their opening.
 */

import { sideOf } from "../../protocol/books/account-types.ts";
import { type AccountType, dayMax, QueryFlag } from "../../protocol/books/format.ts";
import { unitsAt, wideAt } from "../../protocol/books/integers.ts";
import { accountTotals, incomingTag, sumsTag, TotalsFlag } from "../../protocol/books/items.ts";
import { type Currency, momentText, moneyText } from "../../protocol/books/texts.ts";
import type { Balance, Side } from "../../protocol/books/values.ts";
import { flagOf } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { BalanceOptions } from "../types.ts";
import { endedSince, type Reserved, reservedAt } from "./past-holds.ts";
import { type Selection, selectionOf, sideOfSum } from "./selection.ts";
import { forEachAccount, netAt, periodOf, sides, signOfSide, statedSide } from "./totals.ts";

type BySide = Record<Side, bigint>;

const zeros = (): BySide => ({ debit: 0n, credit: 0n });
const isZero = ({ debit, credit }: BySide): boolean => debit === 0n && credit === 0n;
const opposite = (side: Side): Side => (side === "debit" ? "credit" : "debit");

/** Of one or more accounts, as the ledger lists them. */
export class Totals {
  net = 0n;
  version = 0n;
  /** Undefined if it has no account. */
  firstType: AccountType | undefined;
  /** What holds would debit and credit to them. What they would add is there only if the query has asked for it. */
  readonly reserved = zeros();
  /** The ledger could not list what holds would add, because the moment is past, or an account has changed between two pages. */
  lacksIncoming = false;
  /** The sides of the accounts' types. */
  readonly hasSide = { debit: false, credit: false };

  /** Adds the `accountTotals` at words[at]. */
  add(type: AccountType, words: Uint32Array, at: number): this {
    const side = sideOf(type);
    this.firstType ??= type;
    const version = wideAt(words, at + accountTotals.version);
    this.net += netAt(words, at + accountTotals.through);
    this.hasSide[side] = true;
    this.reserved[opposite(side)] += unitsAt(words, at + accountTotals.held);
    const flags = words[at + accountTotals.type]!;
    this.lacksIncoming ||= (flags & TotalsFlag.lacksIncoming) !== 0;
    if ((flags & TotalsFlag.hasIncoming) !== 0)
      this.reserved[side] += unitsAt(words, at + accountTotals.words);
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
  readonly showsIncoming: boolean;

  constructor(
    private readonly channel: ReadChannel,
    private readonly currency: Currency,
    at: Omit<BalanceOptions, "exact">,
  ) {
    this.period = periodOf(at);
    this.showsIncoming = at.side !== undefined || (at.through ?? at.knownAt) === undefined;
  }

  /** What a query of totals needs besides its name and moment. */
  get query(): { currency: number; through: number; tags: string[] } {
    const tags = this.showsIncoming ? [incomingTag] : [];
    return { currency: this.currency.number, through: this.period.through, tags };
  }

  async list(
    selection: Selection,
    moment = this.period.knownAt,
    query = this.query,
  ): Promise<Listed> {
    const totals = new Totals();
    const asked = {
      currency: query.currency,
      through: query.through,
      knownAt: moment,
      text: selection.prefix,
      isBalance: true,
      flags: selection.isSingle ? QueryFlag.exact : 0,
      tags: [`${sumsTag}${selection.depth}`, ...query.tags],
    };
    const knownAt = await forEachAccount(this.channel, asked, (name, type, words, at) => {
      if (selection.has(name)) totals.add(type, words, at);
    });
    return { selection, totals, knownAt };
  }

  /** Null if `wants` declines the available amount. @param side - Undefined if it has no account. */
  async balanceOf(listed: Listed, side: Side | undefined, wants = (_: bigint) => true) {
    const { currency } = this;
    const positive = side ?? "debit";
    const then = this.momentOfHolds(listed);
    const isListed = then === null && !listed.totals.lacksIncoming;
    const reserved = isListed ? listed.totals.reserved : await this.reservedOf(listed, then);
    const posted = signOfSide(positive) * listed.totals.net;
    const held = reserved[opposite(positive)];
    if (!wants(posted - held)) return null;
    return {
      posted: moneyText(posted, currency),
      held: moneyText(held, currency),
      available: moneyText(posted - held, currency),
      ...(this.showsIncoming && { incoming: moneyText(reserved[positive], currency) }),
      version: momentText(listed.totals.version),
      ...(side && { side }),
    };
  }

  private async reservedOf(listed: Listed, then: bigint | null): Promise<BySide> {
    const { channel, currency, period } = this;
    const { selection, knownAt } = listed;
    const query = { ...this.query, through: dayMax };
    const { totals } = then === null ? listed : await this.list(selection, then, query);
    const { prefix } = selection;
    const reserved = totals.lacksIncoming
      ? await sumOf(reservedAt(channel, prefix, currency.code, then ?? knownAt), selection)
      : totals.reserved;
    if (then === null || isZero(reserved)) return reserved;
    const times = { then, day: period.through, knownAt };
    const ended = await sumOf(endedSince(channel, prefix, currency.code, times), selection);
    return { debit: reserved.debit - ended.debit, credit: reserved.credit - ended.credit };
  }

  /** The moment whose open holds count. Null if the listed totals have just those. */
  private momentOfHolds({ totals, knownAt }: Listed): bigint | null {
    const { channel, period } = this;
    const mayHaveHolds = totals.lacksIncoming || !isZero(totals.reserved);
    const end = period.through < dayMax ? channel.chart!.zone.endOf(period.through) : knownAt;
    // At a moment that the caller has chosen, holds may be overdue. The ledger ends them before it tells the present.
    if (end >= totals.version && (!mayHaveHolds || knownAt !== period.knownAt)) return null;
    return end > knownAt ? knownAt : end > 0n ? end : 1n;
  }
}

/** What the holds would debit and credit to the selected accounts. */
async function sumOf(all: AsyncIterable<Reserved>, selection: Selection): Promise<BySide> {
  const sum = zeros();
  for await (const reserved of all)
    for (const side of sides) if (selection.has(reserved[side])) sum[side] += reserved.units;
  return sum;
}

export async function balance(
  channel: ReadChannel,
  account: string,
  code: string,
  at: BalanceOptions,
): Promise<Balance> {
  const selection = selectionOf("the account", account, flagOf("exact", at.exact));
  const stated = statedSide(at.side);
  const currency = channel.withChart((chart) => chart.currency(code));
  const unit = currency instanceof Promise ? await currency : currency;
  const reader = new BalanceReader(channel, unit, at);
  // A misspelt pattern is refused before it costs a scan.
  if (account.includes("*")) await selection.check(channel);
  const listed = await reader.list(selection);
  const { firstType, hasSide } = listed.totals;
  if (firstType === undefined) await selection.check(channel);
  // The read has brought the chart up to date.
  const side = stated ?? sideOfSum(selection, channel.chart!.rules, firstType);
  if (reader.showsIncoming || side === undefined || !hasSide[opposite(side)])
    return (await reader.balanceOf(listed, side))!;
  // What holds would add to an account of the other side, they would take from the sum.
  const { incoming: _, ...past } = await balance(channel, account, code, { ...at, side });
  return past;
}
