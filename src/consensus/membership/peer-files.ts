/**
 * Detects that a replica's data file was replaced: by one that `format` created after a loss, or by one from an earlier
 * time. Such a file does not know what its replica acknowledged or voted for, so the cluster could lose that data.
 *
 * Each file gets a random id at creation, whose high word is the creation time. Replicas record each other's ids in
 * their superblocks. A file created by `recover` may replace an older one, because it does not vote until it has caught
 * up. The creation time may come from a wrong clock: a file that peers reject for its time takes a later time, but only
 * until its rebuild begins. From then on, a rejection means that the rebuild was abandoned for another.
 *
 * Invariants:
 * - Two replicas ignore each other if either does not recognize the other's file.
 * - An acknowledgement passes between two replicas only after each has the other's file id durably. So a file that holds
 *   a committed op rejects every other file in the place of its partners, also after a crash.
 * - A replacement's ping is answered only once its id is durable. So no crash lets the file that it replaces back in.
 * - One peer that knows a later replacement stops a file for good (peer-verdicts.ts).
 * - Otherwise the majority decides which file is wrong. A replica stops if it rejects the files of a majority of replicas, or if
 *   half of the replicas reject its file. A replica with a blank file has nothing to lose, and stops at the first
 *   rejection. A restored file also stops if a majority of the files come from a later attempt at its restore.
 * - A ping of a file that has been replaced is rejected, but never stops this replica. It may only have arrived late.
 *
 * Two mistakes lose no write, but can stop a correct file, and so cost a quorum until the operator runs `recover` or
 * `restore`. A file from `recover` that never began its rebuild counts as a new run of `recover`, if its successor is
 * not connected. And if the clock went back between two runs of `recover`, the earlier file can displace the later one.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { replicasMax } from "../../core/limits.ts";
import { isOriginal } from "../../wal/history.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { frame } from "../../wire/header.ts";
import { pingHeader } from "../../wire/replica-headers.ts";

/** Maximum of a file id's high word. Seconds. */
const timeMax = 0xffff_ffff;

export class PeerFiles {
  /** This replica's file had never participated in the cluster when it was opened. */
  private readonly blank: boolean;
  /** Bit r: replica r has a different file than before. */
  private strange = 0;
  /** Bit r: that file is no newer than the remembered one. */
  private outdated = 0;
  /** Bit r: replica r remembers a different file for this replica. */
  private estranged = 0;
  /** Bit r: the file remembered for replica r had never participated, so a file that has may replace it. */
  private provisional = 0;
  /** Bit r: the file of replica r was heard, has participated, and does not come from `recover`. */
  private founders = 0;
  /** The creation time of the file in each replica's last ping. Seconds. */
  private readonly madeAt = new Uint32Array(replicasMax);
  /** By replica: the other accepted `founders` when its remembered file was last heard. */
  private readonly companions = new Uint32Array(replicasMax);
  /** Bit r: the file id of replica r has to become durable. */
  private wanted = 0;
  /** Minimum seconds by which to advance this file's time; 0: no change is needed. */
  private lateness = 0;
  private nextLateness = 1;
  /** The clock reading of a replica that rejected this file. Seconds. */
  private timeThere = 0;

  constructor(
    private readonly superblock: Superblock,
    private readonly replicaCount: number,
    private readonly onReplaced: (replica: number) => void,
  ) {
    const { view, checkpointOp, replacement } = superblock;
    this.blank = view === 0 && checkpointOp === 0 && !replacement;
  }

  /** Whether `accepts` would take the ping's file in the place of the remembered one, because it is from `recover`. */
  isSuccessor({ words, bytes }: Message, from: number): boolean {
    const ids = this.superblock.peerFileIds;
    if (ids[2 * from] === 0 && ids[2 * from + 1] === 0) return false;
    const isLater = words[pingHeader.word.fileId + 1]! > ids[2 * from + 1]!;
    return isLater && bytes[pingHeader.at.replacement] === 1;
  }

  /** Returns false if the ping's sender has a different file than before, and it is not a valid replacement. */
  accepts({ words, bytes }: Message, from: number): boolean {
    // A standby has promised nothing.
    if (from >= this.replicaCount) return true;
    const ids = this.superblock.peerFileIds;
    const at = 2 * from;
    assert(at + 1 < ids.length, "the superblock has a file id for every replica");
    const bit = 1 << from;
    const low = words[pingHeader.word.fileId]!;
    const high = words[pingHeader.word.fileId + 1]!;
    const replacement = bytes[pingHeader.at.replacement] === 1;
    const begun = words[frame.word.view] !== 0 || replacement;
    this.madeAt[from] = high;
    this.founders = begun && !replacement ? this.founders | bit : this.founders & ~bit;
    if (ids[at] !== low || ids[at + 1] !== high) {
      const unheard = ids[at] === 0 && ids[at + 1] === 0;
      const rebuilt = replacement && high > ids[at + 1]!;
      const firstReal = begun && (this.provisional & bit) !== 0;
      if (!unheard && !rebuilt && !firstReal) {
        this.strange |= bit;
        this.outdated = high <= ids[at + 1]! ? this.outdated | bit : this.outdated & ~bit;
        return false;
      }
      ids[at] = low;
      ids[at + 1] = high;
      this.provisional |= bit;
      if (rebuilt) this.onReplaced(from);
    }
    if (begun) this.provisional &= ~bit;
    // A blank file may be a mistake, and a restart would forget that its id is provisional. A file that is still
    // empty itself stores the ids with its first view.
    if (begun && this.superblock.view !== 0) this.wanted |= bit;
    this.strange &= ~bit;
    this.companions[from] = this.founders & ~this.strange & ~bit;
    return true;
  }

