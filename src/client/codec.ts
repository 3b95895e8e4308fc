/**
 * Converts record objects to and from the layouts of `protocol/records.ts`. Writers set every byte of an event, so the
 * memory need not be zeroed. Positions are in words and are multiples of 4.
 */
import {
  accountBalanceRecord,
  accountFilterRecord,
  accountRecord,
  changeEventRecord,
  changeEventsFilterRecord,
  createResultRecord,
  queryFilterRecord,
  transferRecord,
} from "../protocol/records.ts";
import { type Memory, put32, put64, put128, putPair, read128 } from "./fields.ts";
import type {
  Account,
  AccountBalance,
  AccountFilter,
  ChangeEvent,
  ChangeEventsFilter,
  QueryFilter,
  Transfer,
} from "./records.ts";

const a = accountRecord.word;
const t = transferRecord.word;
const b = accountBalanceRecord.word;
const af = accountFilterRecord.word;
const qf = queryFilterRecord.word;
const cf = changeEventsFilterRecord.word;
const c = changeEventRecord.word;

/** Each writer writes a whole record. It returns false if a value does not fit, and may leave a partial record then. */

export function writeAccount({ wide, words }: Memory, at: number, account: Account): boolean {
  const half = at >>> 1;
  return (
    put128(wide, half + a.id / 2, account.id) &&
    put128(wide, half + a.debitsPending / 2, account.debits_pending) &&
    put128(wide, half + a.debitsPosted / 2, account.debits_posted) &&
    put128(wide, half + a.creditsPending / 2, account.credits_pending) &&
    put128(wide, half + a.creditsPosted / 2, account.credits_posted) &&
    put128(wide, half + a.userData128 / 2, account.user_data_128) &&
    put64(wide, half + a.userData64 / 2, account.user_data_64) &&
    put32(words, at + a.userData32, account.user_data_32) &&
    put32(words, at + a.reserved, account.reserved) &&
    put32(words, at + a.ledger, account.ledger) &&
    putPair(words, at + a.code, account.code, account.flags) &&
    put64(wide, half + a.timestamp / 2, account.timestamp)
  );
}

export function writeTransfer({ wide, words }: Memory, at: number, transfer: Transfer): boolean {
  const half = at >>> 1;
  return (
    put128(wide, half + t.id / 2, transfer.id) &&
    put128(wide, half + t.debitAccountId / 2, transfer.debit_account_id) &&
    put128(wide, half + t.creditAccountId / 2, transfer.credit_account_id) &&
    put128(wide, half + t.amount / 2, transfer.amount) &&
    put128(wide, half + t.pendingId / 2, transfer.pending_id) &&
    put128(wide, half + t.userData128 / 2, transfer.user_data_128) &&
    put64(wide, half + t.userData64 / 2, transfer.user_data_64) &&
    put32(words, at + t.userData32, transfer.user_data_32) &&
    put32(words, at + t.timeout, transfer.timeout) &&
    put32(words, at + t.ledger, transfer.ledger) &&
    putPair(words, at + t.code, transfer.code, transfer.flags) &&
    put64(wide, half + t.timestamp / 2, transfer.timestamp)
  );
}

export function writeId({ wide }: Memory, at: number, id: bigint): boolean {
  return put128(wide, at >>> 1, id);
}

export function writeAccountFilter(memory: Memory, at: number, filter: AccountFilter): boolean {
  const { wide, words } = memory;
  const half = at >>> 1;
  words.fill(0, at, at + accountFilterRecord.size / 4);
  return (
    put128(wide, half + af.accountId / 2, filter.account_id) &&
    put128(wide, half + af.userData128 / 2, filter.user_data_128) &&
    put64(wide, half + af.userData64 / 2, filter.user_data_64) &&
    put32(words, at + af.userData32, filter.user_data_32) &&
    putPair(words, at + af.code, filter.code, 0) &&
    put64(wide, half + af.timestampMin / 2, filter.timestamp_min) &&
    put64(wide, half + af.timestampMax / 2, filter.timestamp_max) &&
    put32(words, at + af.limit, filter.limit) &&
    put32(words, at + af.flags, filter.flags)
  );
}

export function writeQueryFilter(memory: Memory, at: number, filter: QueryFilter): boolean {
  const { wide, words } = memory;
  const half = at >>> 1;
  words.fill(0, at, at + queryFilterRecord.size / 4);
  return (
    put128(wide, half + qf.userData128 / 2, filter.user_data_128) &&
    put64(wide, half + qf.userData64 / 2, filter.user_data_64) &&
    put32(words, at + qf.userData32, filter.user_data_32) &&
    put32(words, at + qf.ledger, filter.ledger) &&
    putPair(words, at + qf.code, filter.code, 0) &&
    put64(wide, half + qf.timestampMin / 2, filter.timestamp_min) &&
    put64(wide, half + qf.timestampMax / 2, filter.timestamp_max) &&
    put32(words, at + qf.limit, filter.limit) &&
    put32(words, at + qf.flags, filter.flags)
  );
}

export function writeChangeEventsFilter(
  { wide, words }: Memory,
  at: number,
  filter: ChangeEventsFilter,
): boolean {
  const half = at >>> 1;
  words.fill(0, at, at + changeEventsFilterRecord.size / 4);
  return (
    put64(wide, half + cf.timestampMin / 2, filter.timestamp_min) &&
    put64(wide, half + cf.timestampMax / 2, filter.timestamp_max) &&
    put32(words, at + cf.limit, filter.limit)
  );
}

