/**
 * Reads and verifies a stream of blocks with as many reads in flight as its buffer has blocks. The
 * source says which block is next, and may depend on what it received: opening a checkpoint,
 * checking one, and scrubbing are all sources. At start-up and in the background, not per op.
 *
 * With repairs, a block that is damaged or missing is received like any other, only later: as many
 * are on their way from other replicas as reads may be in flight.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import { type BlockType, blockWords, refWords } from "../format.ts";
import type { DamagedBlock } from "../options.ts";
import type { Grid } from "./grid.ts";
import type { RepairQueue } from "./repair-queue.ts";
import { VerifiedRead } from "./verified-read.ts";

/** A block to read: its reference, and its role in the referrer. */
export class BlockRequest {
  /** Address and checksum. */
  readonly ref: Uint32Array = new Uint32Array(refWords);
  type: BlockType = 1;
  table = 0;
  /** For the name, and for the source: rows, pages or entries from `first` on. */
  first = 0;
  count = 0;
  /** For the source's own use. */
  tag = 0;
}

export interface BlockSource {
  /** Fills in the next block to read. Returns false if there is none now, or none left. */
  next(request: BlockRequest): boolean;
  /** A verified block at words[at …). Valid inside the call only. */
  received(request: BlockRequest, words: Uint32Array, at: number): void;
  /** Reports a damaged block that this reader does not repair. */
  damaged(request: BlockRequest, block: DamagedBlock): void;
  /**
   * For a source whose blocks may be released before they are read or repaired: returns false for such a block. The
   * reader then neither repairs nor delivers it.
   */
  needs?(request: BlockRequest): boolean;
}

class Read extends VerifiedRead {
  constructor(
    grid: Grid,
    readonly index: number,
    reader: BlockReader,
  ) {
    super(grid, new BlockRequest(), {
      arrived: () => reader.arrived(this),
      damaged: (block) => reader.damaged(this, block),
      unneeded: () => reader.unneeded(this),
      wantsRepair: () => reader.wantsRepair(this),
    });
  }
}

export class BlockReader {
  private readonly reads: readonly Read[];
  private readonly idle: Read[];
  private readonly depth: number;
  private source: BlockSource | null = null;
  private onDone: (() => void) | null = null;
  /** The source was abandoned: the reader no longer calls it. */
  private abandoned = false;

  /**
   * @param buffer - Holds one block per read in flight. The reader owns it while it runs.
   * @param repairs - Null: damaged blocks are reported to the source.
   */
  constructor(
    grid: Grid,
    private readonly buffer: IoBuffer,
    private readonly repairs: RepairQueue | null,
  ) {
    this.depth = Math.floor(buffer.sizeBytes / blockSize);
    assert(this.depth > 0, "the buffer holds a block");
    assert(repairs === null || repairs === grid.repairs, "a grid has one repair queue");
    this.reads = Array.from({ length: this.depth }, (_, index) => new Read(grid, index, this));
    this.idle = this.reads.toReversed();
  }

  get running(): boolean {
    return this.source !== null;
  }

  /** `onDone` is called when the source has no next block and no read is in flight. */
  run(source: BlockSource, onDone: () => void): void {
    assert(this.source === null, "one source at a time");
    this.source = source;
    this.onDone = onDone;
    this.advance();
  }

  /**
   * Abandons the source without calling its `onDone`. Calls `onIdle`, possibly synchronously, when no read is in
   * flight. Writes of repaired blocks may still be in flight then.
   */
  abandon(onIdle: () => void): void {
    assert(this.source !== null, "there is a source to give up");
    assert(!this.abandoned, "given up once");
    this.abandoned = true;
    for (const read of this.reads) read.stale = true;
    this.onDone = onIdle;
    this.repairs?.abandonAll();
    // If reads are in flight, the last one finishes the abandonment.
    if (this.idle.length === this.depth && this.source !== null) this.advance();
  }

  private advance(): void {
    const source = this.source;
    assert(source !== null, "a running reader has a source");
    while (!this.abandoned && this.idle.length > 0) {
      const read = this.idle[this.idle.length - 1]!;
      if (!source.next(read.request)) break;
      this.idle.pop();
      read.start(this.buffer, read.index * blockWords);
    }
    if (this.idle.length < this.depth) return;
    const onDone = this.onDone;
    assert(onDone !== null, "a running reader has an owner");
    this.source = null;
    this.onDone = null;
    this.abandoned = false;
    onDone();
  }

  /** Internal: the block is damaged. */
  wantsRepair(read: Read): boolean {
    return this.repairs !== null && this.needs(read.request);
  }

  /** Internal: the block is not repaired. If this reader repairs blocks, the source no longer needs this one. */
  damaged(read: Read, block: DamagedBlock): void {
    const source = this.source;
    assert(source !== null, "reads in flight keep the reader running");
    if (this.repairs === null) source.damaged(read.request, block);
    this.finish(read);
  }

  /** Internal: the block is in the buffer, verified. */
  arrived(read: Read): void {
    const source = this.source;
    assert(source !== null, "reads in flight keep the reader running");
    source.received(read.request, this.buffer.words, read.index * blockWords);
    this.finish(read);
  }

  /** Internal: the block's address was reused, or the source was abandoned. */
  unneeded(read: Read): void {
    assert(!this.needs(read.request), "what is needed is in use");
    this.finish(read);
  }

  private needs(request: BlockRequest): boolean {
    const source = this.source;
    assert(source !== null, "reads in flight keep the reader running");
    if (this.abandoned) return false;
    return source.needs === undefined || source.needs(request);
  }

  private finish(read: Read): void {
    this.idle.push(read);
    this.advance();
  }
}
