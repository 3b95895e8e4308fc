/** What is left of an entry. The ledger still calls it reversed if its reversal was reversed in turn before format level 9. */
import type { Books } from "../../books/types.ts";
import { unitsOf } from "../../formats/sheets/sheets.ts";
import type { Entry } from "../../protocol/books/values.ts";

export interface Standing extends Entry {
  /** The key to reverse, which is that of a later entry if one has restored this one. */
  readonly toReverse?: string | undefined;
}

/** No reversal exceeds a line of its original, so one sum tells all from nothing, even across currencies. */
const sizeOf = ({ lines }: Entry): bigint =>
  lines.reduce((sum, { amount }) => sum + unitsOf(amount), 0n);

/** The entry with the state that its whole chain of reversals leaves it in. */
export async function standingOf(books: Books, entry: Entry): Promise<Standing> {
  if (entry.state !== "reversed" && entry.state !== "partly_reversed") return entry;
  const chain: [Entry, bigint][] = [[entry, 1n]];
  let left = 0n;
  let toReverse: string | undefined;
  for (const [link, sign] of chain) {
    left += sign * sizeOf(link);
    if (sign > 0n && link.state !== "reversed") toReverse ??= link.key;
    for (const follower of await Promise.all(link.followers.map((key) => books.entry(key))))
      chain.push([follower!, -sign]);
  }
  const state = left === 0n ? "reversed" : left === sizeOf(entry) ? "posted" : "partly_reversed";
  return { ...entry, state, toReverse };
}
