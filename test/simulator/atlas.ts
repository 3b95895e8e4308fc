/**
 * The record of injected damage: which places are damaged on which replicas. budget.ts decides with it.
 *
 * What a replication quorum holds stays intact on at least one of them: each journal slot, grid block and reply slot is
 * damaged on at most (replication quorum − 1) replicas at a time. A slot's prepare and its header count as one place.
 *
 * Writes that a crash tears or loses do not count as damage, on any number of replicas: their data was never
 * acknowledged, and a replica that finds one torn may report it.
 *
 * A disk that is lost whole is damage to every place at once, until the replica has been rebuilt.
 *
 * Damage ends when the place is written again, whole and durably; last-copy.ts covers a slot that is
 * emptied instead of repaired. Standbys are outside of the budget: no replica depends on their data.
 */
import { assert } from "../../src/core/assert.ts";
import { bitCount } from "../../src/core/bits.ts";
import { replySlotSize, sectorSize } from "../../src/core/limits.ts";
import { type DataFileLayout, headersPerSector, strideSize } from "../../src/wal/data-file.ts";

export const Zone = { superblock: 0, headers: 1, prepares: 2, replies: 3, grid: 4 } as const;

/** A place in the data file that is damaged and repaired as a whole. */
export interface Area {
  zone: number;
  /** Header sector, journal slot, reply slot, or block address − 1. */
  index: number;
}

export class Atlas {
  /** Replicas on which one place may be damaged at a time. */
  private readonly damagedMax: number;
  private readonly votersMask: number;
  /** Per place: one bit per replica. */
  private readonly damage: readonly Uint8Array[];
  /** Bit per replica: its whole disk was lost, and it has not caught up. */
  private lost = 0;
  /** The same for the damaged places that hold their earlier content, because a write went elsewhere. */
  private readonly misplaced: readonly Uint8Array[];
  /** Damaged places per replica. */
  private readonly counts: number[];
  /** Of those: blocks and replies. */
  private readonly countsOutsideJournal: number[];
  /** Successful writes to superblock copies, per replica. Readers use the count to detect changes. */
  readonly superblockWrites: number[];
  /** Reply slots that have been damaged on some replica. */
  readonly scarredReplies = new Set<number>();
  private readonly area: Area = { zone: 0, index: 0 };

  constructor(
    private readonly layout: DataFileLayout,
    replicaCount: number,
    replicaTotal: number,
    replicationQuorum: number,
    gridBlocks: number,
  ) {
    assert(replicaTotal <= 8, "one bit per replica");
    this.damagedMax = replicationQuorum - 1;
    this.votersMask = (1 << replicaCount) - 1;
    const { slotCount, clientsMax } = layout;
    this.damage = [
      new Uint8Array(1),
      new Uint8Array(slotCount / headersPerSector),
      new Uint8Array(slotCount),
      new Uint8Array(clientsMax),
      new Uint8Array(gridBlocks),
    ];
    this.misplaced = this.damage.map(({ length }) => new Uint8Array(length));
    this.counts = new Array<number>(replicaTotal).fill(0);
    this.countsOutsideJournal = [...this.counts];
    this.superblockWrites = new Array<number>(replicaTotal).fill(0);
  }

  /** The place at a file offset. Valid until the next call. */
  areaAt(fileAt: number): Area {
    const { layout, area } = this;
    if (fileAt < layout.headerRingAt) {
      area.zone = Zone.superblock;
      area.index = 0;
    } else if (fileAt < layout.prepareRingAt) {
      area.zone = Zone.headers;
      area.index = Math.floor((fileAt - layout.headerRingAt) / sectorSize);
    } else if (fileAt < layout.repliesAt) {
      area.zone = Zone.prepares;
      area.index = this.slotAt(fileAt);
    } else if (fileAt < layout.gridAt) {
      area.zone = Zone.replies;
      area.index = Math.floor((fileAt - layout.repliesAt) / replySlotSize);
    } else {
      area.zone = Zone.grid;
      area.index = Math.floor((fileAt - layout.gridAt) / layout.blockSize);
    }
    return area;
  }

  /** A stride of a compact journal counts for its slot, and the spare ones for the last. */
  private slotAt(fileAt: number): number {
    const { prepareRingAt, slotCount, slotSize, stridesAt } = this.layout;
    if (fileAt < stridesAt) return Math.floor((fileAt - prepareRingAt) / slotSize);
    return Math.min(slotCount - 1, Math.floor((fileAt - stridesAt) / strideSize));
  }

  /** Offset of a place. */
  startOf(zone: number, index: number): number {
    const { layout } = this;
    if (zone === Zone.headers) return layout.headerRingAt + index * sectorSize;
    if (zone === Zone.prepares) return layout.prepareAt(index);
    if (zone === Zone.replies) return layout.replyAt(index);
    if (zone === Zone.grid) return layout.blockAt(index + 1);
    return layout.superblockAt;
  }

