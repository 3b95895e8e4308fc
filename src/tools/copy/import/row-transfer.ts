/** The transfer that books a row. Nobody can submit an expiry, so a void takes its place. */
import { createHash } from "node:crypto";
import { ChangeEventType, type Transfer, TransferFlags } from "../../../client/records.ts";
import type { TransferRow } from "./records.ts";

export const isExpiry = (row: TransferRow): boolean =>
  row.type === ChangeEventType.two_phase_expired;

export const idOf = (row: TransferRow): bigint =>
  isExpiry(row) ? voidIdOf(row.pending_id) : row.id;

export function transferOf(row: TransferRow): Transfer {
  return {
    id: idOf(row),
    debit_account_id: row.debit_account_id,
    credit_account_id: row.credit_account_id,
    amount: row.amount,
    pending_id: row.pending_id,
    user_data_128: row.user_data_128,
    user_data_64: row.user_data_64,
    user_data_32: row.user_data_32,
    timeout: row.timeout,
    ledger: row.ledger,
    code: row.code,
    flags: row.flags | (isExpiry(row) ? TransferFlags.void_pending_transfer : 0),
    timestamp: row.timestamp,
  };
}

/** A hash, because any simpler rule could produce an id that the application uses. It must be the same on `--resume`. */
export function voidIdOf(pendingId: bigint): bigint {
  const digest = createHash("sha256").update(`expiry of ${pendingId}`).digest("hex");
  return BigInt(`0x${digest.slice(0, 32)}`);
}
