/** Reads single entries, and gives all entries their true state. */
import type { Content } from "../protocol/books/content.ts";
import { readEntry, skipRecord } from "../protocol/books/decode.ts";
import { EntryView, entrySecondsWord } from "../protocol/books/entry.ts";
import { EntryFlag, ItemKind } from "../protocol/books/format.ts";
import type { Entry } from "../protocol/books/values.ts";
import type { Channel } from "./channel.ts";

/** Its state is the ledger's. @param key - Checked. */
export async function findEntry(
  channel: Channel,
  key: string,
  knownAt = 0n,
): Promise<Entry | undefined> {
  const page = await channel.read({ kind: ItemKind.readEntry, text: key, knownAt });
  return page.count === 0 ? undefined : readEntry(page.items(), channel.chart!);
}

/** An import gives an open hold only the seconds that are left of it, so the ledger takes its retry for another entry. */
export async function repeatsImportedHold(
  channel: Channel,
  key: string,
  { memory, at, end }: Content,
): Promise<boolean> {
  const seconds = memory.words[at + entrySecondsWord]!;
  if (seconds === 0) return false;
  const page = await channel.read({ kind: ItemKind.readEntry, text: key });
  if (page.count === 0) return false;
  const reader = page.items();
  const stored = new EntryView();
  if (!stored.openRecord(reader.memory, skipRecord(reader))) return false;
  // `repeats` needs the lines of the content. The record of a hold that replaces another has others beside them.
  stored.open(reader.memory, stored.at, stored.end);
  const left = reader.memory.words[stored.secondsAt]!;
  if (!stored.has(EntryFlag.copied) || left > seconds || stored.end - stored.at !== end - at)
    return false;
  const retry = memory.words.slice(at, end);
  retry[entrySecondsWord] = left;
  return stored.repeats(retry, 0);
}

/** The ledger calls an entry partly reversed even if its reversals took back nothing. Such an entry is still posted. */
export async function correctStates(channel: Channel, entries: readonly Entry[]): Promise<void> {
  const takesBack = async (key: string): Promise<boolean> =>
    (await findEntry(channel, key))?.lines.some(({ amount }) => /^[0.]*[1-9]/.test(amount)) ?? true;
  const correct = async (entry: Entry): Promise<void> => {
    const [first, ...others] = entry.followers;
    if (await takesBack(first!)) return;
    if (!(await Promise.all(others.map(takesBack))).includes(true)) entry.state = "posted";
  };
  await Promise.all(entries.filter(({ state }) => state === "partly_reversed").map(correct));
}
