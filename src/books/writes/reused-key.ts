/**
 * Explains `key_reused`: it reads the entry that has the key, and finds the first field in which the two differ.
 *
 * Invariants:
 * - It reads with the caller's own channel, so the server decides whether that caller may see the entry.
 * - It only adds to the refusal. If the read fails, the refusal has no `stored` and no `field`.
 * - It names no difference that a retry may have, such as a `side`, or the date that an import has filled in.
 */
import { isObject } from "../../protocol/books/chart.ts";
import { entryAsPosted, readEntry } from "../../protocol/books/decode.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Entry, NewEntry } from "../../protocol/books/values.ts";
import { completeEntries, endIfDue } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { entryFields } from "./encode-entry.ts";
import type { EntryItem } from "./entry-item.ts";
import { comparableForms } from "./replays.ts";

interface Difference {
  /** As a program would write it, such as `lines[1].amount`. */
  readonly field: string;
  readonly stored: unknown;
  readonly given: unknown;
}

/** Characters of one text in a message. */
const shownMax = 80;

const cut = (text: string): string =>
  text.length > shownMax ? `${text.slice(0, shownMax).toWellFormed()}…` : text;

const pathTo = (path: string, name: string): string =>
  /^[A-Za-z_]\w*$/.test(name) ? `${path}.${name}` : `${path}[${JSON.stringify(name)}]`;

/** @param stored - Like `given`, a JSON value or undefined. */
function differenceAt(field: string, stored: unknown, given: unknown): Difference | null {
  let found: Difference | null = null;
  if (Array.isArray(stored) && Array.isArray(given)) {
    for (let at = 0; at < Math.max(stored.length, given.length); at += 1)
      found ??= differenceAt(`${field}[${at}]`, stored[at], given[at]);
  } else if (isObject(stored) && isObject(given)) {
    // A tag may be called "constructor", which every object inherits.
    const [ours, theirs] = [new Map(Object.entries(stored)), new Map(Object.entries(given))];
    for (const name of new Set([...ours.keys(), ...theirs.keys()]))
      found ??= differenceAt(pathTo(field, name), ours.get(name), theirs.get(name));
  } else if (stored !== given) found = { field, stored, given };
  return found;
}

/** Without the sides, which the ledger does not compare. */
function compared({ lines, expect, tags = {}, ...others }: NewEntry): Record<string, unknown> {
  return {
    ...others,
    tags,
    lines: lines?.map(({ side: _, exact: __, ...line }) => line),
    expect: expect?.map(({ side: _, ...expectation }) => expectation),
  };
}

function firstDifference(stored: NewEntry, given: NewEntry): Difference | null {
  const [ours, theirs] = [compared(stored), compared(given)];
  let found: Difference | null = null;
  for (const field of entryFields) found ??= differenceAt(field, ours[field], theirs[field]);
  return found;
}

function textOf({ field, stored, given }: Difference): string {
  const shown = (value: unknown): string => cut(JSON.stringify(value));
  if (stored === undefined) return `without ${cut(field)}, which is now ${shown(given)}`;
  const now = given === undefined ? "missing" : shown(given);
  return `with ${cut(field)} ${shown(stored)}, which is now ${now}`;
}

interface Reuse {
  readonly stored?: Entry;
  readonly difference?: Difference | null;
}

async function readReuse(channel: ReadChannel, item: EntryItem, data: unknown): Promise<Reuse> {
  const page = await channel.read({ kind: ItemKind.readEntry, text: item.key });
  if (page.count === 0) return {};
  const chart = channel.chart!;
  const stored = endIfDue(readEntry(page.items(), chart), page.next.knownAt);
  if (stored.state === "undone") return { stored };
  const forms = comparableForms(chart, item, data, page);
  const difference = firstDifference(
    entryAsPosted(forms.stored, chart),
    entryAsPosted(forms.retry, chart),
  );
  await completeEntries(channel, [stored]);
  return { stored, difference };
}

function reasonOf({ stored, difference }: Reuse): string {
  if (stored?.state === "undone")
    return "belongs to an entry that was undone; post the right entry under a new key";
  const entry = difference
    ? `an entry that was posted ${textOf(difference)}`
    : `an entry with other content${stored ? "" : ", or to one that was undone"}`;
  return `belongs to ${entry}; look at that entry before you post under another key`;
}

const existsAlone =
  "has this entry already, but the rest of the list was not booked with it; leave the entry out, or give it a new key";

/**
 * @param data - The caller's object, for replays.ts.
 * @param isRepeated - The key has this very entry, which is refused only as a part of an atomic list.
 */
export async function refusalOfReuse(
  channel: ReadChannel,
  item: EntryItem,
  data: unknown,
  isRepeated = false,
): Promise<Refused> {
  const reuse = await channel
    .inOneHistory(() => readReuse(channel, item, data))
    .catch((): Reuse => ({}));
  const reason = isRepeated ? existsAlone : reasonOf(reuse);
  return new Refused("key_reused", `the key ${JSON.stringify(item.key)} ${reason}`, {
    field: reuse.difference?.field,
    stored: reuse.stored,
  });
}
