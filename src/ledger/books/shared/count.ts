/**
 * The *count*: joins the accounts that were open before their sums were declared, a few with each item. Entries go on
 * meanwhile. An account brings its present totals, and from then on its entries change the sum.
 *
 * A client drives it, and no rule depends on how far it is. Only a chart puts a pattern in force. An undo changes how many
 * accounts there are, so a limit that began when the count ended could refuse entries from before that limit.
 *
 * Its position is one more row in the table of book accounts, with the key that a sum of the empty name would have.
 */
import { u64ReadNumber, u64WriteNumber, u128Copy } from "../../../core/u128.ts";
import { bookLimits, recordHeadWords, recordLayout } from "../../../protocol/books/format.ts";
import { defineWords } from "../../../protocol/books/items.ts";
import { fixedPrefixOf, lineageOf } from "../../../protocol/books/rules.ts";
import { allocateWords, textAt, WordWriter } from "../../../protocol/books/words.ts";
import { recordConstants } from "../../record-constants.ts";
import { bookAccountLayout, pointAtSum, sumOf } from "../book-accounts.ts";
import { BranchAccounts } from "../branch-accounts.ts";
import type { Book } from "../directory.ts";
import { none, type Work } from "../disk.ts";
import { Domain, keyWords, lengthOfParts } from "../keys.ts";
import type { BookParts } from "../parts.ts";
import { addAccount, sumRow, writeEmptySum, writeSumKey } from "./sums.ts";

const field = bookAccountLayout.word;
const { countedAccounts, sharedDepths } = bookLimits;
/** What the end of a currency counts as. Its search may wait for the disk as long as so many accounts do. */
const currencyAccounts = 16;

/** It lies where a sum has its limits. A chart only gains patterns, so their number says which ones the count is for. */
const position = defineWords({
  sum: sumRow.min,
  patterns: 1,
  isComplete: 1,
  currency: 1,
  next: 2,
  end: 2,
});

/** The longest name that all counting patterns spell out. */
function prefixOf({ rules }: Book): string {
  const lineages = rules.shared.counting.map(({ text }) => lineageOf(fixedPrefixOf(text)));
  return lineages[0]!.findLast((name) => lineages.every((each) => each.includes(name))) ?? "";
}

export class Count {
  private readonly walk: BranchAccounts;
  private readonly prefix = allocateWords(1 + bookLimits.nameBytes / 4);
  /** A copy of the position's row. */
  private readonly state = new Uint32Array(sumRow.words);
  private readonly keys = new Uint32Array(countedAccounts * sharedDepths * keyWords);
  private readonly fresh = new Uint32Array(sumRow.words);

  constructor(private readonly parts: BookParts) {
    this.walk = new BranchAccounts(parts);
  }

  /** Whether all accounts have joined the sums of the book's chart. */
  *isComplete(book: Book): Work<boolean> {
    if (book.rules.shared.counting.length === 0) return true;
    yield* this.load(book);
    return this.state[position.isComplete] === 1;
  }

  /** Visits so many accounts, for whose sums the request has room. Returns `isComplete`. */
  *run(book: Book, accountsMax: number): Work<boolean> {
    if (yield* this.isComplete(book)) return true;
    const { state, walk, prefix } = this;
    const { accounts, room } = this.parts;
    const length = new WordWriter().open(prefix).text(prefixOf(book));
    const end = u64ReadNumber(state, position.end);
    let next = u64ReadNumber(state, position.next);
    let currency = state[position.currency]!;
    for (let left = accountsMax; left > 0 && currency < book.ledgers.length;) {
      walk.open(book, currency, prefix, 0, length, next);
      const count = yield* walk.load(next, end, left);
      yield* this.join(book, currency, count);
      const hasEnded = count < left;
      next = hasEnded ? 0 : walk.rows[count - 1]! + 1;
      currency += hasEnded ? 1 : 0;
      left -= count + (hasEnded ? currencyAccounts : 0);
    }
    // One count keeps the replicas busy for long enough.
    room.spend(Number.POSITIVE_INFINITY);
    u64WriteNumber(state, position.next, next);
    state[position.currency] = currency;
    state[position.isComplete] = currency === book.ledgers.length ? 1 : 0;
    const row = accounts.find(state, 0);
    if (row === none) accounts.append(state, 0);
    else accounts.write(row, state, 0);
    return currency === book.ledgers.length;
  }

