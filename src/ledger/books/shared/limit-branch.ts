/**
 * What new settings do to the sums of their name (name-sums.ts). A name that gets its first limit on the branch counts the
 * accounts below it within that item, so that the limit binds the very next entry. Later limits only replace the amounts.
 * When the last one is removed, the sums end, and a new limit counts again.
 */
import { limitsBranch } from "../../../protocol/books/branch-settings.ts";
import type { StoredSettings } from "../../../protocol/books/chart.ts";
import { bookLimits, recordHeadWords, recordLayout } from "../../../protocol/books/format.ts";
import { textAt } from "../../../protocol/books/words.ts";
import { BookAccountFlag, limitedAt, writeAccountKey } from "../book-accounts.ts";
import { BranchAccounts } from "../branch-accounts.ts";
import type { Book } from "../directory.ts";
import { none, type Work } from "../disk.ts";
import { Domain, keyWords } from "../keys.ts";
import type { BookParts } from "../parts.ts";
import { chunkRecords } from "../records.ts";
import { addRow, applyNameLimits, writeEmptyNameSum, writeNameSumKey } from "./name-sums.ts";
import { loadSums } from "./reads.ts";
import { SumFlag, sumRow } from "./sums.ts";

/** The rows of the accounts below a name, by currency. */
export type Below = ReadonlyMap<number, readonly number[]>;

export const countOf = (below: Below): number =>
  [...below.values()].reduce((count, rows) => count + rows.length, 0);

/** Each method is for the name at a word of the request. */
export class LimitBranch {
  private readonly walk: BranchAccounts;
  private readonly nameKey = new Uint32Array(keyWords);
  private readonly key = new Uint32Array(keyWords);
  private readonly fresh = new Uint32Array(sumRow.words);

  constructor(private readonly parts: BookParts) {
    this.walk = new BranchAccounts(parts);
  }

  /**
   * Loads the first so many accounts below the name. It overwrites `parts.loaded`.
   * Returns null if it meets too many other records, because the name's term collides with that of a large branch.
   */
  *findBelow(book: Book, nameAt: number, countMax: number): Work<Below | null> {
    const { walk, key, nameKey } = this;
    const { envelope, index, loaded, parents } = this.parts;
    const { memory } = envelope;
    const name = textAt(memory, nameAt);
    const below = new Map<number, number[]>();
    if (!book.rules.hasBelow(name)) return below;
    const prefix = `${name}:`;
    // The name's own accounts are among the others.
    let recordsLeft = countMax + book.ledgers.length + bookLimits.limitedAccounts;
    nameKey.set(index.hash.of(book.number, Domain.name, memory, nameAt));
    for (let currency = 0, left = countMax; currency < book.ledgers.length; currency += 1) {
      writeAccountKey(key, 0, nameKey, currency);
      if (left === 0 || (yield* parents.hadNoneBelow(key, 0))) continue;
      const rows: number[] = [];
      walk.open(book, currency, memory, nameAt, memory.words[nameAt]!, 0);
      for (let from = 0; left > 0;) {
        const wanted = Math.min(left, chunkRecords);
        const count = yield* walk.load(from, Number.POSITIVE_INFINITY, wanted);
        for (let item = 0; item < count; item += 1) {
          if (!walk.isWanted(item)) continue;
          if (!textAt(loaded.memory, loaded.at[item]! + recordHeadWords).startsWith(prefix))
            continue;
          rows.push(loaded.row(recordLayout.word.row, item));
          left -= 1;
        }
        recordsLeft -= count;
        if (recordsLeft < 0) return null;
        if (count < wanted) break;
        from = walk.rows[count - 1]! + 1;
      }
      if (rows.length > 0) below.set(currency, rows);
    }
    return below;
  }

  /** Gives the name a sum of these accounts and its own, in each of their currencies. */
  *count(book: Book, nameAt: number, below: Below): Work {
    const { parts, key, nameKey, fresh } = this;
    const { accounts, envelope, index } = parts;
    const name = textAt(envelope.memory, nameAt);
    const flags = BookAccountFlag.summed | limitedAt(name.split(":").length);
    nameKey.set(index.hash.of(book.number, Domain.name, envelope.memory, nameAt));
    for (const [currency, rows] of below) {
      writeNameSumKey(key, 0, nameKey, currency);
      writeEmptyNameSum(fresh, 0, key, book, name, currency);
      for (const row of rows) {
        addRow(fresh, 0, parts, row);
        accounts.addFlags(row, flags);
      }
      writeAccountKey(key, 0, nameKey, currency);
      yield* accounts.load(key, 0, 1);
      const own = accounts.find(key, 0);
      if (own !== none) {
        addRow(fresh, 0, parts, own);
        accounts.addFlags(own, BookAccountFlag.summed);
      }
      yield* accounts.load(fresh, 0, 1);
      const ended = accounts.find(fresh, 0);
      if (ended === none) accounts.append(fresh, 0);
      else accounts.write(ended, fresh, 0);
    }
  }

  /** Gives the name's sums the limits of its settings, or ends them. */
  *apply(book: Book, nameAt: number, settings: StoredSettings): Work {
    const { accounts } = this.parts;
    for (const row of yield* loadSums(this.parts, book, nameAt, writeNameSumKey)) {
      accounts.table.touch(row);
      const [words, at] = [accounts.words(row), accounts.at(row)];
      applyNameLimits(words, at, book, settings);
      if (!limitsBranch(settings)) words[at + sumRow.flags]! |= SumFlag.ended;
    }
  }
}
