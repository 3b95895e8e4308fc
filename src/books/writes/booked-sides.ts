/**
 * A program that begins to state `side` repeats entries that it has booked without, and during a rollout its older
 * version repeats those of the newer. Both are retries. Only two stated sides that differ make another entry.
 */
import type { Content } from "../../protocol/books/content.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import { absent } from "../../protocol/books/extensions.ts";
import { bookLimits, EntryFlag } from "../../protocol/books/format.ts";
import { Mark } from "../../protocol/books/marks.ts";
import type { ReadChannel } from "../channel.ts";
import { storedEntry } from "../entries.ts";
import { contentOf } from "../lane.ts";

/** Where the extension `sides` begins, with its kind and length. The library writes none after it. */
const sidesStart = ({ extensions: { sidesAt }, end }: EntryView): number =>
  sidesAt === absent ? end : sidesAt - 2;

/** For an entry whose key has other content: its content with the stored entry's sides. Null if they are no cause. */
export async function withSidesAsBooked(
  channel: ReadChannel,
  key: string,
  { memory, at, end }: Content,
): Promise<Content | null> {
  const retry = new EntryView();
  retry.open(memory, at, end);
  if (retry.expectations === 0 && retry.extensions.asksAt === absent) return null;
  const stored = await storedEntry(channel, key);
  if (stored === null || sidesStart(stored) - stored.at !== sidesStart(retry) - at) return null;
  let differs = false;
  for (let index = 0; index < retry.ownLines + retry.expectations; index += 1) {
    const [ours, theirs] = [retry.extensions.sideOf(index), stored.extensions.sideOf(index)];
    if (ours !== theirs && ours !== 0 && theirs !== 0) return null;
    differs ||= ours !== theirs;
  }
  if (!differs) return null;
  return contentOf(bookLimits.entryBytes, (writer) => {
    const flags = memory.words[at]! & ~(EntryFlag.extended | Mark.onSides);
    writer.word(flags | (stored.flags & EntryFlag.extended));
    writer.copy(memory.words, at + 1, sidesStart(retry) - at - 1);
    writer.copy(stored.memory.words, sidesStart(stored), stored.end - sidesStart(stored));
  });
}
