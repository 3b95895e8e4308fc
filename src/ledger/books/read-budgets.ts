/**
 * What a read of books or of the feed may do before its page ends. No write's result depends on these, so replicas may
 * differ. Tests shrink them, to end pages at every place where one can end.
 */
export interface ReadBudgets {
  /** Work for each row of the request's room: about one unit for each cell that is read. */
  readonly workPerRow: number;
  /** Waits for the disk. Ops wait meanwhile. */
  readonly waitsMax: number;
  /** The same once a committed op is waiting (ledger/read-turn.ts). A statement's page takes three. */
  readonly waitsMin: number;
  /** Rows or index entries that are loaded together, at least 1. The memory of each chunk sets a limit of its own. */
  readonly chunkRowsMax: number;
}

export const defaultReadBudgets: ReadBudgets = {
  workPerRow: 4,
  waitsMax: 32,
  waitsMin: 3,
  chunkRowsMax: 4096,
};