export function readAccount({ wide, words }: Memory, at: number): Account {
  const half = at >>> 1;
  const codeAndFlags = words[at + a.code]!;
  return {
    id: read128(wide, half + a.id / 2),
    debits_pending: read128(wide, half + a.debitsPending / 2),
    debits_posted: read128(wide, half + a.debitsPosted / 2),
    credits_pending: read128(wide, half + a.creditsPending / 2),
    credits_posted: read128(wide, half + a.creditsPosted / 2),
    user_data_128: read128(wide, half + a.userData128 / 2),
    user_data_64: wide[half + a.userData64 / 2]!,
    user_data_32: words[at + a.userData32]!,
    reserved: words[at + a.reserved]!,
    ledger: words[at + a.ledger]!,
    code: codeAndFlags & 0xffff,
    flags: codeAndFlags >>> 16,
    timestamp: wide[half + a.timestamp / 2]!,
  };
}

export function readTransfer({ wide, words }: Memory, at: number): Transfer {
  const half = at >>> 1;
  const codeAndFlags = words[at + t.code]!;
  return {
    id: read128(wide, half + t.id / 2),
    debit_account_id: read128(wide, half + t.debitAccountId / 2),
    credit_account_id: read128(wide, half + t.creditAccountId / 2),
    amount: read128(wide, half + t.amount / 2),
    pending_id: read128(wide, half + t.pendingId / 2),
    user_data_128: read128(wide, half + t.userData128 / 2),
    user_data_64: wide[half + t.userData64 / 2]!,
    user_data_32: words[at + t.userData32]!,
    timeout: words[at + t.timeout]!,
    ledger: words[at + t.ledger]!,
    code: codeAndFlags & 0xffff,
    flags: codeAndFlags >>> 16,
    timestamp: wide[half + t.timestamp / 2]!,
  };
}

export function readBalance({ wide }: Memory, at: number): AccountBalance {
  const half = at >>> 1;
  return {
    debits_pending: read128(wide, half + b.debitsPending / 2),
    debits_posted: read128(wide, half + b.debitsPosted / 2),
    credits_pending: read128(wide, half + b.creditsPending / 2),
    credits_posted: read128(wide, half + b.creditsPosted / 2),
    timestamp: wide[half + b.timestamp / 2]!,
  };
}

export function readChangeEvent({ wide, words }: Memory, at: number): ChangeEvent {
  const half = at >>> 1;
  const debitBalances = half + c.debitAccountBalances / 2;
  const creditBalances = half + c.creditAccountBalances / 2;
  const codeAndFlags = words[at + c.transferCode]!;
  const debitCodeAndFlags = words[at + c.debitAccountCode]!;
  const creditCodeAndFlags = words[at + c.creditAccountCode]!;
  return {
    timestamp: wide[half + c.timestamp / 2]!,
    type: words[at + c.type]! & 0xff,
    ledger: words[at + c.ledger]!,
    transfer_id: read128(wide, half + c.transferId / 2),
    transfer_amount: read128(wide, half + c.transferAmount / 2),
    transfer_pending_id: read128(wide, half + c.transferPendingId / 2),
    transfer_user_data_128: read128(wide, half + c.transferUserData128 / 2),
    transfer_user_data_64: wide[half + c.transferUserData64 / 2]!,
    transfer_user_data_32: words[at + c.transferUserData32]!,
    transfer_timeout: words[at + c.transferTimeout]!,
    transfer_code: codeAndFlags & 0xffff,
    transfer_flags: codeAndFlags >>> 16,
    transfer_timestamp: wide[half + c.transferTimestamp / 2]!,
    debit_account_id: read128(wide, half + c.debitAccountId / 2),
    debit_account_debits_pending: read128(wide, debitBalances),
    debit_account_debits_posted: read128(wide, debitBalances + 2),
    debit_account_credits_pending: read128(wide, debitBalances + 4),
    debit_account_credits_posted: read128(wide, debitBalances + 6),
    debit_account_user_data_128: read128(wide, half + c.debitAccountUserData128 / 2),
    debit_account_user_data_64: wide[half + c.debitAccountUserData64 / 2]!,
    debit_account_user_data_32: words[at + c.debitAccountUserData32]!,
    debit_account_code: debitCodeAndFlags & 0xffff,
    debit_account_flags: debitCodeAndFlags >>> 16,
    debit_account_timestamp: wide[half + c.debitAccountTimestamp / 2]!,
    credit_account_id: read128(wide, half + c.creditAccountId / 2),
    credit_account_debits_pending: read128(wide, creditBalances),
    credit_account_debits_posted: read128(wide, creditBalances + 2),
    credit_account_credits_pending: read128(wide, creditBalances + 4),
    credit_account_credits_posted: read128(wide, creditBalances + 6),
    credit_account_user_data_128: read128(wide, half + c.creditAccountUserData128 / 2),
    credit_account_user_data_64: wide[half + c.creditAccountUserData64 / 2]!,
    credit_account_user_data_32: words[at + c.creditAccountUserData32]!,
    credit_account_code: creditCodeAndFlags & 0xffff,
    credit_account_flags: creditCodeAndFlags >>> 16,
    credit_account_timestamp: wide[half + c.creditAccountTimestamp / 2]!,
  };
}

export function readCreateResult<Status extends number>(
  { wide, words }: Memory,
  at: number,
): { timestamp: bigint; status: Status } {
  return {
    timestamp: wide[at >>> 1]!,
    status: words[at + createResultRecord.word.status]! as Status,
  };
}
