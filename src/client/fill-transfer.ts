/**
 * The fast path that fills in omitted fields of valid transfers. It costs a fifth of `complete` (short-records.ts)
 * because it reads each field by name, as codec.ts does. It leaves every other case to `complete`.
 */
import { type Transfer, TransferFlags } from "./records.ts";
import { transferFields } from "./schema.ts";
import { defaultsFor, schemaOf } from "./short-records.ts";

const { post_pending_transfer, void_pending_transfer } = TransferFlags;
const settles = post_pending_transfer | void_pending_transfer;

const schema = schemaOf<Transfer>("transfer", transferFields);
/** Required fields are undefined here, so that the record cannot be written without them. */
const moving = defaultsFor(schema, 0);
const posting = defaultsFor(schema, post_pending_transfer);
const voiding = defaultsFor(schema, void_pending_transfer);

const count = (value: unknown): number => (value === undefined ? 0 : 1);

/** @returns Null if the record may have unknown field names or undefined fields. */
export function fillTransfer(given: Partial<Transfer>): Transfer | null {
  // The loop below may not count a class's fields, which could hide an unknown field name.
  if (Object.getPrototypeOf(given) !== Object.prototype) return null;
  const { id, debit_account_id, credit_account_id, amount, pending_id } = given;
  const { user_data_128, user_data_64, user_data_32 } = given;
  const { timeout, ledger, code, flags, timestamp } = given;
  let names = 0;
  for (const _ in given) names += 1;
  const fields =
    count(id) +
    count(debit_account_id) +
    count(credit_account_id) +
    count(amount) +
    count(pending_id) +
    count(user_data_128) +
    count(user_data_64) +
    count(user_data_32) +
    count(timeout) +
    count(ledger) +
    count(code) +
    count(flags) +
    count(timestamp);
  if (names !== fields) return null;
  // Testing the bits of a bigint would throw an error that names no field.
  if (flags !== undefined && typeof flags !== "number") return null;
  const rest = restFor(flags);
  return {
    id: id === undefined ? rest.id : id,
    debit_account_id: debit_account_id === undefined ? rest.debit_account_id : debit_account_id,
    credit_account_id: credit_account_id === undefined ? rest.credit_account_id : credit_account_id,
    amount: amount === undefined ? rest.amount : amount,
    pending_id: pending_id === undefined ? rest.pending_id : pending_id,
    user_data_128: user_data_128 === undefined ? rest.user_data_128 : user_data_128,
    user_data_64: user_data_64 === undefined ? rest.user_data_64 : user_data_64,
    user_data_32: user_data_32 === undefined ? rest.user_data_32 : user_data_32,
    timeout: timeout === undefined ? rest.timeout : timeout,
    ledger: ledger === undefined ? rest.ledger : ledger,
    code: code === undefined ? rest.code : code,
    flags: flags === undefined ? rest.flags : flags,
    timestamp: timestamp === undefined ? rest.timestamp : timestamp,
  };
}

function restFor(flags = 0): Transfer {
  if ((flags & settles) === 0) return moving;
  return (flags & settles) === void_pending_transfer ? voiding : posting;
}
