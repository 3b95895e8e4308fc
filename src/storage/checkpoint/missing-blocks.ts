/**
 * Lists the blocks that a checkpoint's skeleton (checkpoint-reader.ts) refers to, after a state sync. Reading them with
 * repairs fetches what the file lacks, many blocks at a time. First come the blocks that the next checkpoints replace,
 * which other replicas will soon overwrite: partial blocks, pages, filters. Then come blocks of rows, which stay
 * forever, and blocks of run entries.
 *
 * Two kinds of blocks are not read: those seen since the process started (known-blocks.ts), and the blocks of rows and
 * entries that the replica already had, however many. The blocks of a table or run are sealed in order, each by an op
 * that its header names, and no block that the checkpoint refers to was released earlier. So the blocks of ops up to
 * the replica's own last complete checkpoint, which became durable with it, precede all others:
 *
 *   ops …  ≤ own checkpoint        │ later
 *          durable here, not read  │ read, or fetched
 *                                  first
 *
 * A binary search finds the boundary, with one block read per step, in all lists at once. If a block before the
 * boundary has since been corrupted, its next reader or the scrubber has it repaired, as at any other time.
 */
import { assert } from "../../core/assert.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { blockLayout } from "../format.ts";
import type { BlockRequest, BlockSource } from "../grid/block-reader.ts";
import type { KnownBlocks } from "../grid/known-blocks.ts";
import type { RunPart } from "../runs/index-state.ts";
import type { AppendPart, CheckpointState } from "./checkpoint-state.ts";
import { RefCursor, Visit } from "./ref-cursor.ts";

/** Blocks that were sealed in this order. */
class BlockList {
  /** During the search, the boundary lies in [low, high]. */
  low = 0;
  high: number;
  seeking: boolean;
  /** The block whose op is being looked at, or −1. */
  probe = -1;
  /** The next block to read, once the boundary is known. */
  index = 0;

  constructor(
    readonly blocks: number,
    seeking: boolean,
    readonly request: (block: number, request: BlockRequest) => void,
    /** The list names this block at the place before, too. */
    readonly repeats: (block: number) => boolean,
  ) {
    this.high = blocks;
    this.seeking = seeking;
  }
}

/** Marks blocks that are in no list. */
const noList = -1;

export class MissingBlocks implements BlockSource {
  /** Blocks that are in the file, or have been requested. */
  passed = 0;
  private readonly replaced: RefCursor;
  private replacedRead = false;
  private readonly lists: BlockList[];
  /** The lists before this one have nothing left to request. */
  private firstList = 0;

  /**
   * @param opMin - The first op of which blocks may be missing.
   * @param known - The blocks in the file. Each block that is read is added.
   */
  constructor(
    state: CheckpointState,
    private readonly opMin: number,
    private readonly known: KnownBlocks,
  ) {
    this.replaced = new RefCursor(state, Visit.tails + Visit.pages + Visit.filters);
    const seeking = opMin > 1;
    this.lists = state.append.map((part) => tableBlocks(part, seeking));
    // The runs of lower levels will be merged sooner: if another checkpoint has to be fetched, they may be gone.
    const runs = state.indexes.indexes.flatMap((index) => index.runs);
    runs.sort((a, b) => b.run.level - a.run.level);
    this.lists.push(...runs.map((part) => runBlocks(part, seeking)));
  }

  next(request: BlockRequest): boolean {
    return this.nextReplaced(request) || this.nextListed(request);
  }

  private nextReplaced(request: BlockRequest): boolean {
    if (this.replacedRead) return false;
    request.tag = noList;
    while (this.replaced.next(request)) {
      this.passed += 1;
      if (!this.known.has(request.ref)) return true;
    }
    this.replacedRead = true;
    return false;
  }

  private nextListed(request: BlockRequest): boolean {
    for (let at = this.firstList; at < this.lists.length; at += 1) {
      const list = this.lists[at]!;
      request.tag = at;
      if (this.nextOf(list, request)) return true;
      if (at === this.firstList && !list.seeking) this.firstList += 1;
    }
    return false;
  }

  private nextOf(list: BlockList, request: BlockRequest): boolean {
    if (list.seeking) {
      if (list.probe >= 0) return false; // Its op decides what is read next.
      if (list.low === 0 && list.high === list.blocks && this.knowsFirst(list, request)) {
        list.high = 0;
      }
      if (list.low < list.high) {
        list.probe = Math.floor((list.low + list.high) / 2);
        list.request(list.probe, request);
        return true;
      }
      list.seeking = false;
      this.skipOwn(list, request);
    }
    while (list.index < list.blocks) {
      const block = list.index;
      list.index += 1;
      if (list.repeats(block)) continue;
      this.passed += 1;
      list.request(block, request);
      if (!this.known.has(request.ref)) return true;
    }
    return false;
  }

  /** True if the list was searched for an earlier checkpoint. The blocks before that boundary are then known. */
  private knowsFirst(list: BlockList, request: BlockRequest): boolean {
    if (list.blocks === 0) return false;
    list.request(0, request);
    return this.known.has(request.ref);
  }

  /** Records the blocks before the boundary as known, so that the next checkpoint needs no binary search. */
  private skipOwn(list: BlockList, request: BlockRequest): void {
    for (; list.index < list.low; list.index += 1) {
      if (!list.repeats(list.index)) this.passed += 1;
      list.request(list.index, request);
      this.known.add(request.ref);
    }
  }

  /** The block is in the file, or is being written to it. */
  received(request: BlockRequest, words: Uint32Array, at: number): void {
    this.known.add(request.ref);
    if (request.tag === noList) return;
    const list = this.lists[request.tag]!;
    if (list.probe < 0) return;
    const { probe } = list;
    list.probe = -1;
    if (u64ReadNumber(words, at + blockLayout.word.op) < this.opMin) list.low = probe + 1;
    else list.high = probe;
  }

  damaged(): void {
    assert(false, "the reader has blocks repaired");
  }
}

/** The sheets of a packed block all name that block. */
function tableBlocks(part: AppendPart, seeking: boolean): BlockList {
  const { refs, sheets } = part;
  const request = (sheet: number, into: BlockRequest): void => refs.request(sheet, part, into);
  return new BlockList(sheets, seeking, request, (sheet) => refs.firstOf(sheet) !== sheet);
}

function runBlocks(part: RunPart, seeking: boolean): BlockList {
  const request = (block: number, into: BlockRequest): void => part.requestBlock(block, into);
  return new BlockList(
    part.blocks,
    seeking,
    request,
    (block) => part.run.firstSheet(block) !== block,
  );
}
