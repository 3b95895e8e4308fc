/** The options of a server, and the events that it reports. */

import type { MessagePool } from "../bus/message-pool.ts";
import type { LevelOptions } from "../consensus/levels/level-options.ts";
import type { Meter } from "../consensus/meter.ts";
import type { ReplicaParts } from "../consensus/open-replica.ts";
import type { Replica } from "../consensus/replica.ts";
import type { ReplicaBus } from "../consensus/replica-bus.ts";
import type { Log } from "../core/log.ts";
import type { Names } from "../dial/names.ts";
import type { TimerIo } from "../io/io.ts";
import type { LockPatience } from "../io/locks/lock-patience.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import type { ServerSecurity } from "./server-security.ts";
import type { SteadyClock } from "./steady-clock.ts";

export interface ServerOptions {
  readonly path: string;
  /**
   * Addresses of all replicas, by index; this replica listens on its own. Port 0 picks a free port, and is allowed only
   * in a cluster of one.
   */
  readonly addresses: readonly SocketAddress[];
  /** Addresses of all standbys, by index. */
  readonly standbys: readonly SocketAddress[];
  /** Resolves the names in those addresses. Default: `systemNames`. */
  readonly names?: Names | undefined;
  /** See `MessageBusOptions`. */
  readonly hasNewAddress?: boolean;
  readonly backend: "auto" | "uring" | "portable";
  /** "owned" in a dedicated server process; "guest" inside an application. */
  readonly drive: "owned" | "guest";
  readonly directIo: boolean;
  readonly grouping: boolean;
  readonly development: boolean;
  /** This process already ran a server with these options, so the code is warmed up. Default: no. */
  readonly reopened?: boolean;
  /** The previous server's clock. A new clock would accept a wall clock jump that this one ignores. */
  readonly clock?: SteadyClock | undefined;
  /** With this option, the constructor throws `LockWait` if it must wait long for a lock. Without it, it blocks. */
  readonly patience?: LockPatience | undefined;
  /** Bytes; undefined takes the default. */
  readonly cacheGridBytes: number | undefined;
  readonly cacheAccountsBytes: number | undefined;
  readonly cacheFiltersBytes?: number | undefined;
  /** Bytes. If given, the spool runs from the start; otherwise from a backup's first question. */
  readonly backupSpoolBytes?: number | undefined;
  readonly levels?: LevelOptions | undefined;
  /** TLS and access control. Default: none. */
  readonly security?: ServerSecurity | undefined;
  /** Also log debug events. Without it, their texts are never built. */
  readonly debug?: boolean;
  /** Times the replica's work for the metrics. Default: none. */
  readonly meter?: Meter | undefined;
  /** Creates the bus for a cluster of one whose clients are in this process. The server then listens on no socket. */
  readonly createLocalBus?: CreateLocalBus;
  /** See `DriverOptions.logsNothing`. */
  readonly logsNothing?: boolean | undefined;
}

export type CreateLocalBus = (
  timers: TimerIo,
  pool: MessagePool,
  replica: () => Replica,
  cluster: Uint32Array,
  /** See `guardIo`. Null if no other machine can take the file over. */
  holdsFile: (() => boolean) | null,
) => ReplicaBus;

/** What a server shows the metrics, which only read it. */
export interface Observed {
  /** Null until the replica is composed. */
  readonly parts: ReplicaParts | null;
  /** Null unless the data file is a block device. */
  readonly deviceBytes: number | null;
  /** Unix time of the latest restorable moment, as a backup last reported it. */
  readonly backupRestorableSeconds: number | null;
  /** A connected backup cannot read the ledger's format level. */
  readonly hasOutdatedBackup: boolean;
  /** Ticks so far. Null while none are due: before the server listens, and while it stops. */
  readonly ticks: number | null;
}

export interface ServerEvents {
  readonly onLog: Log;
  /** Clients can connect. The member of a new cluster says so only when its rehearsal has ended. */
  readonly onListening: (host: string, port: number) => void;
  /**
   * This server has ended, but the process continues: the replica has moved to its cluster's checkpoint, or a full disk
   * has space again. Everything is closed; create another server with the same options.
   */
  readonly onMoved: () => void;
  /** The server has ended. `error` is null after `stop`, otherwise one sentence that says why. */
  readonly onStopped: (error: string | null) => void;
}
