/**
 * The sums for limits from `update` (protocol/books/branch-settings.ts). Such a name gets a sum in a currency when the first
 * account opens below it, or when it gets the limit and has one already (limit-branch.ts). Until then its own account is its
 * whole branch, and the kernel books its entries.
 *
 * These sums take none of an account's slots, so neither nested limits nor a later chart can use those up. An account only
 * notes which names above it are limited, and the twin finds their sums by key. The key is not that of a shared sum, whose
 * side may differ.
 *
 * Invariants:
 * - A sum that has not ended has all accounts of its branch, including the name's own.
 * - Each of those has the flag `summed`, which keeps it from the kernel. It loses the flag with its first entry after the last
 *   of its sums has ended.
 */
import { u128Copy } from "../../../core/u128.ts";
import { sideOf } from "../../../protocol/books/account-types.ts";
import { coversBranch } from "../../../protocol/books/branch-settings.ts";
import type { StoredSettings } from "../../../protocol/books/chart.ts";
import { bookLimits, recordLayout } from "../../../protocol/books/format.ts";
import { settingsAt } from "../../../protocol/books/records.ts";
import { textAt } from "../../../protocol/books/words.ts";
import { balanceWords } from "../../../protocol/records.ts";
import { recordConstants } from "../../record-constants.ts";
import {
  BookAccountFlag,
  type BookAccounts,
  bookAccountLayout,
  bookAccountWords,
  limitedAbove,
  limitedAt,
} from "../book-accounts.ts";
import type { Book } from "../directory.ts";
import { type Disk, none, type Work } from "../disk.ts";
import type { Draft } from "../draft.ts";
import { Domain, keyWords, lengthOfParts } from "../keys.ts";
import { type BookParts, loadSettings } from "../parts.ts";
import { cellsFor } from "../records.ts";
import type { DraftSums } from "./draft-sums.ts";
import { addAccount, applyOwnLimits, SumFlag, sumRow, writeNewSum, writeSumKey } from "./sums.ts";

const field = bookAccountLayout.word;
const { limitsBranch, summed } = BookAccountFlag;
/** The key is that of a shared sum in a currency that no chart has, and no parent row. */
const nameCurrencies = 2048;

export function writeNameSumKey(
  target: Uint32Array,
  at: number,
  nameKey: Uint32Array,
  currency: number,
): void {
  writeSumKey(target, at, nameKey, nameCurrencies + currency);
}

export const hasEnded = (words: Uint32Array, at: number): boolean =>
  (words[at + sumRow.flags]! & SumFlag.ended) !== 0;

/** Writes the row of a name's sum without accounts or limits. */
export function writeEmptyNameSum(
  words: Uint32Array,
  at: number,
  key: Uint32Array,
  { rules }: Book,
  name: string,
  currency: number,
): void {
  writeNewSum(words, at, key, 0, name.split(":").length, sideOf(rules.of(name)!.type), currency);
  words[at + sumRow.flags]! |= SumFlag.ofName;
}

/** The chart's limits are for single accounts, so none of them applies to what the settings leave open. */
export function applyNameLimits(
  words: Uint32Array,
  at: number,
  book: Book,
  settings: StoredSettings,
): void {
  applyOwnLimits(words, at, book, {
    min: coversBranch(settings, "min") ? settings.min : null,
    max: coversBranch(settings, "max") ? settings.max : null,
  });
  words[at + sumRow.flags]! |= SumFlag.ownMin | SumFlag.ownMax;
}

/** Adds the account in a row that is loaded. */
export function addRow(
  words: Uint32Array,
  at: number,
  { accounts, disk: { state } }: { accounts: BookAccounts; disk: Disk },
  row: number,
): void {
  const plain = accounts.wide(row, field.plainRow);
  const totalsAt = state.accountAt(plain) + recordConstants.accountBalancesWord;
  const versionAt = accounts.at(row) + field.version;
  addAccount(words, at, state.accountWords(plain), totalsAt, accounts.words(row), versionAt);
}

/** Whether an account that the draft moves may belong to a name's sum. */
export function mayHaveNameSums(draft: Draft): boolean {
  for (let place = 0; place < draft.count; place += 1) {
    const flags = draft.uses[place] === 0 ? 0 : draft.field(place, field.flags);
    if ((flags & (summed | limitedAbove)) !== 0) return true;
    // An account does not know of a sum that is older, or that its list has only planned.
    if ((flags & limitsBranch) !== 0 && (draft.rows[place]! < 0 || draft.planned.hasSums))
      return true;
  }
  return false;
}

