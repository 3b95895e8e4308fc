/** The engine over a data file: a server without sockets that runs inside the application's process. */

import { levelServed } from "../core/format-level.ts";
import { pageSize } from "../core/limits.ts";
import type { LogCode, LogLevel } from "../core/log.ts";
import type { LockPatience } from "../io/locks/lock-patience.ts";
import { openPatiently } from "../server/open-patiently.ts";
import { Server } from "../server/server.ts";
import { defaultHost } from "../wire/addresses.ts";
import type { Engine, EngineEvents, EngineOptions } from "./engine.ts";
import { LocalBus } from "./local-bus.ts";

/** The warnings that a library passes on. Damage may have cost the newest write, or be the start of a disk's failure. */
const needsAttention: readonly (LogCode | undefined)[] = [
  "addon_missing",
  "flush_weak",
  "journal_damaged",
  "scrub_damage",
  "superblock_damaged",
];

/** @throws {DataFileError} The file cannot be opened. */
export function openFileEngine(
  path: string,
  directIo: boolean,
  options: EngineOptions,
  events: EngineEvents,
): Engine {
  let bus: LocalBus | null = null;
  let ofCluster = new Uint32Array(4);
  const changedBytes = options.changedAccountsBytes;
  const changedPagesMax =
    changedBytes === undefined ? undefined : Math.floor(changedBytes / pageSize);
  let server: Server | null = null;
  const open = (patience: LockPatience): Server =>
    new Server(
      {
        path,
        addresses: [{ host: defaultHost, port: 0 }],
        standbys: [],
        backend: "auto",
        drive: "guest",
        directIo,
        grouping: true,
        development: true,
        patience,
        logsNothing: options.logsNothing,
        cacheGridBytes: options.cacheGridBytes,
        cacheAccountsBytes: options.cacheAccountsBytes,
        cacheFiltersBytes: options.cacheFiltersBytes,
        levels: {
          max: options.levelMax ?? (options.isVisit ? levelServed.number : undefined),
          changedPagesMax,
        },
        createLocalBus: (timers, pool, replica, cluster, holdsFile) => {
          // The I/O of an open file keeps the process alive until the ledger is closed.
          bus = new LocalBus(timers, pool, replica);
          bus.holdsFile = holdsFile;
          ofCluster = new Uint32Array(cluster);
          return bus;
        },
      },
      {
        // A library logs nothing except problems that need an operator's attention.
        onLog: (level: LogLevel, text: string, code?: LogCode) => {
          if (level === "error" || needsAttention.includes(code)) events.onWarning(text);
          else if (code === "level_held" && !options.isVisit) events.onWarning(text);
        },
        onMoved: () => {},
        onListening: () => events.onOpened(bus!, ofCluster),
        onStopped: (error) => events.onStopped(error),
      },
    );
  // The application keeps running while the engine watches another machine's lock.
  openPatiently({
    open,
    onOpened: (opened) => {
      server = opened;
    },
    log: (text) => events.onWarning(text),
    isOver: () => false,
    onOver: () => {},
    onError: (error) => events.onRefused(error),
  });
  return {
    backups: () => server?.backups ?? null,
    // Without a replica, nothing shows that the copy has finished.
    awaitsCopies: () => server?.replica?.stateMachine.awaitsCopies ?? true,
    stop: () => server?.stop(),
  };
}
