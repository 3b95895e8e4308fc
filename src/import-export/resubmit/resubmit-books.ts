/**
 * Writes the records that a restore has left out, as the steps of an import (import/book-steps.ts). The user may have deleted some.
 *
 * It is safe to repeat. An entry has its key. A chart, lock or settings are skipped if the book has got the same since
 * the restore, and refused if it has got others: an old record must not unfreeze an account or reopen a period.
 * The same record may come from an earlier run or from an operator, so no later line may lift its freeze or lock either.
 */
import { isDeepStrictEqual } from "node:util";
import type { Zone } from "../../books/calendar.ts";
import { Channel } from "../../books/channel.ts";
import type { SendRequest } from "../../client/raw-requests.ts";
import { UserError } from "../../core/user-error.ts";
import { recordsOf, type Written } from "../export/export-books.ts";
import { oneLine } from "../export/text-forms.ts";
import { type CheckedBooks, type Step, stepsOf } from "../import/book-steps.ts";
import { Writer } from "../import/write-books.ts";

/** What a record replaces, and with what. Null for an entry or an expiry. */
function changeOf(book: string, record: Written): { subject: string; value: unknown } | null {
  const subject = `the ${record.type} of book ${book}`;
  if (record.type === "settings")
    return { subject: `${subject} for ${record.account}`, value: record.settings };
  if (record.type === "lock") return { subject, value: record.through };
  return record.type === "chart" ? { subject, value: record.chart } : null;
}

function lifts(later: Written, earlier: Written | undefined): boolean {
  if (later.type === "lock" && earlier?.type === "lock") return later.through < earlier.through;
  if (later.type !== "settings" || earlier?.type !== "settings") return false;
  return earlier.settings.frozen === true && later.settings.frozen !== true;
}

/** The zone of each book, and by subject the changes since the restore. */
async function readPresent(send: SendRequest, { names, since }: CheckedBooks) {
  const zones = new Map<string, Zone>();
  const changes = new Map<string, unknown[]>();
  for (const book of names) {
    const channel = new Channel(send, book, "");
    if ((await channel.findChart()) === null) continue;
    zones.set(book, channel.chart!.zone);
    for await (const record of recordsOf(channel, since)) {
      const change = changeOf(book, record);
      if (change === null) continue;
      if (!changes.has(change.subject)) changes.set(change.subject, []);
      changes.get(change.subject)!.push(change.value);
    }
  }
  return { zones, changes };
}

/**
 * Stops after the first batch with a refusal, so that no later lock keeps a corrected entry out.
 * @throws {UserError | RequestError}
 */
export async function resubmitBooks(
  send: SendRequest,
  books: CheckedBooks,
  report: (text: string) => void,
): Promise<void> {
  const stop = (faults: ReadonlyMap<Step, string>): UserError => {
    for (const [{ line }, reason] of faults)
      report(oneLine(`'${books.path}', line ${line}: ${reason}`));
    return new UserError(
      "only a part of the file is in the books; remove the causes or delete those lines, and repeat the command.",
    );
  };
  const { zones, changes } = await readPresent(send, books);
  const writer = new Writer(send, stop);
  const lastSkipped = new Map<string, Step>();
  for await (const step of stepsOf(books, zones)) {
    const change = changeOf(step.book, step);
    const present = (change && changes.get(change.subject)) ?? [];
    if (
      change === null ||
      (present.length === 0 && !lifts(step, lastSkipped.get(change.subject)))
    ) {
      await writer.add(step);
      continue;
    }
    const fault =
      present.length > 0
        ? `${change.subject} changed after the restore`
        : `${change.subject}: this would lift a freeze or lock from after the restore; if that is right, make this change yourself`;
    const at = present.findIndex((value) => isDeepStrictEqual(value, change.value));
    present.splice(0, at + 1);
    lastSkipped.set(change.subject, step);
    if (at >= 0) continue;
    await writer.flush();
    throw stop(new Map([[step, fault]]));
  }
  await writer.flush();
}