export class NameSums {
  private readonly nameKey = new Uint32Array(keyWords);
  private readonly key = new Uint32Array(keyWords);
  /** Those that the draft begins. */
  private readonly begun: number[] = [];

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
    private readonly sums: DraftSums,
  ) {}

  clear(): void {
    this.begun.length = 0;
  }

  /** Adds them to the draft's sums: first those above its accounts, which may begin, and then those of their own names. */
  *find(book: Book): Work {
    const { accounts, count, uses, moves } = this.draft;
    for (let place = 0, at = field.flags; place < count; place += 1, at += bookAccountWords) {
      if (uses[place] === 0) continue;
      accounts[at]! &= ~summed;
      for (let depth = bookLimits.nameDepth - 1; depth > 0; depth -= 1) {
        if ((accounts[at]! & limitedAt(depth)) === 0) continue;
        if (yield* this.join(book, place, depth, true)) accounts[at]! |= summed;
        else accounts[at]! &= ~limitedAt(depth);
      }
    }
    for (let place = 0, at = field.flags; place < count; place += 1, at += bookAccountWords) {
      if (uses[place] === 0 || (accounts[at]! & limitsBranch) === 0) continue;
      const depth = textAt(moves.memory, moves.nameAt(place)).split(":").length;
      if (yield* this.join(book, place, depth, false)) accounts[at]! |= summed;
    }
  }

  /** Returns false if the name with the account's first parts has no sum. */
  private *join(book: Book, place: number, depth: number, mayBegin: boolean): Work<boolean> {
    const { sums, key, nameKey } = this;
    const { accounts, index } = this.parts;
    const { moves, planned } = this.draft;
    const nameAt = moves.nameAt(place);
    const length = lengthOfParts(moves.memory, nameAt, depth);
    nameKey.set(index.hash.of(book.number, Domain.name, moves.memory, nameAt, length));
    writeNameSumKey(key, 0, nameKey, moves.currency(place));
    yield* accounts.load(key, 0, 1);
    const row = accounts.find(key, 0);
    if (row !== none && hasEnded(accounts.words(row), accounts.at(row))) return false;
    const isNew =
      row === none && sums.copies.places.find(key, 0) === none && planned.findSum(key, 0) === none;
    if (isNew && !mayBegin) return false;
    const sum = sums.addToName(place, key, depth, row);
    if (isNew) yield* this.begin(book, sum, place, length);
    return true;
  }

  /** The name's own account is the only one that can be older than its sum. */
  private *begin(book: Book, sum: number, place: number, length: number): Work {
    const { parts, sums, key } = this;
    const { accounts, loaded, room } = parts;
    const { moves, planned } = this.draft;
    const { words } = sums.copies;
    const at = sum * sumRow.words;
    sums.opens += 1;
    this.begun.push(sum);
    writeEmptyNameSum(words, at, key, book, sums.nameOf(sum), moves.currency(place));
    yield* loadSettings(parts, book, moves.memory, moves.nameAt(place), length);
    room.spend(cellsFor(loaded.word(recordLayout.word.words)));
    applyNameLimits(words, at, book, settingsAt(loaded.memory, 0));
    this.writeOwnKey(sum);
    yield* accounts.load(key, 0, 1);
    const slot = planned.find(key, 0);
    const row = accounts.find(key, 0);
    if (slot !== none) {
      const versionAt = slot * bookAccountWords + field.version;
      addAccount(words, at, planned.totals, slot * balanceWords, planned.accounts, versionAt);
    } else if (row !== none) {
      addRow(words, at, parts, row);
    }
  }

  /** Leaves the key of the account with the sum's name in `key`. */
  private writeOwnKey(sum: number): void {
    u128Copy(this.key, 0, this.sums.copies.places.keys, sum * keyWords);
    this.key[0]! -= nameCurrencies;
    this.key[1] = (this.key[1]! & ~Domain.sum) | Domain.name;
  }

  /** After the draft's accounts were written. */
  markOwnAccounts(): void {
    const { accounts } = this.parts;
    for (const sum of this.begun) {
      this.writeOwnKey(sum);
      const row = accounts.find(this.key, 0);
      if (row !== none) accounts.addFlags(row, summed);
    }
  }
}
