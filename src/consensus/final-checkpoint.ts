/**
 * Lets a cluster of one end its log with a durable checkpoint before a clean stop, so that the next start has nothing
 * to replay. Checkpoints exist only at multiples of the interval, so pulses fill the log up to the next one:
 *
 *   take no more requests ─▶ log pulses up to the target ─▶ the target's op freezes ─▶ finish that checkpoint at once
 *
 * These are ordinary ops and an ordinary checkpoint. The owner may stop the replica at any point, and a crash leaves
 * what it leaves under any other load. Every release can replay the pulses.
 *
 * The pulses also put the newest rows of books into complete runs (storage/runs/index-group.ts). That takes
 * a few bars, so the target may be the checkpoint after the next.
 *
 * A start refills the backup spool only with the ops that it replays. So a backup that follows the log must have all
 * requests before the first pulse, and all pulses before the checkpoint becomes durable.
 *
 * Invariants:
 * - It logs fewer pulses than an interval and those bars have ops, and none if the start would be short anyway.
 * - It never waits by itself: the owner calls `advance` and limits the time.
 */
import { assert } from "../core/assert.ts";
import { coveringBars } from "../storage/runs/index-group.ts";
import type { ReplicaParts } from "./open-replica.ts";

/** Plain transfers that take about 0.1 s to replay, which is also what the checkpoint adds to the stop. Bytes. */
const replayBytesMinDefault = 16 * 1024 * 1024;
/** So many of those cost as much as a cell of books that a start indexes again, with the other rows of its entry. */
const cellWeight = 4096;

type Parts = Pick<ReplicaParts, "checkpointer" | "replica" | "storage" | "superblock">;

/** The op of the checkpoint that is worth finishing before a stop, or null. A frozen one needs no pulses. */
export function finalCheckpointOp(
  parts: Parts,
  replayBytesMin = replayBytesMinDefault,
): number | null {
  const { checkpointer, replica, storage, superblock } = parts;
  if (replica.replicaCount > 1 || !replica.isNormalPrimary) return null;
  const { checkpointInterval: interval, barOps } = superblock.formatOptions;
  const checkpointFrom = (op: number): number => Math.ceil(op / interval) * interval;
  const cells = storage.settings.level.padsIndexes ? storage.books.uncoveredCells : 0;
  if (cells * cellWeight >= replayBytesMin)
    return checkpointFrom(replica.op + coveringBars * barOps);
  if (replica.replayLimit.bytesAbove(checkpointer.durableOp) < replayBytesMin) return null;
  if (replica.replayLimit.bytesAbove(checkpointer.frozenOp) < replayBytesMin)
    return checkpointer.frozenOp;
  return checkpointFrom(replica.op);
}

export class FinalCheckpoint {
  /** The head of the log when the stop began. */
  private readonly headOp: number;

  /**
   * From now on the replica takes no requests.
   * @param op - From `finalCheckpointOp`. The owner has checked that the disk has room for the pulses up to it.
   */
  constructor(
    private readonly parts: Parts,
    readonly op: number,
  ) {
    assert(parts.replica.replicaCount === 1, "the peers of a stopping replica keep using the log");
    assert(op > parts.checkpointer.durableOp, "the checkpoint is not durable yet");
    this.headOp = parts.replica.op;
    parts.replica.leaving = true;
  }

  get isDurable(): boolean {
    return this.parts.checkpointer.durableOp >= this.op;
  }

  /**
   * Once per loop turn, after the replica's `flush`.
   * @param copiedOp - Every backup that follows the log has the ops up to this one. Infinity without a backup.
   */
  advance(copiedOp: number): void {
    const { checkpointer, replica, superblock } = this.parts;
    const { checkpointInterval: interval } = superblock.formatOptions;
    if (!replica.isNormalPrimary || copiedOp < this.headOp) return;
    // Stop at the next checkpoint that a backup lacks, because further pulses would make it durable.
    const uncopiedOp = Math.ceil(Math.max(replica.op, copiedOp + 1) / interval) * interval;
    replica.pulses.fillTo(Math.min(this.op, uncopiedOp), true);
    if (checkpointer.frozenOp === this.op && copiedOp >= this.op) checkpointer.hurry();
  }
}
