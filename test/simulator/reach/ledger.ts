/**
 * Counts what the model answers, which is what replicas answer: statuses of the two create operations, what queries
 * find, and the edges that a mistake by one would move.
 */
import {
  branchSituations,
  bundleSituations,
  markSituations,
  refundSituations,
  sharedSituations,
} from "../../reference/books/books.ts";
import { lawSituations } from "../../reference/books/laws.ts";
import { deadlineOf, isExpiry } from "../../reference/copies.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import {
  type Account,
  AccountStatus,
  type CreateResult,
  created,
  type Transfer,
  TransferStatus,
  u128Max,
} from "../../reference/records.ts";
import { hit, situation } from "./hits.ts";

const statusesOf = (what: string, statuses: Readonly<Record<string, number>>) =>
  new Map(
    Object.entries(statuses).map(([name, status]) => [status, situation(`${what}: ${name}`)]),
  );
const accountStatuses = statusesOf("create_accounts", AccountStatus);
const transferStatuses = statusesOf("create_transfers", TransferStatus);

const edge = {
  expiresNow: situation("edge: settled at the very time of its expiry"),
  expiresNext: situation("edge: settled a nanosecond before its expiry"),
  full: situation("edge: a side of an account holds 2^128 − 1"),
  overfull: situation("edge: a sum would be 2^128 exactly"),
  spent: situation("edge: an account with a limit is at its limit"),
  overspent: situation("edge: a limit is missed by one"),
  accountTime: situation("edge: a transfer is imported at the time of an account"),
  transferTime: situation("edge: a transfer is imported at the time of another one"),
  accountAtTransfer: situation("edge: an account is imported at the time of a transfer"),
  accountAtAccount: situation("edge: an account is imported at the time of another one"),
  pulseTime: situation("edge: a pulse has the very time of an expiry"),
  latestTimeout: situation("edge: the latest expiry that time has room for"),
};

const pulses = {
  none: situation("pulse: releases nothing"),
  one: situation("pulse: releases one transfer"),
  several: situation("pulse: releases several"),
  across: situation("pulse: its expiries cross a multiple of 2^32 ns"),
  manyAcross: situation("pulse: five or more expiries cross a multiple of 2^32 ns"),
};

const copies = {
  account: situation("copy: an account"),
  transfer: situation("copy: a transfer"),
  expiry: situation("copy: an expiry"),
  overdue: situation("copy: a hold is settled that is overdue by the clock"),
  refused: situation("copy: a refusal stops its sub-batch"),
};

const ofBooks = new Map<string, number>(
  [
    ...markSituations,
    ...bundleSituations,
    ...sharedSituations,
    ...branchSituations,
    ...refundSituations,
    ...lawSituations,
  ].map((name) => [name, situation(`books: ${name}`)]),
);

const userData = (["user_data_128", "user_data_64", "user_data_32"] as const).map((field) => ({
  field,
  alone: situation(`batch: several transfers with no user data but ${field}`),
}));

/** More results than most limits. */
const many = 100;

const queries = (
  [
    "getAccountTransfers",
    "getAccountBalances",
    "queryAccounts",
    "queryTransfers",
    "getChangeEvents",
  ] as const
).map((name) => ({
  name,
  nothing: situation(`${name}: finds nothing`),
  some: situation(`${name}: finds all`),
  limited: situation(`${name}: finds as many as its limit`),
  large: situation(`${name}: finds more than ${many}`),
}));

function count(results: readonly (readonly CreateResult[])[], numbers: Map<number, number>): void {
  for (const batch of results) for (const { status } of batch) hit(numbers.get(status)!);
}

/** Listens in on a ledger: nothing that it does is changed. */
export function watchLedger(ledger: ReferenceLedger): void {
  const createAccounts = ledger.createAccounts.bind(ledger);
  ledger.createAccounts = (batches, timestamp) => {
    const results = createAccounts(batches, timestamp);
    count(results, accountStatuses);
    const regresses = AccountStatus.imported_event_timestamp_must_not_regress;
    for (const [index, batch] of batches.entries()) {
      for (const [position, event] of batch.entries()) {
        if (results[index]![position]!.status !== regresses) continue;
        if (ledger.transferTimestamps.has(event.timestamp)) hit(edge.accountAtTransfer);
        if (ledger.accountTimestamps.has(event.timestamp)) hit(edge.accountAtAccount);
      }
    }
    return results;
  };
  const createTransfers = ledger.createTransfers.bind(ledger);
  ledger.createTransfers = (batches, timestamp) => {
    const results = createTransfers(batches, timestamp);
    count(results, transferStatuses);
    const statuses = results.flat();
    countUserData(batches.flat().filter((_, index) => statuses[index]!.status === created));
    for (const [index, batch] of batches.entries()) {
      for (const [position, event] of batch.entries()) {
        countEdges(ledger, event, results[index]![position]!);
      }
    }
    return results;
  };
  watchCopies(ledger);
  const countOfBooks = ledger.books.count.bind(ledger.books);
  ledger.books.count = (what) => {
    countOfBooks(what);
    if (ofBooks.has(what)) hit(ofBooks.get(what)!);
  };
  const pulse = ledger.pulse.bind(ledger);
  ledger.pulse = (timestamp) => {
    if (ledger.expiries().includes(timestamp)) hit(edge.pulseTime);
    const expired = pulse(timestamp);
    hit(expired === 0 ? pulses.none : expired === 1 ? pulses.one : pulses.several);
    if (BigInt.asUintN(32, timestamp) < expired - 1) {
      hit(pulses.across);
      if (expired >= 5) hit(pulses.manyAcross);
    }
    return expired;
  };
  for (const { name, nothing, some, limited, large } of queries) {
    const query = ledger[name].bind(ledger) as (
      filter: { limit: number },
      max?: number,
    ) => object[];
    const counting = (filter: { limit: number }, max?: number): object[] => {
      const found = query(filter, max);
      if (found.length === 0) hit(nothing);
      else hit(found.length === filter.limit ? limited : some);
      if (found.length > many) hit(large);
      return found;
    };
    Object.assign(ledger, { [name]: counting });
  }
}

