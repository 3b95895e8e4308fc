/** A replica's identity, components and settings. The server and the simulator supply them. */

import type { Message, MessagePool } from "../bus/message-pool.ts";
import type { Counters } from "../core/counters.ts";
import type { LogDebug, LogProblem } from "../core/log.ts";
import type { Time } from "../io/io.ts";
import type { StateMachine } from "../ledger/state-machine.ts";
import type { StorageEngine } from "../storage/engine.ts";
import type { Journal } from "../wal/journal.ts";
import type { Superblock } from "../wal/superblock.ts";
import type { Checkpointer } from "./checkpointer.ts";
import type { ClientSessions } from "./clients/client-sessions.ts";
import type { LevelLimits } from "./levels/level-options.ts";
import type { Meter } from "./meter.ts";
import type { ScrubSchedule } from "./repair/scrub-schedule.ts";
import type { ReplicaBus } from "./replica-bus.ts";
import type { ReplicaIdentity } from "./replica-state.ts";

export interface ReplicaOptions extends ReplicaIdentity {
  readonly journal: Journal;
  readonly superblock: Superblock;
  readonly storage: StorageEngine;
  readonly stateMachine: StateMachine;
  readonly sessions: ClientSessions;
  readonly checkpointer: Checkpointer;
  readonly scrubSchedule: ScrubSchedule;
  readonly checkpointInterval: number;
  readonly bus: ReplicaBus;
  /** For requests and prepares. */
  readonly pool: MessagePool;
  readonly replyPool: MessagePool;
  readonly counters: Counters;
  readonly meter?: Meter | undefined;
  readonly time: Time;
  /** See `TimedIo.tick`. */
  readonly ioAgeMs: () => number;
  /** Checksum of the root prepare. */
  readonly formatId: Uint32Array;
  readonly levels: LevelLimits;
  readonly log: (text: string) => void;
  /** Logs a problem that an operator should investigate. */
  readonly warn: LogProblem;
  /** Logs a problem that an operator must investigate. The replica keeps running. */
  readonly alarm: LogProblem;
  readonly debug?: LogDebug;
  /** For the jitter of timeouts and the choice of peers. */
  readonly seed: number;
  /** Requests that may wait, in prepares. */
  readonly requestQueueMax: number;
  readonly requestSizeMax: number;
  readonly grouping: boolean;
  /** The limit for the sessions of this client's owner. Only a primary asks, and logs the answer. Default: none. */
  readonly sessionsMax?: ((clientWords: Uint32Array, clientAt: number) => number) | undefined;
  /**
   * In a cluster of several: the prepare size from which an extra message pays off, because it lets peers execute the
   * prepare in parallel. Bytes.
   */
  readonly longPrepareSize: number;
  /** The work in an interval from which a primary fills it (replay-limit.ts). Default: a server's. */
  readonly replayBytesMax?: number | undefined;
  /** Sees each prepare once it is committed and executed, in order. It must not keep or change the message. */
  readonly onCommitted?: ((prepare: Message) => void) | undefined;
  /** Lets writes in flight finish, and stops all lower layers from writing more. */
  readonly quiesce: (onQuiet: () => void) => void;
  /** The superblock has moved to the cluster's checkpoint: reopen the replica. */
  readonly onMoved: () => void;
  /** Reports an error after which the replica must stop. */
  readonly onFatal: (text: string) => void;
}
