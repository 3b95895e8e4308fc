/**
 * The content of the last frozen checkpoint: per table its rows and the references to its blocks, and the chains. The
 * engine, the reader that opens a checkpoint, the integrity check and the scrubber all read it. The writer derives the
 * next checkpoint from it.
 *
 *   root (superblock) → manifest ─┬→ free set
 *                                 ├→ trailers
 *                                 ├→ table-index blocks → blocks of rows; last, partial block
 *                                 ├→ page-index blocks → page blocks
 *                                 └→ metadata of runs → blocks of entries, blocks of filters
 */

import { dataFormat } from "../../core/data-format.ts";
import { type FormatSettings, settingsFirst } from "../../core/format-level.ts";
import { pageSize } from "../../core/limits.ts";
import {
  appendTableFormats,
  BlockType,
  pagedTableFormats,
  payloadSize,
  refWords,
} from "../format.ts";
import { Chain } from "../grid/chain.ts";
import type { CutPosition } from "../runs/cut-position.ts";
import type { IndexesState } from "../runs/index-state.ts";
import { PageRefs } from "../tables/page-refs.ts";
import { RefList } from "../tables/ref-list.ts";
import { SheetRefs } from "../tables/sheet-refs.ts";

/** Trailers that a checkpoint may carry. */
export const trailersMax = dataFormat.trailersMax;

export class AppendPart {
  readonly id: number;
  readonly name: string;
  readonly rowSize: number;
  readonly packs: boolean;
  readonly rowsPerSheet: number;
  /** Rows as of the checkpoint, counted from the table's first. */
  rows = 0;
  /** The sheets and blocks that were sealed by then. The other rows are in the partial block. */
  sheets = 0;
  blocks = 0;
  /** The partial block; address 0 if all rows are sealed. */
  readonly tailRef: Uint32Array = new Uint32Array(refWords);
  /** Table-index blocks: each holds a chunk of `refs`. */
  readonly indexRefs = new RefList();

  /** @param refs - Of the sealed sheets; may run ahead of the checkpoint. */
  constructor(
    format: (typeof appendTableFormats)[number],
    readonly refs: SheetRefs,
  ) {
    this.id = format.id;
    this.name = format.name;
    this.rowSize = format.rowSize;
    this.packs = format.packs;
    this.rowsPerSheet = payloadSize / format.rowSize;
  }

  get fullSheets(): number {
    return Math.floor(this.rows / this.rowsPerSheet);
  }

  get tailRows(): number {
    return this.rows - this.sheets * this.rowsPerSheet;
  }
}

export class PagedPart {
  readonly rowsPerPage: number;
  rows = 0;
  /** Page-index blocks: each holds a range of `refs`. */
  readonly indexRefs = new RefList();

  constructor(
    readonly id: number,
    readonly name: string,
    readonly rowSize: number,
    readonly refs: PageRefs,
  ) {
    this.rowsPerPage = pageSize / rowSize;
  }

  get pages(): number {
    return Math.ceil(this.rows / this.rowsPerPage);
  }
}

interface LiveTables {
  readonly append: readonly { readonly refs: SheetRefs }[];
  readonly paged: readonly { readonly refs: PageRefs }[];
}

export class CheckpointState {
  op = 0;
  settings: FormatSettings = settingsFirst;
  readonly append: readonly AppendPart[];
  readonly paged: readonly PagedPart[];
  /** The first `trailerCount` are in use. */
  readonly trailers: readonly Chain[];
  trailerCount = 0;
  readonly freeSet = new Chain(BlockType.freeSet, 0);
  readonly manifest = new Chain(BlockType.manifest, 0);

  /** The ends of the indexed tables as of the checkpoint. */
  get position(): CutPosition {
    const [transfers, , , usedUpIds, , , , , cells, postings] = this.append;
    const { origin } = this.indexes.constants;
    return {
      transfers: origin.transfers + transfers!.rows,
      usedUpIds: origin.usedUpIds + usedUpIds!.rows,
      accounts: origin.accounts + this.paged[0]!.rows,
      cells: origin.cells + cells!.rows,
      postings: origin.postings + postings!.rows,
      bookAccounts: origin.bookAccounts + this.paged[2]!.rows,
    };
  }

  /** @param live - The tables of an engine, whose reference lists this state shares. Default: lists of its own. */
  constructor(
    readonly indexes: IndexesState,
    live: LiveTables | null = null,
  ) {
    this.append = appendTableFormats.map(
      (format, index) => new AppendPart(format, live?.append[index]?.refs ?? new SheetRefs()),
    );
    this.paged = pagedTableFormats.map(
      ({ id, name, rowSize }) =>
        new PagedPart(id, name, rowSize, live?.paged[id]?.refs ?? new PageRefs()),
    );
    this.trailers = Array.from(
      { length: trailersMax },
      (_, index) => new Chain(BlockType.trailer, index),
    );
  }
}
