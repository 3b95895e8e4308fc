/**
 * Walks the references of a checkpoint state one by one. A page block has up to 15 referrers and is
 * visited once. References that were lost with a damaged index block are zero, and are skipped, like the
 * further sheets of a packed block.
 *
 * The state may change between two steps. A walk still visits every block that is in the state from its first step to
 * its last.
 */

import {
  BlockType,
  blockLayout,
  directoryAt,
  indexRefs,
  pagesPerBlock,
  refWords,
} from "../format.ts";
import { AddressSet } from "../grid/address-set.ts";
import type { BlockRequest } from "../grid/block-reader.ts";
import type { RunPart } from "../runs/index-state.ts";
import { pageIndexRefs } from "../tables/page-refs.ts";
import type { CheckpointState, PagedPart } from "./checkpoint-state.ts";

/** Which blocks to visit. Values add up. The blocks of runs' metadata are among the chains. */
export const Visit = {
  rows: 1,
  tails: 2,
  pages: 4,
  indexes: 8,
  chains: 16,
  runs: 32,
  filters: 64,
} as const;

export const visitAll = 127;

export class RefCursor {
  private stage = 0;
  private table = 0;
  private index = 0;
  /** While runs are visited: position of one in its index, whose id is `table`. */
  private run = 0;
  /** That index's runs when the walk reached it. A freeze shifts the positions in the state's own list. */
  private runs: readonly RunPart[] | null = null;
  /** Page blocks. */
  private readonly visited = new AddressSet();

  constructor(
    private readonly state: CheckpointState,
    private readonly visit: number,
  ) {}

  restart(): void {
    this.stage = 0;
    this.table = 0;
    this.index = 0;
    this.run = 0;
    this.runs = null;
    this.visited.clear();
  }

  /** Fills in the next reference; false at the end. */
  next(request: BlockRequest): boolean {
    for (;;) {
      switch (this.stage) {
        case 0:
          if ((this.visit & Visit.rows) !== 0 && this.nextRows(request)) return true;
          break;
        case 1:
          if ((this.visit & Visit.tails) !== 0 && this.nextTail(request)) return true;
          break;
        case 2:
          if ((this.visit & Visit.pages) !== 0 && this.nextPages(request)) return true;
          break;
        case 3:
          if ((this.visit & Visit.indexes) !== 0 && this.nextTableIndex(request)) return true;
          break;
        case 4:
          if ((this.visit & Visit.indexes) !== 0 && this.nextPageIndex(request)) return true;
          break;
        case 5:
          if ((this.visit & Visit.chains) !== 0 && this.nextChain(request)) return true;
          break;
        case 6:
          if ((this.visit & Visit.runs) !== 0 && this.nextRunBlock(request)) return true;
          break;
        case 7:
          if ((this.visit & Visit.filters) !== 0 && this.nextFilters(request)) return true;
          break;
        case 8:
          if ((this.visit & Visit.chains) !== 0 && this.nextRunChain(request)) return true;
          break;
        default:
          return false;
      }
      this.stage += 1;
      this.table = 0;
      this.index = 0;
      this.run = 0;
    }
  }

  private nextRows(request: BlockRequest): boolean {
    for (; this.table < this.state.append.length; this.table += 1, this.index = 0) {
      const part = this.state.append[this.table]!;
      while (this.index < part.refs.length) {
        const sheet = this.index;
        this.index += 1;
        if (part.refs.address(sheet) === 0) continue;
        part.refs.request(sheet, part, request);
        return true;
      }
    }
    return false;
  }

  private nextTail(request: BlockRequest): boolean {
    for (; this.table < this.state.append.length; this.table += 1) {
      const part = this.state.append[this.table]!;
      if (part.tailRef[0] === 0) continue;
      request.ref.set(part.tailRef);
      request.type = BlockType.tail;
      request.table = part.id;
      request.first = part.sheets * part.rowsPerSheet;
      request.count = part.tailRows;
      this.table += 1;
      return true;
    }
    return false;
  }

  private nextPages(request: BlockRequest): boolean {
    for (; this.table < this.state.paged.length; this.table += 1, this.index = 0) {
      const part = this.state.paged[this.table]!;
      while (this.index < part.refs.length) {
        const page = this.index;
        this.index += 1;
        const address = part.refs.address(page);
        if (address === 0 || !this.visited.add(address)) continue;
        requestPage(part, page, request);
        return true;
      }
    }
    return false;
  }

  private nextTableIndex(request: BlockRequest): boolean {
    for (; this.table < this.state.append.length; this.table += 1, this.index = 0) {
      const part = this.state.append[this.table]!;
      if (this.index >= part.indexRefs.length) continue;
      part.indexRefs.copy(this.index, request.ref, 0);
      request.type = BlockType.tableIndex;
      request.table = part.id;
      request.first = this.index * indexRefs;
      request.count = Math.min(indexRefs, part.sheets - request.first);
      this.index += 1;
      return true;
    }
    return false;
  }

