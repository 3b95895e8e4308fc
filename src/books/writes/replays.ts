/**
 * The ledger knows a retry by its bytes. This finds the retries whose bytes differ from those that were booked, and which
 * the ledger has therefore answered with `key_reused`. It only reads.
 */

import { repeatsCopy, repeatsStored, repeatsUndone } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { EntryItem } from "./entry-item.ts";
import { withOlderData } from "./older-data.ts";
import { spreadAsBooked } from "./spread-versions.ts";

/** @param data - The caller's object, for older-data.ts. */
export async function isReplay(
  channel: ReadChannel,
  item: EntryItem,
  data: unknown,
): Promise<boolean> {
  const { key } = item;
  const spread = await spreadAsBooked(channel, item);
  const content = spread ?? item.content;
  if (spread !== null && (await repeatsStored(channel, key, spread))) return true;
  const older = data === undefined ? null : await withOlderData(channel, key, content, data);
  if (older !== null && (await repeatsStored(channel, key, older))) return true;
  return (await repeatsCopy(channel, key, content)) || repeatsUndone(channel, key, content);
}
