/**
 * The side on which a ledger judges a bound that states none. For a name without a type, that is the side of its first
 * account. Another ledger may have opened the accounts in another order, so a copy of the entry must bring this side along.
 *
 * Invariant: once a name has a side in a ledger, it keeps it there (books/reads/totals.ts), until a shared pattern comes into
 * force for it. From then on, the ledger judges on the pattern's side, and ignores one that a copy brings along.
 */

import { forEachAccount } from "../../books/reads/totals.ts";
import type { ReadChannel } from "../../books/transport/channel.ts";
import { sideOf } from "../../protocol/books/account-types.ts";
import { isObject } from "../../protocol/books/chart.ts";
import type { SharedRules } from "../../protocol/books/shared.ts";
import type { Expectation, Side } from "../../protocol/books/values.ts";

export interface HadSide {
  readonly account: string;
  readonly currency: string;
  readonly side: Side;
}

/** Beside `entry` in a line of a file, because the entry's bytes must stay those of the original. */
export interface SideNote {
  /** Of the entry's guards whose branch could have another side. Exports of 0.4.0 lack it. */
  readonly sides?: readonly HadSide[];
}

export function isSideNote({ sides = [] }: Record<string, unknown>): boolean {
  const isSound = (each: unknown): boolean =>
    isObject(each) &&
    typeof each["account"] === "string" &&
    typeof each["currency"] === "string" &&
    (each["side"] === "debit" || each["side"] === "credit");
  return Array.isArray(sides) && sides.every(isSound);
}

/** The currency of the expectation's bounds, if it has any, and they count on the side that a branch happens to have. */
function sidelessCurrency({ min, max, side, exact }: Expectation): string | undefined {
  return side != null || exact === true ? undefined : (min ?? max)?.split(" ")[1];
}

export function hadSideOf(guard: Expectation, { sides }: SideNote): HadSide | undefined {
  const code = sidelessCurrency(guard);
  return sides?.find(({ account, currency }) => account === guard.account && currency === code);
}

export interface FirstAccount {
  readonly name: string;
  readonly side: Side;
}

/** @param knownAt - 0 for now. */
export async function firstAccountOf(
  channel: ReadChannel,
  branch: string,
  currency: number,
  knownAt = 0n,
): Promise<FirstAccount | undefined> {
  let first: FirstAccount | undefined;
  await forEachAccount(
    channel,
    { text: branch, currency, knownAt, limit: 1 },
    (name, type) => {
      first ??= { name, side: sideOf(type) };
    },
    () => first !== undefined,
  );
  return first;
}

/** Of one book. */
export class GuardSides {
  /** By currency, space, name. */
  private readonly known = new Map<string, Side>();

  /** @param channel - Its chart must be no older than the guards. */
  constructor(private readonly channel: ReadChannel) {}

  /** Undefined if the branch cannot have another side elsewhere, or has no account. @param knownAt - Never goes back. */
  async of(name: string, currency: number, knownAt = 0n): Promise<Side | undefined> {
    const { rules } = this.channel.chart!;
    // The name may have got its type only after the guard. That has changed no side (books/charts/turned-groups.ts).
    if (!rules.hasBothSides(name)) return undefined;
    const rule = rules.of(name);
    if (rule !== null) return sideOf(rule.type);
    const id = `${currency} ${name}`;
    const side =
      this.known.get(id) ?? (await firstAccountOf(this.channel, name, currency, knownAt))?.side;
    if (side !== undefined) this.known.set(id, side);
    return side;
  }

  private async ofGuard(guard: Expectation): Promise<Side | undefined> {
    const code = sidelessCurrency(guard);
    if (code === undefined) return undefined;
    return this.of(guard.account, this.channel.chart!.currency(code).number);
  }

  /**
   * @param marked - By guard: the side that a mark gave it, if that is known.
   * @param shared - Of the chart by which the guards were judged.
   */
  async noteOf(
    guards: readonly Expectation[],
    marked: readonly (Side | undefined)[] = [],
    shared: SharedRules = this.channel.chart!.rules.shared,
  ): Promise<SideNote> {
    const sides: HadSide[] = [];
    for (const [at, guard] of guards.entries()) {
      const currency = sidelessCurrency(guard);
      if (currency === undefined || hadSideOf(guard, { sides }) !== undefined) continue;
      const side = shared.sideOf(guard.account) ?? marked[at] ?? (await this.ofGuard(guard));
      if (side !== undefined) sides.push({ account: guard.account, currency, side });
    }
    return sides.length > 0 ? { sides } : {};
  }
}
