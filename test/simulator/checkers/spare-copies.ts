/**
 * While no journal has damage, every committed op survives the loss of any one disk, at every moment: one of the other
 * replicas has a complete checkpoint, and the journals of the others reach from there to the last committed op. A
 * checkpoint with damaged blocks counts as complete, because a peer may have them. So it excuses nothing either.
 *
 * A syncing replica has given up its own checkpoint and lacks blocks of the new one, so only its journal counts. Few
 * seeds come near that edge, so the rules that keep a cluster away from it are checked as well (`StateSyncs`).
 */
import type { Restarted } from "./after-power-cut.ts";
import type { Fail } from "./history.ts";

export interface Committed {
  readonly max: number;
  checksumOf(op: number): number | undefined;
}

/** @param disks - Of all voters. */
export function checkSpareCopies(
  disks: readonly Restarted[],
  committed: Committed,
  fail: Fail,
): void {
  for (const [lost] of disks.entries()) {
    const others = disks.filter((_, replica) => replica !== lost);
    const complete = others.filter(({ syncing }) => !syncing);
    const loss = `if r${lost} lost its disk now`;
    if (complete.length === 0) fail(`${loss}, no complete checkpoint would remain`);
    const checkpointOp = Math.max(...complete.map((disk) => disk.checkpointOp));
    for (let op = checkpointOp + 1; op <= committed.max; op += 1) {
      const checksum = committed.checksumOf(op);
      if (others.some(({ prepares }) => prepares.get(op) === checksum)) continue;
      fail(
        `${loss}, committed op ${op} would be gone: no other journal has it, and the newest complete checkpoint ` +
          `is at op ${checkpointOp}`,
      );
    }
  }
}

export class StateSyncs {
  /** By voter: the newest checkpoint that it has ever had complete. */
  private readonly complete: number[];

  constructor(
    replicaCount: number,
    private readonly replicationQuorum: number,
    private readonly interval: number,
    private readonly fail: Fail,
  ) {
    this.complete = new Array<number>(replicaCount).fill(0);
  }

  hasComplete(replica: number, checkpointOp: number): void {
    this.complete[replica] = Math.max(this.complete[replica]!, checkpointOp);
  }

  /** A replica gives up a checkpoint, even a damaged one, only if a quorum of others has got as far. Of two, the other must do. */
  givesUp(replica: number, checkpointOp: number): void {
    const others = this.complete.filter((_, other) => other !== replica);
    const count = others.filter((op) => op >= checkpointOp).length;
    if (count >= Math.min(this.replicationQuorum, others.length)) return;
    this.fail(
      `r${replica} gives up its checkpoint ${checkpointOp} for a state sync, but only ${count} others have got as far`,
    );
  }

  /** A quorum has had a checkpoint less than two intervals below a commit. So no op frees a block that it may need. */
  commits(replica: number, op: number): void {
    const count = this.complete.filter((each) => each + 2 * this.interval > op).length;
    if (count >= this.replicationQuorum) return;
    this.fail(
      `r${replica} commits op ${op}, but only ${count} have a checkpoint within two intervals of it`,
    );
  }

  /** A syncing replica vouches for no checkpoint, so it stops before the end of the interval of the last commit. */
  acknowledges(replica: number, op: number, committed: number): void {
    if (op < Math.ceil(committed / this.interval) * this.interval) return;
    this.fail(
      `r${replica} acknowledges op ${op} while it syncs, beyond the interval of committed op ${committed}`,
    );
  }
}
