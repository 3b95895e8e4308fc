/**
 * Verifies that each account's four balances are the sums of its transfers. The accounts of books are plain ones too.
 *
 * A pending transfer counts as pending while its status says so. A post counts as posted, with the amount that it stores,
 * and a void counts for nothing. The statuses in turn must match the posts, voids and expiries.
 *
 * A sum for each account would not fit in memory. So accounts share *buckets*: each has two, chosen by the halves of its
 * id's hash. Transfers add to them and balances subtract, which must leave zeros. One wrong balance always shows. Two
 * cancel only if their errors are opposite and their ids have the same 32-bit hash. If something is left, a second pass
 * sums the accounts of those buckets one by one, to name them.
 */
import { u64WriteNumber, u128Add, u128Subtract, wordRange } from "../../../core/u128.ts";
import { U128Map } from "../../../core/u128-map.ts";
import type { Disk, Work } from "../../../ledger/books/disk.ts";
import { hashId } from "../../../ledger/indexes/id-table.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import {
  balanceWords,
  expiryRecord,
  PendingStatus,
  TransferFlag,
} from "../../../protocol/records.ts";
import { PairSum } from "./pair-sum.ts";
import { rowsIn, Scan, type ScanLimits } from "./scan.ts";

const { accountBalancesWord, amountWord, codeFlagsWord, creditWord, debitWord, pendingIdWord } =
  recordConstants;
/** Offsets among an account's balances. Those of the credits follow those of the debits. */
const [pendingAt, postedAt, creditsAt] = [0, 4, 8];

/** For each half of the hash. Together they take 8 MiB. */
const buckets = 2 ** 16;
/** The accounts that the second pass sums, and those of them that a report names. */
const suspectsMax = 2 ** 16;
const namedMax = 100;

export interface BalancesReport {
  readonly accounts: number;
  readonly transfers: number;
  /** What is wrong, as clauses. */
  readonly faults: readonly string[];
}

/** Changes one balance of the account whose id is at words[idAt], by the amount at words[amountAt]. */
type Move = (
  change: typeof u128Add,
  words: Uint32Array,
  idAt: number,
  balanceAt: number,
  amountAt: number,
) => void;

const firstBucket = (hash: number): number => (hash >>> 16) * balanceWords;
const secondBucket = (hash: number): number => (buckets + (hash & 0xffff)) * balanceWords;

function isZero(words: Uint32Array, at: number, count = balanceWords): boolean {
  for (let word = at; word < at + count; word += 1) if (words[word] !== 0) return false;
  return true;
}

export function* verifyBalances(
  disk: Disk,
  limits: ScanLimits,
  onProgress: (done: number, all: number) => void,
): Work<BalancesReport> {
  const { accounts, transfers, expiries } = disk.state;
  const all = rowsIn(accounts) + rowsIn(transfers) + rowsIn(expiries);
  const begin = (): Scan => new Scan(disk, limits, all, onProgress);
  const sums = new Uint32Array(2 * buckets * balanceWords);
  const statusesMatch = yield* moveAll(begin(), (change, words, idAt, balanceAt, amountAt) => {
    const hash = hashId(words, idAt, 0);
    const first = firstBucket(hash) + balanceAt;
    const second = secondBucket(hash) + balanceAt;
    change(sums, first, sums, first, words, amountAt);
    change(sums, second, sums, second, words, amountAt);
  });
  const faults = isZero(sums, 0, sums.length) ? [] : yield* nameAccounts(begin(), sums);
  if (!statusesMatch)
    faults.push("the statuses of pending transfers differ from their posts, voids and expiries");
  return { accounts: rowsIn(accounts), transfers: rowsIn(transfers), faults };
}

/** Adds all transfers, and subtracts all balances. Returns whether the statuses are right. */
function* moveAll(scan: Scan, move: Move): Work<boolean> {
  const { state } = scan.disk;
  const ends = new PairSum();
  /** An expiry names its transfer by row. */
  const rowId = new Uint32Array(4);
  const noteExpiry = (sign: 1 | -1, row: number): void => {
    u64WriteNumber(rowId, 0, row);
    ends.add(sign, rowId, 0, PendingStatus.expired);
  };
  let fitFlags = true;
  const visit = (words: Uint32Array, at: number, row: number): void => {
    const flags = words[at + codeFlagsWord]! >>> 16;
    const status = state.pendingStatusOf(row);
    const isPending = (flags & TransferFlag.pending) !== 0;
    if (isPending === (status === PendingStatus.none)) fitFlags = false;
    if (status === PendingStatus.expired) noteExpiry(1, row);
    else if (status > PendingStatus.pending) ends.add(1, words, at, status);
    if ((flags & TransferFlag.postPendingTransfer) !== 0)
      ends.add(-1, words, at + pendingIdWord, PendingStatus.posted);
    if ((flags & TransferFlag.voidPendingTransfer) !== 0)
      ends.add(-1, words, at + pendingIdWord, PendingStatus.voided);
    else if (!isPending || status === PendingStatus.pending) {
      const balanceAt = isPending ? pendingAt : postedAt;
      move(u128Add, words, at + debitWord, balanceAt, at + amountWord);
      move(u128Add, words, at + creditWord, creditsAt + balanceAt, at + amountWord);
    }
  };
  yield* scan.rows(state.transfers, visit, state.pendingStatus);
  const { transferRow, transferRowHigh } = expiryRecord.word;
  yield* scan.rows(state.expiries, (words, at) =>
    noteExpiry(-1, words[at + transferRowHigh]! * wordRange + words[at + transferRow]!),
  );
  yield* scan.pagedRows(state.accounts, (words, at) => {
    for (let balanceAt = 0; balanceAt < balanceWords; balanceAt += 4)
      move(u128Subtract, words, at, balanceAt, at + accountBalancesWord + balanceAt);
  });
  return fitFlags && ends.isZero;
}

/** @param left - The buckets after the first pass. */
function* nameAccounts(scan: Scan, left: Uint32Array): Work<string[]> {
  const places = new U128Map(suspectsMax);
  const ids: bigint[] = [];
  const sums = new Uint32Array(suspectsMax * balanceWords);
  yield* moveAll(scan, (change, words, idAt, balanceAt, amountAt) => {
    const hash = hashId(words, idAt, 0);
    if (isZero(left, firstBucket(hash)) && isZero(left, secondBucket(hash))) return;
    let place = places.get(words, idAt);
    if (place < 0) {
      if (ids.length === suspectsMax) return;
      place = ids.length;
      places.set(words, idAt, place);
      const id = words.subarray(idAt, idAt + 4);
      ids.push(id.reduceRight((high, word) => (high << 32n) | BigInt(word), 0n));
    }
    const at = place * balanceWords + balanceAt;
    change(sums, at, sums, at, words, amountAt);
  });
  const wrong = ids.filter((_, place) => !isZero(sums, place * balanceWords)).slice(0, namedMax);
  const names = wrong.length === 0 ? ["some account"] : wrong.map((id) => `account ${id}`);
  return names.map((name) => `the balances of ${name} differ from its transfers`);
}
