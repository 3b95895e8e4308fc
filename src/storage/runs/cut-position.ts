/** A position in the three tables whose rows are indexed, or a count of their rows. */
export interface CutPosition {
  readonly transfers: number;
  readonly orphanedIds: number;
  readonly accounts: number;
}

export const positionZero: CutPosition = { transfers: 0, orphanedIds: 0, accounts: 0 };

export function sameCut(a: CutPosition, b: CutPosition): boolean {
  return (
    a.transfers === b.transfers && a.orphanedIds === b.orphanedIds && a.accounts === b.accounts
  );
}

/** The number of rows before a cut, which sets the pace of all work. */
export function rowsBefore(cut: CutPosition): number {
  return cut.transfers + cut.orphanedIds + cut.accounts;
}

export function notBefore(a: CutPosition, b: CutPosition): boolean {
  return a.transfers >= b.transfers && a.orphanedIds >= b.orphanedIds && a.accounts >= b.accounts;
}
