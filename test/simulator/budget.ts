/**
 * The fault budget: decides whether a disk may suffer one more fault (docs/testing/simulator.md).
 * It follows the fault model of docs/safety.md.
 *
 * A voter is *absent* while it cannot be counted on in an election: its file is lost or about to be, or it is *blind*.
 * A blind replica has a journal slot whose two copies are both bad, so it may not know its head.
 *
 * Invariants:
 * - A view-change quorum is never absent.
 * - Something intact is left of everything: atlas.ts counts the damage per place, and last-copy.ts looks at contents.
 * - While one of an op's two journal writes is misplaced, its other copy on that disk stays intact. Otherwise the disk
 *   looks exactly as after a power cut before the acknowledgement.
 * - With three or more replicas, there is no other limit for the only disk that has damage. Nor is a disk spared
 *   because a replica syncs or has overwritten a copy (had-copies.ts).
 *
 * Power cuts tear writes on all disks. Beyond what the fault model forbids, the budget excludes these faults, although
 * a copy of everything might be left:
 * - The loss of a file while another is lost, may not open, or has two bad copies of a slot.
 * - The loss of a file beside a damaged block or reply that only a replay could make again, or beside damage to a place
 *   that was never written. If damage meets a write, a third file must have had both the old and the new content.
 * - Damage to the same slot, block address or reply slot of a replication quorum, even if their contents differ.
 * - Beside a lost file, damage to a prepare or reply that the third file has had, but holds no longer.
 * - With two replicas: the loss of a file beside any damage, and a second damaged disk that counts on a syncing
 *   replica. One of two files is not lost while the other replica syncs.
 *
 * A single server has no second copy, so its disk is damaged only in one superblock copy, or after a clean stop.
 */
