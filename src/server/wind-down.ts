/**
 * The first part of a clean stop, within a limit of time. Connections stay open meanwhile, so that requests in progress
 * get their replies and backups get the end of the log.
 *
 * - A single server writes a final checkpoint (consensus/final-checkpoint.ts), if the disk has room.
 * - The primary of a cluster hands over (consensus/fitness/handover.ts), and passes on the requests that it kept aside.
 *
 * Invariant: it only shortens a wait. Giving up at any point is as safe as a stop without it.
 */
import { FinalCheckpoint, finalCheckpointOp } from "../consensus/final-checkpoint.ts";
import type { ReplicaParts } from "../consensus/open-replica.ts";
import { blockSize, pageSize } from "../core/limits.ts";

/** Leaves a second for the rest of a stop that should end within 5 s. Milliseconds. */
export const windDownMs = 4000;

/** For sending all kept requests to the new primary, and answering the reads that waited. Ticks of 10 ms. */
const forwardTicks = 10;

/** What merges may write during one pulse. They are paced by ops, so a pulse does the share of a full batch. Bytes. */
const mergeBytesPerOp = 5 * 1024 * 1024;

/** For the checkpoint's metadata, and the steps in which the grid asks for space. Bytes. */
const spareBytes = 64 * 1024 * 1024;

export interface WindDownOptions {
  readonly parts: ReplicaParts;
  readonly nowMs: () => number;
  /** The bytes by which a grid of this size can still grow. */
  readonly roomBytes: (gridBytes: number) => number;
  /** See `FinalCheckpoint.advance`. */
  readonly copiedOp: () => number;
  /** The operator has asked for a spool that bridges restarts. Only a replay brings a backup the ops that it missed. */
  readonly expectsBackup: boolean;
  readonly log: (text: string) => void;
  /** See `finalCheckpointOp`; for tests. */
  readonly replayBytesMin?: number;
}

export abstract class WindDown {
  /** Returns null if the server should stop at once. */
  static begin(options: WindDownOptions): WindDown | null {
    const { handover } = options.parts.replica;
    if (handover.isDispensable && handover.begin(-1, true)) return new HandingOver(options);
    if (backupIsAway(options)) return null;
    const op = finalCheckpointOp(options.parts, options.replayBytesMin);
    return op !== null && hasRoom(options, op) ? new Checkpointing(options, op) : null;
  }

  /** Once per loop turn, after the replica's `flush`. */
  flush(): void {}

  /** Every 10 ms. Returns true when the server should stop. */
  abstract tick(): boolean;
}

class HandingOver extends WindDown {
  private readonly endMs: number;
  private ticksFollowing = 0;

  constructor(private readonly options: WindDownOptions) {
    super();
    this.endMs = options.nowMs() + windDownMs;
  }

  tick(): boolean {
    const { replica } = this.options.parts;
    const { handover } = replica;
    if (replica.isNormalFollower) this.ticksFollowing += 1;
    // The followers may be stopping too.
    const failed = !handover.isDispensable || (replica.isNormalPrimary && !handover.isDraining);
    return failed || this.ticksFollowing >= forwardTicks || this.options.nowMs() >= this.endMs;
  }
}

class Checkpointing extends WindDown {
  private readonly checkpoint: FinalCheckpoint;
  private readonly endMs: number;

  constructor(
    private readonly options: WindDownOptions,
    op: number,
  ) {
    super();
    this.checkpoint = new FinalCheckpoint(options.parts, op);
    this.endMs = options.nowMs() + windDownMs;
    options.log(`writing a checkpoint at op ${op}, so that the next start is fast`);
  }

  override flush(): void {
    if (!backupIsAway(this.options)) this.checkpoint.advance(this.options.copiedOp());
  }

  tick(): boolean {
    if (this.checkpoint.isDurable || backupIsAway(this.options)) return true;
    if (this.options.nowMs() < this.endMs) return false;
    this.options.log("the checkpoint takes too long: the next start replays the journal instead");
    return true;
  }
}

function backupIsAway({ expectsBackup, copiedOp }: WindDownOptions): boolean {
  return expectsBackup && copiedOp() === Number.POSITIVE_INFINITY;
}

/**
 * The next start must repeat whatever the pulses cause. If that did not fit on the disk, a file that could have opened
 * read-only would not open at all. So this estimate is generous.
 */
function hasRoom({ parts, roomBytes }: WindDownOptions, op: number): boolean {
  const { storage, replica } = parts;
  const gridBytes = storage.grid.freeSet.high * blockSize;
  const mergeBytes = Math.min(gridBytes, Math.max(0, op - replica.commitMin) * mergeBytesPerOp);
  // A checkpoint may relocate as many pages as have changed, and their blocks have directories.
  const pageBytes = 3 * storage.changedPages * pageSize;
  return roomBytes(gridBytes) >= mergeBytes + pageBytes + spareBytes;
}
