/**
 * Compares every sum with the accounts of its branch, for `inspect`. It needs only the tables, so it runs on a file at rest.
 * It finds an account's sums by its name, so it also notices an account that has not joined.
 * Each sum takes about 100 bytes of memory.
 */
import { copyWords } from "../../../core/copy-words.ts";
import { u64ReadNumber, u128Equal, u128IsZero } from "../../../core/u128.ts";
import {
  bookLimits,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../../protocol/books/format.ts";
import { sumFigureWords } from "../../../protocol/books/items.ts";
import { chartAt } from "../../../protocol/books/records.ts";
import { SharedRules } from "../../../protocol/books/shared.ts";
import { textAt, type Words } from "../../../protocol/books/words.ts";
import { recordConstants } from "../../record-constants.ts";
import { type BookAccounts, bookAccountLayout, sumOf } from "../book-accounts.ts";
import { none, type Work } from "../disk.ts";
import { Domain, keyWords, lengthOfParts, TextHash } from "../keys.ts";
import type { ScanTables } from "../scan-tables.ts";
import { addAccount, depthOf, sumRow, writeSumKey } from "./sums.ts";

const head = recordLayout.word;
const field = bookAccountLayout.word;
/** The beginning of a sum's row, through its figures. */
const comparedWords = sumRow.creditsHeld + sumFigureWords;
const namedMax = 100;

export interface WrongSum {
  readonly book: string;
  readonly branch: string;
}

export interface SumsReport {
  /** Those that accounts point to. */
  readonly sums: number;
  /** Some of those that differ from their accounts. The names are empty if no account points to the sum. */
  readonly wrong: readonly WrongSum[];
}

export class VerifySums {
  private readonly memory: Words;
  private readonly accounts: BookAccounts;
  private readonly hash = new TextHash();
  private readonly key = new Uint32Array(keyWords);
  private readonly books = new Map<number, { name: string; shared: SharedRules }>();
  /** The rows of all sums, ascending, and what their accounts add up to. */
  private readonly rows: number[] = [];
  private found = new Uint32Array(0);
  private readonly wrong = new Map<string, WrongSum>();

  constructor(private readonly scan: ScanTables) {
    this.memory = scan.memory;
    this.accounts = scan.accounts;
  }

  *run(): Work<SumsReport> {
    const { accounts, rows } = this;
    yield* this.scanSums((row) => rows.push(row));
    if (rows.length === 0) return { sums: 0, wrong: [] };
    this.found = new Uint32Array(rows.length * comparedWords);
    yield* this.scan.records(RecordKind.chart, (at) => this.noteChart(at));
    yield* this.scan.records(RecordKind.account, (at) => this.addAccount(at));
    const differing = new Set<number>();
    let sums = 0;
    yield* this.scanSums((row) => {
      const at = this.placeOf(row) * comparedWords;
      const kept = accounts.words(row).subarray(accounts.at(row));
      if (!u128IsZero(this.found, at)) sums += 1;
      for (let word = sumRow.version; word < comparedWords && differing.size < namedMax; word += 1)
        if (kept[word] !== this.found[at + word]) differing.add(row);
    });
    if (differing.size > 0) {
      yield* this.scan.records(RecordKind.account, (at) => this.nameSums(at, differing));
      if (differing.size > 0) this.report("", "");
    }
    return { sums, wrong: [...this.wrong.values()] };
  }

  private *scanSums(visit: (row: number) => void): Work {
    yield* this.scan.otherRows((words, at, row) => {
      if (depthOf(words, at) > 0) visit(row);
    });
  }

  private noteChart(at: number): void {
    const { chart, bookName } = chartAt(this.memory, at);
    const shared = new SharedRules(chart.shared);
    this.books.set(this.memory.words[at + head.book]!, { name: bookName, shared });
  }

  private addAccount(recordAt: number): void {
    const { accounts, memory, key, found } = this;
    const { state } = this.scan.disk;
    const number = memory.words[recordAt + head.book]!;
    const book = this.books.get(number)!;
    const nameAt = recordAt + recordHeadWords;
    const name = textAt(memory, nameAt);
    const row = u64ReadNumber(memory.words, recordAt + head.row);
    const [words, at] = [accounts.words(row), accounts.at(row)];
    const plain = accounts.wide(row, field.plainRow);
    const totalsAt = state.accountAt(plain) + recordConstants.accountBalancesWord;
    let slot = 0;
    for (const depth of book.shared.depthsOf(name)) {
      const length = lengthOfParts(memory, nameAt, depth);
      const nameKey = this.hash.of(number, Domain.name, memory, nameAt, length);
      writeSumKey(key, 0, nameKey, words[at + field.currency]!);
      const sum = sumOf(words, at, slot);
      if (sum !== none && u128Equal(accounts.words(sum), accounts.at(sum), key, 0)) {
        const to = this.placeOf(sum) * comparedWords;
        copyWords(found, to, key, 0, keyWords);
        addAccount(found, to, state.accountWords(plain), totalsAt, words, at + field.version);
        slot += 1;
        continue;
      }
      const branch = name.split(":", depth).join(":");
      if (book.shared.sideOf(branch) !== null) this.report(book.name, branch);
    }
    if (slot < bookLimits.sharedDepths && sumOf(words, at, slot) !== none)
      this.report(book.name, name);
  }

  /** Reports those of these sums that the account points to, and takes them from the set. */
  private nameSums(recordAt: number, differing: Set<number>): void {
    const { accounts, memory } = this;
    const row = u64ReadNumber(memory.words, recordAt + head.row);
    for (let slot = 0; slot < bookLimits.sharedDepths; slot += 1) {
      const sum = sumOf(accounts.words(row), accounts.at(row), slot);
      if (!differing.delete(sum)) continue;
      const parts = textAt(memory, recordAt + recordHeadWords).split(":");
      const branch = parts.slice(0, depthOf(accounts.words(sum), accounts.at(sum))).join(":");
      this.report(this.books.get(memory.words[recordAt + head.book]!)!.name, branch);
    }
  }

  private report(book: string, branch: string): void {
    if (this.wrong.size < namedMax) this.wrong.set(`${book} ${branch}`, { book, branch });
  }

  private placeOf(row: number): number {
    let [low, high] = [0, this.rows.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.rows[middle]! < row) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
