/**
 * Joins a server's parts: the replica, its bus, its driver and its source of backups. A rehearsal (rehearsal/) is
 * joined here too, because V8 keeps optimized code only while each call reaches the function that it reached before.
 */
import type { ReplicaParts } from "../consensus/open-replica.ts";
import { levelLatest } from "../core/format-level.ts";
import type { Log, LogProblem } from "../core/log.ts";
import type { FileHandle, Io, Time } from "../io/io.ts";
import { burstBlocksDefault } from "../storage/grid/write-bursts.ts";
import type { Superblock } from "../wal/superblock.ts";
import { type BackupSource, backupSourceOf } from "./backup-source/backup-source.ts";
import { type ComposeOptions, composeReplica } from "./compose.ts";
import { Driver } from "./driver.ts";
import type { GridGrowth } from "./grid-growth.ts";
import type { ServerNetwork } from "./server-network.ts";
import type { ServerOptions } from "./server-options.ts";

interface AssembleOptions {
  readonly options: ServerOptions;
  readonly io: Io;
  readonly file: FileHandle;
  /** See `dataFileGuard`. */
  readonly holds: (() => boolean) | null;
  /** Already open. */
  readonly superblock: Superblock;
  readonly time: Time;
  readonly network: ServerNetwork;
  readonly growth: GridGrowth;
  readonly resources: Pick<
    ComposeOptions,
    "memory" | "allocateWords" | "commitAhead" | "commitBusy" | "sparseMemory" | "computeIo"
  >;
  readonly log: Log;
  /** See `DriverOptions` and `DiskSpace`. */
  readonly isStopping: () => boolean;
  readonly onRoom: (() => void) | null;
  /** See `ComposeOptions`. */
  readonly onMoved: () => void;
  readonly onFatal: (text: string) => void;
}

export interface Assembly {
  readonly parts: ReplicaParts;
  readonly driver: Driver;
  readonly backups: BackupSource;
}

export function assemble(given: AssembleOptions): Assembly {
  const { options, io, file, superblock, time, network, growth, log, onFatal } = given;
  const { security } = options;
  const format = superblock.formatOptions;
  const warn: LogProblem = (text, code) => log("warn", text, code);
  const backups = backupSourceOf(options, { io: io.files, file, time, warn });
  const parts: ReplicaParts = composeReplica({
    ...given.resources,
    io: backups.files,
    onCommitted: backups.onCommitted,
    file,
    fileSize: growth.usableBytes,
    time,
    superblock,
    standbyCount: options.standbys.length,
    levels: options.levels,
    createBus: (pool, replica, counters) =>
      options.createLocalBus?.(io.timers, pool, replica, format.cluster, given.holds) ??
      network.createBus(format, {
        pool,
        replica,
        counters,
        takes: (message) => driver.takes(message),
        backups,
        isDiskFull: () => driver.servesOnlyReads,
        hasSession: (client, at) => parts.sessions.find(client, at) !== -1,
        seed: superblock.sequence,
      }),
    grouping: options.grouping,
    meter: options.meter,
    sessionsMax: security && ((client, at) => security.sessionsMax(client, at, format.clientsMax)),
    marksBalances: security !== undefined,
    verifiesPosters: security !== undefined,
    journalTicks: true,
    burstBlocks: burstBlocksDefault,
    extend: (gridBytes, onDone) => driver.extend(gridBytes, onDone),
    gridBlocksMax: levelLatest.gridBlocksMax,
    log: (text) => log("info", text),
    warn,
    alarm: (text, code) => log("error", text, code),
    debug: options.debug ? (text) => log("debug", text) : undefined,
    onMoved: given.onMoved,
    onFatal,
  });
  parts.replica.levels.backups = backups.levels;
  const driver: Driver = new Driver({
    parts,
    time,
    space: { path: options.path, growth, onRoom: given.onRoom, onFatal },
    logsNothing: options.logsNothing,
    makesUpTicks: true,
    tickNetwork: () => network.tick(),
    isStopping: given.isStopping,
    log,
  });
  return { parts, driver, backups };
}
