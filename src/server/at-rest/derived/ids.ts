/**
 * Verifies that the ledger would find every stored id and key. Otherwise a retry is booked twice. There are two steps for
 * each of the four indexes of ids:
 *
 * 1. The rows give their ids. Those that no complete run covers yet stay in memory, as in a running ledger.
 * 2. Each entry of the index is looked up (id-walk.ts), and must give its own row.
 *
 * The entries of the complete runs must be exactly the other ids of step 1 (pair-sum.ts). A lookup for each row would
 * show the same, but would read a block for each random id.
 */
import { formatCount } from "../../../core/count-text.ts";
import { U128Map } from "../../../core/u128-map.ts";
import { Disk, type Work } from "../../../ledger/books/disk.ts";
import { RecordIndex } from "../../../ledger/books/record-index.ts";
import { visitRecords } from "../../../ledger/books/scan-tables.ts";
import { Recycler } from "../../../ledger/indexes/recycler.ts";
import { allocateOnHeap } from "../../../ledger/indexes/slabs.ts";
import type { SortedIndex as LedgerIndex } from "../../../ledger/store.ts";
import { roomMax } from "../../../protocol/books/envelope.ts";
import { cellWords } from "../../../protocol/books/format.ts";
import { allocateWords } from "../../../protocol/books/words.ts";
import type { StorageEngine } from "../../../storage/engine.ts";
import type { SortedIndex } from "../../../storage/runs/sorted-index.ts";
import { IdWalk, inSeveralRuns } from "./id-walk.ts";
import { PairSum } from "./pair-sum.ts";
import { rowsIn, Scan, type ScanLimits, type VisitRow } from "./scan.ts";

export interface IdsReport {
  /** The ids and keys that the rows have. */
  readonly ids: number;
  /** What is wrong, as clauses. */
  readonly faults: readonly string[];
}

class IndexCheck {
  ids = 0;
  private lost = 0;
  private repeated = 0;
  private readonly covered = new PairSum();
  /** The values are positions in `references`. */
  private readonly recent: U128Map;
  private readonly references: number[] = [];

  constructor(
    private readonly index: SortedIndex,
    uncoveredRows: number,
  ) {
    this.recent = new U128Map(uncoveredRows);
  }

  /** For the rows of a table, which complete runs cover below `covered`. */
  rowsOf(covered: number, areUsedUp = false): VisitRow {
    return (words, at, row) => {
      const reference = areUsedUp ? -1 - row : row + 1;
      this.ids += 1;
      if (row < covered) this.covered.add(1, words, at, reference);
      else if (this.recent.get(words, at) >= 0) this.repeated += 1;
      else this.recent.set(words, at, this.references.push(reference) - 1);
    };
  }

  /** After all rows. Returns the faults. */
  *lookUp(engine: StorageEngine, scan: Scan): Work<string[]> {
    const walk = new IdWalk(engine.indexes, this.index, scan.disk.onRead, scan.limits.slicesMax);
    let hasWrongCopy = false;
    yield* walk.run((words, at, stated, found, run) => {
      if (run.complete) this.covered.add(-1, words, at, stated);
      const place = this.recent.get(words, at);
      const answer = place < 0 ? found : found === 0 ? this.references[place]! : inSeveralRuns;
      if (answer === stated) return;
      // A merge's output repeats the entries of its inputs, which count already.
      if (!run.complete) hasWrongCopy = true;
      else if (answer === 0) this.lost += 1;
      else this.repeated += 1;
    }, scan.advance);
    const index = `the index "${this.index.name}"`;
    const faults: string[] = [];
    if (this.lost > 0) faults.push(`lookups in ${index} miss ${formatCount(this.lost)} of its ids`);
    if (this.repeated > 0) faults.push(`${index} has ids that belong to several rows`);
    if (!this.covered.isZero) faults.push(`${index} does not have the ids of its rows`);
    if (faults.length === 0 && (hasWrongCopy || walk.hasWrongFilter))
      faults.push(`an unfinished run of ${index} has wrong entries or filters`);
    return faults;
  }
}

const ignore = (): void => {};
const noIndex: LedgerIndex = {
  name: "",
  keyWords: 2,
  addShort: ignore,
  addLong: ignore,
  addEntries: ignore,
  addColumn: ignore,
  addSides: ignore,
};

/** Derives the keys of records as a start does, but adds nothing to the indexes. */
class RecordKeys extends RecordIndex {
  constructor(
    { state, store, books, onRead, budgets }: Disk,
    private readonly visit: VisitRow,
  ) {
    const muted = Object.assign(Object.create(books), { terms: noIndex, times: noIndex });
    super(new Disk(state, store, muted, onRead, budgets), 0, new Recycler(allocateOnHeap));
  }

  override addKey(row: number, key: Uint32Array, at = 0): void {
    this.visit(key, at, row);
  }
}

function* scanRecordKeys({ disk, advance }: Scan, visit: VisitRow): Work {
  if (disk.books.cells.count === 0) return;
  const keys = new RecordKeys(disk, visit);
  const memory = allocateWords(roomMax * cellWords);
  for (let row = 0; row < disk.books.cells.count; keys.opened.clear()) {
    const first = row;
    row = yield* visitRecords(disk, memory, first, (at, cell) => keys.add(memory, at, cell));
    advance(row - first);
  }
}

export function* verifyIds(
  engine: StorageEngine,
  disk: Disk,
  limits: ScanLimits,
  onProgress: (done: number, all: number) => void,
): Work<IdsReport> {
  const { transfers, usedUpIds, accounts, books } = engine;
  const { covered } = engine.indexes.group;
  const indexes = [engine.indexes, engine.accountIndexes, books.keys, books.accountKeys];
  const sizes = [
    ...[transfers, usedUpIds, accounts, books.cells, books.accounts].map(rowsIn),
    ...indexes.flatMap(({ ids }) => [...ids.runs()].map(({ entries }) => entries)),
  ];
  const all = sizes.reduce((sum, size) => sum + size);
  const scan = new Scan(disk, limits, all, onProgress);
  const faults: string[] = [];
  let ids = 0;
  function* check(index: SortedIndex, uncovered: number, read: (check: IndexCheck) => Work): Work {
    const one = new IndexCheck(index, uncovered);
    yield* read(one);
    faults.push(...(yield* one.lookUp(engine, scan)));
    ids += one.ids;
  }
  const newIds = transfers.count - covered.transfers + usedUpIds.count - covered.usedUpIds;
  yield* check(engine.indexes.ids, newIds, function* (one) {
    yield* scan.rows(transfers, one.rowsOf(covered.transfers));
    yield* scan.rows(usedUpIds, one.rowsOf(covered.usedUpIds, true));
  });
  yield* check(engine.accountIndexes.ids, accounts.count - covered.accounts, (one) =>
    scan.pagedRows(accounts, one.rowsOf(covered.accounts)),
  );
  yield* check(books.keys.ids, books.cells.count - covered.cells, (one) =>
    scanRecordKeys(scan, one.rowsOf(covered.cells)),
  );
  yield* check(books.accountKeys.ids, books.accounts.count - covered.bookAccounts, (one) =>
    scan.pagedRows(books.accounts, one.rowsOf(covered.bookAccounts)),
  );
  return { ids, faults };
}
