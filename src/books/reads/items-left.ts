/**
 * Which *items* of an entry its reversals have left, or of a hold its parts. An item is the lines between two accounts
 * that have one memo. For holds, and for reversals from before level 9, the ledger takes from the lines between the same
 * accounts in their order, so only its sums are sure. As in ledger/books/items.ts, here a follower's line counts for the item that its memo names, if that item has so much. The
 * other lines count in the ledger's order.
 *
 * Invariants:
 * - The lines keep their places, and their sum between two accounts is the ledger's.
 * - A line keeps its memo only if what is left of its item is known.
 */
import { type Currency, moneyText } from "../../protocol/books/texts.ts";
import type { Entry, Line } from "../../protocol/books/values.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { amountOf } from "../money.ts";

/** A line of the entry. */
interface Share {
  /** In `reversible` or `remaining`. */
  readonly shown: Line;
  readonly memo: string;
  readonly currency: Currency;
  readonly byLedger: bigint;
  units: bigint;
}

/** The lines between two accounts, and by memo what followers have added to them and taken from them. */
interface Pair {
  readonly shares: Share[];
  readonly added: Map<string, bigint>;
  readonly taken: Map<string, bigint>;
}

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const hasOneMemo = (shares: readonly Share[]): boolean =>
  shares.every(({ memo }) => memo === shares[0]!.memo);
const sumOf = (shares: readonly Share[], field: "units" | "byLedger" = "units"): bigint =>
  shares.reduce((sum, share) => sum + share[field], 0n);

export class ItemsLeft {
  /** Only those whose items the ledger's answer leaves open. */
  private readonly pairs = new Map<string, Pair>();

  /** @param left - The entry's `reversible` or `remaining`, as the ledger has it. */
  constructor(
    { lines, hold }: Entry,
    left: readonly Line[],
    private readonly chart: KnownChart,
  ) {
    for (const [at, line] of lines.entries()) {
      const shown = left[at]!;
      const { units, currency } = amountOf("amount", line.amount, chart);
      const byLedger = amountOf("amount", shown.amount, chart).units;
      const key = `${line.debit}\n${line.credit}\n${currency.code}`;
      if (!this.pairs.has(key))
        this.pairs.set(key, { shares: [], added: new Map(), taken: new Map() });
      this.pairs.get(key)!.shares.push({ shown, memo: line.memo ?? "", currency, byLedger, units });
    }
    for (const [key, { shares }] of this.pairs) {
      const sum = sumOf(shares, "byLedger");
      // A hold may have gained in one item what it has lost in another.
      const isWhole = hold === undefined && sum === sumOf(shares);
      if (sum === 0n || isWhole || hasOneMemo(shares)) this.pairs.delete(key);
    }
  }

  get needsFollowers(): boolean {
    return this.pairs.size > 0;
  }

  count({ lines, action, reverses }: Entry): void {
    for (const line of lines) {
      const { units, currency } = amountOf("amount", line.amount, this.chart);
      const names = reverses === undefined ? [line.debit, line.credit] : [line.credit, line.debit];
      const pair = this.pairs.get(`${names.join("\n")}\n${currency.code}`);
      if (pair === undefined || units === 0n) continue;
      const sums = action === "increase" ? pair.added : pair.taken;
      const { memo = "" } = line;
      sums.set(memo, units + (sums.get(memo) ?? 0n));
    }
  }

  /** After `count` of every follower: corrects the lines that the constructor got. */
  show(): void {
    for (const pair of this.pairs.values()) {
      const items = new Map<string, Share[]>();
      for (const share of pair.shares) {
        if (!items.has(share.memo)) items.set(share.memo, []);
        items.get(share.memo)!.push(share);
      }
      for (const { shown } of attribute(pair, items)) delete shown.memo;
      if ([...items.values()].every((item) => sumOf(item) === sumOf(item, "byLedger"))) continue;
      for (const { shown, units, currency } of pair.shares)
        shown.amount = moneyText(units, currency);
    }
  }
}

/** Applies the followers' sums to the shares. Returns those whose item is not known. */
function attribute(
  { shares, added, taken }: Pair,
  items: ReadonlyMap<string, readonly Share[]>,
): readonly Share[] {
  let isAddedToAny = false;
  for (const [memo, units] of added) {
    const first = ((memo !== "" && items.get(memo)) || shares)[0]!;
    first.units += units;
    isAddedToAny ||= first.memo !== memo;
  }
  let unnamed = 0n;
  for (const [memo, units] of taken) {
    const item = memo === "" ? undefined : items.get(memo);
    if (item !== undefined && units <= sumOf(item)) take(item, units);
    else unnamed += units;
  }
  const open = shares.filter(({ units }) => units > 0n);
  const touched = take(open, unnamed);
  if (isAddedToAny) return shares;
  // A caller may just have left a memo out. So such a line names the lines without a memo only if it took
  // from no others.
  const isBare = unnamed === (taken.get("") ?? 0n) && touched.every(({ memo }) => memo === "");
  return isBare || hasOneMemo(open) ? [] : open;
}

/** In their order. Returns those from which it has taken. */
function take(shares: readonly Share[], units: bigint): readonly Share[] {
  let count = 0;
  for (let wanted = units; wanted > 0n; count += 1) {
    const share = shares[count]!;
    const part = least(wanted, share.units);
    share.units -= part;
    wanted -= part;
  }
  return shares.slice(0, count);
}
