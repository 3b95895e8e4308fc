/**
 * Blocks of runs on their way to disk. Memory is a number of slots, one per block; a block is built in
 * the slot that it is written from, perhaps long before it is sealed:
 *
 *   free ──take──▶ built ──seal──▶ sealed ──write──▶ on disk: free again, behind all others
 *
 * Blocks are written in the order in which they were sealed, whatever slots they are in:
 *
 *   … on disk │ sealed, being written │
 *       writtenBelow               sealedBlocks
 *
 * A slot keeps its block until it is taken again, so that the youngest blocks are found here by
 * address even when they have been written.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import type { IoBuffer } from "../../io/io.ts";
import { type BlockType, blockHeaderWords, blockWords, payloadWords } from "../format.ts";
import type { Grid, GridClient } from "../grid/grid.ts";

export class RunWrites implements GridClient {
  /** Blocks sealed since start. */
  sealedBlocks = 0;
  /** This many of the sealed blocks, from the first, are on disk. */
  writtenBelow = 0;
  /** The sealed block whose write starts next. */
  private writeNext = 0;
  readonly slots: number;
  readonly buffer: IoBuffer;
  /** Slots taken whose blocks are not sealed yet. */
  taken = 0;
  /** Per slot: the address of its block, or 0. */
  private readonly addresses: Uint32Array;
  /** Slots that are free: a ring, the one that is taken next at `freeHead`. */
  private readonly freeSlots: Uint32Array;
  private freeHead = 0;
  private freeCount: number;
  /** The slot of the n-th sealed block, at n mod slots. */
  private readonly sealedSlots: Uint32Array;
  /** Likewise: 1 when its write has completed out of order. */
  private readonly written: Uint8Array;

  /** @param slots - Blocks in memory: 4 at least. */
  constructor(
    private readonly grid: Grid,
    slots: number,
  ) {
    assert(slots >= 4, "a block of entries and one of filters, twice");
    this.slots = slots;
    this.buffer = grid.io.allocate(slots * blockSize, true);
    this.addresses = new Uint32Array(slots);
    this.freeSlots = Uint32Array.from({ length: slots }, (_, slot) => slot);
    this.freeCount = slots;
    this.sealedSlots = new Uint32Array(slots);
    this.written = new Uint8Array(slots);
  }

  /** Slots that are free. */
  get free(): number {
    return this.freeCount;
  }

  /** Takes a slot to build a block in. The slot's old block can no longer be found. */
  take(): number {
    assert(this.freeCount > 0, "a slot is built in again after it was written");
    const slot = this.freeSlots[this.freeHead]!;
    this.freeHead = (this.freeHead + 1) % this.slots;
    this.freeCount -= 1;
    this.taken += 1;
    this.addresses[slot] = 0;
    return slot;
  }

  /** Gives back a slot whose block is not to be sealed. */
  giveBack(slot: number): void {
    this.taken -= 1;
    this.release(slot);
  }

  private release(slot: number): void {
    this.freeSlots[(this.freeHead + this.freeCount) % this.slots] = slot;
    this.freeCount += 1;
  }

  /** Where the payload of a slot's block begins, in words of `buffer`. */
  payloadAt(slot: number): number {
    return slot * blockWords + blockHeaderWords;
  }

  /**
   * Seals the block whose payload, `usedWords` words, was built in `slot`. Returns its address; its
   * checksum is at buffer.words[slot · blockWords].
   */
  seal(
    slot: number,
    type: BlockType,
    index: number,
    op: number,
    first: number,
    count: number,
    usedWords: number,
    omitted = 0,
  ): number {
    const wordAt = slot * blockWords;
    const payloadAt = wordAt + blockHeaderWords;
    this.buffer.words.fill(0, payloadAt + usedWords, payloadAt + payloadWords);
    const address = this.grid.acquire();
    this.forget(address);
    this.grid.seals.seal(
      this.buffer,
      wordAt,
      address,
      type,
      index,
      op,
      first,
      count,
      usedWords * 4,
      omitted,
    );
    this.addresses[slot] = address;
    this.taken -= 1;
    this.sealedSlots[this.sealedBlocks % this.slots] = slot;
    this.sealedBlocks += 1;
    return address;
  }

  /** Where the block at `address` begins in `buffer`, in words, or −1. Valid until the op ends. */
  find(address: number): number {
    for (let slot = 0; slot < this.slots; slot += 1) {
      if (this.addresses[slot] === address) return slot * blockWords;
    }
    return -1;
  }

  /** The previous block at `address` was written and released, but its slot may not have been reused yet. */
  private forget(address: number): void {
    const before = this.find(address);
    if (before >= 0) this.addresses[before / blockWords] = 0;
  }

  /** Starts writes of sealed blocks, in order, as long as the grid accepts them. */
  writeSealed(): void {
    while (this.writeNext < this.sealedBlocks) {
      const place = this.writeNext % this.slots;
      const slot = this.sealedSlots[place]!;
      const address = this.addresses[slot]!;
      if (!this.grid.canWrite(address)) return;
      this.grid.write(this.buffer, slot * blockWords, address, this, place);
      this.writeNext += 1;
    }
  }

  blockWritten(place: number): void {
    this.written[place] = 1;
    for (;;) {
      const oldest = this.writtenBelow % this.slots;
      if (this.writtenBelow === this.writeNext || this.written[oldest] === 0) return;
      this.written[oldest] = 0;
      this.writtenBelow += 1;
      this.release(this.sealedSlots[oldest]!);
    }
  }
}
