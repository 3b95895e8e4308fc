/**
 * Limits what a cluster replays after a crash by work, and not only by ops. Checkpoints exist only at multiples of the
 * interval, and an interval of large requests to books takes many seconds to replay. So once an interval holds enough
 * work, the primary fills it with pulses, and adds those that the checkpoint needs before it may become durable.
 *
 * These are ordinary ops, and a view change may end them anywhere. They also
 * put the newest rows into complete runs, so that a start has none to index again (storage/runs/index-group.ts).
 *
 * Requests wait meanwhile. Between pulses, each would cause a small run in every index.
 *
 * Invariants:
 * - A request weighs the same alone and in a group. Every replica weighs what it executes, so a new primary knows it too.
 * - After each `sliceTicks`, a waiting request gets its turn.
 * - After filling, it rests `restFactor` times as long, up to a minute. That limits what slow disks and links lose.
 * - It begins only while all followers keep up. Pulses use up the journal that an absent one would catch up from.
 */
import type { Message } from "../bus/message-pool.ts";
import { headerSize, pipelinePrepareMax } from "../core/limits.ts";
import { isOfBooks, isRead, Operation } from "../protocol/operations.ts";
import { headerMessageSize } from "../wal/headers.ts";
import { groupEntry, prepareHeader } from "../wire/header.ts";
import type { ConsensusParts } from "./parts.ts";
import type { ReplicaOptions } from "./replica-options.ts";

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

const entryWords = groupEntry.size / 4;

/** The work of replaying a request, in bytes of plain transfers. A replay skips queries. */
function workOf(operation: number, sizeBytes: number): number {
  if (isRead(operation)) return 0;
  return isOfBooks(operation) ? sizeBytes * bookByteWeight : sizeBytes;
}

function operationAt(words: Uint32Array, at: number): number {
  return (words[at + operationWord]! >>> operationShift) & 0xff;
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
  /** The head and the last executed op when the work was last added up. */
  private weighedOp = 0;
  private weighedCommit = 0;
  /** The head after the last pulse. */
  private pulseOp = 0;
  /** The work of each executed group, by journal slot. Its header does not say what its requests are. */
  private readonly groupWork: Uint32Array;
  /** Ticks since a request last had its turn. */
  private ticksHeld = 0;
  /** Ticks until it may begin again. */
  private ticksToRest = 0;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.groupWork = new Uint32Array(parts.state.journal.slotCount);
  }

  /** After each op, in whatever status. Execution has checked the table of a group. */
  onExecuted(op: number, { words, bytes, size }: Message): void {
    if (operationAt(words, 0) !== Operation.group) return;
    const end = size >>> 2;
    let work = 0;
    for (
      let at = end - bytes[prepareHeader.at.requests]! * entryWords;
      at < end;
      at += entryWords
    ) {
      const sizeBytes = headerSize + words[at + groupEntry.word.bodySize]!;
      work += workOf(words[at + groupEntry.word.operation]!, sizeBytes);
    }
    this.groupWork[op % this.groupWork.length] = work;
  }

  /**
   * The work of a replay from that op to the head, in bytes of plain transfers. The few groups that have not executed yet
   * count as plain transfers.
   * @param from - Not below the checkpoint with which the replica opened.
   */
  bytesAbove(from: number): number {
    const { journal, op: head, commitMin } = this.parts.state;
    let bytes = 0;
    for (let op = from + 1; op <= head; op += 1) {
      const at = journal.headerAt(op);
      const operation = operationAt(journal.headers, at);
      bytes +=
        operation === Operation.group && op <= commitMin
          ? this.groupWork[op % this.groupWork.length]!
          : workOf(operation, headerMessageSize(journal.headers, at));
    }
    return bytes;
  }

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
    const isWeighed = state.op === this.weighedOp && state.commitMin === this.weighedCommit;
    if (!pulses.allowed || isWeighed || primary.followerLag > lagMax) return;
    this.weighedOp = state.op;
    this.weighedCommit = state.commitMin;
    const firstOp = state.op - (state.op % interval);
    const limit = replayBytesMax * Math.max(1, storage.changedPages / pagesUsual);
    // The last pulses reach into this interval. They must not count as a reason for more.
    if (this.bytesAbove(Math.max(firstOp, this.targetOp)) < limit) return;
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
