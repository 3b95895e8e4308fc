/**
 * To reverse a bounce takes from the original again, and from every second entry further up its chain (remainders.ts). Other
 * refunds may have taken that since. So what is left of the bounce itself can be more than can still be reversed of it.
 *
 * Invariant: a line is never lowered for an item unless it is sure that it takes from that item, and what the item has left.
 */
import { settlingAll, unsureLines } from "./decode.ts";
import { bookLimits } from "./format.ts";
import { type Currency, moneyText } from "./texts.ts";
import type { Entry, Line } from "./values.ts";

const codeOf = ({ amount }: Line): string => amount.slice(amount.indexOf(" ") + 1);
/** The ledger's amounts have all decimals of their currency. */
const unitsOf = ({ amount }: Line): bigint => BigInt(amount.replace(/\.| .*/g, ""));

/** The lines of an entry between two accounts. */
interface Pair {
  readonly memos: Set<string | undefined>;
  /** By memo. Null if the reversals do not say what each item has left. */
  items: Map<string | undefined, bigint> | null;
  left: bigint;
}

/** @param isTurned - The entry has the debit and credit of the bounce exchanged. */
const pairKey = (line: Line, isTurned: boolean): string =>
  [...(isTurned ? [line.credit, line.debit] : [line.debit, line.credit]), codeOf(line)].join("\n");

function pairsOf({ lines, reversible }: Entry, isTurned: boolean): Map<string, Pair> {
  const pairs = new Map<string, Pair>();
  for (const [at, line] of lines.entries()) {
    const key = pairKey(line, isTurned);
    const pair = pairs.get(key) ?? { memos: new Set(), items: new Map(), left: 0n };
    const shown = reversible?.[at];
    const units = shown === undefined ? 0n : unitsOf(shown);
    pairs.set(key, pair);
    pair.memos.add(line.memo);
    pair.left += units;
    if (shown !== undefined && shown.memo !== line.memo) pair.items = null;
    pair.items?.set(line.memo, units + (pair.items.get(line.memo) ?? 0n));
  }
  return pairs;
}

/**
 * A capture as `limitByChain` needs it: with the memos of the hold whose items it has (ledger/books/item-origins.ts). Any
 * other entry is returned as it is.
 */
export async function withHeldItems(
  entry: Entry,
  find: (key: string) => Promise<Entry | undefined>,
): Promise<Entry> {
  if (!settlingAll.has(entry) || pairsOf(entry, false).size === entry.lines.length) return entry;
  let hold = entry;
  for (let depth = 0; settlingAll.has(hold); depth += 1) {
    const next = depth < bookLimits.changedEntries ? await find(hold.settles!) : undefined;
    // Any further follower is a part.
    if (next?.followers.length !== 1) return entry;
    hold = next;
  }
  const named = (line: Line, at: number): Line =>
    unsureLines.has(line) ? line : { ...line, memo: hold.lines[at]?.memo };
  const { lines, reversible } = entry;
  return {
    ...entry,
    lines: lines.map(named),
    ...(reversible && { reversible: reversible.map(named) }),
  };
}

/**
 * Lowers the lines, in their order, to what the entries above have left.
 * @param lines - The `reversible` of a reversal.
 * @param chain - The entries that it has changed, from its target upwards, and at the same moment.
 */
export function limitByChain(
  lines: readonly Line[],
  chain: readonly Entry[],
  chart: { currency(code: string): Currency },
): void {
  const above = chain.map((entry, at) => pairsOf(entry, at % 2 === 0));
  for (const line of lines) {
    let { memo } = line;
    let units = unitsOf(line);
    const takes: [Pair, string | undefined][] = [];
    for (const [at, pairs] of above.entries()) {
      const pair = pairs.get(pairKey(line, false));
      if (pair === undefined) break;
      const item = pair.memos.has(memo) ? memo : undefined;
      if (at % 2 === 1) {
        const ofItem = item === undefined ? undefined : pair.items?.get(item);
        for (const most of [pair.left, ofItem ?? pair.left]) if (most < units) units = most;
        takes.push([pair, item]);
      }
      // An entry passes its change on under the memo of its own line.
      memo = pair.memos.size === 1 ? [...pair.memos][0] : item;
    }
    for (const [pair, item] of takes) {
      pair.left -= units;
      if (item !== undefined) pair.items?.set(item, pair.items.get(item)! - units);
    }
    line.amount = moneyText(units, chart.currency(codeOf(line)));
  }
}
