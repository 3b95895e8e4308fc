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

/** @param lines - What the entry posts or holds. One is in the branch, so `after` has a side. */
export function judge(
  bound: Bound,
  lines: readonly Line[],
  before: Branch,
  after: Branch,
  level: number,
): Verdict {
  const side = bound.side ?? bound.hadSide ?? after.side!;
  const fault = faultOf(bound, side, lines, before, after, level);
  return {
    side,
    fault,
    isTurned: bound.side === undefined && side !== after.side,
    isOutdated: !fault && Boolean(faultOf(bound, side, lines, before, after, sidesLevel)),
  };
}

function faultOf(
  bound: Bound,
  side: Side,
  lines: readonly Line[],
  before: Branch,
  after: Branch,
  level: number,
) {
  const other = opposite(side);
  const isOpen = level >= sidesLevel && isMixed(bound.name) && bound.side === undefined;
  for (const end of ["min", "max"] as const) {
    const limit = bound[end];
    if (limit === undefined) continue;
    const excess = (branch: Branch, on: Side): number =>
      end === "min" ? limit - branch.lowest(on, level) : branch.highest(on, level) - limit;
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
