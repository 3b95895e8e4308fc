/** A position in the tables whose rows are indexed, or a count of their rows. */
export interface CutPosition {
  readonly transfers: number;
  readonly usedUpIds: number;
  readonly accounts: number;
  readonly cells: number;
  readonly postings: number;
  readonly bookAccounts: number;
}

export type IndexedTable = keyof CutPosition;

/** In the order of the manifest. */
export const plainTables = ["transfers", "usedUpIds", "accounts"] as const;
export const indexedTables = [...plainTables, "cells", "postings", "bookAccounts"] as const;

/** Calls `rowOf` in the order of `indexedTables`. */
export function positionOf(rowOf: (table: IndexedTable) => number): CutPosition {
  const rows = indexedTables.map((table) => [table, rowOf(table)]);
  return Object.fromEntries(rows) as Record<IndexedTable, number>;
}

export const positionZero = positionOf(() => 0);

export function sameCut(a: CutPosition, b: CutPosition): boolean {
  return a === b || (notBefore(a, b) && notBefore(b, a));
}

/** The number of rows before a cut, which sets the pace of all work. */
export function rowsBefore(cut: CutPosition): number {
  return cut.transfers + cut.usedUpIds + cut.accounts + cut.cells + cut.postings + cut.bookAccounts;
}

export function notBefore(a: CutPosition, b: CutPosition): boolean {
  for (const table of indexedTables) if (a[table] < b[table]) return false;
  return true;
}
