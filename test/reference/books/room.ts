/**
 * Where a request ends is part of the format, because all replicas must agree on it. So the model counts rows, work and
 * the reply's words as the ledger must.
 */
import { type Book, type Booked, lineageOf, namedBy, type Resolved, type Stored } from "./book.ts";
import { idAt, type Plan, type ReferenceBooks, sizeOf } from "./books.ts";
import { cellsOf, nameOf, text } from "./wire.ts";

/** The most cells, transfers, postings and accounts that it could take. */
function rowsOf({ record, opened, sums, nameSums, late, transfers, resolved }: Plan): number[] {
  const opening = opened.reduce(
    (cells, key) => cells + 2 * cellsOf(19 + text(nameOf(key)).length),
    0,
  );
  const cells = cellsOf(sizeOf(record)) + opening + 6 * late.length;
  return [
    cells,
    transfers,
    resolved.accounts.length,
    opened.length + sums.length + nameSums.length,
  ];
}

export class Room {
  work: number;
  replyWords: number;
  private readonly ends: number[];

  constructor(
    private readonly books: ReferenceBooks,
    rows: number,
    replyCells = 1919,
  ) {
    this.ends = this.counts().map((count) => count + rows);
    this.work = 4 * rows;
    this.replyWords = 32 * Math.min(rows, replyCells) - 1;
  }

  private counts(): number[] {
    const { cells, ledger, postings, accounts } = this.books;
    return [cells, ledger.transfers.size, postings, accounts];
  }

  read(record: Stored | undefined): void {
    this.work -= cellsOf(record?.words.length ?? 0);
  }

  readTarget(target: Booked): void {
    this.read(target);
    this.work -= target.accounts.length;
  }

  /** An account looks at the names above it, if a branch was frozen or thawed since its last line. */
  readFreezes(book: Book, resolved: Resolved): void {
    for (const key of namedBy(resolved)) {
      if (book.ledger.level >= 9 && book.state(key) === undefined) continue;
      if ((book.state(key)?.freezes ?? 0) !== book.freezes)
        this.work -= lineageOf(book.frozenBranch(nameOf(key)) ?? nameOf(key)).length;
    }
  }

  get accountsLeft(): number {
    return this.ends[3]! - this.books.accounts;
  }

  has(...rows: number[]): boolean {
    return rows.every((count, table) => this.counts()[table]! + count <= this.ends[table]!);
  }

  fits(...plans: Plan[]): boolean {
    return this.has(
      ...plans.map(rowsOf).reduce((a, b) => a.map((rows, table) => rows + b[table]!)),
    );
  }
}

export function idsAreFree(
  books: ReferenceBooks,
  time: bigint,
  transfers: number,
  accounts = 0,
): boolean {
  const { ledger } = books;
  const taken = Array.from({ length: transfers + accounts }, (_, back) =>
    idAt(time - BigInt(back)),
  ).some((id, back) =>
    back < transfers
      ? ledger.transfers.has(id) || ledger.usedUpIds.has(id)
      : ledger.accounts.has(id),
  );
  if (taken) books.count("id taken");
  return !taken;
}
