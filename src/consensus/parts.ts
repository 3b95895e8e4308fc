/**
 * The parts of one replica. They call each other directly through this object, and each part declares with a `Pick`
 * which others it uses. `Replica` creates them.
 *
 * The references form cycles, so a constructor may read only `state`, `prng` and the parts created before it.
 */

import type { Prng } from "../core/prng.ts";
import type { Refusal } from "../wal/refusal.ts";
import type { ClientPort } from "./clients/client-port.ts";
import type { ClientRequests } from "./clients/client-requests.ts";
import type { Presence } from "./clients/presence.ts";
import type { Execution } from "./execution.ts";
import type { Executor } from "./executor.ts";
import type { Fitness } from "./fitness/fitness.ts";
import type { Followers } from "./fitness/followers.ts";
import type { Handover } from "./fitness/handover.ts";
import type { Leadership } from "./fitness/leadership.ts";
import type { Progress } from "./fitness/progress.ts";
import type { Follower } from "./follower.ts";
import type { Levels } from "./levels/levels.ts";
import type { Appender } from "./log/appender.ts";
import type { CommitAnchor } from "./log/commit-anchor.ts";
import type { HeaderChain } from "./log/header-chain.ts";
import type { PrepareCache } from "./log/prepare-cache.ts";
import type { ClusterClock } from "./membership/cluster-clock.ts";
import type { PeerPort } from "./membership/peer-port.ts";
import type { PeerWatch } from "./membership/peer-watch.ts";
import type { Primary } from "./primary.ts";
import type { Pulses } from "./pulses.ts";
import type { ReadIndex } from "./reads/read-index.ts";
import type { WaitingReads } from "./reads/waiting-reads.ts";
import type { LogRepair } from "./repair/log-repair.ts";
import type { StateSync } from "./repair/state-sync.ts";
import type { ReplayLimit } from "./replay-limit.ts";
import type { ReplicaState } from "./replica-state.ts";
import type { TakingOver } from "./view/taking-over.ts";
import type { ViewAnswers } from "./view/view-answers.ts";
import type { ViewChange } from "./view/view-change.ts";
import type { ViewQuestions } from "./view/view-questions.ts";

export interface ConsensusParts {
  /** Status, view, head and commit numbers. */
  readonly state: ReplicaState;
  /** Timeout jitter and the choice of peers. */
  readonly prng: Prng;
  /** Knows which journal headers belong to the current log. */
  readonly chain: HeaderChain;
  /** Knows a committed op that every later log must have. */
  readonly anchor: CommitAnchor;
  /** Holds the prepares that execute next. */
  readonly cache: PrepareCache;
  /** Writes prepares to the journal. */
  readonly appender: Appender;
  /** Sends messages to other replicas. */
  readonly peers: PeerPort;
  /** Sends messages to clients. */
  readonly port: ClientPort;
  /** The time that a quorum agrees on. */
  readonly clock: ClusterClock;
  /** Knows which peers belong to the cluster and may vote. */
  readonly watch: PeerWatch;
  /** Knows the format level, and when to raise it. */
  readonly levels: Levels;
  /** Executes one prepare. */
  readonly executor: Executor;
  /** Drives committed ops through execution, compaction and checkpoints. */
  readonly execution: Execution;
  /** Prepares and commits ops. */
  readonly primary: Primary;
  /** Pauses the primary's own ops, and fills the log with pulses. */
  readonly pulses: Pulses;
  /** Ends a checkpoint interval early once it holds enough work. */
  readonly replayLimit: ReplayLimit;
  /** Follows the primary. */
  readonly follower: Follower;
  /** Measures this replica's disk and processor. */
  readonly fitness: Fitness;
  /** What a primary knows about the fitness of the others. */
  readonly followers: Followers;
  /** Decides when a primary gives way. */
  readonly leadership: Leadership;
  /** Passes the primary's role to a chosen follower. */
  readonly handover: Handover;
  /** Makes a primary that is cut off or stuck fall silent. */
  readonly progress: Progress;
  /** Validates and routes client requests. */
  readonly requests: ClientRequests;
  /** Knows which sessions still have a client. */
  readonly presence: Presence;
  /** Holds reads until they may run. */
  readonly reads: WaitingReads;
  /** Finds the op that a read must see. */
  readonly readIndex: ReadIndex;
  /** Votes, and chooses or adopts the log of a new view. */
  readonly viewChange: ViewChange;
  /** Sends `get_view`. */
  readonly questions: ViewQuestions;
  /** Sends `view`. */
  readonly answers: ViewAnswers;
  /** Completes a new primary's log before its view begins. */
  readonly takingOver: TakingOver;
  /** Fetches and serves missing headers and prepares. */
  readonly repair: LogRepair;
  /** Moves to a newer checkpoint when the log cannot be repaired. */
  readonly stateSync: StateSync;
  /** A damaged block has not come from a peer yet. */
  readonly lacksBlocks: boolean;
  /** It waits in vain for a block, and a peer has said that it lacks one. Silence does not count. */
  readonly lacksRefusedBlock: boolean;
  /** It waits in vain for a block that its last freeze has released, and that peers may have freed. */
  readonly lacksReleasedBlock: boolean;
  /** Whether the checkpoint of this executed op waits here for a block that peers may have freed. */
  cannotComplete(checkpointOp: number): boolean;
  /** Rises while the state is opening and gets on. Otherwise 0. */
  readonly openingReads: number;
  /** Stops the replica, and records that its file must never take part again. */
  refuse(cause: Refusal): void;
}
