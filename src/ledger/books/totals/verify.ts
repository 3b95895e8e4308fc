/**
 * Compares the totals of every group with the sum of its accounts, for `inspect`. It needs only the tables, so it runs on a
 * file at rest.
 */
import { copyWords } from "../../../core/copy-words.ts";
import { u64CompareAt, u64ReadNumber } from "../../../core/u128.ts";
import { dayMax } from "../../../protocol/books/format.ts";
import { recordConstants } from "../../record-constants.ts";
import { heldTotal, incomingTotal, Total } from "../amounts.ts";
import { bookAccountLayout, bookAccountWords, isAccountKey } from "../book-accounts.ts";
import type { Disk, Work } from "../disk.ts";
import type { Group } from "./book-groups.ts";
import { GroupSums, groupSum, type Sums } from "./group-sums.ts";
import { type Groups, Reach } from "./groups.ts";
import { groupTotals } from "./rollups.ts";
import { addAmount, carryInto, wideWords } from "./wide-sums.ts";

const field = bookAccountLayout.word;
const chunkAccounts = 4096;

export interface TotalsReport {
  /** False while the pass after a raise is under way. Nothing is compared then. */
  readonly complete: boolean;
  readonly groups: number;
  readonly accounts: number;
  /** The groups that differ from their accounts. */
  readonly wrong: readonly Group[];
}

export function* verifyTotals(disk: Disk): Work<TotalsReport> {
  const sums = new GroupSums(disk);
  yield* sums.load();
  const all = sums.groups.unpackAll();
  const counts = { groups: all.length, accounts: disk.books.accounts.count };
  const kept = yield* sums.run({
    places: new Map(all.map(({ number }) => [number, number])),
    results: all.length,
    postings: disk.books.postings.count,
    from: 0,
    through: dayMax,
    withIncoming: true,
    waitsMax: Number.POSITIVE_INFINITY,
  });
  if (kept === null) return { ...counts, complete: false, wrong: [] };
  const wrong = new Set<Group>();
  const found = yield* sumAccounts(disk, sums.groups, all, wrong);
  const { rollups } = sums;
  for (const group of all) {
    const { number } = group;
    yield* rollups.loadTotals(rollups.last, number);
    const days = yield* rollups.tree.through(
      u64ReadNumber(rollups.totals, groupTotals.tree) - 1,
      dayMax,
    );
    const at = number * groupSum.words;
    const isRight =
      days.every((word, index) => word === rollups.totals[groupTotals.debits + index]) &&
      u64CompareAt(kept.versions, 2 * number, found.versions, 2 * number) === 0 &&
      kept.words
        .subarray(at, at + groupSum.words)
        .every((word, index) => word === found.words[at + index]);
    if (!isRight) wrong.add(group);
  }
  return { ...counts, accounts: found.count, complete: true, wrong: [...wrong] };
}

/** @param wrong - Receives the groups that have a member of another currency or type. */
function* sumAccounts(
  disk: Disk,
  groups: Groups,
  all: readonly Group[],
  wrong: Set<Group>,
): Work<Sums & { count: number }> {
  const { state } = disk;
  const { accounts } = disk.books;
  const words = new Uint32Array(all.length * groupSum.words);
  const versions = new Uint32Array(2 * all.length);
  const lanes = new Float64Array(groupSum.words);
  const slabRows = 2 ** accounts.slabShift;
  const rowOf = (row: number): Uint32Array => {
    const at = (row % slabRows) * bookAccountWords;
    return accounts.slabWords[Math.floor(row / slabRows)]!.subarray(at, at + bookAccountWords);
  };
  let count = 0;
  for (let first = 0; first < accounts.count; first += chunkAccounts) {
    const end = Math.min(accounts.count, first + chunkAccounts);
    disk.store.release();
    accounts.wantRange(first, end);
    groups.members.wantRange(first, end);
    yield* disk.bring();
    const rows = Array.from({ length: end - first }, (_, index) => first + index).filter((row) =>
      isAccountKey(rowOf(row), 0),
    );
    count += rows.length;
    for (const row of rows) state.accounts.want(u64ReadNumber(rowOf(row), field.plainRow));
    yield* disk.bring();
    for (const row of rows) {
      const account = rowOf(row);
      const group = all[groups.numberOf(row)]!;
      const type = account[field.type]!;
      const fits = group.type === type && group.currency === account[field.currency];
      if (!fits && group.reach !== Reach.rest) wrong.add(group);
      const plain = u64ReadNumber(account, field.plainRow);
      const totals = state.accountWords(plain);
      const at = state.accountAt(plain) + recordConstants.accountBalancesWord;
      addAmount(lanes.fill(0), groupSum.held, totals, at + heldTotal(type));
      addAmount(lanes, groupSum.incoming, totals, at + incomingTotal(type));
      addAmount(lanes, groupSum.through, totals, at + Total.debits);
      addAmount(lanes, groupSum.through + wideWords, totals, at + Total.credits);
      carryInto(words, group.number * groupSum.words, lanes, 0, groupSum.words / wideWords);
      if (u64CompareAt(account, field.version, versions, 2 * group.number) > 0)
        copyWords(versions, 2 * group.number, account, field.version, 2);
    }
  }
  return { words, versions, count };
}