  /** Bytes of a place. */
  sizeOf(zone: number): number {
    if (zone === Zone.headers) return sectorSize;
    if (zone === Zone.prepares) return this.layout.slotSize;
    if (zone === Zone.replies) return replySlotSize;
    assert(zone === Zone.grid, "the superblock has rules of its own");
    return this.layout.blockSize;
  }

  places(zone: number): number {
    return this.damage[zone]!.length;
  }

  /** Whether enough replicas keep this place intact, without this one and the `absent` ones. */
  fits(replica: number, zone: number, index: number, absent: number): boolean {
    const bit = 1 << replica;
    if ((bit & this.votersMask) === 0) return true;
    const damaged = this.damage[zone]![index]! | absent | bit;
    const isFew = (more: number): boolean =>
      bitCount((damaged | more) & this.votersMask) <= this.damagedMax;
    if (zone === Zone.headers) return this.preparesOf(index).every(isFew);
    return isFew(zone === Zone.prepares ? this.otherCopies(zone, index) : 0);
  }

  /** The replicas with damage to the prepares of this header sector, or to the header sector of this prepare. */
  private otherCopies(zone: number, index: number): number {
    if (zone === Zone.headers) return this.preparesOf(index).reduce((all, bits) => all | bits);
    return this.damage[Zone.headers]![Math.floor(index / headersPerSector)]!;
  }

  private preparesOf(sector: number): Uint8Array {
    return this.damage[Zone.prepares]!.subarray(
      sector * headersPerSector,
      (sector + 1) * headersPerSector,
    );
  }

  add(replica: number, zone: number, index: number): void {
    const places = this.damage[zone]!;
    const bit = 1 << replica;
    if ((places[index]! & bit) !== 0) return;
    places[index]! |= bit;
    this.counts[replica]! += 1;
    if (zone >= Zone.replies) this.countsOutsideJournal[replica]! += 1;
    if (zone === Zone.replies) this.scarredReplies.add(index);
  }

  /** The last write to this damaged place went elsewhere. */
  misplace(replica: number, zone: number, index: number): void {
    assert(this.isDamaged(replica, zone, index), "the same write ends both");
    this.misplaced[zone]![index]! |= 1 << replica;
  }

  isMisplaced(replica: number, zone: number, index: number): boolean {
    return (this.misplaced[zone]![index]! & (1 << replica)) !== 0;
  }

  /** The place that begins at this offset was written again. */
  rewritten(replica: number, fileAt: number): void {
    if (fileAt < this.layout.headerRingAt) this.superblockWrites[replica]! += 1;
    if (this.counts[replica] === 0) return;
    const { zone, index } = this.areaAt(fileAt);
    if (zone === Zone.superblock || this.startOf(zone, index) !== fileAt) return;
    const places = this.damage[zone]!;
    const bit = 1 << replica;
    if ((places[index]! & bit) === 0) return;
    places[index]! &= ~bit;
    this.counts[replica]! -= 1;
    if (zone >= Zone.replies) this.countsOutsideJournal[replica]! -= 1;
    this.misplaced[zone]![index]! &= ~bit;
  }

  /** Damaged places of a replica. */
  damaged(replica: number): number {
    return this.counts[replica]!;
  }

  damagedOutsideJournal(replica: number): number {
    return this.countsOutsideJournal[replica]!;
  }

  hasDamageIn(replica: number, zone: number): boolean {
    return this.isLost(replica) || this.damage[zone]!.some((bits) => (bits & (1 << replica)) !== 0);
  }

  isDamaged(replica: number, zone: number, index: number): boolean {
    return (this.damage[zone]![index]! & (1 << replica)) !== 0;
  }

  /** The replica's disk is gone: until `found` every place counts as damaged on it. */
  lose(replica: number): void {
    for (const places of [...this.damage, ...this.misplaced]) {
      for (let index = 0; index < places.length; index += 1) places[index]! &= ~(1 << replica);
    }
    this.counts[replica] = 0;
    this.countsOutsideJournal[replica] = 0;
    this.lost |= 1 << replica;
  }

  found(replica: number): void {
    this.lost &= ~(1 << replica);
  }

  isLost(replica: number): boolean {
    return (this.lost & (1 << replica)) !== 0;
  }

  /** Whether the replica may lose its disk: the others have a copy of everything. */
  mayLose(replica: number): boolean {
    if (this.damagedMax < 1 || ((1 << replica) & this.votersMask) === 0) return false;
    if ((this.lost & this.votersMask) !== 0) return false;
    for (let other = 0; other < this.counts.length; other += 1) {
      if (other !== replica && this.counts[other]! > 0) return false;
    }
    return true;
  }
}
