/**
 * Damage to simulated disks: sectors that rot or cannot be read, reads and writes that go astray, the end
 * of a journal, a copy of a superblock. The atlas must allow each damage, and records it afterwards.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import { headerSize, sectorSize } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import {
  headersPerSector,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "../../src/wal/data-file.ts";
import { headerOp, isReserved } from "../../src/wal/headers.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { Zone } from "./atlas.ts";
import { checksumNumber, DiskFacts } from "./checkers/disk-facts.ts";
import type { FaultsOwner } from "./faults.ts";
import { type Holding, hasLastCheckpoint, isLastCopy } from "./last-copy.ts";
import type { Moments } from "./moments.ts";
import type { Place } from "./place.ts";

/** Places looked at for one that may be damaged. */
const attemptsMax = 12;

const sectorWords = sectorSize / 4;

/** Where the part of a superblock begins in which its copies are alike. Words. */
const coveredFrom = superblockLayout.word.magic;

/** The operations of `Faults` that disk damage uses. */
export interface DamageOwner {
  readonly world: FaultsOwner;
  readonly random: Prng;
  readonly moments: Moments;
  happened(name: string, place: Place | null, detail: () => string, a?: number, b?: number): void;
}

export class DiskDamage {
  private readonly world: FaultsOwner;
  private readonly random: Prng;
  private readonly one = new Uint32Array(sectorWords);
  private readonly oneBytes = new Uint8Array(this.one.buffer);
  private readonly other = new Uint32Array(sectorWords);
  private facts: DiskFacts | null = null;

  constructor(private readonly owner: DamageOwner) {
    this.world = owner.world;
    this.random = owner.random;
  }

