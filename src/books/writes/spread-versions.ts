/**
 * Below format level 6, the ledger could not judge the version of a branch. The library therefore *spread* it: it sent one
 * expectation for each account of the branch, and the record has those. The retry of such an entry must still find it.
 */
import type { Content } from "../../protocol/books/content.ts";
import { momentText } from "../../protocol/books/texts.ts";
import type { Expectation } from "../../protocol/books/values.ts";
import { isUnder } from "../input.ts";
import { findEntry } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { encodeEntry } from "./encode-entry.ts";
import type { Guard } from "./encode-moves.ts";
import type { EntryItem } from "./entry-item.ts";

export const mayBeSpread = ({ isBound }: Guard): boolean => !isBound;

/** Returns the entry's content with its versions spread as in the record of its key. Null if it expects no such version. */
export async function spreadAsBooked(
  channel: ReadChannel,
  { key, guards, source }: EntryItem,
): Promise<Content | null> {
  if (!guards.some(mayBeSpread)) return null;
  const { entry, booked: lines } = source!;
  const booked = await findEntry(channel, key);
  const expect = asBooked(entry.expect!, guards, booked?.expect);
  return encodeEntry(key, { ...entry, expect }, channel.chart!, lines).content;
}

/** Replaces each version of a branch with the expectations that it became, if the booked entry has them in its place. */
function asBooked(
  given: readonly Expectation[],
  guards: readonly Guard[],
  booked: readonly Expectation[] = [],
): Expectation[] {
  let next = 0;
  return given.flatMap((expectation, index) => {
    const guard = guards.find((each) => each.index === index && mayBeSpread(each));
    const spread: Expectation[] = [];
    for (const each of booked.slice(next, booked.length - (given.length - 1 - index))) {
      const { account, currency } = each;
      if (guard === undefined || !isUnder(account, guard.name) || currency !== guard.currency.code)
        break;
      if (spread.some((other) => other.account === account)) break;
      spread.push(each);
    }
    next += Math.max(1, spread.length);
    const newest = spread.map(({ version }) => version).sort();
    return guard && newest.at(-1) === momentText(guard.version) ? spread : expectation;
  });
}
