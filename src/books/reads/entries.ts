/** Reads single entries, and gives all entries their true state. */
import { checkReply } from "../../protocol/books/content.ts";
import { finalLines, leftBy, nettingEntries, readEntry } from "../../protocol/books/decode.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { limitByChain, withHeldItems } from "../../protocol/books/reversible.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { momentOf } from "../calendar.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { ItemsLeft } from "./items-left.ts";

/** Whether the entry is a hold whose deadline is not after the moment. */
export function isDueAt({ hold, recorded }: Entry, moment: bigint): boolean {
  if (hold?.seconds === undefined) return false;
  return momentOf("recorded", recorded) + BigInt(hold.seconds) * 1_000_000_000n <= moment;
}

/** A hold has ended at its deadline, although the ledger records that later, or much later if it was not running. */
export function endIfDue(entry: Entry, moment: bigint): Entry {
  if (entry.state !== "held" || !isDueAt(entry, moment)) return entry;
  entry.state = "expired";
  delete entry.remaining;
  return entry;
}

/** Without `completeEntries`. @param key - Checked. */
export async function findEntry(
  channel: ReadChannel,
  key: string,
  knownAt = 0n,
): Promise<Entry | undefined> {
  const page = await channel.read({ kind: ItemKind.readEntry, text: key, knownAt });
  if (page.count === 0) return undefined;
  return endIfDue(readEntry(page.items(), channel.chart!), page.next.knownAt);
}

/** As many as share a request. More at once would only take memory. */
const readsAtOnce = 256;

/** As `findEntry`, in the order of the keys. @param keys - Of entries that the ledger has named. */
export async function* entriesOf(
  channel: ReadChannel,
  keys: readonly string[],
  knownAt = 0n,
): AsyncGenerator<Entry> {
  for (let at = 0; at < keys.length; at += readsAtOnce) {
    const found = keys.slice(at, at + readsAtOnce).map((key) => findEntry(channel, key, knownAt));
    for (const entry of await Promise.all(found)) {
      checkReply(entry !== undefined);
      yield entry!;
    }
  }
}

type Stated = Pick<Entry, "state" | "followers" | "reversible">;

/**
 * Completes the partly reversed entries with what their last reversal has left. The ledger calls an entry so even if its
 * reversals took back nothing. Such an entry is still posted.
 */
export async function correctStates(
  channel: ReadChannel,
  entries: readonly Stated[],
): Promise<void> {
  const correct = async (entry: Stated): Promise<void> => {
    const page = await channel.read({ kind: ItemKind.readEntry, text: entry.followers.at(-1)! });
    const lines = entry.reversible!;
    const left = leftBy(page.items(), lines.length);
    entry.reversible = lines.map((line, index) => {
      const currency = channel.chart!.currency(line.amount.slice(line.amount.indexOf(" ") + 1));
      return { ...line, amount: moneyText(left[index]!, currency) };
    });
    if (entry.reversible.every(({ amount }, index) => amount === lines[index]!.amount))
      entry.state = "posted";
  };
  const isOpen = ({ state, reversible }: Stated): boolean =>
    state === "partly_reversed" && !finalLines.has(reversible!);
  await Promise.all(entries.filter(isOpen).map(correct));
}

/** `correctStates`, then the right items in `reversible` and `remaining`, and then what the original allows a bounce. */
export async function completeEntries(
  channel: ReadChannel,
  entries: readonly Entry[],
  knownAt = 0n,
): Promise<void> {
  await correctStates(channel, entries);
  const unsure: ItemsLeft[] = [];
  /** By follower. */
  const targets = new Map<string, ItemsLeft>();
  for (const entry of entries) {
    const left = entry.reversible ?? entry.remaining;
    if (left === undefined || entry.followers.length === 0 || finalLines.has(left)) continue;
    if (entry.lines.every(({ memo }) => memo === undefined)) continue;
    const items = new ItemsLeft(entry, left, channel.chart!);
    if (!items.needsFollowers) continue;
    unsure.push(items);
    for (const key of entry.followers) targets.set(key, items);
  }
  for await (const follower of entriesOf(channel, [...targets.keys()]))
    targets.get(follower.key)!.count(follower);
  for (const items of unsure) items.show();
  const chainOf = (entry: Entry) => (entry.reversible && nettingEntries.get(entry)) ?? [];
  const bounces = entries.filter((entry) => chainOf(entry).length > 1);
  const above = new Map<string, Entry>();
  for await (const entry of entriesOf(channel, [...new Set(bounces.flatMap(chainOf))], knownAt))
    above.set(entry.key, await withHeldItems(entry, (key) => findEntry(channel, key, knownAt)));
  for (const bounce of bounces) {
    const chain = chainOf(bounce).map((key) => above.get(key)!);
    limitByChain(bounce.reversible!, chain, channel.chart!);
  }
}