  /** Finds a place in use that may be damaged on this replica, or −1. */
  private findVictim(place: Place, zone: number): number {
    const { atlas } = this.world;
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const index = this.random.below(atlas.places(zone));
      if (!atlas.mayDamage(place.index, zone, index)) continue;
      const fileAt = atlas.startOf(zone, index);
      if (place.disk.isBlank(fileAt / sectorSize)) continue;
      if (!this.mayStrike(place, zone, index)) continue;
      return index;
    }
    return -1;
  }

  /** Header and prepare of a slot must both say the same, or damage to one looks like a torn write. */
  private mayStrike(place: Place, zone: number, index: number): boolean {
    if (zone === Zone.prepares)
      return this.slotSettled(place, index) && !this.isNeeded(place, index);
    if (zone === Zone.grid) return !this.needsBlocks(place);
    if (zone !== Zone.headers) return true;
    const first = index * headersPerSector;
    for (let slot = first; slot < first + headersPerSector; slot += 1) {
      if (!this.slotSettled(place, slot)) return false;
    }
    return true;
  }

  private slotSettled(place: Place, slot: number): boolean {
    const { layout } = this.world;
    const headerAt = layout.headerSectorAt(slot);
    const prepareAt = layout.prepareAt(slot);
    if (!place.disk.isQuiet(headerAt, sectorSize)) return false;
    if (!place.disk.isQuiet(prepareAt, sectorSize)) return false;
    place.disk.peek(prepareAt / sectorSize, this.other, 0);
    const at = (slot % headersPerSector) * 64;
    // A header that is only in a cache can still be lost, which would make the damage the accepted double fault.
    for (const peek of ["peek", "peekStable"] as const) {
      place.disk[peek](headerAt / sectorSize, this.one, 0);
      for (let word = 0; word < 64; word += 1) {
        if (this.one[at + word] !== this.other[word]) return false;
      }
    }
    return true;
  }

  /** Whether the prepare in this slot must stay intact; see last-copy.ts. */
  isNeeded(place: Place, slot: number): boolean {
    const { atlas, layout, replicaCount } = this.world;
    place.disk.peek(layout.prepareAt(slot) / sectorSize, this.one, 0);
    if (place.standby || isReserved(this.oneBytes, 0)) return false;
    if (atlas.isDamaged(place.index, Zone.prepares, slot)) return false;
    const op = headerOp(this.one, 0);
    const checksum = checksumNumber(this.one, 0);
    const voters = this.holdings(
      (voter) =>
        !atlas.isDamaged(voter, Zone.prepares, slot) && this.facts!.holds(voter, op, checksum),
    );
    return isLastCopy(op, voters, place.index, quorumsFor(replicaCount).replication);
  }

  private needsBlocks(place: Place): boolean {
    const { atlas, replicaCount } = this.world;
    if (place.standby) return false;
    const voters = this.holdings((voter) => !atlas.hasDamageIn(voter, Zone.grid));
    return hasLastCheckpoint(voters, place.index, quorumsFor(replicaCount).replication);
  }

  private holdings(isIntact: (voter: number) => boolean): Holding[] {
    const { atlas, layout, places, replicaCount } = this.world;
    this.facts ??= new DiskFacts(layout, places, atlas);
    const { facts } = this;
    return places.slice(0, replicaCount).map(({ index }) => {
      facts.started(index);
      const { checkpointOp, syncing } = facts.superblock(index);
      return { checkpointOp, syncing, intact: isIntact(index) };
    });
  }

  private readonly zones = [Zone.headers, Zone.prepares, Zone.prepares, Zone.replies, Zone.grid];

  strike(place: Place, kind: "rot" | "latent"): void {
    const zone = this.zones[this.random.below(this.zones.length)]!;
    const index = this.findVictim(place, zone);
    if (index === -1) return;
    const { atlas } = this.world;
    const first = atlas.startOf(zone, index) / sectorSize;
    const sector = first + this.sectorWithin(place, zone, first);
    if (kind === "latent") {
      place.disk.makeUnreadable(sector);
    } else {
      place.disk.peek(sector, this.one, 0);
      const flips = this.random.range(1, 8);
      for (let flip = 0; flip < flips; flip += 1) {
        this.one[this.random.below(sectorWords)]! ^= 1 << this.random.below(32);
      }
      // One rotten header and a later torn write to its slot would hide the head, and two replicas need both votes.
      if (zone === Zone.headers && this.world.replicaCount === 2) {
        for (let at = 0; at < sectorWords; at += headerSize / 4)
          this.one[at + frame.word.checksum] = 0;
      }
      place.disk.overwrite(sector, this.one);
    }
    this.spoil(place, zone, index);
    const name = kind === "rot" ? "rotten sectors" : "unreadable sectors";
    this.owner.happened(name, place, () => this.describe(sector * sectorSize), zone, index);
  }

  /** Flips a bit in the header of this grid block, if the budget allows it. */
  rotBlock(place: Place, index: number): void {
    const { atlas, layout } = this.world;
    const { disk } = place;
    const fileAt = atlas.startOf(Zone.grid, index);
    const sector = fileAt / sectorSize;
    if (!atlas.mayDamage(place.index, Zone.grid, index) || this.needsBlocks(place)) return;
    if (disk.isBlank(sector) || !disk.isQuiet(fileAt, layout.blockSize)) return;
    disk.peek(sector, this.one, 0);
    this.one[0]! ^= 1 << this.random.below(32);
    disk.overwrite(sector, this.one);
    this.spoil(place, Zone.grid, index);
    this.owner.happened("rot at a start", place, () => this.describe(fileAt), index);
  }

  /** The slot of the newest prepare whose header is in place; −1 if there is none that may be damaged. */
  private tailSlot(place: Place): number {
    const { atlas, layout } = this.world;
    let newest = -1;
    let newestOp = 0;
    for (let slot = 0; slot < layout.slotCount; slot += 1) {
      place.disk.peek(layout.prepareAt(slot) / sectorSize, this.one, 0);
      if (this.oneBytes[frame.at.command] !== Command.prepare) continue;
      const op = headerOp(this.one, 0);
      if (op <= newestOp || !this.slotSettled(place, slot)) continue;
      newest = slot;
      newestOp = op;
    }
    if (newest === -1 || !atlas.mayDamage(place.index, Zone.prepares, newest)) return -1;
    return this.isNeeded(place, newest) ? -1 : newest;
  }

  /** Damages both the prepare and the header of a dead process's newest op, if the budget allows it. */
  hideHead(place: Place): void {
    const { atlas, layout } = this.world;
    if (!atlas.mayLose(place.index) || atlas.damaged(place.index) > 0) return;
    const slot = this.tailSlot(place);
    if (slot === -1) return;
    const headerAt = layout.headerSectorAt(slot) + (slot % headersPerSector) * headerSize;
    for (const fileAt of [layout.prepareAt(slot), headerAt]) {
      const sector = Math.floor(fileAt / sectorSize);
      place.disk.peek(sector, this.one, 0);
      this.oneBytes[fileAt % sectorSize]! ^= 1;
      place.disk.overwrite(sector, this.one);
    }
    this.spoil(place, Zone.prepares, slot);
    atlas.hideHead(place.index, slot);
    this.world.note(place, "lost head", `the prepare and the header in slot ${slot}`);
  }

  /** The newest prepare of a dead process. */
  strikeTail(place: Place): void {
    const { atlas } = this.world;
    const newest = this.tailSlot(place);
    if (newest === -1) return;
    const sector = atlas.startOf(Zone.prepares, newest) / sectorSize;
    place.disk.peek(sector, this.one, 0);
    const newestOp = headerOp(this.one, 0);
    const empty = isReserved(this.oneBytes, 0);
    if (empty) place.emptySlotDamaged = newest;
    this.one[this.random.below(64)]! ^= 1 << this.random.below(32);
    place.disk.overwrite(sector, this.one);
    this.spoil(place, Zone.prepares, newest);
    const what = (): string =>
      empty ? `slot ${newest}, empty` : `op ${newestOp} in slot ${newest}`;
    this.owner.happened("rotten tails", place, what, newest);
  }

  /** One of the sectors of a place that are in use. */
  private sectorWithin(place: Place, zone: number, first: number): number {
    if (zone === Zone.headers) return 0;
    if (zone === Zone.grid) return this.random.below(this.world.layout.blockSize / sectorSize);
    let used = 1;
    while (used < 16 && !place.disk.isBlank(first + used)) used += 1;
    return this.random.below(used);
  }

  private spoil(place: Place, zone: number, index: number): void {
    const { atlas } = this.world;
    place.disk.spoil(atlas.startOf(zone, index), atlas.sizeOf(zone));
    atlas.add(place.index, zone, index);
  }

  private describe(fileAt: number): string {
    return this.world.layout.describeOffset(fileAt);
  }

  misdirectRead(place: Place): void {
    if (place.disk.misdirectRead !== null) return;
    const { atlas } = this.world;
    place.disk.misdirectRead = this.owner.moments.later("read", (fileAt, length) => {
      const { zone, index } = atlas.areaAt(fileAt);
      if (!atlas.mayDamage(place.index, zone, index)) return -1;
      // Misread data counts as lost: the replica may report it and write it again.
      const elsewhere = this.elsewhere(place, zone, index, length);
      if (elsewhere === -1 || !this.mayStrike(place, zone, index)) return -1;
      this.spoil(place, zone, index);
      this.owner.happened("misdirected reads", place, () => this.describe(fileAt), zone, index);
      return elsewhere;
    });
  }

  private elsewhere(place: Place, zone: number, index: number, length: number): number {
    const { atlas } = this.world;
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const other = this.random.below(atlas.places(zone));
      const at = atlas.startOf(zone, other);
      if (other === index || place.disk.isBlank(at / sectorSize)) continue;
      if (at + length > place.disk.sectorsMax * sectorSize) continue;
      return at;
    }
    return -1;
  }

  misdirectWrite(place: Place): void {
    if (place.disk.misdirectWrite !== null) return;
    const { atlas } = this.world;
    place.disk.misdirectWrite = this.owner.moments.later("write", (fileAt, length) => {
      const { zone, index } = atlas.areaAt(fileAt);
      // A prepare that never reached its slot, in a crash before its header, would look like one
      // that never was. Blocks and replies are only ever read by reference.
      if (zone !== Zone.grid && zone !== Zone.replies) return -1;
      if (!atlas.mayDamage(place.index, zone, index)) return -1;
      const victim = this.findVictim(place, zone);
      if (victim === -1 || victim === index) return -1;
      const elsewhere = atlas.startOf(zone, victim);
      if (!place.disk.isQuiet(elsewhere, length)) return -1;
      this.spoil(place, zone, index);
      this.spoil(place, zone, victim);
      this.owner.happened("misdirected writes", place, () => this.describe(fileAt), zone, index);
      return elsewhere;
    });
  }

  /**
   * Damages one copy, and only while all are intact and none is being written. The power may fail during the next
   * update, which leaves another one torn.
   */
  strikeSuperblock(place: Place): void {
    const copy = this.random.below(superblockCopies);
    const latent = this.random.chance(0.5);
    if (this.world.atlas.damaged(place.index) > 0 || !this.superblockSound(place)) return;
    const sector =
      (copy * superblockCopySpacing) / sectorSize +
      this.random.below(superblockCopySize / sectorSize);
    if (latent) {
      place.disk.makeUnreadable(sector);
    } else {
      place.disk.peek(sector, this.one, 0);
      this.one[this.random.below(sectorWords)]! ^= 1 << this.random.below(32);
      place.disk.overwrite(sector, this.one);
    }
    this.owner.happened("superblock copies", place, () => `copy ${copy}`, copy);
  }

  /** True when its superblocks are all the same, and are not being written. */
  private superblockSound(place: Place): boolean {
    if (!place.disk.isQuiet(0, superblockCopies * superblockCopySpacing)) return false;
    const sectors = superblockCopySize / sectorSize;
    for (let copy = 1; copy < superblockCopies; copy += 1) {
      for (let sector = 0; sector < sectors; sector += 1) {
        const there = (copy * superblockCopySpacing) / sectorSize + sector;
        if (place.disk.isUnreadable(sector) || place.disk.isUnreadable(there)) return false;
        place.disk.peek(sector, this.one, 0);
        place.disk.peek(there, this.other, 0);
        // Checksum and copy number differ; what the checksum covers must not.
        for (let word = sector === 0 ? coveredFrom : 0; word < sectorWords; word += 1) {
          if (this.one[word] !== this.other[word]) return false;
        }
      }
    }
    return true;
  }
}