import { type Quorums, quorumsFor } from "../../src/consensus/membership/quorums.ts";
import { Status } from "../../src/consensus/replica-state.ts";
import { bitCount } from "../../src/core/bits.ts";
import { pipelinePrepareMax, sectorSize } from "../../src/core/limits.ts";
import {
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "../../src/wal/data-file.ts";
import { headerOp, isReserved, scratchMemory } from "../../src/wal/headers.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { Zone } from "./atlas.ts";
import { checksumNumber, DiskFacts } from "./checkers/disk-facts.ts";
import type { FaultsOwner } from "./faults.ts";
import { HadCopies } from "./had-copies.ts";
import { type Holding, hasLastCheckpoint, isLastCopy } from "./last-copy.ts";
import { type Place, PlaceState } from "./place.ts";
import { SlotCopies, sectorOf, slotsOf } from "./slot-copies.ts";

const one = scratchMemory(sectorSize);
const other = scratchMemory(sectorSize);

export class Budget {
  readonly copies: SlotCopies;
  readonly had: HadCopies;
  private readonly voters: readonly Place[];
  private readonly quorums: Quorums;
  private readonly facts: DiskFacts;
  /** Places whose header ring may have a bad header. Reading all rings for each decision would be slow. */
  private readonly suspects = new Set<Place>();
  /** Places whose superblock may not open any more. */
  private readonly doomed = new Set<Place>();
  /** Places that were damaged, each with the op that its checkpoint must reach before the damage is history. */
  private readonly scars = new Map<Place, number>();

  constructor(private readonly world: FaultsOwner) {
    const { layout, places, atlas, replicaCount } = world;
    this.copies = new SlotCopies(layout);
    this.had = new HadCopies(atlas);
    this.voters = places.slice(0, replicaCount);
    this.quorums = quorumsFor(replicaCount);
    this.facts = new DiskFacts(layout, places, atlas);
  }

  // ── Questions ────────────────────────────────────────────────────────────────────────────────

  /** Whether this place of the disk may be damaged now. The superblock has rules of its own. */
  mayDamage(place: Place, zone: number, index: number): boolean {
    const { atlas } = this.world;
    if (zone === Zone.superblock || !atlas.fits(place.index, zone, index, 0)) return false;
    const slots = zone === Zone.headers ? slotsOf(index) : zone === Zone.prepares ? [index] : [];
    if (slots.some((slot) => this.erasesOp(place, zone, slot))) return false;
    if (!this.leavesCopy(place, zone, index, slots)) return false;
    return !slots.some((slot) => this.isOtherBad(place, zone, slot)) || this.mayBlind(place);
  }

  private leavesCopy(place: Place, zone: number, index: number, slots: number[]): boolean {
    if (place.standby || this.isOnlyBadDisk(place)) return true;
    if (this.isLast(place, zone, index)) return false;
    if (this.world.atlas.fits(place.index, zone, index, this.absent)) return true;
    // By the count, the absent replicas may have had the other copies. So look for one that is left.
    if (!this.hasSpare) return false;
    if (zone === Zone.headers) return slots.every((slot) => this.hasSoundPrepare(place, slot));
    if (zone === Zone.grid && this.hasHadBlock(place, index)) return true;
    return this.voters.some((voter) => voter !== place && this.hasCopy(voter, place, zone, index));
  }

  /** Whether a voter that is not absent has had this block of `place`. */
  private hasHadBlock(place: Place, index: number): boolean {
    const holders = this.voters.filter((voter) => voter !== place && !this.isAbsent(voter));
    const fileAt = this.world.atlas.startOf(Zone.grid, index);
    return this.keepsLastCopies && this.had.hasCopy(place, fileAt, holders);
  }

  private hasSoundPrepare(place: Place, slot: number): boolean {
    return this.copies.isSettled(place.disk, slot) && !this.isOtherBad(place, Zone.headers, slot);
  }

  private hasCopy(voter: Place, place: Place, zone: number, index: number): boolean {
    const { atlas } = this.world;
    if (this.doomed.has(voter) || atlas.isDamaged(voter.index, zone, index)) return false;
    if (zone === Zone.prepares) return this.copies.hasSamePrepare(voter.disk, place.disk, index);
    const [own, its] = [this.stored(place), this.stored(voter)];
    if (this.isAbsent(voter) || its.syncing || its.checkpointOp < own.checkpointOp) return false;
    if (zone === Zone.grid) return !atlas.hasDamageIn(voter.index, Zone.grid);
    const sector = atlas.startOf(zone, index) / sectorSize;
    place.disk.peek(sector, one.words, 0);
    voter.disk.peekStable(sector, other.words, 0);
    return checksumNumber(one.words, 0) === checksumNumber(other.words, 0);
  }

  /** Whether the write to this place that has just completed may have gone elsewhere. */
  mayMisplace(place: Place, zone: number, index: number): boolean {
    if (!this.mayDamage(place, zone, index)) return false;
    if (zone === Zone.grid) return true;
    // What is lost is the new content. That a peer has the old one does not help.
    if (!this.world.atlas.fits(place.index, zone, index, this.absent)) return false;
    if (zone === Zone.replies) return true;
    if (zone === Zone.headers) {
      return !slotsOf(index).some((slot) => this.isOtherBad(place, zone, slot));
    }
    // A slot that stays bad cannot pass for one that was never written.
    return !this.isOtherBad(place, zone, index) || !this.copies.isPrepareSound(place.disk, index);
  }

  /**
   * Whether a crash may leave this write partly done. Only injected damage to the other copy can forbid it: what
   * crashes alone do is never limited.
   */
  mayTear(place: Place, fileAt: number): boolean {
    const { atlas } = this.world;
    const { zone, index } = atlas.areaAt(fileAt);
    if (zone === Zone.prepares) {
      return !atlas.isDamaged(place.index, Zone.headers, sectorOf(index)) || this.mayBlind(place);
    }
    if (zone !== Zone.headers) return true;
    this.suspects.add(place);
    const damaged = slotsOf(index).filter((slot) =>
      atlas.isDamaged(place.index, Zone.prepares, slot),
    );
    if (damaged.some((slot) => this.erasesOp(place, zone, slot))) return false;
    return damaged.length === 0 || this.mayBlind(place);
  }

  /** Whether the replica may lose its whole file: the others have a copy of everything. */
  mayLose(place: Place): boolean {
    const { atlas, places } = this.world;
    if (!place.standby && this.isOnlyBadDisk(place)) return true;
    if (place.standby || this.absent !== 0) return false;
    if (!this.keepsLastCopies)
      return atlas.mayLose(place.index) && !places.some(({ syncing }) => syncing);
    const others = this.voters.filter((voter) => voter !== place);
    return (
      this.had.coverEachOther(others) && others.every((voter) => this.mayRewriteHeaders(voter))
    );
  }

  /** Whether its own prepares can replace its damaged headers. */
  private mayRewriteHeaders(place: Place): boolean {
    const { atlas, layout } = this.world;
    return Array.from({ length: layout.slotCount }).every(
      (_, slot) =>
        !atlas.isDamaged(place.index, Zone.headers, sectorOf(slot)) ||
        !this.isOtherBad(place, Zone.headers, slot),
    );
  }

  /** Whether both copies of one of the replica's slots may be bad. */
  mayBlind(place: Place): boolean {
    const { atlas, replicaCount } = this.world;
    if (place.standby) return true;
    if (!this.hasSpare) return false;
    if (this.isAbsent(place) || this.isOnlyBadDisk(place)) return true;
    const absent = this.absent | (1 << place.index);
    const impaired = this.maskOf(({ index }) => atlas.damaged(index) > 0);
    return (
      bitCount(absent) <= replicaCount - this.quorums.viewChange &&
      bitCount(absent | impaired) < this.quorums.replication
    );
  }

  /** Whether the replica has nothing that needs repair, so that a core can do without any one of its peers. */
  isSound(place: Place): boolean {
    const syncs = place.syncing && !this.hasSpare;
    return this.world.atlas.damaged(place.index) === 0 && !this.isAbsent(place) && !syncs;
  }

  /** Whether its superblock may be damaged beyond what opens. */
  isDoomed(place: Place): boolean {
    return this.doomed.has(place);
  }

  /** True when its superblock copies are all the same, and are not being written. */
  isSuperblockSound({ disk }: Place): boolean {
    if (!disk.isQuiet(0, superblockCopies * superblockCopySpacing)) return false;
    for (let copy = 1; copy < superblockCopies; copy += 1) {
      for (let sector = 0; sector < superblockCopySize / sectorSize; sector += 1) {
        const there = (copy * superblockCopySpacing) / sectorSize + sector;
        if (disk.isUnreadable(sector) || disk.isUnreadable(there)) return false;
        disk.peek(sector, one.words, 0);
        disk.peek(there, other.words, 0);
        // Checksum and copy number differ; what the checksum covers must not.
        const from = sector === 0 ? superblockLayout.word.magic : 0;
        if (one.words.some((word, at) => at >= from && word !== other.words[at])) return false;
      }
    }
    return true;
  }

  // ── Events ───────────────────────────────────────────────────────────────────────────────────

  /** Records damage to a place. */
  spend(place: Place, zone: number, index: number): void {
    const { atlas, committedOps } = this.world;
    place.disk.spoil(atlas.startOf(zone, index), atlas.sizeOf(zone));
    atlas.add(place.index, zone, index);
    this.had.onDamaged(place, atlas.startOf(zone, index));
    if (zone === Zone.headers) this.suspects.add(place);
    this.scars.set(place, committedOps + pipelinePrepareMax);
  }

  doom(place: Place): void {
    this.doomed.add(place);
  }

  /** The place at this offset was written again, whole and durably. */
  onRewritten(place: Place, fileAt: number): void {
    const { atlas } = this.world;
    this.had.onDurable(place, fileAt);
    if (atlas.damaged(place.index) > 0) {
      const { zone, index } = atlas.areaAt(fileAt);
      // Recovery writes bad headers back, as evidence.
      const isSound = (slot: number): boolean => this.copies.isHeaderSound(place.disk, slot);
      if (zone === Zone.headers && !slotsOf(index).every(isSound)) return;
      // It may also empty the bad prepare of a committed op, which repairs nothing.
      const op = zone === Zone.prepares ? this.copies.opWithoutPrepare(place.disk, index) : -1;
      if (op > (place.parts?.superblock.checkpointOp ?? 0)) return;
    }
    atlas.rewritten(place.index, fileAt);
  }

  onDiskLost(place: Place): void {
    this.doomed.delete(place);
    this.scars.delete(place);
    this.had.onLost(place);
  }

  /** Call often. Gives back what the replicas have repaired. */
  review(): void {
    const { atlas, committedOps } = this.world;
    for (const place of this.doomed) {
      if (place.state === PlaceState.up && this.isSuperblockSound(place)) this.doomed.delete(place);
    }
    for (const [place, op] of this.scars) {
      if (atlas.damaged(place.index) > 0) {
        this.scars.set(place, committedOps + pipelinePrepareMax);
      } else if (place.state === PlaceState.up && place.parts!.superblock.checkpointOp >= op) {
        this.scars.delete(place);
      }
    }
  }

  // ── The state of the voters ──────────────────────────────────────────────────────────────────

  /** The cluster can elect a primary without one of its voters. */
  private get hasSpare(): boolean {
    return this.world.replicaCount > this.quorums.viewChange;
  }

  /** The replicas promise to give up no last copy. One of two cannot, because it syncs without a third. */
  private get keepsLastCopies(): boolean {
    return this.hasSpare;
  }

  private isOnlyBadDisk(place: Place): boolean {
    const isWhole = (voter: Place): boolean => !this.scars.has(voter) && !this.isAbsent(voter);
    return this.hasSpare && this.voters.every((voter) => voter === place || isWhole(voter));
  }

  /** Bit per voter. */
  private get absent(): number {
    return this.maskOf((voter) => this.isAbsent(voter));
  }

  private maskOf(holds: (voter: Place) => boolean): number {
    return this.voters.reduce(
      (mask, voter) => (holds(voter) ? mask | (1 << voter.index) : mask),
      0,
    );
  }

  private isAbsent(place: Place): boolean {
    return this.world.atlas.isLost(place.index) || this.doomed.has(place) || this.isBlind(place);
  }

  private isBlind(place: Place): boolean {
    const { atlas, layout } = this.world;
    const { parts } = place;
    if (parts?.replica.status === Status.recoveringHead && !parts.superblock.recovering)
      return true;
    if (!this.suspects.has(place)) return false;
    let suspect = false;
    for (let slot = 0; slot < layout.slotCount; slot += 1) {
      if (!this.isOtherBad(place, Zone.prepares, slot)) continue;
      if (this.isOtherBad(place, Zone.headers, slot)) return true;
      suspect = true;
    }
    const isQuiet = place.disk.isQuiet(atlas.startOf(Zone.headers, 0), layout.headerRingSize);
    if (!suspect && isQuiet) this.suspects.delete(place);
    return false;
  }

  /** Whether the slot's copy that is not in this zone is bad, or has been read as bad. */
  private isOtherBad({ index, disk }: Place, zone: number, slot: number): boolean {
    const { atlas } = this.world;
    return zone === Zone.headers
      ? atlas.isDamaged(index, Zone.prepares, slot) || !this.copies.isPrepareSound(disk, slot)
      : atlas.isDamaged(index, Zone.headers, sectorOf(slot)) ||
          !this.copies.isHeaderSound(disk, slot);
  }

  /** Whether the slot's copy in this zone is the only trace of an op, because the other write was misplaced. */
  private erasesOp({ index, disk }: Place, zone: number, slot: number): boolean {
    const { atlas } = this.world;
    if (zone === Zone.headers) return atlas.isMisplaced(index, Zone.prepares, slot);
    return (
      atlas.isMisplaced(index, Zone.headers, sectorOf(slot)) && !this.copies.isSettled(disk, slot)
    );
  }

  // ── Last copies ──────────────────────────────────────────────────────────────────────────────

  /** Whether this prepare or block must stay intact; see last-copy.ts. */
  private isLast(place: Place, zone: number, index: number): boolean {
    const { atlas, layout } = this.world;
    const { replication } = this.quorums;
    if (place.standby) return false;
    if (zone === Zone.grid) {
      if (this.hasHadBlock(place, index)) return false;
      const voters = this.holdings((voter) => !atlas.hasDamageIn(voter, Zone.grid));
      return hasLastCheckpoint(voters, place.index, replication);
    }
    if (zone !== Zone.prepares || atlas.isDamaged(place.index, zone, index)) return false;
    place.disk.peek(layout.prepareAt(index) / sectorSize, one.words, 0);
    if (isReserved(one.bytes, 0)) return false;
    const op = headerOp(one.words, 0);
    const checksum = checksumNumber(one.words, 0);
    const voters = this.holdings(
      (voter) => !atlas.isDamaged(voter, zone, index) && this.facts.holds(voter, op, checksum),
    );
    const serves = (voter: number): boolean =>
      !voters[voter]!.syncing || (this.keepsLastCopies && !this.doomed.has(this.voters[voter]!));
    const serving = voters.map((each, voter) => ({
      ...each,
      intact: each.intact && serves(voter),
    }));
    return isLastCopy(op, serving, place.index, replication);
  }

  /** A doomed file holds nothing that will last. */
  private holdings(isIntact: (voter: number) => boolean): Holding[] {
    return this.voters.map((voter) => {
      const { checkpointOp, syncing } = this.stored(voter);
      return {
        checkpointOp,
        syncing: syncing || this.doomed.has(voter),
        intact: isIntact(voter.index),
      };
    });
  }

  private stored({ index }: Place): Omit<Holding, "intact"> {
    this.facts.started(index);
    return this.facts.superblock(index);
  }
}
