/** Takes corrected mistakes out of a reconciliation. Invariant: the sum of the period's entries stays the same. */
import {
  amountKey,
  type BookItem,
  type Group,
  type Item,
  isWithin,
  type Span,
  withAmount,
} from "./items.ts";

/**
 * The bank never saw a mistake that was reversed, so the reversal is netted with its original. But it does show a
 * payment and its refund. So a reversal stays if a row needs it: one of its amount nearby, with no entry to spare.
 * @param kept - The keys of reversals that the statement shows in another way.
 * @returns The entries that remain, and the keys of the reversals that were netted.
 */
export function netReversals(
  all: Group,
  period: Span,
  days: number,
  kept?: ReadonlySet<string>,
): [BookItem[], Set<string>] {
  const inside = all.entries.filter((entry) => isWithin(entry, period));
  const keys = new Set(inside.map(({ reverses }) => reverses));
  const originals = new Map(
    inside.filter(({ key }) => keys.has(key)).map((entry) => [entry.key, { ...entry }]),
  );
  if (originals.size === 0) return [all.entries, new Set()];
  const reversals = inside.filter(
    ({ key, reverses = "" }) => originals.has(reverses) && !kept?.has(key),
  );
  // A reversal that was itself taken back is the likeliest mistake, so it drops out before an equal one that stands.
  const isBounce = ({ reverses = "" }: BookItem): number =>
    Number(originals.get(reverses)!.reverses !== undefined);
  reversals.sort((a, b) => isBounce(b) - isBounce(a));
  const spare = new Map(reversals.map((entry) => [amountKey(entry), 0]));
  const count = (item: Item, step: number): void => {
    const key = amountKey(item);
    if (spare.has(key) && isWithin(item, period)) spare.set(key, spare.get(key)! + step);
  };
  for (const entry of inside) count(entry, 1);
  for (const row of all.rows) count(row, -1);
  const shown = new Set(
    all.rows
      .filter((row) => spare.has(amountKey(row)))
      .flatMap((row) => [`${row.units}@${row.day}`, ...withAmount(row, row.references)]),
  );
  const isShown = (entry: BookItem): boolean => {
    for (let day = entry.day - days; day <= entry.day + days; day += 1)
      if (shown.has(`${entry.units}@${day}`)) return true;
    return withAmount(entry, entry.references).some((key) => shown.has(key));
  };
  const netted = new Set<string>();
  for (const canNet of [
    (entry: BookItem) => !isShown(entry),
    (entry: BookItem) => spare.get(amountKey(entry))! > 0,
  ]) {
    for (const reversal of reversals) {
      const { key, reverses = "" } = reversal;
      // The reversal of a netted reversal stands for the payment itself.
      if (netted.has(key) || netted.has(reverses) || !canNet(reversal)) continue;
      const [original, rest] = [originals.get(reverses)!, originals.get(key) ?? reversal];
      count(rest, -1);
      count(original, -1);
      original.units += rest.units;
      count(original, 1);
      netted.add(key);
    }
  }
  const entries = all.entries.map((entry) => originals.get(entry.key) ?? entry);
  return [entries.filter(({ key, units }) => units !== 0n && !netted.has(key)), netted];
}