  /** Fills `state` with the position, or with the beginning if the chart has gained a pattern since. */
  private *load(book: Book): Work {
    const { state, keys } = this;
    const { accounts, index } = this.parts;
    const patterns = book.rules.shared.patterns.length;
    writeSumKey(keys, 0, index.hash.of(book.number, Domain.name, this.prefix, 0, 0), 0);
    yield* accounts.load(keys, 0, 1);
    const row = accounts.find(keys, 0);
    if (row !== none && accounts.words(row)[accounts.at(row) + position.patterns] === patterns) {
      state.set(accounts.words(row).subarray(accounts.at(row), accounts.at(row) + sumRow.words));
      return;
    }
    u128Copy(state.fill(0), 0, keys, 0);
    state[position.patterns] = patterns;
    u64WriteNumber(state, position.end, book.chartRow);
  }

  /** For the records that the walk has loaded. Their sums are looked up together. */
  private *join(book: Book, currency: number, count: number): Work {
    const { keys, walk } = this;
    const { loaded, index, accounts } = this.parts;
    const joining: { row: number; branches: string[]; firstKey: number }[] = [];
    let keyCount = 0;
    for (let item = 0; item < count; item += 1) {
      if (!walk.isWanted(item)) continue;
      const nameAt = loaded.at[item]! + recordHeadWords;
      const name = textAt(loaded.memory, nameAt);
      const depths = book.rules.shared.depthsOf(name);
      const branches = depths.map((depth) => name.split(":", depth).join(":"));
      joining.push({ row: loaded.row(recordLayout.word.row, item), branches, firstKey: keyCount });
      for (const depth of depths) {
        const length = lengthOfParts(loaded.memory, nameAt, depth);
        const nameKey = index.hash.of(book.number, Domain.name, loaded.memory, nameAt, length);
        writeSumKey(keys, keyCount * keyWords, nameKey, currency);
        keyCount += 1;
      }
    }
    yield* accounts.load(keys, 0, keyCount);
    for (const { row, branches, firstKey } of joining) {
      const sums = branches.map((branch, slot) =>
        this.sumWithKey((firstKey + slot) * keyWords, book, branch, currency),
      );
      this.joinAccount(row, sums);
    }
  }

  /** A branch that is in force has its sum already, so a new one has no limits of its own. */
  private sumWithKey(keyAt: number, book: Book, branch: string, currency: number): number {
    const { accounts } = this.parts;
    const row = accounts.find(this.keys, keyAt);
    if (row !== none) return row;
    writeEmptySum(this.fresh, 0, this.keys, keyAt, book, branch, currency);
    return accounts.append(this.fresh, 0);
  }

  /** @param sums - All that the account belongs to, which includes those that it has joined before. */
  private joinAccount(row: number, sums: readonly number[]): void {
    const { accounts, disk } = this.parts;
    const [words, at] = [accounts.words(row), accounts.at(row)];
    const joined = Array.from({ length: sharedDepths }, (_, slot) => sumOf(words, at, slot));
    const missing = sums.filter((sum) => !joined.includes(sum));
    if (missing.length === 0) return;
    const plain = accounts.wide(row, field.plainRow);
    const totals = disk.state.accountWords(plain);
    const totalsAt = disk.state.accountAt(plain) + recordConstants.accountBalancesWord;
    for (const sum of missing) {
      accounts.table.touch(sum);
      addAccount(
        accounts.words(sum),
        accounts.at(sum),
        totals,
        totalsAt,
        words,
        at + field.version,
      );
    }
    accounts.table.touch(row);
    for (const [slot, sum] of sums.entries()) pointAtSum(words, at, slot, sum);
  }
}
