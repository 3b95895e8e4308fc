/**
 * The entries of transfers and accounts in the sorted indexes. Both are indexed by id and by their attributes, which
 * have the same offsets in both records. Transfers are also indexed by their two accounts. Zero user data is not
 * indexed, because a filter cannot ask for it.
 */
import { recordConstants } from "./record-constants.ts";
import type { AccountIndexes, AttributeIndexes, TransferIndexes } from "./store.ts";

const { userData128Word, userData64Word, userData32Word, ledgerWord, codeFlagsWord } =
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
