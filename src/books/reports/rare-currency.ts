/**
 * Finds a group's entries in a currency that few of them have. The ledger's list of entries knows no currencies, but each
 * account has a list of its postings. So those lists are merged, and each entry is read by its key.
 *
 * Postings are numbered as they were recorded, and an entry's are consecutive. So one position, a day and a posting,
 * continues the lists of all accounts.
 */
import { readEntry } from "../../protocol/books/decode.ts";
import { ItemKind, QueryFlag, queryRowMax, recordLayout } from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import type { Position, Query } from "../../protocol/books/items.ts";
import { listBits } from "../../protocol/books/marks.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { backwards, type Stretch } from "../reads/lists.ts";
import { forEachAccount } from "../reads/totals.ts";
import { itemsOf, type ReadChannel } from "../transport/channel.ts";
import { postingsOf, readPosting } from "./postings.ts";

/** Each page asks every account. */
const accountsMax = 1000;
const sampleEntries = 64;
/** An entry that is read by its key costs about as much as so many in a list. */
const lookupCost = 4;

type Place = Pick<Position, "from" | "row">;

/** Stops soon after `accountsMax`. */
async function accountsOf(channel: ReadChannel, { text = "", currency = 0, knownAt = 0n }: Query) {
  const names: string[] = [];
  const query = { text, currency, knownAt, limit: accountsMax + 1 };
  const isEnough = (): boolean => names.length > accountsMax;
  const moment = await forEachAccount(channel, query, (name) => void names.push(name), isEnough);
  return { names, moment };
}

/** Judges by both ends of the period. @param query - Of the group's entries, oldest first, with its moment. */
export async function isRare(channel: ReadChannel, query: Query, code: string): Promise<boolean> {
  if (channel.chart!.currencies.length === 1) return false;
  const isSparse = async (end: Query): Promise<boolean> => {
    const page = await channel.read({ ...end, limit: sampleEntries });
    const sample = page.more ? itemsOf(page, (reader) => readEntry(reader, channel.chart!)) : [];
    const wanted = sample.filter((entry) => postingsOf(entry, query.text!, code).length > 0);
    return lookupCost * wanted.length < sample.length;
  };
  const ends = await Promise.all([query, backwards(query)].map(isSparse));
  return ends.includes(true) && (await accountsOf(channel, query)).names.length <= accountsMax;
}

/** The next entries of the group. @param query - Of postings, with its position and moment. */
export async function mergePostings(
  channel: ReadChannel,
  query: Query,
  limit: number,
): Promise<Stretch<Entry>> {
  const step = ((query.flags ?? 0) & QueryFlag.newest) === 0 ? 1 : -1;
  const order = (a: Place, b: Place): number => step * (a.from - b.from || a.row - b.row);
  /** With the place of its first posting in this direction, and the place behind its last. */
  const lookUp = async (text: string) => {
    const reader = (await channel.read({ kind: ItemKind.readEntry, text })).items();
    const { words } = reader.memory;
    const { day, postingsBefore, postings } = recordLayout.word;
    const from = words[reader.at + day]!;
    const start = Number(wideAt(words, reader.at + postingsBefore));
    const end = start + (words[reader.at + postings]! & ~listBits);
    const [row, past] = step > 0 ? [start, end] : [end - 1, start - 1];
    const behind = past < 0 ? { from: from - 1, row: queryRowMax } : { from, row: past };
    return { entry: readEntry(reader, channel.chart!), from, row, behind };
  };

  const { names, moment } = await accountsOf(channel, query);
  const start: Place = { from: query.from!, row: query.row ?? 0 };
  const share = Math.ceil(limit / names.length);
  const lists = names.map((text) => ({ text, next: start, more: true, limit: share }));
  const nextKeys = async (list: (typeof lists)[number]): Promise<string[]> => {
    const page = await channel.read({ ...query, ...list.next, text: list.text, limit: list.limit });
    [list.next, list.more, list.limit] = [page.next, page.more, Math.min(limit, 2 * list.limit)];
    return itemsOf(page, readPosting).map(({ key }) => key);
  };
  const seen = new Set<string>();
  let found: Awaited<ReturnType<typeof lookUp>>[] = [];
  for (let asked = lists; asked.length > 0;) {
    const keys = (await Promise.all(asked.map(nextKeys))).flat();
    const fresh = keys.filter((key) => !seen.has(key) && seen.add(key));
    found = [...found, ...(await Promise.all(fresh.map(lookUp)))].sort(order).slice(0, limit);
    // Only a list that stands before the last of them can still have an earlier entry.
    const last = found[limit - 1];
    asked = lists.filter(({ more, next }) => more && (last === undefined || order(next, last) < 0));
  }
  return {
    items: found.map(({ entry }) => entry),
    next: { ...(found.at(-1)?.behind ?? start), knownAt: moment },
    more: seen.size > limit || lists.some(({ more }) => more),
  };
}