function watchCopies(ledger: ReferenceLedger): void {
  const accounts = ledger.copies.accounts.bind(ledger.copies);
  ledger.copies.accounts = (batches, timestamp) => {
    const results = accounts(batches, timestamp);
    for (const { status } of results.flat()) if (status === created) hit(copies.account);
    return results;
  };
  const transfers = ledger.copies.transfers.bind(ledger.copies);
  ledger.copies.transfers = (batches, timestamp) => {
    const results = transfers(batches, timestamp);
    const statuses = results.flat().map(({ status }) => status);
    if (statuses.includes(TransferStatus.linked_event_failed)) hit(copies.refused);
    for (const event of batches.flat().filter((_, index) => statuses[index] === created)) {
      hit(isExpiry(event) ? copies.expiry : copies.transfer);
      const hold = isExpiry(event) ? undefined : ledger.transfers.get(event.pending_id);
      if (hold?.timeout && deadlineOf(hold) < timestamp) hit(copies.overdue);
    }
    return results;
  };
}

function countUserData(transfers: readonly Transfer[]): void {
  const used = userData.filter(({ field }) => transfers.some((transfer) => transfer[field] > 0));
  if (transfers.length > 1 && used.length === 1) hit(used[0]!.alone);
}

/** With the accounts as they are at the end of the request: what is counted is the least that there was. */
function countEdges(ledger: ReferenceLedger, event: Transfer, result: CreateResult): void {
  const { status, timestamp } = result;
  const p = ledger.transfers.get(event.pending_id);
  const settles = (event.flags & 12) !== 0;
  if (settles && p !== undefined && p.timeout > 0) {
    const expiresAt = p.timestamp + BigInt(p.timeout) * 1_000_000_000n;
    const isExpired = status === TransferStatus.pending_transfer_expired;
    if (isExpired && expiresAt === timestamp) hit(edge.expiresNow);
    if (status === created && expiresAt === timestamp + 1n) hit(edge.expiresNext);
  }
  const debit = ledger.accounts.get(event.debit_account_id);
  const credit = ledger.accounts.get(event.credit_account_id);
  if (debit === undefined || credit === undefined) return;
  const debits = debit.debits_pending + debit.debits_posted;
  const credits = credit.credits_pending + credit.credits_posted;
  if (status === created) {
    if (debits === u128Max || credits === u128Max) hit(edge.full);
    if (atLimit(debit, credit, debits, credits, 0n)) hit(edge.spent);
    const expiresAt = timestamp + BigInt(event.timeout) * 1_000_000_000n;
    if (expiresAt + 1_000_000_000n >= 1n << 63n) hit(edge.latestTimeout);
  }
  const overflows = status >= TransferStatus.overflows_debits_pending;
  if (overflows && status <= TransferStatus.overflows_credits) {
    const sums = [
      debit.debits_pending,
      credit.credits_pending,
      debit.debits_posted,
      credit.credits_posted,
      debits,
      credits,
    ];
    if (sums.some((sum) => sum + event.amount === u128Max + 1n)) hit(edge.overfull);
  }
  const exceeds =
    status === TransferStatus.exceeds_credits || status === TransferStatus.exceeds_debits;
  if (exceeds && atLimit(debit, credit, debits, credits, event.amount - 1n)) hit(edge.overspent);
  if (status === TransferStatus.imported_event_timestamp_must_not_regress) {
    if (ledger.accountTimestamps.has(event.timestamp)) hit(edge.accountTime);
    if (ledger.transferTimestamps.has(event.timestamp)) hit(edge.transferTime);
  }
}

function atLimit(
  debit: Account,
  credit: Account,
  debits: bigint,
  credits: bigint,
  amount: bigint,
): boolean {
  const limited = (debit.flags & 2) !== 0 && debits + amount === debit.credits_posted;
  return limited || ((credit.flags & 4) !== 0 && credits + amount === credit.debits_posted);
}
