/**
 * Compares every sum with the accounts of its branch, for `inspect`. It needs only the tables, so it runs on a file at rest.
 * It finds an account's sums by its name, so it also notices an account that has not joined. Those of names that have ended
 * (name-sums.ts) are left out.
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
import {
  BookAccountFlag,
  type BookAccounts,
  bookAccountLayout,
  limitedAt,
  sumOf,
} from "../book-accounts.ts";
import { none, type Work } from "../disk.ts";
import { Domain, keyWords, lengthOfParts, TextHash } from "../keys.ts";
import type { ScanTables } from "../scan-tables.ts";
import { addRow, hasEnded, writeNameSumKey } from "./name-sums.ts";
import { depthOf, SumFlag, sumRow, writeSumKey } from "./sums.ts";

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
  /** Those among them that are of names, by their keys. */
  private readonly ofNames = new Map<string, number>();
  private found = new Uint32Array(0);
  private readonly wrong = new Map<string, WrongSum>();

  constructor(private readonly scan: ScanTables) {
    this.memory = scan.memory;
    this.accounts = scan.accounts;
  }

  *run(): Work<SumsReport> {
    const { accounts, rows } = this;
    yield* this.scanSums((row) => {
      const [words, at] = [accounts.words(row), accounts.at(row)];
      rows.push(row);
      if ((words[at + sumRow.flags]! & SumFlag.ofName) !== 0)
        this.ofNames.set(words.subarray(at, at + keyWords).join(), row);
    });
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
      if (depthOf(words, at) > 0 && !hasEnded(words, at)) visit(row);
    });
  }

  private noteChart(at: number): void {
    const { chart, bookName } = chartAt(this.memory, at);
    const shared = new SharedRules(chart.shared);
    this.books.set(this.memory.words[at + head.book]!, { name: bookName, shared });
  }

  private addAccount(recordAt: number): void {
    const { accounts, memory, key } = this;
    const number = memory.words[recordAt + head.book]!;
    const book = this.books.get(number)!;
    const nameAt = recordAt + recordHeadWords;
    const name = textAt(memory, nameAt);
    const row = u64ReadNumber(memory.words, recordAt + head.row);
    const [words, at] = [accounts.words(row), accounts.at(row)];
    for (const { sum, depth } of this.nameSumsOf(recordAt)) {
      const isOwn = depth === name.split(":").length;
      const flags =
        BookAccountFlag.summed | (isOwn ? BookAccountFlag.limitsBranch : limitedAt(depth));
      if ((words[at + field.flags]! & flags) !== flags)
        this.report(book.name, name.split(":", depth).join(":"));
      this.addTo(sum, row);
    }
    let slot = 0;
    for (const depth of book.shared.depthsOf(name)) {
      const length = lengthOfParts(memory, nameAt, depth);
      const nameKey = this.hash.of(number, Domain.name, memory, nameAt, length);
      writeSumKey(key, 0, nameKey, words[at + field.currency]!);
      const sum = sumOf(words, at, slot);
      if (sum !== none && u128Equal(accounts.words(sum), accounts.at(sum), key, 0)) {
        this.addTo(sum, row);
        slot += 1;
        continue;
      }
      const branch = name.split(":", depth).join(":");
      if (book.shared.sideOf(branch) !== null) this.report(book.name, branch);
    }
    if (slot < bookLimits.sharedDepths && sumOf(words, at, slot) !== none)
      this.report(book.name, name);
  }

  /** `key` is that of the sum. */
  private addTo(sum: number, row: number): void {
    const to = this.placeOf(sum) * comparedWords;
    copyWords(this.found, to, this.key, 0, keyWords);
    addRow(this.found, to, this.scan, row);
  }

  /** The sums of the names at and above an account. It leaves the key of each in `key`. */
  private *nameSumsOf(recordAt: number): Generator<{ sum: number; depth: number }> {
    const { memory, key, ofNames } = this;
    const nameAt = recordAt + recordHeadWords;
    const book = memory.words[recordAt + head.book]!;
    const parts = ofNames.size === 0 ? 0 : textAt(memory, nameAt).split(":").length;
    for (let depth = 1; depth <= parts; depth += 1) {
      const length = lengthOfParts(memory, nameAt, depth);
      const nameKey = this.hash.of(book, Domain.name, memory, nameAt, length);
      writeNameSumKey(key, 0, nameKey, memory.words[recordAt + head.detail]!);
      const sum = ofNames.get(key.join());
      if (sum !== undefined) yield { sum, depth };
    }
  }

  /** Reports those of these sums that the account belongs to, and takes them from the set. */
  private nameSums(recordAt: number, differing: Set<number>): void {
    const { accounts, memory } = this;
    const row = u64ReadNumber(memory.words, recordAt + head.row);
    const sums = [...this.nameSumsOf(recordAt)];
    for (let slot = 0; slot < bookLimits.sharedDepths; slot += 1) {
      const sum = sumOf(accounts.words(row), accounts.at(row), slot);
      if (sum !== none) sums.push({ sum, depth: depthOf(accounts.words(sum), accounts.at(sum)) });
    }
    for (const { sum, depth } of sums) {
      if (!differing.delete(sum)) continue;
      const branch = textAt(memory, recordAt + recordHeadWords)
        .split(":", depth)
        .join(":");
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
