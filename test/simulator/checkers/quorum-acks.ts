/**
 * Tracks each acknowledgement by replica and view, from the moment it is sent. Once a replication quorum has
 * acknowledged a prepare and all before it in one view, the primary may commit it at any time, so every log of a later
 * view must have it. A log that omits it is wrong, even if no client was answered and nothing was lost.
 *
 * A primary acknowledges by holding its prepare durably while it leads the view. An acknowledgement from a disk that
 * was since lost may still commit an op, but does not oblige a later log to keep the op.
 */
import type { Fail } from "./history.ts";

interface Acknowledged {
  readonly view: number;
  readonly checksum: number;
  /** Bit per replica. */
  bits: number;
  /** The replicas that have lost their disk since. */
  lost: number;
}

/** The log that a replica has adopted. */
export interface TakenLog {
  readonly view: number;
  /** Its last op. */
  readonly head: number;
  /** Ops up to here are in a checkpoint. */
  readonly checkpointOp: number;
  /** Checksum of its prepare of an op, or −1 while the header is unknown. */
  checksumOf(op: number): number;
}

/** The ops that are already committed. */
export interface Commits {
  /** The highest op. */
  readonly max: number;
  /** The oldest view that has committed an op; 0 if none has. */
  viewOf(op: number): number;
}

export class QuorumAcks {
  /** The highest op that any replica has acknowledged. */
  opMax = 0;
  onAdded: ((replica: number, op: number, checksum: number) => void) | null = null;
  private readonly byOp = new Map<number, Acknowledged[]>();

  constructor(
    private readonly replicationQuorum: number,
    private readonly fail: Fail,
  ) {}

  add(replica: number, view: number, op: number, checksum: number): void {
    this.onAdded?.(replica, op, checksum);
    this.opMax = Math.max(this.opMax, op);
    let list = this.byOp.get(op);
    if (list === undefined) {
      list = [];
      this.byOp.set(op, list);
    }
    const known = list.find((one) => one.view === view && one.checksum === checksum);
    if (known === undefined) list.push({ view, checksum, bits: 1 << replica, lost: 0 });
    else known.bits |= 1 << replica;
  }

  /** Replicas that have ever acknowledged this prepare in this view, a bit for each. */
  bitsOf(view: number, op: number, checksum: number): number {
    const list = this.byOp.get(op);
    const one = list?.find((other) => other.view === view && other.checksum === checksum);
    return one === undefined ? 0 : one.bits | one.lost;
  }

  /** Whether this replica has acknowledged this prepare, in whatever view. */
  has(replica: number, op: number, checksum: number): boolean {
    const bit = 1 << replica;
    const list = this.byOp.get(op);
    return list?.some((one) => one.checksum === checksum && (one.bits & bit) !== 0) ?? false;
  }

  /** What this replica has acknowledged as this op, with its present file or a lost one. */
  by(replica: number, op: number): readonly { view: number; checksum: number }[] {
    return this.byOp.get(op)?.filter((one) => ((one.bits | one.lost) & (1 << replica)) !== 0) ?? [];
  }

  diskLost(replica: number): void {
    const bit = 1 << replica;
    for (const list of this.byOp.values()) {
      for (const one of list) {
        one.lost |= one.bits & bit;
        one.bits &= ~bit;
      }
    }
  }

  /** A replica has adopted the log of a view. That log must hold everything that an older view may still commit. */
  tookLog(replica: number, log: TakenLog, commits: Commits): void {
    for (const { op, view, checksum, bits } of this.committable(commits)) {
      const missing = view < log.view ? missingIn(log, op, checksum) : null;
      if (missing === null) continue;
      this.fail(
        `${missing} at r${replica}, and ${names(bits)} acknowledged op ${op} in view ${view}: it may be committed`,
      );
    }
  }

  /** The uncommitted prepares that the primary of their view may commit at any time. */
  *committable(commits: Commits): Generator<Acknowledged & { readonly op: number }> {
    const committed = commits.max;
    for (const { view } of this.byOp.get(committed + 1) ?? []) {
      if (!this.canCommitAll(view, commits)) continue;
      for (let op = committed + 1; ; op += 1) {
        const one = this.byOp.get(op)?.find((other) => other.view === view);
        if (one === undefined || bitCount(one.bits) < this.replicationQuorum) break;
        yield { ...one, op };
      }
    }
  }

  /**
   * A primary commits in order. If it never got a quorum for an op that only a later view committed, it commits nothing
   * above that op, whatever was acknowledged there.
   */
  private canCommitAll(view: number, commits: Commits): boolean {
    for (let op = commits.max; commits.viewOf(op) > view; op -= 1) {
      const one = this.byOp.get(op)?.find((other) => other.view === view);
      if (one === undefined || bitCount(one.bits | one.lost) < this.replicationQuorum) return false;
    }
    return true;
  }
}

/** Describes how the log lacks this prepare, or returns null. */
export function missingIn(log: TakenLog, op: number, checksum: number): string | null {
  if (op > log.head) return `the log of view ${log.view} ends at op ${log.head}`;
  const there = op <= log.checkpointOp ? -1 : log.checksumOf(op);
  return there === -1 || there === checksum
    ? null
    : `the log of view ${log.view} has another op ${op}`;
}

export function bitCount(mask: number): number {
  let count = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) count += 1;
  return count;
}

/** "r0, r2", or "nobody". */
export function names(bits: number): string {
  const list: string[] = [];
  for (let replica = 0; replica < 32; replica += 1) {
    if ((bits & (1 << replica)) !== 0) list.push(`r${replica}`);
  }
  return list.length === 0 ? "nobody" : list.join(", ");
}
