/** The plain rows of books in files and replies. Copied as plain rows, they would be accounts without names or rules. */
import { idMark, ledgerFirst } from "../../protocol/books/plain-ids.ts";

const mark = BigInt(idMark) << 32n;

interface Row {
  readonly id: bigint;
  readonly ledger: number;
}

/** It ignores the timestamp, which a file may have lost. */
export function isBookRow({ id, ledger }: Row): boolean {
  return ledger >= ledgerFirst && isBookId(id);
}

export function isBookId(id: bigint): boolean {
  return BigInt.asUintN(64, id) === mark + BigInt.asUintN(32, id >> 64n);
}

/** Yields no empty page. */
export async function* withoutBookRows<Each extends Row>(
  pages: AsyncIterable<Each[]>,
): AsyncGenerator<Each[]> {
  for await (const page of pages) {
    const plain = page.filter((row) => !isBookRow(row));
    if (plain.length > 0) yield plain;
  }
}
