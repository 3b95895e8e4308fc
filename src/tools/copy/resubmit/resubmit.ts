/**
 * Submits a list of transfers again, such as those that a restore has left out. They keep their ids and amounts.
 *
 * Nothing is submitted unless a rehearsal books every row. A row counts only once it has been read back, so the ledger
 * is the only record of progress, and a second run does what the first has left. A hold that the list shows as expired
 * is voided at that place, so that later rows find the funds that they had.
 */
import type { ExtendedClient } from "../../../client/client.ts";
import { CreateTransferStatus as Status } from "../../../client/records.ts";
import { UserError } from "../../../core/user-error.ts";
import type { TransferRow } from "../import/records.ts";
import { isExpiry } from "../import/row-transfer.ts";
import { type List, submissionOf } from "./list.ts";
import { isReleased, type OnFault, Rehearsal, unbooked } from "./rehearsal.ts";

export const undoAdvice =
  "undo the mistake with 'pacioli restore --without=IDS_FILE' instead, which replays the backup at its original times.";

/**
 * Resolves with the number of transfers, all of which are in the ledger as the list has them.
 * @param report - Gets a line for each row that is not.
 * @throws {UserError | RequestError}
 */
export async function resubmit(
  client: ExtendedClient,
  list: List,
  report: (line: string) => void,
): Promise<number> {
  let hasFailed = false;
  const onFault: OnFault = (row, status) => {
    hasFailed = true;
    report(`${isExpiry(row) ? `expiry of ${row.pending_id}` : `transfer ${row.id}`}: ${status}`);
  };
  const rehearsal = new Rehearsal(client, onFault);
  await list.eachBatch("checking", (rows) => rehearsal.add(rows));
  const missing = [...rehearsal.missingAccounts.values()];
  if (missing.length > 0)
    throw new UserError(
      `nothing was submitted; first create these accounts: ${missing.join(", ")}.`,
    );
  if (hasFailed)
    throw new UserError(
      `nothing was submitted, because these rows cannot be booked as they were; ${undoAdvice}`,
    );

  let count = 0;
  await list.eachBatch("booking", async (batch) => {
    const rows = batch.filter((row) => !isExpiry(row) || rehearsal.toVoid.get(row.pending_id));
    await book(client, await unbooked(client, rows, onFault), onFault);
    if (hasFailed) {
      throw new UserError(
        `the list is only partly booked, because another client wrote or a hold expired meanwhile; ${undoAdvice}`,
      );
    }
    count += rows.filter((row) => !isExpiry(row)).length;
  });
  return count;
}

async function book(
  client: ExtendedClient,
  rows: readonly TransferRow[],
  onFault: OnFault,
): Promise<void> {
  if (rows.length === 0) return;
  const results = await client.createTransfers(rows.map(submissionOf));
  // The status alone would not show that a balancing transfer has moved less.
  const lacking = new Set(await unbooked(client, rows, onFault));
  for (const [at, row] of rows.entries()) {
    const { status } = results[at]!;
    if (lacking.has(row) && !(isExpiry(row) && isReleased(status))) onFault(row, Status[status]);
  }
}