  private nextPageIndex(request: BlockRequest): boolean {
    for (; this.table < this.state.paged.length; this.table += 1, this.index = 0) {
      const part = this.state.paged[this.table]!;
      if (this.index >= part.indexRefs.length) continue;
      part.indexRefs.copy(this.index, request.ref, 0);
      request.type = BlockType.pageIndex;
      request.table = part.id;
      const refsPerIndex = pageIndexRefs(this.state.settings.level);
      request.first = this.index * refsPerIndex;
      request.count = Math.min(refsPerIndex, part.pages - request.first);
      this.index += 1;
      return true;
    }
    return false;
  }

  private nextChain(request: BlockRequest): boolean {
    const state = this.state;
    // Trailers, then free set, then manifest.
    for (; this.table < state.trailers.length + 2; this.table += 1, this.index = 0) {
      const rest = this.table - state.trailers.length;
      const chain =
        rest < 0 ? state.trailers[this.table]! : rest === 0 ? state.freeSet : state.manifest;
      // A freeze since the last block may have made the chain shorter.
      if (this.index >= chain.blocks) continue;
      chain.request(this.index, request);
      this.index += 1;
      return true;
    }
    return false;
  }

  /**
   * The run whose blocks are being visited, as of the checkpoint. Later changes to the run are ignored, and parts that
   * could not be read are absent.
   */
  private currentRun(): RunPart | null {
    for (; this.table < this.state.indexes.indexes.length; this.table += 1, this.run = 0) {
      const { runs } = this.state.indexes.indexes[this.table]!;
      this.runs ??= runs;
      for (; this.run < this.runs.length; this.nextRun()) {
        const part = this.runs[this.run]!;
        const current = this.runs === runs ? part : partOf(runs, part);
        if (current !== null) return current;
      }
      this.runs = null;
    }
    return null;
  }

  private nextRun(): void {
    this.run += 1;
    this.index = 0;
  }

  private nextRunBlock(request: BlockRequest): boolean {
    for (let part = this.currentRun(); part !== null; part = this.currentRun()) {
      if (this.index < Math.min(part.blocks, part.run.refs.length)) {
        part.requestBlock(this.index, request);
        this.index = part.run.sheetsEnd(this.index);
        return true;
      }
      this.nextRun();
    }
    return false;
  }

  private nextFilters(request: BlockRequest): boolean {
    for (let part = this.currentRun(); part !== null; part = this.currentRun()) {
      if (this.index < Math.min(part.filterBlocks, part.run.filterRefs.length)) {
        part.requestFilters(this.index, request);
        this.index += 1;
        return true;
      }
      this.nextRun();
    }
    return false;
  }

  private nextRunChain(request: BlockRequest): boolean {
    for (let part = this.currentRun(); part !== null; part = this.currentRun()) {
      const { chain } = part.run;
      if (this.index < chain.blocks) {
        chain.request(this.index, request);
        this.index += 1;
        if (request.ref[0] !== 0) return true;
        continue;
      }
      this.nextRun();
    }
    return false;
  }
}

/** The same run in a later checkpoint, or null if it has been merged. */
function partOf(runs: readonly RunPart[], { run }: RunPart): RunPart | null {
  return runs.find((part) => part.run === run) ?? null;
}

/** Requests the block that holds a page. */
export function requestPage(part: PagedPart, page: number, request: BlockRequest): void {
  part.refs.copy(page, request.ref, 0);
  request.type = BlockType.pages;
  request.table = part.id;
  request.first = page * part.rowsPerPage;
  request.count = part.rowsPerPage;
}

/** Calls back for each page of the page block at words[at …) whose reference still points there. */
export function forEachLivePage(
  state: CheckpointState,
  request: BlockRequest,
  words: Uint32Array,
  at: number,
  onPage: (table: number, page: number, unit: number) => void,
): void {
  const count = Math.min(words[at + blockLayout.word.count]!, pagesPerBlock);
  const pageRef = new Uint32Array(refWords);
  for (let unit = 1; unit <= count; unit += 1) {
    const table = words[at + directoryAt(unit)]!;
    const page = words[at + directoryAt(unit) + 1]!;
    const refs = state.paged[table]?.refs;
    if (refs === undefined || page >= refs.length) continue;
    refs.copy(page, pageRef, 0);
    // Otherwise the page has since been written elsewhere.
    const here =
      refs.unit(page) === unit && pageRef.every((word, index) => word === request.ref[index]);
    if (here) onPage(table, page, unit);
  }
}
