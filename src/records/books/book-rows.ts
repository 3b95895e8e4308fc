/** The plain rows of books in files and replies. Copied as plain rows, they would be accounts without names or rules. */
import { idMarkHigh, idMarkLow, ledgerFirst } from "../../protocol/books/plain-ids.ts";

const idMark = (BigInt(idMarkHigh) << 32n) | BigInt(idMarkLow);

interface Row {
  readonly id: bigint;
  readonly ledger: number;
}

/** It ignores the timestamp, which a file may have lost. */
export function isBookRow({ id, ledger }: Row): boolean {
  return ledger >= ledgerFirst && BigInt.asUintN(64, id) === idMark;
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
