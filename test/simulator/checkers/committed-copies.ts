/**
 * Committed ops and their copies. An op is committed when the primary of a view counts it so; at that moment a
 * replication quorum has acknowledged it in that view, and has it on disk. From then on, that many replicas must always
 * have the op or a checkpoint that covers it. With fewer, one more failure could lose it.
 *
 * Prepares that injected faults damaged, and lost disks, count as copies (disk-facts.ts).
 */
import type { DiskFacts } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { bitCount, missingIn, names, type QuorumAcks, type TakenLog } from "./quorum-acks.ts";

/** All copies are counted with every such op, and whenever a process begins. */
const checkedOps = 4;

interface Committed {
  readonly op: number;
  readonly view: number;
  readonly checksum: number;
}

export interface CopiesOptions {
  readonly replicaCount: number;
  readonly replicationQuorum: number;
  readonly facts: DiskFacts;
  readonly acks: QuorumAcks;
  readonly fail: Fail;
}

export class CommittedCopies {
  /** The highest op that any primary has committed. */
  max = 0;
  /** The last op that each view was the first to commit, oldest first. */
  readonly newestByView: Committed[] = [];
  private readonly checksums: number[] = [];
  /** By op: the oldest view whose primary committed it. */
  private readonly views: number[] = [];
  /** Ops that checkpoints do not yet cover on enough replicas, oldest first. */
  private readonly open: Committed[] = [];

  constructor(private readonly options: CopiesOptions) {}

  /**
   * The primary of a view counts an op as committed. The primary of an older view may do so later, from delayed
   * acknowledgements.
   */
  commit(primary: number, view: number, op: number, checksum: number): void {
    const { acks, facts, replicationQuorum, fail } = this.options;
    // Its own copy counts as soon as it is durable; `check` looks at the disk.
    let bits = acks.bitsOf(view, op, checksum);
    if (facts.holds(primary, op, checksum)) bits |= 1 << primary;
    if (bitCount(bits) < replicationQuorum) {
      fail(
        `r${primary} commits op ${op} of view ${view}, which ${names(bits)} acknowledged in that view: ` +
          `it takes ${replicationQuorum}`,
      );
    }
    this.views[op] = Math.min(this.views[op] ?? view, view);
    if (op <= this.max) return;
    this.max = op;
    this.checksums[op] = checksum;
    this.open.push({ op, view, checksum });
    if (this.newestByView.at(-1)?.view === view) this.newestByView.pop();
    this.newestByView.push({ op, view, checksum });
    if (op % checkedOps === 0) this.check();
  }

  /** Undefined unless the op is committed. */
  checksumOf(op: number): number | undefined {
    return this.checksums[op];
  }

  /** The view that has committed this op; 0 if none has. */
  viewOf(op: number): number {
    return this.views[op] ?? 0;
  }

  /** A replica has adopted the log of a view. That log must hold everything that older views committed. */
  tookLog(replica: number, log: TakenLog): void {
    for (const { op, view, checksum } of this.open) {
      const missing = view < log.view ? missingIn(log, op, checksum) : null;
      if (missing === null) continue;
      this.options.fail(`${missing} at r${replica}, and view ${view} has committed op ${op}`);
    }
  }

  /** Counts the copies of all ops that are committed and not covered. */
  check(): void {
    const { facts, replicaCount, replicationQuorum } = this.options;
    let covered = 0;
    for (let replica = 0; replica < replicaCount; replica += 1) {
      this.checkpoints[replica] = facts.superblock(replica).checkpointOp;
    }
    for (const committed of this.open) {
      let checkpoints = 0;
      let copies = 0;
      for (let replica = 0; replica < replicaCount; replica += 1) {
        if (this.checkpoints[replica]! >= committed.op) checkpoints += 1;
        else if (facts.accountsFor(replica, committed.op, committed.checksum)) copies += 1;
      }
      if (checkpoints >= replicationQuorum) covered += 1;
      else if (checkpoints + copies < replicationQuorum) this.tooFew(committed);
    }
    if (covered > 0) this.open.splice(0, covered);
  }

  private readonly checkpoints: number[] = [];

  private tooFew({ op, view, checksum }: Committed): never {
    const { facts, replicaCount, replicationQuorum, fail } = this.options;
    const who: string[] = [];
    for (let replica = 0; replica < replicaCount; replica += 1) {
      who.push(facts.describe(replica, op, checksum));
    }
    return fail(
      `op ${op} of view ${view} is committed, and fewer than ${replicationQuorum} replicas have it: ${who.join(", ")}`,
    );
  }
}
