/** A position in the three tables whose rows are indexed, or a count of their rows. */
export interface CutPosition {
  readonly transfers: number;
  readonly usedUpIds: number;
  readonly accounts: number;
}

export const positionZero: CutPosition = { transfers: 0, usedUpIds: 0, accounts: 0 };

export function sameCut(a: CutPosition, b: CutPosition): boolean {
  return a.transfers === b.transfers && a.usedUpIds === b.usedUpIds && a.accounts === b.accounts;
}

/** The number of rows before a cut, which sets the pace of all work. */
export function rowsBefore(cut: CutPosition): number {
  return cut.transfers + cut.usedUpIds + cut.accounts;
}

export function notBefore(a: CutPosition, b: CutPosition): boolean {
  return a.transfers >= b.transfers && a.usedUpIds >= b.usedUpIds && a.accounts >= b.accounts;
}
