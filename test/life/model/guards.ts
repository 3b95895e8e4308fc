/**
 * What a name has with the accounts below it, and what a guard's `min` and `max` make of that
 * (docs/guide/guards.md).
 *
 * Invariant: balances are listed in the order in which their accounts were opened.
 */
import {
  type Balance,
  type Bound,
  type Currency,
  isMixed,
  isUnder,
  type Line,
  opposite,
  type Side,
  sideOf,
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

  /** What `min` and `floor` bound. */
  lowest(side: Side): number {
    return this.sum(side, (held) => -held[opposite(side)]);
  }

  /** What `max` bounds. */
  highest(side: Side): number {
    return this.sum(side, (held) => held[side]);
  }

  private sum(side: Side, holds: (held: Record<Side, number>) => number): number {
    let sum = 0;
    for (const account of this.accounts) {
      const held = { debit: account.debitsHeld, credit: account.creditsHeld };
      sum += (side === "credit" ? account.posted : -account.posted) + holds(held);
    }
    return sum;
  }
}

/** @param lines - What the entry posts or holds. One is in the branch, so `after` has a side. */
export function judge(
  bound: Bound,
  lines: readonly Line[],
  before: Branch,
  after: Branch,
): Verdict {
  const side = bound.side ?? bound.hadSide ?? after.side!;
  const fault = faultOf(bound, side, lines, before, after);
  return {
    side,
    fault,
    isTurned: bound.side === undefined && side !== after.side,
  };
}

function faultOf(bound: Bound, side: Side, lines: readonly Line[], before: Branch, after: Branch) {
  const other = opposite(side);
  const isOpen = isMixed(bound.name) && bound.side === undefined;
  for (const end of ["min", "max"] as const) {
    const limit = bound[end];
    if (limit === undefined) continue;
    const excess = (branch: Branch, on: Side): number =>
      end === "min" ? limit - branch.lowest(on) : branch.highest(on) - limit;
    if (excess(after, side) > 0) return end;

    // The caller may have meant the other side, so that judges an entry that moves towards the bound there.
    const total = (on: Side, only?: Side): number =>
      lines
        .filter(
          ({ [on]: name, currency }) =>
            currency === bound.currency &&
            isUnder(name, bound.name) &&
            (only ?? sideOf(name)) === sideOf(name),
        )
        .reduce((sum, { amount }) => sum + amount, 0);
    const rise = (only?: Side): number => total(other, only) - total(side, only);
    const nears = (only?: Side): boolean => (end === "min" ? rise(only) < 0 : rise(only) > 0);
    if (!isOpen || !nears() || excess(after, other) <= 0) continue;
    const isTopUp = end === "min" && side === "credit";
    const hasBothEnds = bound.min !== undefined && bound.max !== undefined;
    if (nears(other) || !(isTopUp || (hasBothEnds && excess(before, side) <= 0)))
      return "backwards";
  }
  return undefined;
}
