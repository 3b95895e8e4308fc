/**
 * Collects the end of this replica's log, to send to peers and to record in the superblock. Headers come from the
 * journal's table. The header of the checkpoint's op comes from the superblock, because the journal may no longer have
 * it.
 *
 * The table may also hold headers that an earlier view left in the slots of committed ops. Such a header must not pass
 * for part of this log, or an election could take it in place of the committed one.
 *
 * Invariants:
 * - The head's header is known.
 * - A header is collected only if it belongs to the log of the log view, or is the checkpoint's.
 * - An op is nacked only if the journal proves that it was never acknowledged.
 */

import { assert } from "../../core/assert.ts";
import { headerWords, viewHeadersMax } from "../../core/limits.ts";
import { chainConnects, headerView, sameHeader } from "../../wal/headers.ts";
import { recordedAt } from "../../wal/recorded-log.ts";
import { joinHeadersMax } from "../../wire/replica-headers.ts";
import { writeBlankHeader } from "../../wire/replica-messages.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import type { LogEnd } from "../view/new-log.ts";

export class OwnLog {
  /** The headers collected last, highest op first. */
  readonly headers = new Uint32Array(viewHeadersMax * headerWords);

  constructor(private readonly state: ReplicaState) {}

  /**
   * Collects the head's header, which says where the log ends, and of the ops below it those that are
   * known. @returns How many.
   */
  known(): number {
    const known = this.collect();
    let count = 0;
    for (let index = 0; index < viewHeadersMax; index += 1) {
      if ((known & (1 << index)) === 0) continue;
      this.headers.copyWithin(count * headerWords, index * headerWords, (index + 1) * headerWords);
      count += 1;
    }
    return count;
  }

  /** Like `known`, but stops at the first header that is missing or is not the parent of the one before. */
  unbroken(): number {
    const { headers } = this;
    const known = this.collect();
    let count = 1;
    while ((known & (1 << count)) !== 0) {
      if (!chainConnects(headers, count * headerWords, headers, (count - 1) * headerWords)) break;
      count += 1;
    }
    return count;
  }

  /** Describes the log for a new primary: what is here, and what was certainly never acknowledged. */
  describe(end: LogEnd): void {
    const { state } = this;
    const { journal } = state;
    assert(
      state.status !== Status.recoveringHead,
      "a replica with an uncertain head must not nack",
    );
    assert(!state.superblock.recovering, "a replacement file must not nack");
    end.known = true;
    end.logView = state.logView;
    end.op = state.op;
    end.commitMin = state.commitMin;
    end.commitMax = Math.min(state.commitMax, state.op);
    end.checkpointOp = state.superblock.checkpointOp;
    end.present = 0;
    end.nack = 0;
    end.headerCount = Math.min(joinHeadersMax, state.op + 1);
    end.headers.fill(0);
    const known = this.collect();
    for (let index = 0; index < end.headerCount; index += 1) {
      const op = state.op - index;
      const at = index * headerWords;
      const isKnown = (known & (1 << index)) !== 0;
      if (isKnown) end.headers.set(this.headers.subarray(at, at + headerWords), at);
      else writeBlankHeader(end.headers, at, op);
      if (isKnown && journal.hasPrepareOf(op, end.headers, at)) end.present |= 1 << index;
      else if (this.neverAcknowledged(op)) end.nack |= 1 << index;
    }
  }

  /** A committed op needs no nack, and its slot may not show what was acknowledged. */
  private neverAcknowledged(op: number): boolean {
    const { journal, commitMax } = this.state;
    return op > commitMax && !journal.hasPrepare(op) && !journal.isFaulty(op);
  }

  /** Puts the header of the op that is i below the head at place i of `headers`. Bit i of the result says if it is known. */
  private collect(): number {
    const { op: head } = this.state;
    const hasHead = this.copyHeader(head, 0);
    assert(hasHead, "the head's header is known");
    let known = 1;
    for (let index = 1; index < viewHeadersMax && index <= head; index += 1) {
      const at = index * headerWords;
      const followed = (known & (1 << (index - 1))) !== 0;
      if (!this.copyHeader(head - index, at)) continue;
      if (this.belongs(head - index, at, followed)) known |= 1 << index;
    }
    return known;
  }

  /**
   * Whether the collected header at this word belongs to the log.
   * @param followed - The header before it in `headers` is that of the next op, and belongs to the log.
   */
  private belongs(op: number, at: number, followed: boolean): boolean {
    const { headers } = this;
    const { superblock, logView } = this.state;
    if (op === superblock.checkpointOp) return true;
    if (followed) return chainConnects(headers, at, headers, at - headerWords);
    // Beneath a gap: the log view's primary prepared each op once, and the superblock has the log that it began with.
    if (headerView(headers, at) === logView) return true;
    const recorded = superblock.logView === logView ? recordedAt(superblock, op) : -1;
    return recorded !== -1 && sameHeader(superblock.viewHeaders, recorded, headers, at);
  }

  private copyHeader(op: number, target: number): boolean {
    const { journal, superblock } = this.state;
    if (op === superblock.checkpointOp) {
      // The journal may hold another header, which a view change truncated before the replica moved to this checkpoint.
      this.headers.set(superblock.checkpointHeader, target);
      return true;
    }
    if (!journal.hasHeader(op)) return false;
    const at = journal.headerAt(op);
    this.headers.set(journal.headers.subarray(at, at + headerWords), target);
    return true;
  }
}
