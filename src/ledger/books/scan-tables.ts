/** Walks whole tables of books in bounded memory, for checks of a file at rest. It needs no index. */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { cellWords, RecordKind, recordLayout } from "../../protocol/books/format.ts";
import { allocateWords, type Words } from "../../protocol/books/words.ts";
import { type BookAccounts, isAccountKey } from "./book-accounts.ts";
import type { Disk, Work } from "./disk.ts";
import { cellsFor } from "./records.ts";

const head = recordLayout.word;

/** Loads the records from the one in `first` on that fit `roomMax` cells, and visits them. Returns the row after them. */
export function* visitRecords(
  disk: Disk,
  { words }: Words,
  first: number,
  visit: (at: number, row: number) => void,
): Work<number> {
  const end = first + (yield* disk.fetchRun(disk.books.cells, first, roomMax, words));
  let row = first;
  while (row < end) {
    const at = (row - first) * cellWords;
    const cells = cellsFor(words[at + head.words]!);
    assert(cells > 0, "a record has a head");
    if (row + cells > end) break;
    visit(at, row);
    row += cells;
  }
  assert(row > first, "a record fits the room of a request");
  return row;
}

export class ScanTables {
  /** Has the record that is being visited. */
  readonly memory = allocateWords(roomMax * cellWords);

  constructor(
    readonly disk: Disk,
    readonly accounts: BookAccounts,
  ) {}

  /** Visits the rows among the book accounts that are no accounts. */
  *otherRows(visit: (words: Uint32Array, at: number, row: number) => void): Work {
    const { accounts, disk } = this;
    const { table } = accounts;
    for (let row = table.firstRow; row < table.count;) {
      const end = Math.min(table.count, row + roomMax);
      disk.store.release();
      table.wantRange(row, end);
      yield* disk.bring();
      for (; row < end; row += 1) {
        const [words, at] = [accounts.words(row), accounts.at(row)];
        if (!isAccountKey(words, at)) visit(words, at, row);
      }
    }
  }

  /** Visits the records of one kind. The rows of an account are in memory then. */
  *records(kind: number, visit: (at: number) => void): Work {
    const { disk, accounts } = this;
    const { cells } = disk.books;
    const { words } = this.memory;
    for (let row = cells.firstRow; row < cells.count;) {
      const records: number[] = [];
      row = yield* visitRecords(disk, this.memory, row, (at) => {
        if (words[at + head.kind] === kind) records.push(at);
      });
      if (kind === RecordKind.account) {
        const rows = records.map((at) => u64ReadNumber(words, at + head.row));
        disk.store.release();
        for (const each of rows) accounts.table.want(each);
        yield* disk.bring();
        for (const each of rows) accounts.wantParts(each);
        yield* disk.bring();
      }
      for (const at of records) visit(at);
    }
  }
}
