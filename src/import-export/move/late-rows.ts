/**
 * Finds what the old cluster got after a move had finished. No pass can rule that out: an application may be forgotten.
 *
 * A move copies a prefix with its timestamps. So the search goes backwards, and ends at the first row that the new
 * cluster has with the same timestamp. A row that it has with another one was submitted there too. Nothing is written.
 */
import type { ExtendedClient } from "../../client/client.ts";
import {
  type Account,
  AccountFlags,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { UserError } from "../../core/user-error.ts";
import type { Noun } from "./compare.ts";

export interface LateRows {
  readonly count: number;
  /** The timestamp of the earliest. */
  readonly since: bigint;
}

const pageRows = 1000;

/** The rows that the target lacks. @throws {UserError} if it has one with other values. */
export async function lateRows(
  noun: Noun,
  source: ExtendedClient,
  target: ExtendedClient,
): Promise<LateRows> {
  const table = noun === "account" ? "Accounts" : "Transfers";
  const late = { count: 0, since: 0n };
  const filter = { limit: pageRows, flags: QueryFilterFlags.reversed, timestamp_max: 0n };
  do {
    const rows = await source[`query${table}`](filter);
    if (rows.length === 0) break;
    const found = await target[`lookup${table}`](rows.map(({ id }) => id));
    const copies = new Map(found.map((copy) => [copy.id, copy]));
    for (const row of rows) {
      const copy = copies.get(row.id);
      if (copy === undefined) {
        late.count += 1;
        late.since = row.timestamp;
      } else if (valuesOf(copy) !== valuesOf(row)) {
        throw new UserError(
          `both clusters have ${noun} ${row.id}, but with different values; compare them in 'pacioli repl'.`,
        );
      } else if (copy.timestamp === row.timestamp && !isImported(row)) return late;
    }
    filter.timestamp_max = rows.at(-1)!.timestamp - 1n;
  } while (filter.timestamp_max > 0n);
  return late;
}

/** Such a row keeps its timestamp wherever it is submitted, so it proves nothing about earlier ones. */
function isImported(row: Account | Transfer): boolean {
  return (row.flags & ("amount" in row ? TransferFlags : AccountFlags).imported) !== 0;
}

/** Without what changes later, or when a row is submitted again. */
function valuesOf(row: Account | Transfer): string {
  const common = [row.ledger, row.code, row.user_data_128, row.user_data_64, row.user_data_32];
  if (!("amount" in row)) {
    const { imported, linked, closed } = AccountFlags;
    return [...common, row.flags & ~(imported | linked | closed)].join();
  }
  const { debit_account_id, credit_account_id, amount, pending_id, timeout } = row;
  const flags = row.flags & ~(TransferFlags.imported | TransferFlags.linked);
  return [
    ...common,
    debit_account_id,
    credit_account_id,
    amount,
    pending_id,
    timeout,
    flags,
  ].join();
}
