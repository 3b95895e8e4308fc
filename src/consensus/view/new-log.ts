/**
 * Chooses the log of a new view from the logs that replicas report: where it ends, and its last headers. A pure
 * function of the `join_view` messages, and of the prepares that peers have supplied since.
 *
 * The replicas with the highest log view are *canonical*: every committed op is in the log of one of them. An op that
 * is not certainly committed is kept if some replica can supply it, which is always safe. Otherwise it is dropped if a
 * nack quorum never acknowledged it or an op before it. Without such a quorum, the decision waits.
 *
 * A replica without a vote reports no log, but may hold the only intact copy of an op. A decision that waits therefore
 * names the prepare that would help it on.
 */

import { assert } from "../../core/assert.ts";
import { headerWords, pipelinePrepareMax } from "../../core/limits.ts";
import { u64ReadNumber, u128Copy, u128Equal } from "../../core/u128.ts";
import { copyHeader, headerOp, headerView, sameHeader } from "../../wal/headers.ts";
import { prepareHeader } from "../../wire/header.ts";
import { joinHeadersMax } from "../../wire/replica-headers.ts";
import { isBlankHeader } from "../../wire/replica-messages.ts";

/** What one replica reports about its log when a view begins. */
export class LogEnd {
  /** False: nothing was heard from this replica in this view. */
  known = false;
  logView = 0;
  op = 0;
  commitMin = 0;
  commitMax = 0;
  checkpointOp = 0;
  /** Bit i refers to header i. */
  present = 0;
  nack = 0;
  headerCount = 0;
  /** Headers of ops `op`, `op` − 1 …; blank where unknown. */
  readonly headers = new Uint32Array(joinHeadersMax * headerWords);

  /** Index of the header of this op, or −1. */
  indexOf(op: number): number {
    const index = this.op - op;
    return index >= 0 && index < this.headerCount ? index : -1;
  }

  /** First word of this op's header, or −1 when it is unknown. */
  headerAt(op: number): number {
    const index = this.indexOf(op);
    if (index === -1) return -1;
    const at = index * headerWords;
    return isBlankHeader(this.headers, at) ? -1 : at;
  }
}

export const LogDecision = { waiting: 0, decided: 1 } as const;

/** The ops in doubt, and as many headers as the new log reports below the lowest op at which it can end. */
const chainLengthMax = pipelinePrepareMax + joinHeadersMax;

/** The end of the new log. */
export class NewLog {
  op = 0;
  /** Certainly committed. */
  commitMax = 0;
  headerCount = 0;
  /** Headers of `op`, `op` − 1 …, at least of all that are not certainly committed. */
  readonly headers = new Uint32Array(joinHeadersMax * headerWords);
  /** While the decision waits: the op that no replica has offered, or −1 if it waits for more logs. */
  missingOp = -1;
  /** The checksum of that op's prepare, or zeros if that is unknown. */
  readonly missingChecksum = new Uint32Array(4);

  /** The end of the longest canonical log, and its headers from there down. Bit i of `known`: header i is known. */
  private head = 0;
  private readonly chain = new Uint32Array(chainLengthMax * headerWords);
  private known = 0;
  /** Headers of the prepares that peers have supplied, at op mod `joinHeadersMax`. */
  private readonly supplied = new Uint32Array(joinHeadersMax * headerWords);

  /** Another view begins. */
  clear(): void {
    this.missingOp = -1;
    this.supplied.fill(0);
  }

  /** A peer has sent this verified prepare. Returns true if it is the missing one, so that `decide` may now succeed. */
  supply(prepare: Uint32Array): boolean {
    if (headerOp(prepare, 0) !== this.missingOp) return false;
    if (!sameHeader(prepare, 0, this.missingChecksum, 0)) return false;
    copyHeader(this.supplied, suppliedAt(this.missingOp), prepare, 0);
    return true;
  }

  /** @param nackQuorum - Replicas that make sure that an op was never acknowledged by a quorum. */
  decide(ends: readonly LogEnd[], nackQuorum: number): number {
    assert(nackQuorum > 0, "dropping an op takes at least one nack");
    const logView = highestLogView(ends);
    this.commitMax = certainCommit(ends, logView);
    this.head = highestOp(ends, logView);
    this.missingOp = -1;
    // A replica knows of a commit beyond every canonical log. Wait for more replicas.
    if (this.head < this.commitMax) return LogDecision.waiting;
    assert(this.head - this.commitMax <= pipelinePrepareMax, "at most one pipeline is in doubt");
    this.findHeaders(ends, logView);
    if (ends.some((end) => end.known && this.isOvertakenBy(end))) return LogDecision.waiting;
    let op = this.commitMax;
    let uncommitted = false;
    for (; op < this.head; op += 1) {
      uncommitted ||= this.countNacks(ends, logView, op + 1) >= nackQuorum;
      if (this.isHeld(ends, op + 1)) continue;
      if (!uncommitted) return this.waitFor(op + 1);
      break;
    }
    if (this.headerAt(op) === -1) return this.waitFor(op);
    this.endAt(op);
    return LogDecision.decided;
  }

