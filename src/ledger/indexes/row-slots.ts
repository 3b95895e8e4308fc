/**
 * Gives each row of a changing set a slot: a small number that the row keeps until it leaves the set. Data stored by
 * slot then needs memory for the set's peak size, not for all rows.
 *
 * Row → slot is a chained hash table with one bucket per slot. It grows with the slots, one bucket at a time (linear
 * hashing). The new bucket takes its share of one older bucket, so no insert has to move a whole table.
 */
import { type AllocateWords, Slabs } from "./slabs.ts";

export class RowSlots {
  /** By slot: its row. */
  private readonly rows: Slabs;
  /** By slot: the next slot in its bucket or in the free list, + 1; 0 at the end. */
  private readonly next: Slabs;
  /** By bucket: its first slot + 1; 0 when it is empty. */
  private readonly heads: Slabs;
  /** The number of slots, which equals the number of buckets. */
  private size = 0;
  /** The first free slot + 1. */
  private free = 0;

  constructor(allocateWords: AllocateWords) {
    this.rows = new Slabs(1, 12, allocateWords);
    this.next = new Slabs(1, 12, allocateWords);
    this.heads = new Slabs(1, 12, allocateWords);
  }

  /** The slot of a row, or −1. */
  find(row: number): number {
    if (this.size === 0) return -1;
    let link = this.heads.word(this.bucketOf(row));
    while (link !== 0 && this.rows.word(link - 1) !== row) link = this.next.word(link - 1);
    return link - 1;
  }

  /** Gives a slot to a row that has none. */
  take(row: number): number {
    if (this.free === 0) this.grow();
    const slot = this.free - 1;
    this.free = this.next.word(slot);
    this.rows.setWord(slot, row);
    this.enter(slot);
    return slot;
  }

  /** Takes a slot back from its row. */
  release(slot: number): void {
    const bucket = this.bucketOf(this.rows.word(slot));
    const after = this.next.word(slot);
    let link = this.heads.word(bucket);
    if (link === slot + 1) {
      this.heads.setWord(bucket, after);
    } else {
      while (this.next.word(link - 1) !== slot + 1) link = this.next.word(link - 1);
      this.next.setWord(link - 1, after);
    }
    this.next.setWord(slot, this.free);
    this.free = slot + 1;
  }

  clear(): void {
    this.rows.clear();
    this.next.clear();
    this.heads.clear();
    this.size = 0;
    this.free = 0;
  }

  /** Adds a free slot, and a bucket with the same number. */
  private grow(): void {
    const added = this.size;
    this.rows.reserve(added);
    this.next.reserve(added);
    this.heads.reserve(added);
    this.size += 1;
    this.free = added + 1;
    if (added === 0) return;
    // Until now its rows were in the bucket whose number lacks the highest bit.
    const older = added & (bitsOf(added) >>> 1);
    let link = this.heads.word(older);
    this.heads.setWord(older, 0);
    while (link !== 0) {
      const slot = link - 1;
      link = this.next.word(slot);
      this.enter(slot);
    }
  }

  /** Puts a slot into the bucket of its row. */
  private enter(slot: number): void {
    const bucket = this.bucketOf(this.rows.word(slot));
    this.next.setWord(slot, this.heads.word(bucket));
    this.heads.setWord(bucket, slot + 1);
  }

  private bucketOf(row: number): number {
    const bits = bitsOf(this.size);
    const bucket = mix(row) & bits;
    return bucket < this.size ? bucket : bucket & (bits >>> 1);
  }
}

/** As many bits as the number has, all set. */
function bitsOf(number: number): number {
  return 0xffff_ffff >>> Math.clz32(number);
}

/**
 * Spreads rows evenly, even at regular strides (a murmur finalizer). Neighboring rows stay close, because they are
 * added and removed together and can then share cache lines.
 */
function mix(row: number): number {
  const group = row >>> 6;
  let mixed = Math.imul(group ^ (group >>> 16), 0x85eb_ca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2_ae35);
  return row ^ mixed ^ (mixed >>> 16);
}
