/**
 * Reads the blocks of a run in order, ahead of a merge, into its own memory. A block that is not on disk yet is copied
 * from its write buffer. It waits for a damaged block if another replica has it. Otherwise it waits forever, and the
 * owner stops the replica.
 *
 * A block with several sheets is read once, into a second ring. Each sheet is decoded when its own slot is free, so a
 * merge sees only plain blocks.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import type { RunKernels } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { BlockType, blockHeaderWords, blockWords } from "../format.ts";
import { BlockRequest } from "../grid/block-reader.ts";
import type { Grid } from "../grid/grid.ts";
import { VerifiedRead } from "../grid/verified-read.ts";
import type { DamagedBlock } from "../options.ts";
import { BlockShape } from "./block-shape.ts";
import type { Run } from "./run.ts";
import type { RunWrites } from "./run-writes.ts";

/** Blocks in memory: the one that is merged, and those read ahead. */
const depth = 16;
/** Blocks with sheets in memory. */
const packedDepth = 4;
/** How many blocks one step of a merge needs. */
const needed = 2;

/** With this many reads in flight across all merges, inputs stop reading ahead, to leave the disk to other work. */
const readsMax = 48;

/** The number of reads in flight, shared by all inputs of all merges. */
export interface MergeReads {
  inFlight: number;
}

class Read extends VerifiedRead {
  /** The block is in memory. */
  ready = true;
  /** In a block with sheets, those that were asked for and are not decoded yet: from `first` up to `end`. */
  first = 0;
  end = 0;

  constructor(
    grid: Grid,
    readonly slot: number,
    input: MergeInput,
    onDamaged: (block: DamagedBlock) => void,
  ) {
    super(grid, new BlockRequest(), {
      arrived: () => input.arrived(this),
      damaged: onDamaged,
      unneeded: null,
      diskDone: () => input.diskDone(),
    });
  }
}

export class MergeInput {
  private readonly buffer: IoBuffer;
  /** Block b of the run is in slot b mod depth. The ring of blocks with sheets follows. */
  private readonly reads: Read[] = [];
  /** The read of that ring that was started last, and the first block of the run that is not in it. */
  private packed = 0;
  private packedEnd = 0;
  private readonly shape = new BlockShape();
  private run: Run | null = null;
  /** The block that is asked for next. */
  private nextBlock = 0;
  /** Blocks below it are not needed any more. */
  private first = 0;

  /** @param onArrived - Called when a block has been read, never synchronously. */
  constructor(
    private readonly grid: Grid,
    private readonly writes: RunWrites,
    private readonly kernels: RunKernels,
    private readonly mergeReads: MergeReads,
    onDamaged: (block: DamagedBlock) => void,
    private readonly onArrived: () => void,
  ) {
    this.buffer = grid.io.allocate((depth + packedDepth) * blockSize);
    for (let slot = 0; slot < depth + packedDepth; slot += 1) {
      this.reads.push(new Read(grid, slot, this, onDamaged));
    }
  }

  /** Begins to read `run`, which is complete, at `block`. */
  begin(run: Run, block: number): void {
    assert(this.run === null, "a run at a time");
    assert(run.complete, "what is merged is complete");
    this.run = run;
    this.nextBlock = block;
    this.packedEnd = 0;
    this.readAhead(block);
  }

  /** The run was read to its end. */
  end(): void {
    assert(this.run !== null && this.nextBlock === this.run.blocks, "merged to the end");
    this.run = null;
  }

  /** Blocks below `block` are not needed any more: reads as far ahead as memory goes. */
  readAhead(block: number): void {
    const run = this.run;
    assert(run !== null, "a run is read");
    this.first = block;
    const end = Math.min(run.blocks, block + depth);
    while (this.nextBlock < end && !this.grid.halted) {
      if (this.nextBlock >= block + needed && this.mergeReads.inFlight >= readsMax) return;
      if (!this.ask(run, this.nextBlock)) return;
      this.nextBlock += 1;
    }
  }

  /** Returns false if the block has to wait for an earlier read. */
  private ask(run: Run, block: number): boolean {
    const { reads } = this;
    if (!this.shape.locate(run, block).isPacked) {
      this.start(reads[block % depth]!, run, block);
      return true;
    }
    if (block >= this.packedEnd) {
      const next = (this.packed + 1) % packedDepth;
      if (!reads[depth + next]!.ready) return false;
      this.packed = next;
      this.packedEnd = run.sheetsEnd(block);
      reads[depth + next]!.first = block;
      this.start(reads[depth + next]!, run, block);
    }
    const read = reads[depth + this.packed]!;
    read.end = block + 1;
    reads[block % depth]!.ready = false;
    if (read.ready) this.decode(run, read);
    return true;
  }

  private decode(run: Run, read: Read): void {
    const { kernels, words, shape } = this;
    for (; read.first < read.end; read.first += 1) {
      const { count } = shape.locate(run, read.first);
      const at = this.entriesAt(read.first);
      shape.copy(kernels, words, read.slot * blockWords, 0, count, words, at);
      this.reads[read.first % depth]!.ready = true;
    }
  }

  private start(read: Read, run: Run, block: number): void {
    const { request } = read;
    run.refs.copy(block, request.ref, 0);
    request.type = BlockType.run;
    request.table = run.index;
    request.first = block;
    request.count = run.entriesIn(block);
    const address = request.ref[0]!;
    const inMemory = this.writes.find(address);
    if (inMemory >= 0) {
      const { words } = this.writes.buffer;
      this.buffer.words.set(
        words.subarray(inMemory, inMemory + blockWords),
        read.slot * blockWords,
      );
      read.ready = true;
      return;
    }
    assert(!this.grid.isUnwritten(address), "what is not on disk is in memory");
    read.ready = false;
    this.mergeReads.inFlight += 1;
    read.start(this.buffer, read.slot * blockWords);
  }

  /** True when the block is in memory, or there is none. */
  isReady(block: number): boolean {
    const run = this.run;
    assert(run !== null, "a run is read");
    if (block >= run.blocks) return true;
    return block < this.nextBlock && this.reads[block % depth]!.ready;
  }

  /** Memory of the blocks. */
  get words(): Uint32Array {
    return this.buffer.words;
  }

  /** Where the entries of a block that is ready begin in `words`. */
  entriesAt(block: number): number {
    return (block % depth) * blockWords + blockHeaderWords;
  }

  /** Internal: a read that waits for a repair does not occupy the disk. */
  diskDone(): void {
    this.mergeReads.inFlight -= 1;
  }

  /** Internal: the block is in its slot, verified. */
  arrived(read: Read): void {
    assert(this.run !== null, "a run is read");
    read.ready = true;
    this.decode(this.run, read);
    this.readAhead(this.first);
    this.onArrived();
  }
}
