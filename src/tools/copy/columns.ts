/**
 * The rows of export files: their columns, and the text of each value. Every format has the same columns in the same
 * order, followed by the column of summary.ts. docs/operating/export.md describes them for users.
 */

import { AccountFlags, ChangeEventType, TransferFlags } from "../../client/records.ts";
import { putAscii, putDecimal } from "../../formats/digits.ts";
import { accountRecord, transferRecord } from "../../protocol/records.ts";
import { isClosed } from "./history/balances.ts";

/** Writes a cell of the row at words[at…] as ASCII, and returns its end. */
export type PutCell = (out: Uint8Array, to: number, words: Uint32Array, at: number) => number;

export type Column = { readonly name: string } & (
  | {
      /** It may not fit any numeric type of a reader, so it is always decimal text. */
      readonly kind: "wide";
      readonly put: PutCell;
    }
  | { readonly kind: "u64" | "time"; readonly word: number }
  | { readonly kind: "u32"; get(words: Uint32Array, at: number): number }
  | { readonly kind: "text"; get(words: Uint32Array, at: number): string }
);

/** Beside a time in microseconds: its last three digits, so that the file stays exact. */
export const extraNsColumn = "extra_ns";

/** The most characters of any value: all flags, or a summary. */
export const cellSizeMax = 256;

const account = accountRecord.word;
const transfer = transferRecord.word;

/** Returns a function that writes flags as `linked|pending`. Bits without a name appear as one number. */
function flagWriter(names: Readonly<Record<number, string>>): (flags: number) => string {
  const texts = new Map<number, string>([[0, "none"]]);
  return (flags) => {
    let text = texts.get(flags);
    if (text === undefined) {
      const bits = Array.from({ length: 16 }, (_, bit) => flags & (1 << bit)).filter(Boolean);
      text = bits.map((bit) => names[bit] ?? String(bit)).join("|");
      texts.set(flags, text);
    }
    return text;
  };
}

const transferFlagsText = flagWriter(TransferFlags);
const accountFlagsText = flagWriter(AccountFlags);

/** Flags are the upper half of the word with the code. */
const transferFlagsOf = (words: Uint32Array, at: number): number =>
  words[at + transfer.code]! >>> 16;
const accountFlagsOf = (words: Uint32Array, at: number): number => words[at + account.code]! >>> 16;

function wide(name: string, word: number): Column {
  return {
    name,
    kind: "wide",
    put: (out, to, words, at) => putDecimal(out, to, words, at + word, 4),
  };
}

function u32(name: string, word: number): Column {
  return { name, kind: "u32", get: (words, at) => words[at + word]! };
}

const ledgerAndCode = (record: typeof account | typeof transfer): Column[] => [
  u32("ledger", record.ledger),
  { name: "code", kind: "u32", get: (words, at) => words[at + record.code]! & 0xffff },
];

const userData = (record: typeof account | typeof transfer): Column[] => [
  wide("user_data_128", record.userData128),
  { name: "user_data_64", kind: "u64", word: record.userData64 },
  u32("user_data_32", record.userData32),
];

const balances = [
  wide("debits_pending", account.debitsPending),
  wide("debits_posted", account.debitsPosted),
  wide("credits_pending", account.creditsPending),
  wide("credits_posted", account.creditsPosted),
];

/** The type of a transfer with these flags. */
export function typeOfFlags(flags: number): ChangeEventType {
  if (flags & TransferFlags.void_pending_transfer) return ChangeEventType.two_phase_voided;
  if (flags & TransferFlags.post_pending_transfer) return ChangeEventType.two_phase_posted;
  if (flags & TransferFlags.pending) return ChangeEventType.two_phase_pending;
  return ChangeEventType.single_phase;
}

/** An expiry is a row with the id 0, which names its hold in `pending_id`. */
function typeText(words: Uint32Array, at: number): string {
  const expired = (words[at]! | words[at + 1]! | words[at + 2]! | words[at + 3]!) === 0;
  return expired ? "two_phase_expired" : ChangeEventType[typeOfFlags(transferFlagsOf(words, at))];
}

export const transferColumns: readonly Column[] = [
  { name: "timestamp", kind: "time", word: transfer.timestamp },
  { name: "type", kind: "text", get: typeText },
  wide("id", transfer.id),
  wide("debit_account_id", transfer.debitAccountId),
  wide("credit_account_id", transfer.creditAccountId),
  wide("amount", transfer.amount),
  wide("pending_id", transfer.pendingId),
  ...ledgerAndCode(transfer),
  {
    name: "flags",
    kind: "text",
    get: (words, at) => transferFlagsText(transferFlagsOf(words, at)),
  },
  u32("timeout", transfer.timeout),
  ...userData(transfer),
];

export const accountColumns: readonly Column[] = [
  { name: "timestamp", kind: "time", word: account.timestamp },
  wide("id", account.id),
  ...ledgerAndCode(account),
  { name: "flags", kind: "text", get: (words, at) => accountFlagsText(accountFlagsOf(words, at)) },
  ...balances,
  ...userData(account),
];

const difference = new Uint32Array(4);

/** Sets `difference` to the u128 at `a` minus that at `b`. Returns whether that is negative, and has wrapped. */
function subtract(words: Uint32Array, a: number, b: number): boolean {
  let borrow = 0;
  for (let index = 0; index < 4; index += 1) {
    const value = words[a + index]! - words[b + index]! - borrow;
    difference[index] = value;
    borrow = value < 0 ? 1 : 0;
  }
  return borrow === 1;
}

const putBalance: PutCell = (out, to, words, at) => {
  const credits = at + account.creditsPosted;
  const debits = at + account.debitsPosted;
  if (!subtract(words, credits, debits)) return putDecimal(out, to, difference, 0, 4);
  subtract(words, debits, credits);
  return putDecimal(out, putAscii(out, to, "-"), difference, 0, 4);
};

/** For accounts whose timestamp was replaced with the snapshot's. */
export const balanceColumns: readonly Column[] = [
  { name: "as_of", kind: "time", word: account.timestamp },
  wide("account_id", account.id),
  ...ledgerAndCode(account),
  {
    name: "status",
    kind: "text",
    get: (words, at) => (isClosed(accountFlagsOf(words, at)) ? "closed" : "open"),
  },
  ...balances,
  { name: "balance", kind: "wide", put: putBalance },
];
