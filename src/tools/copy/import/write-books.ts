/**
 * Writes the steps of an export (book-steps.ts) to a ledger, and reads back every record and every balance.
 *
 * As for plain rows, the ledger is the only record of progress: what a book has already must be exactly its first
 * steps. Expiries do not count, because open holds go on expiring.
 */

import { isDeepStrictEqual } from "node:util";
import { momentOf } from "../../../books/calendar.ts";
import { Channel } from "../../../books/transport/channel.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import { UserError } from "../../../core/user-error.ts";
import { oneLine } from "../../../formats/sheets/text-forms.ts";
import { errorAt } from "../../../formats/tables/table.ts";
import { recordsOf, type Written } from "../export/export-books.ts";
import { Meter, type ProgressBar } from "../history/meter.ts";
import { type CheckedBooks, type Step, stepsOf } from "./book-steps.ts";
import { awaitExpiry, deadlineOf, secondsIn } from "./deadlines.ts";
import { Writer } from "./step-writer.ts";

/** How the books in the cluster differ from the file. */
export interface BookChanges {
  /** The most by which an open hold ends after its deadline, or after its import if it was overdue. */
  lateSecondsMax: number;
}

function otherRecords(book: string): UserError {
  return new UserError(
    `the cluster's book ${book} has other records than the file; import into a new cluster that nothing else writes to.`,
  );
}

async function* writtenTo(send: SendRequest, book: string): AsyncGenerator<Written, undefined> {
  const channel = new Channel(send, book, "");
  if ((await channel.findChart()) === null) return;
  for await (const record of recordsOf(channel)) if (record.type !== "expiry") yield record;
}

function isWrittenAs(record: Written, step: Step): boolean {
  // Lists are not compared: below format level 6, an import booked their entries one by one.
  const { book, line, secondsMin, expires, reopen, list, sides, ...wanted } = step;
  const { recorded, by, verified } = wanted;
  const { list: _, ...found } = { ...record, recorded, by, verified };
  // Its seconds depend on when it was imported.
  if (found.type === "entry" && step.type === "entry" && secondsMin && found.entry.hold?.seconds)
    found.entry = { ...found.entry, hold: step.entry.hold };
  return isDeepStrictEqual(found, wanted);
}

/** Yields each step with its record in the ledger, if it has one, and compares them. */
async function* withRecords(
  send: SendRequest,
  steps: AsyncIterable<Step>,
  entriesMax: number,
  meter: Meter,
): AsyncGenerator<[Step, Written | undefined]> {
  let book = "";
  let existing: AsyncGenerator<Written, undefined> | undefined;
  const nextRecord = async () => (await existing?.next())?.value;
  let entries = 0;
  for await (const step of steps) {
    if (step.book !== book) {
      if ((await nextRecord()) !== undefined) throw otherRecords(book);
      book = step.book;
      existing = writtenTo(send, book);
    }
    const record = await nextRecord();
    if (record !== undefined && !isWrittenAs(record, step)) throw otherRecords(book);
    yield [step, record];
    if (step.type !== "entry" || entries === entriesMax) continue;
    entries += 1;
    meter.add(1, entries, entriesMax);
  }
  if ((await nextRecord()) !== undefined) throw otherRecords(book);
}

async function verifyRecords(
  send: SendRequest,
  pairs: AsyncIterable<[Step, Written | undefined]>,
): Promise<BookChanges> {
  const changes = { lateSecondsMax: 0 };
  /** Holds expire in the order of their deadlines, so the last overdue one stands for all. */
  let overdue: { book: string; key: string } | undefined;
  for await (const [step, record] of pairs) {
    if (record === undefined) throw otherRecords(step.book);
    if (step.type !== "entry" || step.secondsMin === undefined) continue;
    const [deadline, imported] = [deadlineOf(step)!, momentOf("recorded", record.recorded)];
    const isOverdue = deadline <= imported;
    const late = secondsIn(deadlineOf(record)! - (isOverdue ? imported : deadline));
    changes.lateSecondsMax = Math.max(changes.lateSecondsMax, late);
    if (isOverdue && late === 1) overdue = step;
  }
  if (overdue && !(await awaitExpiry(new Channel(send, overdue.book, ""), overdue.key))) {
    throw new UserError(
      "the cluster has not yet ended the holds that were overdue; repeat the command with --resume.",
    );
  }
  return changes;
}

async function verifyBalances(send: SendRequest, books: CheckedBooks): Promise<void> {
  for (const [book, totals] of books.totals) {
    const channel = new Channel(send, book, "");
    await channel.readChart();
    const name = await totals.differenceIn(channel);
    if (name === null) continue;
    throw new UserError(
      `after the import, ${oneLine(name)} of book ${book} has other balances than in the files; import into a new cluster that nothing else writes to.`,
    );
  }
}

/** @throws {UserError | RequestError} */
export async function writeBooks(
  send: SendRequest,
  books: CheckedBooks,
  bar?: ProgressBar,
): Promise<BookChanges> {
  const writer = new Writer(send, (faults) => {
    const [{ line }, reason] = [...faults][0]!;
    return errorAt(
      { path: books.path, unit: "line" },
      line,
      null,
      `this record was refused (${reason}), so the import is incomplete; remove the cause, and import into a new cluster.`,
    );
  });
  const pass = (what: string) =>
    withRecords(send, stepsOf(books), books.entries, new Meter(bar, what));
  for await (const [step, record] of pass("entries"))
    if (record === undefined) await writer.add(step);
  await writer.flush();
  const changes = await verifyRecords(send, pass("verifying"));
  await verifyBalances(send, books);
  return changes;
}
