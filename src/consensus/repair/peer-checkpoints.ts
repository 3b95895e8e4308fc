/**
 * Decides whether a stuck replica may give up its checkpoint for a state sync. Until the sync ends, it has no state at
 * all. If only one other replica had a checkpoint as recent, the loss of that disk would lose acknowledged ops.
 *
 * Only a replica whose state is open answers a request for its checkpoint, so each answer shows a complete one. Its
 * blocks are reused nowhere until a quorum has a newer one, so peers can still repair it after their own syncs.
 *
 * Invariant: a replica relies only on peers that are ahead of it, in the order of checkpoint and index. No file ever
 * goes back in that order, so two never rely on each other. The last executed op cannot serve, because a restart lowers
 * it. A replacement may be behind its lost file, so all answers are void when one appears. The replica that is behind
 * goes first, and is ahead afterwards.
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { frame } from "../../wire/header.ts";
import { viewHeader } from "../../wire/replica-headers.ts";
import type { ReplicaState } from "../replica-state.ts";

export class PeerCheckpoints {
  /** Bit r: replica r is ahead of this one. */
  private ahead = 0;
  /** This replica's checkpoint at the time of those answers. */
  private comparedOp = 0;

  constructor(private readonly state: ReplicaState) {}

  /** Call whenever this replica has executed an op, or a peer's file was replaced. */
  clear(): void {
    this.ahead = 0;
  }

  /** Takes a `view` that answers this replica's request for a checkpoint. */
  learn({ words, bytes }: Message): void {
    const { replica, replicaCount, superblock } = this.state;
    const from = bytes[frame.at.replica]!;
    assert(from < replicaCount, "only voting replicas send a view");
    if (this.comparedOp !== superblock.checkpointOp) this.clear();
    this.comparedOp = superblock.checkpointOp;
    const lead =
      u64ReadNumber(words, viewHeader.word.checkpointOp) - superblock.checkpointOp ||
      replica - from;
    this.ahead = lead > 0 ? this.ahead | (1 << from) : this.ahead & ~(1 << from);
  }

  /** Whether a replication quorum has a checkpoint without this replica. In a cluster of two, the peer must do. */
  get suffice(): boolean {
    const { replicaCount, quorums, superblock } = this.state;
    if (this.comparedOp !== superblock.checkpointOp) return false;
    return bitCount(this.ahead) >= Math.min(quorums.replication, replicaCount - 1);
  }
}
