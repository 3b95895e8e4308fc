/**
 * What the clients of a soak saw: each call with its start, end and result.
 *
 * Invariants:
 * - All times come from one monotonic clock, which no fault touches. A call takes effect between its two times.
 * - The last event of every write is its *witness*: it has an id that no other event has, and belongs to no chain. Its
 *   timestamp is therefore that of the write. Unless the write imports, the witness is always created.
 */
import type { ReferenceLedger } from "../reference/ledger.ts";
import type { Account, Transfer } from "../reference/records.ts";
import type { BookRead, BookWrite } from "./entries.ts";

/** Each method that writes, and the one that finds its witness. */
export const lookupOf = {
  createAccounts: "lookupAccounts",
  createTransfers: "lookupTransfers",
  postEntries: "lookupEntries",
} as const;

export const readMethods = [
  "lookupAccounts",
  "lookupTransfers",
  "getAccountTransfers",
  "getAccountBalances",
  "queryAccounts",
  "queryTransfers",
  "getChangeEvents",
] as const;
export type ReadMethod = (typeof readMethods)[number];

export type Write =
  | BookWrite
  | { readonly method: "createAccounts"; readonly argument: readonly Account[] }
  | { readonly method: "createTransfers"; readonly argument: readonly Transfer[] };
export type Read =
  | {
      [M in ReadMethod]: {
        readonly method: M;
        readonly argument: Parameters<ReferenceLedger[M]>[0];
      };
    }[ReadMethod]
  | BookRead;
export type Request = Write | Read;

/** A result or a record. */
export interface Row {
  readonly timestamp: bigint;
  readonly id?: bigint;
}

export type Call<Kind extends Request = Request> = Kind & {
  readonly client: string;
  readonly startMs: number;
  /** Infinite unless it was answered: a call that has failed may still execute. */
  endMs: number;
  /** "none": the client has promised that it never executes. */
  outcome: "answered" | "none" | "unknown";
  result: readonly Row[];
  error?: string;
};

export function isWrite<Given extends Request>(request: Given): request is Given & Write {
  return request.method in lookupOf;
}

export function witnessOf({ argument }: Write): bigint {
  return argument.at(-1)!.id;
}

export function toJson(value: unknown): string {
  return JSON.stringify(value, (_, field) => (typeof field === "bigint" ? `${field}` : field));
}
