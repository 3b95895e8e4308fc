/** The options of a server, and the events that it reports. */

import type { MessagePool } from "../bus/message-pool.ts";
import type { Replica } from "../consensus/replica.ts";
import type { ReplicaBus } from "../consensus/replica-bus.ts";
import type { TimerIo } from "../io/io.ts";
import type { LockPatience } from "../native/lock-patience.ts";
import type { NamedAddress } from "./replica-addresses.ts";
import type { SteadyClock } from "./steady-clock.ts";

export type ServerLogLevel = "error" | "warn" | "info" | "debug";

export interface ServerOptions {
  readonly path: string;
  /**
   * Of every replica of the cluster, by index; this one listens on its own. Port 0, which picks a
   * free one, is for a cluster of one.
   */
  readonly addresses: readonly NamedAddress[];
  /** Of every standby, by index. */
  readonly standbys: readonly NamedAddress[];
  readonly backend: "auto" | "uring" | "portable";
  /** Owned for a process of its own; guest beside an application. */
  readonly drive: "owned" | "guest";
  readonly directIo: boolean;
  readonly grouping: boolean;
  readonly development: boolean;
  /** Another server of this process had these options before: its code is fast already. Default: no. */
  readonly reopened?: boolean;
  /** That server's clock. A new one would believe a jump of the wall clock that this one ignores. */
  readonly clock?: SteadyClock | undefined;
  /**
   * With this option, the constructor throws `LockWait` if another machine's lock has to be watched for long. Without
   * it, the constructor blocks.
   */
  readonly patience?: LockPatience | undefined;
  /** Bytes; undefined takes the default. */
  readonly cacheGridBytes: number | undefined;
  readonly cacheAccountsBytes: number | undefined;
  /** Creates the bus for a cluster of one whose clients are in this process. The server then listens on no socket. */
  readonly createLocalBus?: CreateLocalBus;
}

export type CreateLocalBus = (
  timers: TimerIo,
  pool: MessagePool,
  replica: () => Replica,
  cluster: Uint32Array,
) => ReplicaBus;

export interface ServerEvents {
  readonly onLog: (level: ServerLogLevel, text: string) => void;
  /** Clients can connect. */
  readonly onListening: (host: string, port: number) => void;
  /**
   * The end of this server, but not of the process: the replica has moved to a checkpoint of its
   * cluster. Everything is closed; make another server with the same options.
   */
  readonly onMoved: () => void;
  /** The end: null after `stop`, otherwise one sentence that says why. */
  readonly onStopped: (error: string | null) => void;
}
