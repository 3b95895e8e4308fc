/**
 * The rows of export files: their columns, and the text of each value. Every format has the same columns in the same
 * order, followed by the column of summary.ts. docs/operating/export.md describes them for users.
 */
import {
  type Account,
  AccountFlags,
  ChangeEventType,
  type Transfer,
  TransferFlags,
} from "../../client/records.ts";
import { formatTimestamp } from "../repl/timestamps.ts";

/** A transfer, or the expiry of one. An expiry has the id 0 and names its transfer in `pending_id`. */
export type TransferRow = Transfer & { type: ChangeEventType };

/** `wide` integers may not fit any numeric type of a reader, so they are written as decimal text. */
export type Column<Row> = { readonly name: string } & (
  | { readonly kind: "wide" | "u64" | "time"; get(row: Row): bigint }
  | { readonly kind: "u32"; get(row: Row): number }
  | { readonly kind: "text"; get(row: Row): string }
);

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

const userData: readonly Column<Account | Transfer>[] = [
  { name: "user_data_128", kind: "wide", get: (row) => row.user_data_128 },
  { name: "user_data_64", kind: "u64", get: (row) => row.user_data_64 },
  { name: "user_data_32", kind: "u32", get: (row) => row.user_data_32 },
];

const ledgerAndCode: readonly Column<Account | Transfer>[] = [
  { name: "ledger", kind: "u32", get: (row) => row.ledger },
  { name: "code", kind: "u32", get: (row) => row.code },
];

export const balanceNames = [
  "debits_pending",
  "debits_posted",
  "credits_pending",
  "credits_posted",
] as const;

export type Balances = Record<(typeof balanceNames)[number], bigint>;

const balances = balanceNames.map(
  (name): Column<Account> => ({ name, kind: "wide", get: (row) => row[name] }),
);

export const transferColumns: readonly Column<TransferRow>[] = [
  { name: "timestamp", kind: "time", get: (row) => row.timestamp },
  { name: "type", kind: "text", get: (row) => ChangeEventType[row.type] },
  { name: "id", kind: "wide", get: (row) => row.id },
  { name: "debit_account_id", kind: "wide", get: (row) => row.debit_account_id },
  { name: "credit_account_id", kind: "wide", get: (row) => row.credit_account_id },
  { name: "amount", kind: "wide", get: (row) => row.amount },
  { name: "pending_id", kind: "wide", get: (row) => row.pending_id },
  ...ledgerAndCode,
  { name: "flags", kind: "text", get: (row) => transferFlagsText(row.flags) },
  { name: "timeout", kind: "u32", get: (row) => row.timeout },
  ...userData,
];

export const accountColumns: readonly Column<Account>[] = [
  { name: "timestamp", kind: "time", get: (row) => row.timestamp },
  { name: "id", kind: "wide", get: (row) => row.id },
  ...ledgerAndCode,
  { name: "flags", kind: "text", get: (row) => accountFlagsText(row.flags) },
  ...balances,
  ...userData,
];

/** @param until - The snapshot's timestamp. */
export function balanceColumns(until: bigint): readonly Column<Account>[] {
  return [
    { name: "as_of", kind: "time", get: () => until },
    { name: "account_id", kind: "wide", get: (row) => row.id },
    ...ledgerAndCode,
    { name: "status", kind: "text", get: (row) => (isClosed(row.flags) ? "closed" : "open") },
    ...balances,
    { name: "balance", kind: "wide", get: (row) => row.credits_posted - row.debits_posted },
  ];
}

export function isClosed(accountFlags: number): boolean {
  return (accountFlags & AccountFlags.closed) !== 0;
}

/** Much faster than `String` for 0, which most optional fields are. */
export function decimal(value: bigint): string {
  return value === 0n ? "0" : value.toString();
}

/** Returns `formatTimestamp` for ascending timestamps: it computes the date once per second, not once per row. */
export function timeWriter(): (ns: bigint) => string {
  let seconds = "";
  let prefix = "";
  return (ns) => {
    const digits = ns.toString().padStart(10, "0");
    if (digits.length !== seconds.length + 9 || !digits.startsWith(seconds)) {
      seconds = digits.slice(0, -9);
      prefix = formatTimestamp(ns).slice(0, -10);
    }
    return `${prefix}${digits.slice(-9)}Z`;
  };
}
