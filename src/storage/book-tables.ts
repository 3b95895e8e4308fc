/** The tables and indexes of books as the ledger sees them: the `BookStore` of ledger/store.ts. */
import type { BlockFetcher } from "./runs/block-fetcher.ts";
import type { IndexedTable } from "./runs/cut-position.ts";
import { IdFinder } from "./runs/id-finder.ts";
import type { IndexGroup } from "./runs/index-group.ts";
import { IndexId, indexFormats } from "./runs/options.ts";
import type { SortedIndex } from "./runs/sorted-index.ts";
import type { AppendTable } from "./tables/append-table.ts";
import type { PagedTable } from "./tables/paged-table.ts";
import type { RowFetcher } from "./tables/row-fetcher.ts";

class UniqueIndex {
  readonly ids: SortedIndex;
  private readonly table: IndexedTable;
  /** Created on first use, because many ledgers have no books. */
  private finder: IdFinder | null = null;

  constructor(
    id: number,
    private readonly group: IndexGroup,
    private readonly fetcher: BlockFetcher,
  ) {
    this.ids = group.indexes[id]!;
    this.table = indexFormats[id]!.table;
  }

  get covered(): number {
    return this.group.covered[this.table];
  }

  get cut(): number {
    return this.group.cut[this.table];
  }

  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean {
    this.finder ??= new IdFinder(this.ids, this.group.options, this.fetcher, this.group.filters);
    return this.finder.find(words, offsets, count, references, onDone);
  }
}

export class BookTables {
  readonly keys: UniqueIndex;
  readonly accountKeys: UniqueIndex;
  readonly terms: SortedIndex;
  readonly times: SortedIndex;
  readonly postingTerms: SortedIndex;

  constructor(
    readonly cells: AppendTable,
    readonly postings: AppendTable,
    readonly accounts: PagedTable,
    readonly members: PagedTable,
    readonly groups: AppendTable,
    readonly rollups: AppendTable,
    readonly sums: AppendTable,
    private readonly group: IndexGroup,
    fetcher: BlockFetcher,
    private readonly rows: RowFetcher,
  ) {
    this.keys = new UniqueIndex(IndexId.recordKeys, group, fetcher);
    this.accountKeys = new UniqueIndex(IndexId.bookAccountKeys, group, fetcher);
    this.terms = group.indexes[IndexId.recordTerms]!;
    this.times = group.indexes[IndexId.recordTimes]!;
    this.postingTerms = group.indexes[IndexId.postingTerms]!;
  }

  keepNewest(table: AppendTable, first: number): void {
    this.rows.keepNewest(table, first);
  }

  padIndexes(): void {
    this.group.pad();
  }

  get uncoveredCells(): number {
    return this.group.uncoveredCells;
  }

  get postingsCovered(): number {
    return this.group.covered.postings;
  }
}
