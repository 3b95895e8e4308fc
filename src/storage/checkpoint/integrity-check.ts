/**
 * Reads and verifies everything that is reachable from a root, for `inspect integrity`. Works on a
 * data file that no replica has open, and without a replica's memory: pages and rows are verified
 * as they pass. Damage is reported by name; the check goes on as far as references reach.
 *
 * When the references are whole, it also compares them with the free set: each block in use is
 * referred to once, and each block referred to is in use. Rows and entries are read by what their
 * referrer says, so the header of each of their blocks must say the same.
 */
import type { IoBuffer } from "../../io/io.ts";
import {
  BlockType,
  blockLayout,
  blockName,
  byDifferences,
  mayOmit,
  payloadSize,
  rowsLength,
} from "../format.ts";
import { AddressSet } from "../grid/address-set.ts";
import { BlockReader, BlockRequest, type BlockSource } from "../grid/block-reader.ts";
import type { FreeSet } from "../grid/free-set.ts";
import { Grid } from "../grid/grid.ts";
import type { DamagedBlock, StorageOptions } from "../options.ts";
import { IndexesState } from "../runs/index-state.ts";
import { runConstantsDefault } from "../runs/options.ts";
import { CheckpointReader } from "./checkpoint-reader.ts";
import { CheckpointState } from "./checkpoint-state.ts";
import { forEachLivePage, RefCursor, Visit, visitAll } from "./ref-cursor.ts";
import { rootIsEmpty } from "./root.ts";

export interface IntegrityReport {
  readonly checkpointOp: number;
  /** Blocks that were read, except those that hold references. */
  blocksRead: number;
  /** Blocks in use, as the free set says; 0 while that is not known. */
  readonly blocksInUse: number;
  readonly damaged: DamagedBlock[];
  /** Contradictions in the checkpoint itself, as sentences. */
  readonly problems: string[];
}

export class IntegrityCheck implements BlockSource {
  private readonly grid: Grid;
  private readonly state: CheckpointState;
  private readonly reader: BlockReader;
  private readonly cursor: RefCursor;
  private pagesFound = 0;
  /** Blocks of rows or entries that contradict their referrer, and a sentence about the first. */
  private misfits = 0;
  private firstMisfit = "";
  private readonly report = {
    checkpointOp: 0,
    blocksRead: 0,
    blocksInUse: 0,
    damaged: [] as DamagedBlock[],
    problems: [] as string[],
  };
  private onProgress: (blocksRead: number, blocksInUse: number) => void = () => {};

  constructor(
    options: Pick<StorageOptions, "io" | "file" | "gridAt" | "gridBlocksMax" | "cluster" | "runs">,
    private readonly root: Uint32Array,
  ) {
    this.grid = new Grid({ ...options, gridBytes: 0, extend: null, onFatal: () => {} });
    const indexes = new IndexesState({ ...runConstantsDefault, ...options.runs });
    this.state = new CheckpointState(indexes);
    const buffer: IoBuffer = this.grid.staging; // Nothing is written here.
    this.reader = new BlockReader(this.grid, buffer, null);
    this.cursor = new RefCursor(
      this.state,
      Visit.rows + Visit.tails + Visit.pages + Visit.runs + Visit.filters,
    );
  }

  /**
   * @param onProgress - After each block: blocks read, and blocks in use (an upper bound).
   * @param onDone - Called synchronously for the empty state.
   */
  run(
    onProgress: (blocksRead: number, blocksInUse: number) => void,
    onDone: (report: IntegrityReport) => void,
  ): void {
    if (rootIsEmpty(this.root)) {
      onDone(this.report);
      return;
    }
    this.onProgress = onProgress;
    const freeSet = this.grid.freeSet;
    const skeleton = new CheckpointReader(this.reader, this.state, freeSet, (block) =>
      this.report.damaged.push(block),
    );
    skeleton.read(this.root, (error) => {
      this.report.checkpointOp = this.state.op;
      if (error !== null && this.report.damaged.length === 0) this.report.problems.push(error);
      if (!skeleton.chainsRead) {
        onDone(this.report);
        return;
      }
      this.report.blocksInUse = freeSet.acquiredCount - freeSet.releasedCount;
      if (error === null) {
        const references = new RefCursor(this.state, visitAll);
        compareWithFreeSet(references, freeSet, this.report.problems);
      }
      this.reader.run(this, () => {
        // Without some of the references, sound blocks would seem to contradict them.
        if (this.report.damaged.length === 0) {
          this.comparePages();
          this.reportMisfits();
        }
        onDone(this.report);
      });
    });
  }

