/**
 * A replica's health, for `pacioli status` and the metrics: its role, its place in the log, the peers that it reaches,
 * and the one reason why it is not ready.
 *
 * Invariants:
 * - It only reads the replica, in any status, and allocates: call it when somebody asks, not per event.
 * - A replica is ready only if it leads or follows a view that can commit, as far as it knows, and its format level
 *   is served.
 */
import { levelServed } from "../core/format-level.ts";
import {
  type Ailment,
  type Condition,
  type MemberCauses,
  type RefusalCause,
  type Role,
  refusalCauses,
  type WaitingRaise,
} from "../wire/status-message.ts";
import type { Replica } from "./replica.ts";
import { Status } from "./replica-state.ts";
import { stalledTicks } from "./timeouts.ts";

export { type Condition, conditions, type Role } from "../wire/status-message.ts";

/** What each condition means, as a clause about the replica. */
export const conditionText: Readonly<Record<Condition, string>> = {
  ready: "is ready",
  opening: "is opening its data file and replaying its journal, or warming up",
  syncing: "is fetching a checkpoint from other replicas",
  rebuilding: "has lost data, and waits for a primary to send the log",
  no_quorum: "reaches too few replicas for a quorum",
  view_change: "is electing a primary",
  no_primary: "hears no primary that can commit",
  no_clock: "cannot agree on the time with a quorum; check the clocks",
  stalled: "has executed nothing for 10 s while requests wait; check the disks",
  behind: "is catching up with the primary",
  disk_full: "takes no writes, because its disk is full or those of its followers are",
  stopping: "is stopping, or reopening its data file",
  certificate_invalid:
    "has a certificate or CA that is not valid now; renew it, or check the clock",
  no_identity: "admits no client; add an identity to its access file",
};

export interface PeerHealth {
  readonly replica: number;
  /** It is connected, belongs to the cluster and has answered a ping within 3 s. */
  readonly reachable: boolean;
  /** Committed ops that it has not executed. Null if it has not reported since this replica opened. */
  readonly lag: number | null;
}

export interface Health {
  readonly replica: number;
  readonly replicaCount: number;
  /** "none" while a voting replica is in no view. */
  readonly role: Role;
  readonly view: number;
  /** The head of its log. */
  readonly op: number;
  /** The last op that it has executed. */
  readonly commit: number;
  /** Ops that it knows to be committed and has not executed. */
  readonly lag: number;
  /** The op of its durable checkpoint. */
  readonly checkpoint: number;
  readonly level: number;
  readonly raise: WaitingRaise | null;
  readonly condition: Condition;
  /** A slow replica may still be ready. */
  readonly ailment: Ailment | null;
  /** The peers of which it has refused a data file within the last ten minutes. */
  readonly refusedFiles: MemberCauses<RefusalCause>;
  /** The other voting replicas. */
  readonly peers: readonly PeerHealth[];
}

/** What the server knows and the replica does not. */
export interface Surroundings {
  readonly diskFull: boolean;
  isConnected(replica: number): boolean;
  lagOf(replica: number): number | null;
  /** What that replica reported within the last seconds, or null. */
  conditionOf(replica: number): Condition | null;
}

export function healthOf(replica: Replica, around: Surroundings): Health {
  const { replicaCount, superblock } = replica;
  const peers: PeerHealth[] = [];
  for (let peer = 0; peer < replicaCount; peer += 1) {
    if (peer === replica.replica) continue;
    const reachable = around.isConnected(peer) && replica.watch.answersPings(peer);
    peers.push({ replica: peer, reachable, lag: around.lagOf(peer) });
  }
  // Until the journal is recovered, only the superblock knows the position.
  const commit = Math.max(replica.commitMin, superblock.checkpointOp);
  const condition = conditionOf(replica, peers, around);
  const isRaising = replica.levels.level < levelServed.number;
  return {
    replica: replica.replica,
    replicaCount,
    role: roleOf(replica),
    view: Math.max(replica.view, superblock.view),
    op: Math.max(replica.op, commit),
    commit,
    lag: Math.max(0, replica.commitMax - commit),
    checkpoint: superblock.checkpointOp,
    level: replica.levels.level,
    raise: replica.levels.waitingRaise,
    condition:
      isRaising && (condition === "ready" || condition === "disk_full") ? "opening" : condition,
    ailment: replica.fitness.ailment,
    refusedFiles: peers.flatMap(({ replica: peer }) => {
      const cause = refusalCauses[replica.watch.refusalOf(peer) - 1];
      return cause === undefined ? [] : [{ replica: peer, cause }];
    }),
    peers,
  };
}

/** The replica's ledger and sessions are loaded, so figures about them mean something. */
export function isOpen({ fetching, stateOpen, status }: Replica): boolean {
  return fetching === null && stateOpen && status !== Status.recovering;
}

function roleOf(replica: Replica): Role {
  if (replica.isStandby) return "standby";
  if (replica.isNormalPrimary) return "primary";
  return replica.isNormalFollower ? "follower" : "none";
}

function conditionOf(
  replica: Replica,
  peers: readonly PeerHealth[],
  around: Surroundings,
): Condition {
  const { status, superblock, quorums } = replica;
  if (status === Status.stopped || replica.leaving) return "stopping";
  // A state sync may be waiting for room, too.
  if (around.diskFull && !replica.isNormalPrimary) return "disk_full";
  if (replica.fetching !== null || (!replica.stateOpen && replica.lacksBlocks)) return "syncing";
  if (status === Status.recovering || !replica.stateOpen) return "opening";
  const voters = peers.filter(({ reachable }) => reachable).length + (replica.isStandby ? 0 : 1);
  if (replica.isNormalPrimary) {
    if (voters < quorums.replication || replica.progress.isCutOff) return "no_quorum";
    if (!replica.clock.synchronized) return "no_clock";
    if (replica.progress.ticksStuck >= stalledTicks) return "stalled";
    return around.diskFull ? "disk_full" : "ready";
  }
  const follows = replica.isNormalFollower && hearsWorkingPrimary(replica, around);
  if (!follows && voters < replica.watch.viewChangeQuorum) return "no_quorum";
  if (status === Status.recoveringHead) return "rebuilding";
  if (status === Status.viewChange) return "view_change";
  if (!follows) return "no_primary";
  // Once it has caught up, the bound is wide, so that full load does not make readiness flap.
  const far = replica.commitMax - replica.commitMin > replica.journal.slotCount / 2;
  if (far || !replica.follower.hasCaughtUp || superblock.recovering) return "behind";
  // In a quiet cluster, a follower with a hung disk would take hours to fall that far behind.
  return replica.stateSync.ticksStuck >= stalledTicks ? "stalled" : "ready";
}

function hearsWorkingPrimary(replica: Replica, around: Surroundings): boolean {
  const primary = replica.primaryOf(replica.view);
  if (!replica.follower.hearsPrimary || !around.isConnected(primary)) return false;
  // A primary sends heartbeats even while it cannot commit.
  const reported = around.conditionOf(primary);
  return reported !== "no_quorum" && reported !== "no_clock" && reported !== "stalled";
}
