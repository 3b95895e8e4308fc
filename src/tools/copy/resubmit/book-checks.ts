/** Finds the lines of a file of books that would book money twice, be judged backwards, or leave it held for ever. */

import { keyOf } from "../../../books/input.ts";
import { findEntry } from "../../../books/reads/entries.ts";
import { Channel } from "../../../books/transport/channel.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import type { SharedRules } from "../../../protocol/books/shared.ts";
import type { Entry } from "../../../protocol/books/values.ts";
import { hadSideOf } from "../guard-sides.ts";
import type { CheckedBooks, Step } from "../import/book-steps.ts";
import { type FileRecord, readBooks } from "../import/books-file.ts";

/** Entries that are looked up together. */
export const lookupsMax = 1000;

/** The reason for each line at fault. */
type Faults = Map<number, string>;

/** @param keyIn - The key to look up for an entry of the file, if any. */
async function findFaults(
  send: SendRequest,
  { path, isPart, names }: CheckedBooks,
  keyIn: (record: FileRecord & { type: "entry"; replaces?: unknown }) => unknown,
  faultOf: (entry: Entry) => string | null,
): Promise<Faults> {
  const channels = new Map<string, Channel>();
  for (const book of names) {
    const channel = new Channel(send, book, "");
    if ((await channel.findChart()) !== null) channels.set(book, channel);
  }
  const faults: Faults = new Map();
  const wanted: { channel: Channel; key: string; line: number }[] = [];
  const lookUp = async (): Promise<void> => {
    const found = await Promise.all(wanted.map(({ channel, key }) => findEntry(channel, key)));
    for (const [at, { line }] of wanted.splice(0).entries()) {
      const fault = found[at] && faultOf(found[at]);
      if (fault) faults.set(line, fault);
    }
  };
  for await (const { record, line } of readBooks(path, isPart)) {
    const channel = channels.get(record.book);
    const key = record.type === "entry" ? keyIn(record) : undefined;
    if (channel === undefined || key === undefined) continue;
    if (wanted.push({ channel, key: keyOf(`the key in line ${line}`, key), line }) === lookupsMax)
      await lookUp();
  }
  await lookUp();
  return faults;
}

/** An undo's file gives the entries that it dropped new keys. In any other ledger, they may still be booked. */
export function linesStillBooked(send: SendRequest, books: CheckedBooks): Promise<Faults> {
  return findFaults(
    send,
    books,
    ({ replaces }) => replaces,
    ({ key, lines, settles }) =>
      lines.length === 0 && settles === undefined
        ? null
        : `it replaces ${JSON.stringify(key)}, which is still booked`,
  );
}

/** A hold that ends within the file is posted without its deadline. If that end was refused or deleted, nothing ends it. */
export function holdsWithoutEnd(send: SendRequest, books: CheckedBooks): Promise<Faults> {
  return findFaults(
    send,
    books,
    ({ key, entry }) => (entry.hold?.seconds === undefined ? undefined : key),
    ({ key, state, hold }) =>
      state === "held" && hold?.seconds === undefined
        ? `the hold ${JSON.stringify(key)} is open without its deadline, until a later line or you capture or release it`
        : null,
  );
}

/**
 * A guard would be judged backwards if a shared pattern with the other side has come into force since. Returns the reason
 * to stop, or null.
 * @param shared - Of the step's book, after the steps before it.
 */
export async function turnedGuard(
  send: SendRequest,
  step: Step,
  shared: SharedRules | undefined,
): Promise<string | null> {
  if (step.type !== "entry" || shared === undefined) return null;
  for (const guard of step.entry.expect ?? []) {
    const [had, side] = [hadSideOf(guard, step), shared.sideOf(guard.account)];
    if (had === undefined || side === null || side === had.side) continue;
    if (await findEntry(new Channel(send, step.book, ""), keyOf("the key", step.key))) return null;
    return (
      `the expectation on ${had.account} counted ${had.side}s as positive, and would now count ${side}s, as its ` +
      'shared limit does; add the "side" that it means to the expectation'
    );
  }
  return null;
}
