/**
 * The sorted indexes over transfers as the ledger sees them: the `TransferIndexes` of ledger/store.ts.
 *
 * The ids and `user_data_64` of a book's lines only repeat their timestamps, but stay in the indexes. Without them,
 * every query by `user_data_64` would also have to search by time. Packed, they take a fourteenth of an entry's bytes.
 */
import type { BlockFetcher } from "./block-fetcher.ts";
import type { CutPosition } from "./cut-position.ts";
import { IdFinder } from "./id-finder.ts";
import type { IndexGroup } from "./index-group.ts";
import { IndexId } from "./options.ts";
import { RangeCursor } from "./range-cursor.ts";
import { RangeStarts } from "./range-starts.ts";
import { RowCursor } from "./row-cursor.ts";
import type { SortedIndex } from "./sorted-index.ts";

export class TransferIndexes {
  readonly ids: SortedIndex;
  readonly accounts: SortedIndex;
  readonly userData128: SortedIndex;
  readonly userData64: SortedIndex;
  readonly userData32: SortedIndex;
  readonly ledger: SortedIndex;
  readonly code: SortedIndex;
  readonly expiries: SortedIndex;

  private readonly finder: IdFinder;

  constructor(
    readonly group: IndexGroup,
    readonly fetcher: BlockFetcher,
  ) {
    const { indexes, options } = group;
    this.ids = indexes[IndexId.ids]!;
    this.accounts = indexes[IndexId.accounts]!;
    this.userData128 = indexes[IndexId.userData128]!;
    this.userData64 = indexes[IndexId.userData64]!;
    this.userData32 = indexes[IndexId.userData32]!;
    this.ledger = indexes[IndexId.ledger]!;
    this.code = indexes[IndexId.code]!;
    this.finder = new IdFinder(this.ids, options, fetcher, group.filters);
    this.expiries = indexes[IndexId.expiries]!;
  }

  get covered(): CutPosition {
    return this.group.covered;
  }

  get cut(): CutPosition {
    return this.group.cut;
  }

  /** Cursors stay valid while this value is unchanged. */
  get changes(): number {
    return this.group.changes;
  }

  /** Adds a used-up id, at key[keyAt], by its number, to the index of ids. */
  addUsedUp(number: number, key: Uint32Array, keyAt: number): void {
    this.group.addUsedUp(number, key, keyAt);
  }

  /** After a start, when every entry of rows and used-up ids from `covered` on was added again. */
  rebuilt(): void {
    this.group.rebuilt();
  }

  /**
   * Looks the ids at words[offsets[0 … count)] up among those before `covered`. references[i]: 0 if
   * unknown, row + 1, or −1 − number of a used-up id. True when done at once; otherwise `onDone` is
   * called later, never synchronously. One lookup at a time, and no `fetch` meanwhile.
   */
  findIds(
    words: Uint32Array,
    offsets: Uint32Array,
    count: number,
    references: Float64Array,
    onDone: () => void,
  ): boolean {
    return this.finder.find(words, offsets, count, references, onDone);
  }

  /** Creates a cursor for the caller to keep. */
  createCursor(): RowCursor {
    return new RowCursor(this.fetcher);
  }

  createRangeCursor(): RangeCursor {
    return new RangeCursor(this.fetcher);
  }

  createRangeStarts(): RangeStarts {
    return new RangeStarts(this.fetcher);
  }
}
