/**
 * The balance of a name or pattern: the sum of the accounts that it selects (selection.ts).
 *
 * Invariant: with a stated side, no figure depends on the accounts' types or on the order in which they were opened.
 */

import { sideOf } from "../../protocol/books/account-types.ts";
import { type AccountType, dayMax, QueryFlag } from "../../protocol/books/format.ts";
import { unitsAt, wideAt } from "../../protocol/books/integers.ts";
import { accountTotals, incomingTag, sumsTag, TotalsFlag } from "../../protocol/books/items.ts";
import { type Currency, momentText, moneyText } from "../../protocol/books/texts.ts";
import type { Balance, Side } from "../../protocol/books/values.ts";
import { checkOptions, flagOf, sideNeeded } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { BalanceOptions } from "../types.ts";
import { endedSince, type Reserved, reservedAt } from "./past-holds.ts";
import { type Selection, selectionOf } from "./selection.ts";
import { forEachAccount, netAt, periodOf, sides, signOfSide, statedSide } from "./totals.ts";

export const balanceFields = ["through", "knownAt", "exact", "side"];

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
  /** By the side of the accounts' types. */
  readonly held = zeros();
  readonly incoming = zeros();
  /** The `TotalsFlag`s of any account. */
  flags = 0;

  /** Adds the `accountTotals` at words[at]. */
  add(type: AccountType, words: Uint32Array, at: number): this {
    const side = sideOf(type);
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

  /** What holds would debit and credit to all accounts. Null if the ledger has not listed all that is incoming. */
  get reserved(): BySide | null {
    if (this.firstType !== undefined && this.flags !== TotalsFlag.hasIncoming) return null;
    const { held, incoming } = this;
    return { debit: incoming.debit + held.credit, credit: held.debit + incoming.credit };
  }

  get mayHaveHolds(): boolean {
    const { reserved } = this;
    return reserved === null || !isZero(reserved);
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
  private readonly showsIncoming: boolean;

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
    const knownAt = await forEachAccount(
      this.channel,
      {
        currency: query.currency,
        through: query.through,
        knownAt: moment,
        text: selection.prefix,
        isBalance: true,
        flags: selection.isSingle ? QueryFlag.exact : 0,
        tags: [`${sumsTag}${selection.depth}`, ...query.tags],
      },
      (name, type, words, at) => {
        if (selection.has(name)) totals.add(type, words, at);
      },
    );
    return { selection, totals, knownAt };
  }

  /** Without a stated side. Null if `wants` declines the available amount. */
  async balanceOf(listed: Listed, wants = (_: bigint) => true): Promise<Balance | null> {
    const { selection, totals, knownAt } = listed;
    const type = selection.type(this.channel, totals.firstType);
    const side = sideOf(type ?? "asset");
    const then = this.momentOfHolds(listed, totals.held[side] !== 0n);
    const held = then === null ? totals.held[side] : await this.heldAt(then, listed, side);
    const posted = signOfSide(side) * totals.net;
    if (!wants(posted - held)) return null;
    // An account has changed between two pages.
    const incoming =
      (totals.flags & TotalsFlag.lacksIncoming) === 0
        ? totals.incoming[side]
        : (await this.reservedAt(knownAt, selection, side))[side];
    return this.shown(
      totals,
      posted,
      held,
      this.showsIncoming ? incoming : undefined,
      type && side,
    );
  }

  /** With a stated side, the holds of all accounts count, as they do for a guard. */
  async balanceOn(side: Side, listed: Listed): Promise<Balance> {
    const { selection, totals } = listed;
    const then = this.momentOfHolds(listed, totals.mayHaveHolds);
    const past = then === null ? totals : await this.totalsAt(then, selection);
    const reserved = past.reserved ?? (await this.reservedAt(then ?? listed.knownAt, selection));
    if (then !== null && !isZero(reserved)) {
      const ended = await this.endedSince(then, listed);
      for (const each of sides) reserved[each] -= ended[each];
    }
    const posted = signOfSide(side) * totals.net;
    return this.shown(totals, posted, reserved[opposite(side)], reserved[side], side);
  }

  private shown(
    { version }: Totals,
    posted: bigint,
    held: bigint,
    incoming: bigint | undefined,
    side: Side | undefined,
  ): Balance {
    const { currency } = this;
    return {
      posted: moneyText(posted, currency),
      held: moneyText(held, currency),
      available: moneyText(posted - held, currency),
      ...(incoming !== undefined && { incoming: moneyText(incoming, currency) }),
      version: momentText(version),
      ...(side && { side }),
    };
  }

  /** The moment whose open holds count. Null if the listed totals have just those. */
  private momentOfHolds({ totals, knownAt }: Listed, mayHaveHolds: boolean): bigint | null {
    const { channel, period } = this;
    const end = period.through < dayMax ? channel.chart!.zone.endOf(period.through) : knownAt;
    // At a moment that the caller has chosen, holds may be overdue. The ledger ends them before it tells the present.
    if (end >= totals.version && (!mayHaveHolds || knownAt !== period.knownAt)) return null;
    return end > knownAt ? knownAt : end > 0n ? end : 1n;
  }

  private async totalsAt(then: bigint, selection: Selection): Promise<Totals> {
    const query = { currency: this.currency.number, through: dayMax, tags: [incomingTag] };
    return (await this.list(selection, then, query)).totals;
  }

  /** Of the accounts of one side. */
  private async heldAt(then: bigint, listed: Listed, side: Side): Promise<bigint> {
    const past = await this.totalsAt(then, listed.selection);
    const held = past.held[side];
    if (held === 0n) return held;
    return held - (await this.endedSince(then, listed, side))[opposite(side)];
  }

  private reservedAt(moment: bigint, selection: Selection, only?: Side): Promise<BySide> {
    const all = reservedAt(this.channel, selection.prefix, this.currency.code, moment);
    return this.sumOf(all, selection, only);
  }

  private endedSince(then: bigint, listed: Listed, only?: Side): Promise<BySide> {
    const { channel, currency, period } = this;
    const { selection, knownAt } = listed;
    const times = { then, day: period.through, knownAt };
    const all = endedSince(channel, selection.prefix, currency.code, times);
    return this.sumOf(all, selection, only);
  }

  /**
   * What the holds would debit and credit to the selected accounts.
   * @param only - Leaves out the accounts of the other side.
   */
  private async sumOf(
    all: AsyncIterable<Reserved>,
    selection: Selection,
    only: Side | undefined,
  ): Promise<BySide> {
    const counts = (account: string): boolean =>
      selection.has(account) &&
      (only === undefined || sideOf(this.channel.chart!.rules.of(account)!.type) === only);
    const sum = zeros();
    for await (const reserved of all)
      for (const side of sides) if (counts(reserved[side])) sum[side] += reserved.units;
    return sum;
  }
}

export async function balance(
  channel: ReadChannel,
  account: string,
  code: string,
  at: BalanceOptions = {},
): Promise<Balance> {
  checkOptions("the options", at, balanceFields);
  const selection = selectionOf("the account", account, flagOf("exact", at.exact));
  const stated = statedSide(at.side);
  const currency = channel.withChart((chart) => chart.currency(code));
  const unit = currency instanceof Promise ? await currency : currency;
  const { chart } = channel;
  const expected = stated ?? selection.side(chart!.rules);
  const reader = new BalanceReader(channel, unit, expected ? { ...at, side: expected } : at);
  // A misspelt pattern is refused before it costs a scan.
  if (account.includes("*")) await selection.check(channel);
  const listed = await reader.list(selection);
  if (listed.totals.firstType === undefined) await selection.check(channel);
  // The read has brought the chart up to date.
  const side =
    chart === channel.chart ? expected : (stated ?? selection.side(channel.chart!.rules));
  if (side === null) throw sideNeeded(account);
  if (side !== undefined && side !== expected)
    return balance(channel, account, code, { ...at, side });
  return side === undefined ? (await reader.balanceOf(listed))! : reader.balanceOn(side, listed);
}
