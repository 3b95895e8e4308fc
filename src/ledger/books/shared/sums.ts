/**
 * The *sum* of a branch in one currency (protocol/books/shared.ts). It is a row in the table of book accounts, so it shares
 * their index and their cache. Its key is that of the account with its name, in another domain. Sums make no postings.
 *
 * Invariant: a sum's figures are those of the accounts that point to it, and its version is the newest of theirs.
 */
import { assert } from "../../../core/assert.ts";
import { copyWords } from "../../../core/copy-words.ts";
import { u64CompareAt, u128Copy, wordRange } from "../../../core/u128.ts";
import type { SharedLimits } from "../../../protocol/books/chart.ts";
import { defineWords, sumFigureWords } from "../../../protocol/books/items.ts";
import { amountIn } from "../../../protocol/books/shared.ts";
import type { Side } from "../../../protocol/books/values.ts";
import { balanceWords } from "../../../protocol/records.ts";
import { cutSum, Total, writeLimit } from "../amounts.ts";
import { bookAccountWords, writeAccountKey } from "../book-accounts.ts";
import type { Book } from "../directory.ts";
import { Domain } from "../keys.ts";

/** `net` is the posted debits less the posted credits. The limits are a copy, as those of an account are. */
export const sumRow = defineWords({
  key: 4,
  version: 2,
  net: sumFigureWords,
  debitsHeld: sumFigureWords,
  creditsHeld: sumFigureWords,
  min: 4,
  max: 4,
  flags: 1,
  currency: 1,
  chartVersion: 1,
});
assert(sumRow.words === bookAccountWords, "sums and accounts share a table");

/** The last two are for name-sums.ts. From `depthShift` on, the flags have the number of parts in the branch's name. */
export const SumFlag = { ownMin: 1, ownMax: 2, byDebit: 4, ofName: 8, ended: 16 } as const;
const depthShift = 8;
const bounds = [
  { field: "min", word: sumRow.min, own: SumFlag.ownMin },
  { field: "max", word: sumRow.max, own: SumFlag.ownMax },
] as const;

export function writeSumKey(
  target: Uint32Array,
  at: number,
  nameKey: Uint32Array,
  currency: number,
): void {
  writeAccountKey(target, at, nameKey, currency);
  target[at + 1]! |= Domain.sum;
}

export const depthOf = (words: Uint32Array, at: number): number =>
  words[at + sumRow.flags]! >>> depthShift;

export const growsByDebits = (words: Uint32Array, at: number): boolean =>
  (words[at + sumRow.flags]! & SumFlag.byDebit) !== 0;

/** Writes the row of a declared branch that no account has joined. Its key is at keys[keyAt]. */
export function writeEmptySum(
  words: Uint32Array,
  at: number,
  keys: Uint32Array,
  keyAt: number,
  { rules }: Book,
  branch: string,
  currency: number,
): void {
  const { parts, rule } = rules.shared.matching(branch)[0]!;
  writeNewSum(words, at, keys, keyAt, parts.length, rule.side, currency);
}

export function writeNewSum(
  words: Uint32Array,
  at: number,
  keys: Uint32Array,
  keyAt: number,
  depth: number,
  side: Side,
  currency: number,
): void {
  words.fill(0, at, at + sumRow.words);
  u128Copy(words, at, keys, keyAt);
  words[at + sumRow.flags] = (depth << depthShift) | (side === "debit" ? SumFlag.byDebit : 0);
  words[at + sumRow.currency] = currency;
}

const currencyOf = (words: Uint32Array, at: number, { rules }: Book): [string, number] => {
  const code = rules.currencies[words[at + sumRow.currency]!]!;
  return [code, rules.chart.currencies[code]!];
};

/** The next entry applies the chart to what these leave open. */
export function applyOwnLimits(
  words: Uint32Array,
  at: number,
  book: Book,
  limits: SharedLimits,
): void {
  const [code, decimals] = currencyOf(words, at, book);
  for (const { field, word, own } of bounds) {
    const limit = amountIn(limits[field], code) ?? null;
    writeLimit(words, at + word, limit, decimals, field === "min");
    words[at + sumRow.flags] = (words[at + sumRow.flags]! & ~own) | (limit === null ? 0 : own);
  }
  words[at + sumRow.chartVersion] = 0;
}

export function applyChartLimits(words: Uint32Array, at: number, book: Book, branch: string): void {
  const [code, decimals] = currencyOf(words, at, book);
  for (const { field, word, own } of bounds) {
    if ((words[at + sumRow.flags]! & own) !== 0) continue;
    const limit = book.rules.shared.limitOf(branch, field, code);
    writeLimit(words, at + word, limit, decimals, field === "min");
  }
  words[at + sumRow.chartVersion] = book.chartVersion;
}

const noTotals = new Uint32Array(balanceWords);

/** Changes the sum as one of its accounts goes from the totals at before[from] to those at after[from]. */
export function addChange(
  words: Uint32Array,
  at: number,
  before: Uint32Array,
  after: Uint32Array,
  from: number,
): void {
  add(words, at + sumRow.net, after, from + Total.debits, before, from + Total.debits);
  add(words, at + sumRow.net, before, from + Total.credits, after, from + Total.credits);
  add(
    words,
    at + sumRow.debitsHeld,
    after,
    from + Total.debitsHeld,
    before,
    from + Total.debitsHeld,
  );
  add(
    words,
    at + sumRow.creditsHeld,
    after,
    from + Total.creditsHeld,
    before,
    from + Total.creditsHeld,
  );
}

const joining = new Uint32Array(balanceWords);

/** Adds an account that has the totals at totals[from], and the version at account[versionAt]. */
export function addAccount(
  words: Uint32Array,
  at: number,
  totals: Uint32Array,
  from: number,
  account: Uint32Array,
  versionAt: number,
): void {
  copyWords(joining, 0, totals, from, balanceWords);
  addChange(words, at, noTotals, joining, 0);
  if (u64CompareAt(account, versionAt, words, at + sumRow.version) > 0)
    copyWords(words, at + sumRow.version, account, versionAt, 2);
}

/** Adds the difference of two unsigned amounts to a figure. */
function add(
  words: Uint32Array,
  at: number,
  more: Uint32Array,
  moreAt: number,
  less: Uint32Array,
  lessAt: number,
): void {
  let carry = 0;
  for (let word = 0; word < 4; word += 1) {
    const sum = words[at + word]! + more[moreAt + word]! - less[lessAt + word]! + carry;
    words[at + word] = sum;
    carry = sum < 0 ? -1 : sum >= wordRange ? 1 : 0;
  }
  words[at + 4]! += carry;
}

/** One of four *lanes* of a figure, as branch.ts adds them up. The last is signed, and has the fifth word too. */
export function laneOf(words: Uint32Array, at: number, lane: number): number {
  return words[at + lane]! + (lane === 3 ? (words[at + 4]! | 0) * wordRange : 0);
}

/** Writes what a minimum or a maximum bounds, as a signed amount. */
export function writeBounded(
  into: Uint32Array,
  words: Uint32Array,
  at: number,
  isMin: boolean,
): void {
  const byDebit = growsByDebits(words, at);
  const heldAt = at + (byDebit === isMin ? sumRow.creditsHeld : sumRow.debitsHeld);
  let sum = 0;
  for (let lane = 0; lane < 4; lane += 1) {
    const net = laneOf(words, at + sumRow.net, lane);
    const held = laneOf(words, heldAt, lane);
    sum = (byDebit ? net : -net) + (isMin ? -held : held) + Math.floor(sum / wordRange);
    into[lane] = sum;
  }
  cutSum(into, 0, sum);
}
