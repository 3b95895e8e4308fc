/**
 * Limits what a cluster replays after a crash by work, and not only by ops. Checkpoints exist only at multiples of the
 * interval, and an interval of large requests to books takes many seconds to replay. So once an interval holds enough
 * work, the primary fills it with pulses, and adds those that the checkpoint needs before it may become durable.
 *
 * These are ordinary ops: every release executes them, and a view change may end them anywhere. From level 5 they also
 * put the newest rows into complete runs, so that a start has none to index again (storage/runs/index-group.ts).
 *
 * Requests wait meanwhile. Between pulses, each would cause a small run in every index.
 *
 * Invariants:
 * - After each `sliceTicks`, a waiting request gets its turn.
 * - After filling, it rests `restFactor` times as long, up to a minute. That limits what slow disks and links lose.
 * - It begins only while all followers keep up. Pulses use up the journal that an absent one would catch up from.
 */
import { pipelinePrepareMax } from "../core/limits.ts";
import { isOfBooks, isRead } from "../protocol/operations.ts";
import { headerMessageSize } from "../wal/headers.ts";
import { prepareHeader } from "../wire/header.ts";
import type { ConsensusParts } from "./parts.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import type { ReplicaState } from "./replica-state.ts";

/**
 * So many bytes of plain transfers cost as much as a byte of a request to books. An entry is hardly larger than a
 * transfer, but takes 25 times as long, and far longer before its code is compiled.
 */
const bookByteWeight = 128;

/**
 * About 250,000 entries. An interval of plain transfers never has as much. At a fifth of this, the additional checkpoints
 * cost 15 to 20 % of posting speed.
 */
const replayBytesMaxDefault = 64 * 1024 * 1024 * bookByteWeight;

/** A checkpoint that writes more pages than these 128 MiB is worth its cost only after proportionally more work. */
const pagesUsual = 2 ** 15;

/** A follower keeps up if it has no more committed ops to execute. */
const lagMax = 4 * pipelinePrepareMax;

/** 50 ms. */
const sliceTicks = 5;
const restFactor = 24;
/** A minute, so that a disk that once hung does not suspend the limit for long. */
const restTicksMax = 6000;

const operationWord = prepareHeader.at.operation >>> 2;
const operationShift = 8 * (prepareHeader.at.operation & 3);

/** The work of a replay from that op to the head, in bytes of plain transfers. It skips queries. */
export function replayBytesAbove({ journal, op: head }: ReplicaState, from: number): number {
  let bytes = 0;
  for (let op = from + 1; op <= head; op += 1) {
    const at = journal.headerAt(op);
    const operation = (journal.headers[at + operationWord]! >>> operationShift) & 0xff;
    if (isRead(operation)) continue;
    bytes += headerMessageSize(journal.headers, at) * (isOfBooks(operation) ? bookByteWeight : 1);
  }
  return bytes;
}

type Parts = Pick<ConsensusParts, "handover" | "primary" | "pulses" | "state">;
type Options = Pick<
  ReplicaOptions,
  "checkpointInterval" | "checkpointer" | "debug" | "replayBytesMax" | "storage"
>;

export class ReplayLimit {
  /** Requests must wait in this loop turn. */
  holds = false;
  /** Pulses fill the log up to this op, in this view. */
  private targetOp = 0;
  private targetView = 0;
  /** The head when the work was last added up, and after the last pulse. */
  private weighedOp = 0;
  private pulseOp = 0;
  /** Ticks since a request last had its turn. */
  private ticksHeld = 0;
  /** Ticks until it may begin again. */
  private ticksToRest = 0;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {}

  private get fills(): boolean {
    const { state, pulses, handover } = this.parts;
    const isDue = state.view === this.targetView && state.op < this.targetOp;
    return isDue && pulses.allowed && !handover.isDraining;
  }

  /** Every 10 ms, in a cluster of several. */
  tick(): void {
    if (this.fills) {
      this.ticksHeld += 1;
      this.ticksToRest = Math.min(restTicksMax, this.ticksToRest + restFactor);
    } else if (this.ticksToRest > 0) {
      this.ticksToRest -= 1;
    } else {
      this.beginIfDue();
    }
  }

  private beginIfDue(): void {
    const { state, primary, pulses } = this.parts;
    const { checkpointInterval: interval, checkpointer, storage } = this.options;
    const { replayBytesMax = replayBytesMaxDefault } = this.options;
    if (!pulses.allowed || state.op === this.weighedOp || primary.followerLag > lagMax) return;
    this.weighedOp = state.op;
    const firstOp = state.op - (state.op % interval);
    const limit = replayBytesMax * Math.max(1, storage.changedPages / pagesUsual);
    // The last pulses reach into this interval. They must not count as a reason for more.
    if (replayBytesAbove(state, Math.max(firstOp, this.targetOp)) < limit) return;
    this.targetOp = firstOp + interval + checkpointer.finishOpsMin;
    this.targetView = state.view;
    this.ticksHeld = 0;
    this.options.debug?.(`checkpoint: logging pulses from op ${state.op} to ${this.targetOp}`);
  }

  /** Once per loop turn of a primary. Logs the pulses that fit the pipeline, and sets `holds`. */
  flush(): void {
    this.holds = false;
    if (!this.fills) return;
    const { state, primary, pulses } = this.parts;
    if (this.ticksHeld >= sliceTicks) {
      if (primary.hasQueued && state.op === this.pulseOp) return;
      this.ticksHeld = 0;
    }
    pulses.fillTo(this.targetOp);
    this.pulseOp = state.op;
    this.holds = this.fills;
  }
}
