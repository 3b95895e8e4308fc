/**
 * What a name has with the accounts below it, and what a guard's `min` and `max` make of that (docs/books.md).
 *
 * Invariant: balances are listed in the order in which their accounts were opened.
 */
import {
  type Balance,
  type Bound,
  type Currency,
  isMixed,
  isUnder,
  opposite,
  type Side,
  sideOf,
  sidesLevel,
  type Verdict,
} from "./calls.ts";

/** By name, space, currency. */
export type Balances = ReadonlyMap<string, Balance>;

export class Branch {
  private readonly accounts: (Balance & { side: Side })[] = [];

  constructor(
    private readonly name: string,
    currency: Currency,
    balances: Balances,
  ) {
    for (const [id, balance] of balances) {
      const [account, code] = id.split(" ");
      if (code === currency && isUnder(account!, name))
        this.accounts.push({ ...balance, side: sideOf(account!) });
    }
  }

  /** Undefined until a mixed name has an account. */
  get side(): Side | undefined {
    return isMixed(this.name) ? this.accounts[0]?.side : sideOf(this.name);
  }

  /** What `min` and `floor` bound. Below level 7, it misses the holds of the other side's accounts. */
  lowest(side: Side, level = sidesLevel): number {
    return this.sum(side, (account, held) =>
      level >= sidesLevel || account.side === side ? -held[opposite(side)] : 0,
    );
  }

  /** What `max` bounds. */
  highest(side: Side, level = sidesLevel): number {
    return level >= sidesLevel ? this.sum(side, (_, held) => held[side]) : this.lowest(side, level);
  }

  /** As if every hold were captured. @param only - Leaves out the accounts of the other side. */
  captured(side: Side, only?: Side): number {
    const sign = side === "credit" ? 1 : -1;
    return this.accounts
      .filter((account) => account.side === (only ?? account.side))
      .reduce((sum, each) => sum + sign * (each.posted + each.creditsHeld - each.debitsHeld), 0);
  }

  private sum(
    side: Side,
    holds: (account: { side: Side }, held: Record<Side, number>) => number,
  ): number {
    let sum = 0;
    for (const account of this.accounts) {
      const held = { debit: account.debitsHeld, credit: account.creditsHeld };
      sum += (side === "credit" ? account.posted : -account.posted) + holds(account, held);
    }
    return sum;
  }
}

/** @param after - The entry has a line in the branch, so that has a side. */
export function judge(bound: Bound, before: Branch, after: Branch, level: number): Verdict {
  const side = bound.side ?? bound.hadSide ?? after.side!;
  const fault = faultOf(bound, side, before, after, level);
  return {
    side,
    fault,
    isTurned: bound.side === undefined && side !== after.side,
    isOutdated: !fault && Boolean(faultOf(bound, side, before, after, sidesLevel)),
  };
}

function faultOf(bound: Bound, side: Side, before: Branch, after: Branch, level: number) {
  const other = opposite(side);
  const isOpen = level >= sidesLevel && isMixed(bound.name) && !(bound.side ?? bound.hadSide);
  for (const end of ["min", "max"] as const) {
    const limit = bound[end];
    if (limit === undefined) continue;
    const excess = (branch: Branch, on: Side): number =>
      end === "min" ? limit - branch.lowest(on, level) : branch.highest(on, level) - limit;
    if (excess(after, side) > 0) return end;

    // The caller may have meant the other side, so that judges an entry that moves towards the bound there.
    const rise = (only?: Side): number =>
      after.captured(other, only) - before.captured(other, only);
    const nears = (only?: Side): boolean => (end === "min" ? rise(only) < 0 : rise(only) > 0);
    if (!isOpen || !nears() || excess(after, other) <= Math.max(0, excess(before, other))) continue;
    const isTopUp = end === "min" && side === "credit";
    const hasBothEnds = bound.min !== undefined && bound.max !== undefined;
    if (nears(other) || excess(before, side) > 0 || !(isTopUp || hasBothEnds)) return "backwards";
  }
  return undefined;
}
