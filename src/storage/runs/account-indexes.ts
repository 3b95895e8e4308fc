/**
 * The sorted indexes over accounts as the ledger sees them: the `AccountIndexes` of ledger/store.ts.
 *
 * They share the cuts of transfers, because a schedule of their own would duplicate all pacing state. The price is
 * small runs if accounts are seldom created.
 *
 * Creating a million accounts takes about 2.5 s, against 1.8 s with indexes in memory. Transfers cost the same.
 */
import type { BlockFetcher } from "./block-fetcher.ts";
import { IdFinder } from "./id-finder.ts";
import type { IndexGroup } from "./index-group.ts";
import { IndexId } from "./options.ts";
import { RowCursor } from "./row-cursor.ts";
import type { SortedIndex } from "./sorted-index.ts";

export class AccountIndexes {
  readonly ids: SortedIndex;
  readonly userData128: SortedIndex;
  readonly userData64: SortedIndex;
  readonly userData32: SortedIndex;
  readonly ledger: SortedIndex;
  readonly code: SortedIndex;
  private readonly finder: IdFinder;

  constructor(
    private readonly group: IndexGroup,
    private readonly fetcher: BlockFetcher,
  ) {
    const { indexes } = group;
    this.ids = indexes[IndexId.accountIds]!;
    this.userData128 = indexes[IndexId.accountUserData128]!;
    this.userData64 = indexes[IndexId.accountUserData64]!;
    this.userData32 = indexes[IndexId.accountUserData32]!;
    this.ledger = indexes[IndexId.accountLedger]!;
    this.code = indexes[IndexId.accountCode]!;
    this.finder = new IdFinder(this.ids, group.options, fetcher, group.filters);
  }

  get covered(): number {
    return this.group.covered.accounts;
  }

  get cut(): number {
    return this.group.cut.accounts;
  }

  /**
   * Looks the ids at words[offsets[0 … count)] up among the accounts before `covered`. references[i]: 0 if
   * unknown, or row + 1. True when done at once; otherwise `onDone` is called later, never synchronously. One lookup at
   * a time, and no `fetch` meanwhile.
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
}
