/**
 * Turns a filter's attribute conditions into cursors over the sorted indexes of transfers or accounts, for a row scan.
 * The cursors are reused.
 */
import { u128IsZero } from "../core/u128.ts";
import type { Filter } from "./filter.ts";
import type { RowScan } from "./row-scan.ts";
import type { AttributeIndexes, IndexCursor, SortedIndex } from "./store.ts";

type Indexes = Omit<AttributeIndexes, "createCursor">;

export class AttributeConditions {
  private readonly userData128: IndexCursor;
  private readonly userData64: IndexCursor;
  private readonly userData32: IndexCursor;
  private readonly ledger: IndexCursor;
  private readonly code: IndexCursor;
  private readonly key = new Uint32Array(2);

  constructor(
    private readonly indexes: Indexes,
    cursors: Pick<AttributeIndexes, "createCursor">,
  ) {
    this.userData128 = cursors.createCursor();
    this.userData64 = cursors.createCursor();
    this.userData32 = cursors.createCursor();
    this.ledger = cursors.createCursor();
    this.code = cursors.createCursor();
  }

  add(filter: Filter, scan: RowScan): void {
    const { indexes } = this;
    if (!u128IsZero(filter.userData128, 0)) {
      const cursor = this.userData128;
      cursor.open(indexes.userData128, filter.userData128, 0, scan.ascending, scan.start);
      scan.add(cursor, cursor.estimate, false, cursor);
    }
    const { userData64Low, userData64High } = filter;
    if ((userData64Low | userData64High) !== 0) {
      this.addShort(this.userData64, indexes.userData64, userData64Low, userData64High, scan);
    }
    if (filter.userData32 !== 0) {
      this.addShort(this.userData32, indexes.userData32, filter.userData32, 0, scan);
    }
    if (filter.ledger !== 0) this.addShort(this.ledger, indexes.ledger, filter.ledger, 0, scan);
    if (filter.code !== 0) this.addShort(this.code, indexes.code, filter.code, 0, scan);
  }

  private addShort(
    cursor: IndexCursor,
    index: SortedIndex,
    low: number,
    high: number,
    scan: RowScan,
  ): void {
    this.key[0] = low;
    this.key[1] = high;
    cursor.open(index, this.key, 0, scan.ascending, scan.start);
    scan.add(cursor, cursor.estimate, false, cursor);
  }
}
