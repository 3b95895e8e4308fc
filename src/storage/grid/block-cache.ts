/**
 * Caches blocks read from disk, by address, or block parts or rows, by their own key. Uses CLOCK replacement over
 * preallocated slots. Its contents never affect an address or a byte that is written, so its size may differ per
 * replica.
 *
 * The slots are split across several pieces of memory, so that word indexes stay small integers.
 */
import { assert } from "../../core/assert.ts";
import { CacheCounters } from "../../core/counters.ts";
import { blockSize } from "../../core/limits.ts";
import type { FileIo, IoBuffer } from "../../io/io.ts";

/** Bytes per piece, a multiple of the size of slots. */
const pieceBytes = 2 ** 30;

/** The largest cache. Bytes. */
export const blockCacheSizeMax = 2 ** 38;
/** Most slots of a cache. Keeps its index, with up to eight places per slot, below 4 GiB. */
const slotsMax = 2 ** 27;
/** For slots of at least this many words, `set` is faster than a loop. */
const longSlotWords = 64;

export class BlockCache {
  readonly slots: number;
  /** Slots that no read is filling. */
  unpinned: number;
  private readonly pieces: IoBuffer[] = [];
  private readonly pieceShift: number;
  private readonly pieceMask: number;
  /** Address, or key, per slot: below 2^53; 0: empty, or being filled. */
  private readonly addresses: Float64Array;
  private readonly referenced: Uint8Array;
  private readonly pinned: Uint8Array;
  /** Open addressing, linear probing: slot + 1, or 0. At most a quarter full. */
  private readonly index: Int32Array;
  private readonly indexMask: number;
  /** The highest bits of a hash are the place in the index. */
  private readonly hashShift: number;
  private readonly slotWords: number;
  private hand = 0;

  /**
   * @param slotsMin - Slots that may be pinned at the same time.
   * @param slotBytes - What a slot holds: a block, a part of one, or a row.
   * @param pieceSlots - Slots per piece, a power of two; for tests.
   */
  constructor(
    io: FileIo,
    sizeBytes: number,
    slotsMin: number,
    slotBytes = blockSize,
    readonly counters = new CacheCounters(),
    pieceSlots = pieceBytes / slotBytes,
  ) {
    assert(sizeBytes <= blockCacheSizeMax, "slots and places of the index fit their numbers");
    this.slotWords = slotBytes / 4;
    this.slots = Math.min(slotsMax, Math.max(slotsMin, Math.floor(sizeBytes / slotBytes)));
    this.unpinned = this.slots;
    this.pieceShift = 31 - Math.clz32(pieceSlots);
    this.pieceMask = pieceSlots - 1;
    assert(1 << this.pieceShift === pieceSlots, "pieces are found by shifting");
    for (let first = 0; first < this.slots; first += pieceSlots) {
      this.pieces.push(io.allocate(Math.min(pieceSlots, this.slots - first) * slotBytes));
    }
    this.addresses = new Float64Array(this.slots);
    this.referenced = new Uint8Array(this.slots);
    this.pinned = new Uint8Array(this.slots);
    let size = 16;
    while (size < this.slots * 4) size *= 2;
    this.index = new Int32Array(size);
    this.indexMask = size - 1;
    this.hashShift = Math.clz32(this.indexMask);
  }

  /** The piece of memory that holds a slot. */
  piece(slot: number): IoBuffer {
    return this.pieces[slot >>> this.pieceShift]!;
  }

  /** Where in its piece a slot's block begins, in words. */
  wordAt(slot: number): number {
    return (slot & this.pieceMask) * this.slotWords;
  }

  /** The slot of the block at `address`, or −1. */
  find(address: number): number {
    let at = this.home(address);
    while (this.index[at] !== 0) {
      const slot = this.index[at]! - 1;
      if (this.addresses[slot] === address) {
        this.referenced[slot] = 1;
        this.counters.hits += 1;
        return slot;
      }
      at = (at + 1) & this.indexMask;
    }
    this.counters.misses += 1;
    return -1;
  }

  /** True while `slot`, which `find` named, still has the block at `address`. */
  holds(slot: number, address: number): boolean {
    if (this.addresses[slot] !== address) return false;
    this.referenced[slot] = 1;
    return true;
  }

  /** Drops the block at `address`, because the address may be reused. */
  forget(address: number): void {
    let at = this.home(address);
    while (this.index[at] !== 0) {
      const slot = this.index[at]! - 1;
      if (this.addresses[slot] === address) {
        this.remove(slot);
        this.referenced[slot] = 0;
        return;
      }
      at = (at + 1) & this.indexMask;
    }
  }

  /** An empty slot to read into; it stays pinned until `fill` or `abandon`. */
  take(): number {
    // Two rounds clear every mark; fewer slots than there are may be pinned.
    for (let step = 0; step <= 2 * this.slots; step += 1) {
      const slot = this.hand;
      this.hand = slot + 1 === this.slots ? 0 : slot + 1;
      if (this.pinned[slot] === 1) continue;
      if (this.referenced[slot] === 1) {
        this.referenced[slot] = 0;
        continue;
      }
      if (this.addresses[slot] !== 0) this.remove(slot);
      this.pinned[slot] = 1;
      this.unpinned -= 1;
      return slot;
    }
    assert(false, "some slot is not pinned");
  }

  /** Copies words[at …) into a slot, unless the address is already cached. */
  add(address: number, words: Uint32Array, at: number): void {
    let place = this.home(address);
    while (this.index[place] !== 0) {
      if (this.addresses[this.index[place]! - 1] === address) return;
      place = (place + 1) & this.indexMask;
    }
    const slot = this.take();
    const { slotWords } = this;
    const target = this.piece(slot).words;
    const targetAt = this.wordAt(slot);
    if (slotWords >= longSlotWords) target.set(words.subarray(at, at + slotWords), targetAt);
    else
      for (let word = 0; word < slotWords; word += 1) target[targetAt + word] = words[at + word]!;
    this.fill(slot, address);
  }

  /** The slot now holds the verified block at `address`. It stays empty if another reader has brought that block first. */
  fill(slot: number, address: number): void {
    this.abandon(slot);
    let at = this.home(address);
    while (this.index[at] !== 0) {
      if (this.addresses[this.index[at]! - 1] === address) return;
      at = (at + 1) & this.indexMask;
    }
    this.addresses[slot] = address;
    this.index[at] = slot + 1;
  }

  /** Discards the data that was read into the slot. */
  abandon(slot: number): void {
    assert(this.pinned[slot] === 1, "the slot was taken");
    this.pinned[slot] = 0;
    this.unpinned += 1;
  }

  private home(address: number): number {
    return Math.imul(address, 0x9e37_79b1) >>> this.hashShift;
  }

  private remove(slot: number): void {
    let hole = this.home(this.addresses[slot]!);
    while (this.index[hole] !== slot + 1) hole = (hole + 1) & this.indexMask;
    this.addresses[slot] = 0;
    // Moves later entries of the probe sequence back, so that no tombstones are needed.
    let at = hole;
    for (;;) {
      at = (at + 1) & this.indexMask;
      const entry = this.index[at]!;
      if (entry === 0) break;
      const distanceHome = (at - this.home(this.addresses[entry - 1]!)) & this.indexMask;
      if (distanceHome < ((at - hole) & this.indexMask)) continue;
      this.index[hole] = entry;
      hole = at;
    }
    this.index[hole] = 0;
  }
}
