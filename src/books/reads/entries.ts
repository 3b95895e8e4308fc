/** Reads single entries, and gives all entries their true state. */
import { type Content, checkReply } from "../../protocol/books/content.ts";
import {
  finalLines,
  leftBy,
  nettingEntries,
  readEntry,
  skipRecord,
} from "../../protocol/books/decode.ts";
import { EntryView, entryDateWord, entrySecondsWord } from "../../protocol/books/entry.ts";
import { EntryFlag, ItemKind, linkFlags } from "../../protocol/books/format.ts";
import { limitByChain } from "../../protocol/books/reversible.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import { isBare, isUndone } from "../../protocol/books/undone.ts";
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

async function storedEntry(channel: ReadChannel, key: string): Promise<EntryView | null> {
  const page = await channel.read({ kind: ItemKind.readEntry, text: key });
  if (page.count === 0) return null;
  const reader = page.items();
  const stored = new EntryView();
  return stored.openRecord(reader.memory, skipRecord(reader)) ? stored : null;
}

/** Whether the ledger would take this content for a retry of the entry with this key. */
export async function repeatsStored(
  channel: ReadChannel,
  key: string,
  { memory, at, end }: Content,
): Promise<boolean> {
  const stored = await storedEntry(channel, key);
  if (stored === null) return false;
  const retry = new EntryView();
  retry.open(memory, at, end);
  return retry.repeats(stored.memory.words, stored.at, stored.end - stored.at);
}

/**
 * A caller posts an empty entry to learn whether its key has booked something, and takes `key_reused` for a yes. So it
 * repeats an undone entry, and also the one with only a date that an undo of release 0.3.0 has left.
 */
export async function repeatsUndone(
  channel: ReadChannel,
  key: string,
  { memory, at, end }: Content,
): Promise<boolean> {
  const empty = new EntryView();
  empty.open(memory, at, end);
  if (empty.moves.lines > 0 || empty.has(linkFlags)) return false;
  const stored = await storedEntry(channel, key);
  if (stored === null) return false;
  return isUndone(stored) || (isBare(stored) && isBare(empty) && empty.date === 0);
}

/**
 * The ledger takes the retries of two kinds of copies for other entries. An import gives an open hold only the seconds
 * that are left of it. The copy of a release states the day to which a lock had moved its original.
 */
export async function repeatsCopy(
  channel: ReadChannel,
  key: string,
  { memory, at, end }: Content,
): Promise<boolean> {
  const retry = new EntryView();
  retry.open(memory, at, end);
  const word = retry.releases ? entryDateWord : entrySecondsWord;
  const asked = memory.words[at + word]!;
  if (asked === 0) return false;
  const stored = await storedEntry(channel, key);
  if (!stored?.has(EntryFlag.copied)) return false;
  const copy = stored.memory.words.slice(stored.at, stored.end);
  if (retry.releases ? copy[word]! < asked : copy[word]! > asked) return false;
  copy[word] = asked;
  return retry.repeats(copy, 0, copy.length);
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
    above.set(entry.key, entry);
  for (const bounce of bounces) {
    const chain = chainOf(bounce).map((key) => above.get(key)!);
    limitByChain(bounce.reversible!, chain, channel.chart!);
  }
}