  /**
   * Goes down from the head. Each header names its parent, which any replica may know. Only beneath a gap does a
   * canonical replica's word count, because the journal of another replica may hold headers that another log left behind.
   */
  private findHeaders(ends: readonly LogEnd[], logView: number): void {
    this.known = 0;
    for (let index = 0; index < chainLengthMax && index <= this.head; index += 1) {
      const op = this.head - index;
      const parentAt = this.parentAt(op);
      const take = (words: Uint32Array, at: number): void => {
        if (parentAt !== -1 && !u128Equal(words, at, this.chain, parentAt)) return;
        copyHeader(this.chain, index * headerWords, words, at);
        this.known |= 1 << index;
      };
      if (parentAt !== -1) take(this.supplied, suppliedAt(op));
      for (const end of ends) {
        if (!end.known || end.headerAt(op) === -1 || this.headerAt(op) !== -1) continue;
        if (parentAt !== -1 || end.logView === logView) take(end.headers, end.headerAt(op));
      }
    }
  }

  /**
   * Whether that replica's commit number is about another op than the canonical log has there. A replica that opens may
   * move to a checkpoint of a view that it has not entered. That view has then overtaken this election.
   */
  private isOvertakenBy(end: LogEnd): boolean {
    const op = end.checkpointOp;
    const own = end.headerAt(op);
    // A replica learns of a later commit from its own log, and the canonical log proves a commit one pipeline back.
    if (own === -1 || end.commitMax > op || op <= this.head - pipelinePrepareMax) return false;
    const at = this.checksumAt(op);
    return at !== -1 && !u128Equal(end.headers, own, this.chain, at);
  }

  /** The first word in `chain` of the canonical header of this op, or −1 if it is unknown. */
  private headerAt(op: number): number {
    const index = this.head - op;
    return index >= 0 && (this.known & (1 << index)) !== 0 ? index * headerWords : -1;
  }

  /** The first word in `chain` of the checksum by which the next op names this one, or −1. */
  private parentAt(op: number): number {
    const at = this.headerAt(op + 1);
    return at === -1 ? -1 : at + prepareHeader.word.parent;
  }

  /** The first word in `chain` of this op's canonical checksum, or −1 if it is unknown. */
  private checksumAt(op: number): number {
    return this.headerAt(op) === -1 ? this.parentAt(op) : this.headerAt(op);
  }

  /** True when `end` reports the canonical header of this op. */
  private agrees(end: LogEnd, op: number): boolean {
    const [own, canonical] = [end.headerAt(op), this.headerAt(op)];
    return own !== -1 && canonical !== -1 && sameHeader(end.headers, own, this.chain, canonical);
  }

  private isHeld(ends: readonly LogEnd[], op: number): boolean {
    const at = this.headerAt(op);
    if (at !== -1 && sameHeader(this.supplied, suppliedAt(op), this.chain, at)) return true;
    return ends.some(
      (end) => end.known && this.agrees(end, op) && (end.present & (1 << end.indexOf(op))) !== 0,
    );
  }

  private countNacks(ends: readonly LogEnd[], logView: number, op: number): number {
    return ends.filter((end) => end.known && this.hasNacked(end, logView, op)).length;
  }

  /** True when this replica has certainly never acknowledged the canonical prepare of this op. */
  private hasNacked(end: LogEnd, logView: number, op: number): boolean {
    assert(end.logView <= logView, "no log is newer than the canonical one");
    const index = end.indexOf(op);
    if (op > end.op || (index !== -1 && (end.nack & (1 << index)) !== 0)) return true;
    if (end.logView === logView) return false;
    // A replica knows the header of every uncommitted op that it adopted. So an unknown one is of the canonical view.
    const at = this.headerAt(op);
    const preparedIn = at === -1 ? logView : headerView(this.chain, at);
    // Its log is older than the prepare, or has another one in that place.
    return end.logView < preparedIn || (end.headerAt(op) !== -1 && !this.agrees(end, op));
  }

  private waitFor(op: number): number {
    const at = this.checksumAt(op);
    this.missingOp = op;
    if (at === -1) this.missingChecksum.fill(0);
    else u128Copy(this.missingChecksum, 0, this.chain, at);
    return LogDecision.waiting;
  }

  private endAt(op: number): void {
    assert(op >= this.commitMax, "no committed op is dropped");
    this.op = op;
    this.headerCount = 0;
    while (this.headerCount < joinHeadersMax) {
      const at = this.headerAt(op - this.headerCount);
      if (at === -1) break;
      copyHeader(this.headers, this.headerCount * headerWords, this.chain, at);
      this.headerCount += 1;
    }
    assert(this.headerCount >= op - this.commitMax, "every uncommitted op has its header");
  }
}

function suppliedAt(op: number): number {
  return (op % joinHeadersMax) * headerWords;
}

function highestLogView(ends: readonly LogEnd[]): number {
  let logView = -1;
  for (const end of ends) if (end.known && end.logView > logView) logView = end.logView;
  assert(logView >= 0, "at least the own log is known");
  return logView;
}

function highestOp(ends: readonly LogEnd[], logView: number): number {
  let op = 0;
  for (const end of ends) {
    if (end.known && end.logView === logView && end.op > op) op = end.op;
  }
  return op;
}

function certainCommit(ends: readonly LogEnd[], logView: number): number {
  let commit = 0;
  for (const end of ends) {
    if (!end.known) continue;
    commit = Math.max(commit, end.commitMin, end.commitMax);
    if (end.logView !== logView) continue;
    // A primary prepares an op only after it has executed the op one pipeline earlier.
    commit = Math.max(commit, end.op - pipelinePrepareMax);
    for (let index = 0; index < end.headerCount; index += 1) {
      const at = index * headerWords;
      if (isBlankHeader(end.headers, at)) continue;
      commit = Math.max(commit, u64ReadNumber(end.headers, at + prepareHeader.word.commit));
    }
  }
  return commit;
}