  next(request: BlockRequest): boolean {
    return this.cursor.next(request);
  }

  received(request: BlockRequest, words: Uint32Array, at: number): void {
    this.count();
    if (request.type === BlockType.rows || request.type === BlockType.tail) {
      this.compareRows(request, words, at);
    }
    if (request.type === BlockType.run) this.compareEntries(request, words, at);
    if (request.type !== BlockType.pages) return;
    forEachLivePage(this.state, request, words, at, () => {
      this.pagesFound += 1;
    });
  }

  damaged(_request: BlockRequest, block: DamagedBlock): void {
    this.count();
    this.report.damaged.push(block);
  }

  private count(): void {
    this.report.blocksRead += 1;
    this.onProgress(this.report.blocksRead, this.report.blocksInUse);
  }

  private compareRows(request: BlockRequest, words: Uint32Array, at: number): void {
    const { type, table, first, count } = request;
    const { word } = blockLayout;
    const part = this.state.append.find(({ id }) => id === table)!;
    const omitted = words[at + word.omitted]! | 0;
    const length = rowsLength(count, part.rowSize, omitted);
    // Only its own header says what a partial block omits.
    const omitsRightly =
      type === BlockType.rows
        ? omitted === part.refs.omittedFrom(first / part.rowsPerSheet)
        : omitted === 0 || mayOmit(this.state.settings.level, part, omitted);
    const fits = length > 0 && length <= payloadSize && length === words[at + word.length];
    if (!omitsRightly || !fits) this.addMisfit(request, "rows");
  }

  /** A repeated reference counts as a sheet, so the comparison with the free set does not notice a wrong one. */
  private compareEntries(request: BlockRequest, words: Uint32Array, at: number): void {
    const { ref, table, first } = request;
    const { word } = blockLayout;
    const { run } = this.state.indexes.indexes[table]!.runs.find(
      ({ run }) => first < run.blocks && run.refs.address(first) === ref[0],
    )!;
    const last = run.sheetsEnd(first) - 1;
    const count = (last - first) * run.blockEntries + run.entriesIn(last);
    const omitted = last > first ? byDifferences : 0;
    if (words[at + word.count] !== count || (words[at + word.omitted]! | 0) !== omitted)
      this.addMisfit(request, "entries");
  }

  private addMisfit({ ref, type, table, first, count }: BlockRequest, content: string): void {
    this.misfits += 1;
    if (this.misfits > 1) return;
    const name = blockName(ref[0]!, type, table, first, count);
    this.firstMisfit = `${name} does not hold the expected ${content}`;
  }

  private reportMisfits(): void {
    if (this.misfits === 0) return;
    const others = this.misfits > 1 ? ` (and ${this.misfits - 1} more)` : "";
    this.report.problems.push(this.firstMisfit + others);
  }

  private comparePages(): void {
    let pages = 0;
    for (const part of this.state.paged) pages += part.pages;
    const missing = pages - this.pagesFound;
    if (missing !== 0) this.report.problems.push(`${missing} pages are not in their blocks`);
  }
}

/** Adds a sentence to `problems` for each contradiction between the references and the free set. */
export function compareWithFreeSet(
  references: Pick<RefCursor, "next">,
  freeSet: FreeSet,
  problems: string[],
): void {
  const request = new BlockRequest();
  const seen = new AddressSet();
  let lost = freeSet.acquiredCount - freeSet.releasedCount;
  while (references.next(request)) {
    const address = request.ref[0]!;
    if (seen.add(address)) lost -= 1;
    else problems.push(`block ${address} is referred to twice`);
    if (!freeSet.isAcquired(address) || freeSet.isReleased(address)) {
      problems.push(`block ${address} is in use, but free in the free set`);
    }
  }
  if (lost > 0) problems.push(`${lost} blocks are in use, but nothing refers to them`);
}
