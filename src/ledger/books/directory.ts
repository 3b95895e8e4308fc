/**
 * The books of a ledger, each with its newest chart and lock. They stay in memory, and a start reads them from the ends
 * of their chains.
 *
 * Invariant: only a start and the list of names take time that grows with the number of books.
 */

import { recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { ledgerFirst } from "../../protocol/books/plain-ids.ts";
import { chartAt } from "../../protocol/books/records.ts";
import { Rules } from "../../protocol/books/rules.ts";
import type { Words } from "../../protocol/books/words.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { Chain } from "./keys.ts";
import type { RecordIndex } from "./record-index.ts";
import { chunkRecords, type LoadedRecords } from "./records.ts";

const head = recordLayout.word;

export interface Book {
  /** From 1, in the order of creation. */
  readonly number: number;
  readonly name: string;
  readonly rules: Rules;
  /** By currency. */
  readonly ledgers: Uint32Array;
  readonly chartVersion: number;
  readonly chartRow: number;
  /** Of its JSON. */
  readonly chartBytes: number;
  locks: number;
  /** No entry may have this day or an earlier one. */
  lockedThrough: number;
  /** How often its accounts had to look at the names above them again: see frozen-branches.ts. */
  freezes: number;
}

export class Directory {
  /** The sum of all `chartBytes`. */
  chartsBytes = 0;
  /** The highest ledger of any book. Each one below it, from `ledgerFirst` on, has a book or a plain account. */
  lastLedger = ledgerFirst - 1;
  private readonly byName = new Map<string, Book>();
  private readonly byNumber: Book[] = [];

  constructor(private readonly disk: Disk) {}

  get count(): number {
    return this.byNumber.length;
  }

  /** In the order of their numbers. */
  names(): Iterable<string> {
    return this.byName.keys();
  }

  named(name: string): Book | null {
    return this.byName.get(name) ?? null;
  }

  numbered(number: number): Book {
    return this.byNumber[number - 1]!;
  }

  /** Takes over the chart whose record is at memory.words[at]. */
  adopt(memory: Words, row: number, at = 0): Book {
    const { words } = memory;
    const { chart, version: chartVersion, bookName: name, ledgers } = chartAt(memory, at);
    const number = words[at + head.book]!;
    const {
      locks = 0,
      lockedThrough = 0,
      freezes = 0,
      chartBytes = 0,
    } = this.byNumber[number - 1] ?? {};
    const book = {
      number,
      name,
      rules: new Rules(chart),
      ledgers,
      chartVersion,
      chartRow: row,
      chartBytes: words[at + recordHeadWords]!,
      locks,
      lockedThrough,
      freezes,
    };
    this.byNumber[number - 1] = book;
    this.byName.set(name, book);
    for (const ledger of ledgers) this.disk.state.bookLedgers.add(ledger);
    this.chartsBytes += book.chartBytes - chartBytes;
    this.lastLedger = Math.max(this.lastLedger, ...ledgers);
    return book;
  }

  /** Books are read in chunks, because several waits for each would add up to a minute on a slow disk. */
  *load(index: RecordIndex, loaded: LoadedRecords): Work {
    for (let first = 1; this.count === first - 1; first += chunkRecords) {
      const charts = rowsOf(yield* index.endsOfChains(Chain.charts, first, chunkRecords));
      for (let rows = charts; rows.length > 0;) {
        const count = yield* loaded.loadAll(rows, rows.length);
        for (let item = 0; item < count; item += 1)
          this.adopt(loaded.memory, rows[item]!, loaded.at[item]!);
        rows = rows.subarray(count);
      }
      const freezes = yield* index.endsOfChains(Chain.freezes, first, charts.length);
      for (const [item, { length }] of freezes.entries())
        this.numbered(first + item).freezes = length;
      const locks = rowsOf(yield* index.endsOfChains(Chain.locks, first, charts.length));
      yield* loaded.loadAll(locks, locks.length, 1);
      for (let item = 0; item < locks.length; item += 1) {
        const book = this.numbered(loaded.word(head.book, item));
        book.locks = loaded.word(head.sequence, item);
        book.lockedThrough = loaded.word(head.day, item);
      }
    }
  }
}

/** Without the empty chains. */
function rowsOf(ends: readonly { readonly row: number }[]): Float64Array {
  return Float64Array.from(ends, ({ row }) => row).filter((row) => row !== none);
}
