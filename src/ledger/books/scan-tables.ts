/** Walks whole tables of books in bounded memory, for checks of a file at rest. It needs no index. */
import { u64ReadNumber } from "../../core/u128.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { cellWords, RecordKind, recordLayout } from "../../protocol/books/format.ts";
import { allocateWords } from "../../protocol/books/words.ts";
import { type BookAccounts, isAccountKey } from "./book-accounts.ts";
import type { Disk, Work } from "./disk.ts";
import { cellsFor } from "./records.ts";

const head = recordLayout.word;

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
    for (let row = table.firstRow; row < table.count; ) {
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
    for (let row = cells.firstRow; row < cells.count; ) {
      const end = row + (yield* disk.fetchRun(cells, row, roomMax, words));
      const records: number[] = [];
      for (let at = 0; row < end && row + cellsFor(words[at + head.words]!) <= end; ) {
        if (words[at + head.kind] === kind) records.push(at);
        row += cellsFor(words[at + head.words]!);
        at += cellsFor(words[at + head.words]!) * cellWords;
      }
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
