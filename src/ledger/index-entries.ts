/**
 * The entries of transfers and accounts in the sorted indexes. Both are indexed by id and by their attributes, which
 * have the same offsets in both records. Transfers are also indexed by their two accounts. Zero user data is not
 * indexed, because a filter cannot ask for it.
 */
import { recordConstants } from "./record-constants.ts";
import type { AccountIndexes, AttributeIndexes, Column, TransferIndexes } from "./store.ts";

const { recordWords, userData128Word, userData64Word, userData32Word, ledgerWord, codeFlagsWord } =
  recordConstants;

/** An account's row times this, rounded down, is the upper word of its key, row · 2 + side. */
const keyHighScale = 2 ** -31;

export function addTransferEntries(
  indexes: TransferIndexes,
  words: Uint32Array,
  at: number,
  row: number,
  debitRow: number,
  creditRow: number,
): void {
  indexes.ids.addLong(row, words, at);
  indexes.accounts.addShort(row, (debitRow * 2) >>> 0, (debitRow * keyHighScale) | 0);
  indexes.accounts.addShort(row, (creditRow * 2 + 1) >>> 0, (creditRow * keyHighScale) | 0);
  addAttributes(indexes, words, at, row);
}

function column(keyAt: number, lowMask: number, highMask: number): Column {
  return { recordWords, keyAt, lowMask, highMask };
}

const idColumn = column(0, -1, -1);
const userData128Column = column(userData128Word, -1, -1);
const userData64Column = column(userData64Word, -1, -1);
const userData32Column = column(userData32Word, -1, 0);
const ledgerColumn = column(ledgerWord, -1, 0);
const codeColumn = column(codeFlagsWord, 0xffff, 0);

/**
 * As `addTransferEntries`, for `count` contiguous rows, one index at a time. A stored transfer's id, ledger and code are
 * never zero.
 * @param sidesAt - The position of the first row's accounts in `debitRows` and `creditRows`.
 */
export function addTransferRun(
  indexes: TransferIndexes,
  words: Uint32Array,
  at: number,
  row: number,
  count: number,
  debitRows: Float64Array,
  creditRows: Float64Array,
  sidesAt: number,
): void {
  indexes.ids.addColumn(row, count, words, at, idColumn);
  indexes.accounts.addSides(row, count, debitRows, creditRows, sidesAt);
  if (hasUserData(words, at, count)) {
    indexes.userData128.addColumn(row, count, words, at, userData128Column);
    indexes.userData64.addColumn(row, count, words, at, userData64Column);
    indexes.userData32.addColumn(row, count, words, at, userData32Column);
  }
  indexes.ledger.addColumn(row, count, words, at, ledgerColumn);
  indexes.code.addColumn(row, count, words, at, codeColumn);
}

/** One pass that spares three, where no row has any. The three fields are seven contiguous words. */
function hasUserData(words: Uint32Array, first: number, count: number): boolean {
  const end = first + count * recordWords;
  for (let at = first + userData128Word; at < end; at += recordWords) {
    const low = words[at]! | words[at + 1]! | words[at + 2]! | words[at + 3]!;
    if ((low | words[at + 4]! | words[at + 5]! | words[at + 6]!) !== 0) return true;
  }
  return false;
}

export function addAccountEntries(
  indexes: AccountIndexes,
  words: Uint32Array,
  at: number,
  row: number,
): void {
  indexes.ids.addLong(row, words, at);
  addAttributes(indexes, words, at, row);
}

function addAttributes(
  indexes: AttributeIndexes,
  words: Uint32Array,
  at: number,
  row: number,
): void {
  const tag = at + userData128Word;
  if ((words[tag]! | words[tag + 1]! | words[tag + 2]! | words[tag + 3]!) !== 0) {
    indexes.userData128.addLong(row, words, tag);
  }
  const tag64 = at + userData64Word;
  if ((words[tag64]! | words[tag64 + 1]!) !== 0) {
    indexes.userData64.addShort(row, words[tag64]!, words[tag64 + 1]!);
  }
  const tag32 = words[at + userData32Word]!;
  if (tag32 !== 0) indexes.userData32.addShort(row, tag32, 0);
  indexes.ledger.addShort(row, words[at + ledgerWord]!, 0);
  indexes.code.addShort(row, words[at + codeFlagsWord]! & 0xffff, 0);
}