  /** Whether the file of that replica's last ping was rejected, and is no newer than the remembered one. */
  isOutdated(replica: number): boolean {
    return (this.strange & this.outdated & (1 << replica)) !== 0;
  }

  /** Whether that replica's file id is durable. If it is not, `store` makes it so. */
  requireStored(replica: number): boolean {
    if (this.superblock.hasPeerFile(replica)) return true;
    this.wanted |= 1 << replica;
    return false;
  }

  /** Call on every tick of a replica that has opened. */
  store(): void {
    const { superblock } = this;
    if (superblock.busy) return;
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      if (superblock.hasPeerFile(replica)) this.wanted &= ~(1 << replica);
    }
    if (this.wanted !== 0 || !superblock.isLostViewStored) superblock.updatePeerFiles();
  }

  /**
   * Records a reply to this replica's ping.
   * @param anotherFile - The sender remembers a different file for this replica.
   * @param seconds - The sender's clock reading.
   */
  hear(from: number, anotherFile: boolean, seconds: number): void {
    const bit = 1 << from;
    this.estranged &= ~bit;
    if (!anotherFile) return;
    this.estranged |= bit;
    this.lateness = this.nextLateness;
    this.timeThere = seconds;
  }

  /** This file comes from `recover`, and its rebuild has not begun. It has promised nothing, and relies on nothing. */
  get mayAdvanceTime(): boolean {
    return this.superblock.recovering && this.superblock.lostView === 0;
  }

  /**
   * Call before a ping. Peers reject a replacement file that seems older than the lost one. Either the clock was behind
   * when the replacement was created, or it was ahead when the lost file was. The second case takes several attempts,
   * because peers do not report the difference. Returns true if the time has changed.
   */
  correctTime(): boolean {
    const { superblock, lateness } = this;
    if (lateness === 0 || !this.mayAdvanceTime || superblock.busy) return false;
    const later = Math.max(superblock.fileId[1]! + lateness, this.timeThere);
    superblock.dateFile(Math.min(later, timeMax));
    this.lateness = 0;
    this.nextLateness *= 2;
    return true;
  }

  /** Whether that replica remembers a different file for this replica, and therefore ignores it. */
  isEstranged(replica: number): boolean {
    return (this.estranged & (1 << replica)) !== 0;
  }

  /**
   * Separate runs of `restore` to the same op share a history, even across attempts. If a replica never started in the
   * first attempt, this file has no id by which to reject its second file. But a rejected, newer file dates the second
   * attempt, and files created nearer to it than to this one belong to it. A wrong clock can only cause or miss a stop.
   */
  get isLeftOver(): boolean {
    const { superblock, founders, madeAt, replicaCount } = this;
    const rejected = this.strange & founders;
    if (rejected === 0 || superblock.replacement || isOriginal(superblock.history)) return false;
    const witness = 31 - Math.clz32(rejected);
    const first = Math.max(superblock.fileId[1]!, superblock.peerFileIds[2 * witness + 1]!);
    const second = madeAt[witness]!;
    if (second <= first) return false;
    // Files that ran beside the witness's earlier file are of this attempt, however late they were created.
    const candidates = founders & (this.strange | ~this.companions[witness]!);
    let later = 0;
    for (let replica = 0; replica < replicaCount; replica += 1) {
      if ((candidates & (1 << replica)) !== 0 && 2 * madeAt[replica]! > first + second) later += 1;
    }
    return 2 * later > replicaCount;
  }

  /** Why this replica must stop, or null. @param lasting - A bit for each rejected replica that counts. */
  verdict(lasting: number): string | null {
    assert(this.strange >>> this.replicaCount === 0, "only voting replicas can stop this one");
    if (this.isLeftOver && 2 * bitCount(lasting) > this.replicaCount) {
      return (
        "the other replicas were restored again, and this data file is from an earlier attempt: " +
        "stop all replicas, and create all their files with one run of 'pacioli restore'."
      );
    }
    const strangers = bitCount(this.strange & ~this.outdated & lasting);
    if (2 * strangers > this.replicaCount) {
      return (
        `${strangers} other replicas have unexpected data files: they were recreated, or this ` +
        "file is from a different point in time. Stop all replicas, and use 'pacioli inspect' " +
        "to find the files with the current data."
      );
    }
    // A recovering file advances its time until peers accept it, or is refused for good.
    if (this.superblock.recovering) return null;
    const deniers = bitCount(this.estranged);
    if (deniers === 0 || (!this.blank && 2 * deniers < this.replicaCount)) return null;
    return (
      "other replicas expect another data file for this replica, so this file may lack acknowledged " +
      "writes. If the original file is lost, move this file away and run 'pacioli recover'. If the " +
      "original is still in use, this file has the wrong --replica. If you recreated all files, the " +
      "other replicas have files from a different point in time."
    );
  }
}
