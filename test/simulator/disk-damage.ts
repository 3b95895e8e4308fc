/**
 * Damage to simulated disks, one place at a time: sectors that rot or cannot be read, reads and writes that go astray,
 * the end of a journal, a copy of a superblock. The budget must allow each damage, and records it afterwards.
 */
import { headerSize, sectorSize } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import {
  headersPerSector,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "../../src/wal/data-file.ts";
import {
  checkSlotHeader,
  Fault,
  headerOp,
  isReserved,
  scratchMemory,
} from "../../src/wal/headers.ts";
import { Zone } from "./atlas.ts";
import type { Budget } from "./budget.ts";
import type { FaultsOwner } from "./faults.ts";
import type { Moments } from "./moments.ts";
import type { Place } from "./place.ts";
import { sectorOf } from "./slot-copies.ts";

/** Places looked at for one that may be damaged. */
const attemptsMax = 12;

const sectorWords = sectorSize / 4;

const zones = [Zone.headers, Zone.prepares, Zone.prepares, Zone.replies, Zone.grid];

/** What becomes of a damaged range. */
export const manners = ["flipped", "zeroed", "unreadable"] as const;
export type Manner = (typeof manners)[number];

/** The operations of `Faults` that disk damage uses. */
export interface DamageOwner {
  readonly world: FaultsOwner;
  readonly budget: Budget;
  readonly random: Prng;
  readonly moments: Moments;
  happened(name: string, place: Place | null, detail: () => string, a?: number, b?: number): void;
}

const one = scratchMemory(sectorSize);

export class DiskDamage {
  private readonly world: FaultsOwner;
  private readonly budget: Budget;
  private readonly random: Prng;

  constructor(private readonly owner: DamageOwner) {
    this.world = owner.world;
    this.budget = owner.budget;
    this.random = owner.random;
  }

  /** Damages `length` bytes within one sector. The caller asks the budget. */
  ruin({ disk }: Place, fileAt: number, length: number, manner: Manner): void {
    const sector = Math.floor(fileAt / sectorSize);
    const at = fileAt % sectorSize;
    const unreadable = manner === "unreadable" || disk.isUnreadable(sector);
    if (manner !== "unreadable") {
      disk.peek(sector, one.words, 0);
      if (manner === "zeroed") one.bytes.fill(0, at, at + length);
      // Each header in the range, or the one that it begins with.
      for (let from = at; manner === "flipped" && from < at + length; from += headerSize) {
        one.bytes[from + this.random.below(headerSize)]! ^= 1 << this.random.below(8);
      }
      disk.overwrite(sector, one.words);
    }
    if (unreadable) disk.makeUnreadable(sector);
  }

  /** Finds a place in use that may be damaged on this replica, or −1. */
  private findVictim(place: Place, zone: number): number {
    const { atlas } = this.world;
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const index = this.random.below(atlas.places(zone));
      if (place.disk.isBlank(atlas.startOf(zone, index) / sectorSize)) continue;
      if (this.budget.mayDamage(place, zone, index)) return index;
    }
    return -1;
  }

  strike(place: Place, kind: "rot" | "latent"): void {
    const zone = zones[this.random.below(zones.length)]!;
    const index = this.findVictim(place, zone);
    if (index === -1) return;
    const { atlas } = this.world;
    const first = atlas.startOf(zone, index) / sectorSize;
    const sector = first + this.sectorWithin(place, zone, first);
    if (kind === "latent") {
      place.disk.makeUnreadable(sector);
    } else {
      place.disk.peek(sector, one.words, 0);
      const flips = this.random.range(1, 8);
      for (let flip = 0; flip < flips; flip += 1) {
        one.words[this.random.below(sectorWords)]! ^= 1 << this.random.below(32);
      }
      place.disk.overwrite(sector, one.words);
    }
    this.budget.spend(place, zone, index);
    const name = kind === "rot" ? "rotten sectors" : "unreadable sectors";
    this.owner.happened(name, place, () => this.describe(sector * sectorSize), zone, index);
  }

  /** Flips a bit in the header of this grid block, if the budget allows it. */
  rotBlock(place: Place, index: number): void {
    const { atlas, layout } = this.world;
    const { disk } = place;
    const fileAt = atlas.startOf(Zone.grid, index);
    const sector = fileAt / sectorSize;
    if (!this.budget.mayDamage(place, Zone.grid, index)) return;
    if (disk.isBlank(sector) || !disk.isQuiet(fileAt, layout.blockSize)) return;
    disk.peek(sector, one.words, 0);
    one.words[0]! ^= 1 << this.random.below(32);
    disk.overwrite(sector, one.words);
    this.budget.spend(place, Zone.grid, index);
    this.owner.happened("rot at a start", place, () => this.describe(fileAt), index);
  }

  /** The slot of the newest prepare, or −1 if there is none. */
  newestSlot({ disk }: Place): number {
    const { layout } = this.world;
    let newest = -1;
    let newestOp = -1;
    for (let slot = 0; slot < layout.slotCount; slot += 1) {
      disk.peek(layout.prepareAt(slot) / sectorSize, one.words, 0);
      const fault = checkSlotHeader(one, 0, layout.options.cluster, slot, layout.slotCount);
      if (fault !== Fault.none || isReserved(one.bytes, 0)) continue;
      const op = headerOp(one.words, 0);
      if (op <= newestOp) continue;
      newest = slot;
      newestOp = op;
    }
    return newest;
  }

  headerAt(slot: number): number {
    return this.world.layout.headerSectorAt(slot) + (slot % headersPerSector) * headerSize;
  }

  /** Damages both the prepare and the header of a dead process's newest op, if the budget allows it. */
  hideHead(place: Place): void {
    const { budget } = this;
    const { layout } = this.world;
    const slot = this.newestSlot(place);
    if (slot === -1 || !budget.mayBlind(place)) return;
    if (!budget.mayDamage(place, Zone.prepares, slot)) return;
    if (!budget.mayDamage(place, Zone.headers, sectorOf(slot))) return;
    this.ruin(place, layout.prepareAt(slot), headerSize, "flipped");
    this.ruin(place, this.headerAt(slot), headerSize, "flipped");
    budget.spend(place, Zone.prepares, slot);
    budget.spend(place, Zone.headers, sectorOf(slot));
    this.world.note(place, "lost head", `the prepare and the header in slot ${slot}`);
  }

  /** The newest prepare of a dead process. */
  strikeTail(place: Place): void {
    const slot = this.newestSlot(place);
    if (slot === -1 || !this.budget.mayDamage(place, Zone.prepares, slot)) return;
    const fileAt = this.world.layout.prepareAt(slot);
    place.disk.peek(fileAt / sectorSize, one.words, 0);
    const op = headerOp(one.words, 0);
    this.ruin(place, fileAt, headerSize, "flipped");
    this.budget.spend(place, Zone.prepares, slot);
    this.owner.happened("rotten tails", place, () => `op ${op} in slot ${slot}`, slot);
  }

  /** One of the sectors of a place that are in use. */
  private sectorWithin(place: Place, zone: number, first: number): number {
    if (zone === Zone.headers) return 0;
    if (zone === Zone.grid) return this.random.below(this.world.layout.blockSize / sectorSize);
    let used = 1;
    while (used < 16 && !place.disk.isBlank(first + used)) used += 1;
    return this.random.below(used);
  }

  private describe(fileAt: number): string {
    return this.world.layout.describeOffset(fileAt);
  }

  misdirectRead(place: Place): void {
    if (place.disk.misdirectRead !== null) return;
    const { atlas } = this.world;
    place.disk.misdirectRead = this.owner.moments.later("read", (fileAt, length) => {
      const { zone, index } = atlas.areaAt(fileAt);
      if (!this.budget.mayDamage(place, zone, index) || length > atlas.sizeOf(zone)) return -1;
      const elsewhere = this.elsewhere(place, zone, index, length);
      if (elsewhere === -1) return -1;
      // Misread data counts as lost: the replica may report it and write it again.
      this.budget.spend(place, zone, index);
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

  /** The next write to one of these zones lands on another place of its zone. Its own place keeps what it had. */
  misdirectWrite(place: Place, among: readonly number[]): void {
    if (place.disk.misdirectWrite !== null) return;
    const { atlas } = this.world;
    const { budget } = this;
    place.disk.misdirectWrite = this.owner.moments.later("write", (fileAt, length) => {
      const { zone, index } = atlas.areaAt(fileAt);
      if (!among.includes(zone) || !budget.mayMisplace(place, zone, index)) return -1;
      const victim = this.findVictim(place, zone);
      if (victim === -1 || victim === index) return -1;
      const elsewhere = atlas.startOf(zone, victim);
      if (!place.disk.isQuiet(elsewhere, length)) return -1;
      budget.spend(place, zone, index);
      budget.spend(place, zone, victim);
      atlas.misplace(place.index, zone, index);
      const inJournal = zone === Zone.headers || zone === Zone.prepares;
      const name = inJournal ? "misplaced journal writes" : "misdirected writes";
      const detail = (): string => `${this.describe(fileAt)} to ${this.describe(elsewhere)}`;
      this.owner.happened(name, place, detail, zone, index);
      return elsewhere;
    });
  }

  /**
   * Damages one copy, and only while all are intact and none is being written. The power may fail during the next
   * update, which leaves another one torn. wrecks.ts damages more.
   */
  strikeSuperblock(place: Place): void {
    const copy = this.random.below(superblockCopies);
    const latent = this.random.chance(0.5);
    if (!this.budget.isSuperblockSound(place)) return;
    const sector =
      (copy * superblockCopySpacing) / sectorSize +
      this.random.below(superblockCopySize / sectorSize);
    if (latent) {
      place.disk.makeUnreadable(sector);
    } else {
      place.disk.peek(sector, one.words, 0);
      one.words[this.random.below(sectorWords)]! ^= 1 << this.random.below(32);
      place.disk.overwrite(sector, one.words);
    }
    this.owner.happened("superblock copies", place, () => `copy ${copy}`, copy);
  }
}
