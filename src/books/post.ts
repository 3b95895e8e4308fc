/**
 * Posts an entry.
 *
 * Invariant: the caller's objects are read before `post` first waits. Either they are encoded then, or copied.
 */

import { decodeBooked, readPosted } from "../protocol/books/decode.ts";
import {
  itemHeadWords,
  posterPadding,
  roomMax,
  writeReplyCellsMax,
} from "../protocol/books/envelope.ts";
import { BookStatus, cellWords, EntryFlag, ItemKind } from "../protocol/books/format.ts";
import { bookedHead, movedAccount } from "../protocol/books/items.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { Line, NewEntry, Posted } from "../protocol/books/values.ts";
import { Operation } from "../protocol/operations.ts";
import type { Channel } from "./channel.ts";
import { hasCode } from "./channel.ts";
import { copyOfEntry, type EncodedEntry, encodeEntry } from "./encode-entry.ts";
import { correctStates, repeatsCopy } from "./entries.ts";
import { checkEntry } from "./guards.ts";
import { checkFields, flagOf } from "./input.ts";
import { type Item, withOutcome } from "./lane.ts";
import { withOlderData } from "./older-data.ts";
import { levelTooLow, refusalOf } from "./refusals.ts";

/** The most cells that an account needs when it is opened or backdated. */
const accountCells = 6;
/** A guess at the accounts of the entry that another settles or reverses. With more, it is sent once more. */
const linkedAccounts = 4;

function itemOf(
  { content, chart, link, flags, accounts, lines }: EncodedEntry,
  dryRun: boolean,
  by?: string,
): Item {
  const padding = by === undefined ? undefined : posterPadding(by, flags);
  const cells = 1 + Math.ceil(((padding?.length ?? 0) + content.end - content.at) / cellWords);
  const moved = accounts + (link === "" ? 0 : linkedAccounts);
  const resultCells = (itemHeadWords + bookedHead.words + movedAccount.words * moved) / cellWords;
  return {
    operation: Operation.postEntries,
    kind: padding ? ItemKind.entryBy : dryRun ? ItemKind.dryRun : ItemKind.entry,
    padding,
    content,
    rows: Math.max(cells, lines, (resultCells * roomMax) / writeReplyCellsMax),
    rowsMax: 2 * cells + lines + moved * accountCells,
    dated: true,
    forces: (flags & EntryFlag.forces) !== 0,
    chart,
  };
}

/** A copy needs no guards: it was checked when it was first booked. */
function encode(
  channel: Channel,
  key: string,
  entry: NewEntry,
  booked: readonly Line[] | undefined,
): EncodedEntry | Promise<EncodedEntry> {
  const isReady = ({ guards, oddNames }: EncodedEntry): boolean =>
    booked !== undefined || guards.length + oddNames.length === 0;
  try {
    const encoded = channel.chart && encodeEntry(key, entry, channel.chart, booked);
    if (encoded !== null && isReady(encoded)) return encoded;
  } catch (error) {
    if (!hasCode(error, "unknown_currency")) throw error;
  }
  const copy = copyOfEntry(entry);
  return channel.inOneHistory(async () => {
    const encoded = await channel.withChart((chart) => encodeEntry(key, copy, chart, booked));
    return isReady(encoded) ? encoded : checkEntry(channel, copy, encoded);
  });
}

/** Whether `post` may name a poster: from level 5, and for a caller that is not verified. */
export async function takesPosters(channel: Channel): Promise<boolean> {
  // Without a date, its request names no chart, so it is never booked.
  const item = itemOf(encodeEntry("?", { lines: [] }, channel.chart!), false, "");
  return (await channel.writes.add({ ...item, dated: false })).status !== BookStatus.malformed;
}

/**
 * @param booked - Makes it a copy of an entry that has booked these lines in another ledger.
 * @param by - The copy's poster, in place of the channel's: see `takesPosters`.
 */
export async function post(
  channel: Channel,
  key: string,
  entry: NewEntry,
  options?: { dryRun?: boolean | undefined },
  booked?: readonly Line[],
  by?: string,
): Promise<Posted> {
  if (options !== undefined) checkFields("the options", options, ["dryRun"]);
  const dryRun = flagOf("dryRun", options?.dryRun);
  const encoded = await channel.inTurn(encode(channel, key, entry, booked));
  const item = itemOf(encoded, dryRun, by);
  let result = await channel.writes.add(item);
  if (result.status === BookStatus.keyReused && entry.data !== undefined) {
    const older = await withOlderData(channel, { ...encoded, chart: item.chart! }, entry.data);
    const again = older && (await channel.writes.add(itemOf(older, true)));
    if (again?.status === BookStatus.exists) result = again;
  }
  // The ledger judges only entries that were sent with its current chart, so this one has every currency of the result.
  const chart = item.chart!;
  if (result.status === BookStatus.ok && result.end > result.at) {
    return decodeBooked(encoded.content, result, channel.poster, chart);
  }
  if (result.status === BookStatus.unknownBook) throw channel.unknownBook();
  if (result.status === BookStatus.malformed && (encoded.flags & EntryFlag.extended) !== 0)
    throw levelTooLow("action, force, upTo and the memo of a line need");
  const replayed =
    result.status === BookStatus.exists ||
    (result.status === BookStatus.keyReused &&
      (await repeatsCopy(channel, encoded.key, encoded.content)));
  if (!replayed && result.status !== BookStatus.ok) throw refusalOf(result, encoded, chart);
  if (!replayed && dryRun) {
    throw new Refused("too_large", "the entry is valid, but too large to show in a dry run");
  }
  const posted = await channel.inOneHistory(() => readBack(channel, encoded.key)).catch(afterWrite);
  return { ...posted, replayed };
}

async function readBack(channel: Channel, key: string): Promise<Omit<Posted, "replayed">> {
  const page = await channel.read({ kind: ItemKind.readEntry, text: key });
  const posted = readPosted(page.items(), channel.chart!);
  await correctStates(channel, [posted]);
  return posted;
}

/** The entry is booked, so the error of a read must not say that nothing happened. */
function afterWrite(error: unknown): never {
  throw withOutcome(error, "unknown");
}
