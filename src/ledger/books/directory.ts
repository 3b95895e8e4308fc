/**
 * The books of a ledger, each with its newest chart and lock. They stay in memory, and a start reads them from the ends
 * of their chains.
 */

import { recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { chartAt } from "../../protocol/books/records.ts";
import { Rules } from "../../protocol/books/rules.ts";
import type { Words } from "../../protocol/books/words.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { Chain } from "./keys.ts";
import type { RecordIndex } from "./record-index.ts";
import type { LoadedRecords } from "./records.ts";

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
  /** How often a name's `frozenBelow` has changed. */
  freezes: number;
}

export class Directory {
  private readonly byName = new Map<string, Book>();
  private readonly byNumber: Book[] = [];

  constructor(private readonly disk: Disk) {}

  get count(): number {
    return this.byNumber.length;
  }

  /** The size of the charts of all other books. */
  chartBytesBeside(book: Book | null): number {
    return this.byNumber.reduce((sum, other) => (other === book ? sum : sum + other.chartBytes), 0);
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

  /** Takes over the chart whose record is at the start of `memory`. */
  adopt(memory: Words, row: number): Book {
    const { words } = memory;
    const { chart, version: chartVersion, bookName: name, ledgers } = chartAt(memory, 0);
    const number = words[head.book]!;
    const { locks = 0, lockedThrough = 0, freezes = 0 } = this.byNumber[number - 1] ?? {};
    const book = {
      number,
      name,
      rules: new Rules(chart),
      ledgers,
      chartVersion,
      chartRow: row,
      chartBytes: words[recordHeadWords]!,
      locks,
      lockedThrough,
      freezes,
    };
    this.byNumber[number - 1] = book;
    this.byName.set(name, book);
    for (const ledger of ledgers) this.disk.state.bookLedgers.add(ledger);
    return book;
  }

  *load(index: RecordIndex, loaded: LoadedRecords): Work {
    for (let number = 1; ; number += 1) {
      const chart = yield* index.endOfChain(Chain.charts, number);
      if (chart.row === none) return;
      yield* loaded.load(chart.row);
      const book = this.adopt(loaded.memory, chart.row);
      book.freezes = (yield* index.endOfChain(Chain.freezes, number)).length;
      const lock = yield* index.endOfChain(Chain.locks, number);
      if (lock.row === none) continue;
      yield* loaded.load(lock.row);
      book.locks = lock.length;
      book.lockedThrough = loaded.word(head.day);
    }
  }
}
