/** Reads single entries, and gives all entries their true state. */
import { readEntry } from "../protocol/books/decode.ts";
import { ItemKind } from "../protocol/books/format.ts";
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
