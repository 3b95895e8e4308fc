/** Runs a server in the foreground until a signal or a fatal error stops it. */

import type { Log } from "../core/log.ts";
import type { Terminal } from "../formats/terminal/terminal.ts";
import type { LockPatience } from "../io/locks/lock-patience.ts";
import { processLimit } from "../native/system/process-limits.ts";
import type { ServerMetrics } from "../server/metrics/server-metrics.ts";
import { openPatiently } from "../server/open-patiently.ts";
import { Server, type ServerOptions } from "../server/server.ts";
import { waitForAddress } from "../service/listening.ts";
import { beginLog, type LogOptions, type LogPosition } from "../service/log-lines.ts";
import { endBy, watchForStop } from "../service/stop-signals.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";
import type { Confinement } from "./confinement.ts";
import { listenForMetrics } from "./metrics-option.ts";
import type { ReloadableSecurity } from "./server-security.ts";
import { memoryAdvice } from "./shortage.ts";

/** With less address space, Node.js itself may crash with a stack trace when it needs more. Bytes. */
const addressSpaceMin = 2 * 1024 ** 3;

interface RunOptions extends ServerOptions {
  readonly tls?: ReloadableSecurity | undefined;
  /** Null if the server may leave loopback. */
  readonly confinement: Confinement | null;
}

/** Where a server reports to. */
interface Outlets {
  readonly log: Log;
  /** Null while there is none. */
  readonly onServer: (server: Server | null) => void;
  readonly onFatal: (text: string) => void;
  readonly terminal: Terminal;
  readonly onListening: (port: number) => void;
}

/**
 * Resolves with the exit code once the server has stopped.
 *
 * @param onListening - Called after the 'listening on' line.
 * @throws {CommandError} with the server's fatal error.
 */
export function serve(
  { metrics, ...given }: RunOptions & { readonly metrics?: SocketAddress | undefined },
  logging: LogOptions,
  terminal: Terminal,
  onListening: (port: number) => void = () => {},
): Promise<number> {
  const space = processLimit("address space");
  if (space !== null && space < addressSpaceMin) {
    throw new CommandError(`not enough memory; ${memoryAdvice(space)}.`);
  }
  const options = { ...given, debug: logging.level === "debug" };
  let current: Server | null = null;
  const log = beginLog(logging, terminal, () => positionOf(current));
  if (terminal.notice !== undefined) log("info", terminal.notice);
  const outlets: Outlets = {
    log,
    terminal,
    onListening,
    onServer(server) {
      current = server;
    },
    onFatal(text) {
      // The command's last sentence is plain text, which a reader of JSON would miss.
      if (logging.format === "json") log("error", text, "fatal");
    },
  };
  const { tls } = options;
  tls?.watch(log);
  // The other signals are handled only once the file is open. A reload must not end a server that is starting.
  const ignore = (): void => {};
  if (tls !== undefined) process.on("SIGHUP", ignore);
  const running =
    metrics === undefined ? run(options, outlets, null) : runWatched(options, outlets, metrics);
  return running.finally(() => {
    tls?.reloader.stop();
    process.off("SIGHUP", ignore);
  });
}

function positionOf(server: Server | null): LogPosition | null {
  if (!server?.replica) return null;
  // Until the journal is recovered, only the superblock knows the position.
  const { replica, view, op, superblock } = server.replica;
  return {
    replica,
    view: Math.max(view, superblock.view),
    op: Math.max(op, superblock.checkpointOp),
  };
}

/** The listener outlives every server: it answers while the file is locked or replayed, and during a state sync. */
async function runWatched(
  options: RunOptions,
  outlets: Outlets,
  address: SocketAddress,
): Promise<number> {
  const { host, port } = address;
  const members = [...options.addresses, ...options.standbys];
  if (port !== 0 && members.some((member) => member.host === host && member.port === port)) {
    throw new CommandError(
      `--metrics=${formatAddress(host, port)} is also the address of a replica; give the metrics their own port, such as 9301.`,
    );
  }
  await waitForAddress(host, outlets.log);
  const { ServerMetrics } = await import("../server/metrics/server-metrics.ts");
  const metrics = new ServerMetrics(options.path, options.tls?.figures);
  const listener = await listenForMetrics({ address, log: outlets.log, ...metrics.endpoints });
  const watchdog = setInterval(() => metrics.onSecond(), 1000);
  try {
    return await run({ ...options, meter: metrics.meter }, outlets, metrics);
  } finally {
    clearInterval(watchdog);
    listener.close();
  }
}

function run(
  { tls, confinement, ...options }: RunOptions,
  { log, terminal, onListening, onServer, onFatal }: Outlets,
  metrics: ServerMetrics | null,
): Promise<number> {
  return new Promise<number>((resolve, reject) => {
    /** Null while waiting for another machine's lock. */
    let server: Server | null = null;
    // TigerBeetle's convention for test suites: the caller reads the port, and holds the other end of stdin.
    const isFixture = terminal.asTigerBeetle === true && options.addresses[0]!.port === 0;
    let clock: ServerOptions["clock"];
    function open(reopened: boolean): void {
      openPatiently({
        open: (patience) => make(reopened, patience),
        onOpened: (opened) => {
          server = opened;
          onServer(opened);
          metrics?.attach(opened);
        },
        log(text) {
          watch();
          log("info", text);
        },
        isOver: () => stopping,
        onOver: () => end(null),
        onError: (error) => {
          endWatch();
          reject(error);
        },
      });
    }
    function make(reopened: boolean, patience: LockPatience): Server {
      return new Server(
        {
          ...options,
          reopened,
          patience,
          clock,
          security: tls?.security,
          names: confinement?.names,
        },
        {
          onLog: log,
          onListening(host, port) {
            terminal.out(isFixture ? `${port}\n` : `listening on ${formatAddress(host, port)}\n`);
            onListening(port);
          },
          onMoved() {
            if (stopping) end(null);
            else reopen();
          },
          onStopped: end,
        },
      );
    }
    function reopen(): void {
      try {
        clock = server?.clock;
        server = null;
        onServer(null);
        metrics?.detach();
        open(true);
      } catch (error) {
        end(error instanceof Error ? error.message : String(error));
      }
    }
    function end(failure: string | null): void {
      const error = failure ?? breach;
      endWatch();
      if (error !== null) onFatal(error);
      if (error === null) resolve(0);
      else reject(new CommandError(error));
    }
    let stopping = false;
    let breach: string | null = null;
    function stop(): void {
      stopping = true;
      // Without a server, the wait for the lock notices the stop.
      server?.stop();
    }
    if (confinement !== null) {
      confinement.onBreach = (text) => {
        breach ??= text;
        stop();
      };
    }
    let endWatch = (): void => {};
    let watched = false;
    /** Installs the signal handlers. Until then, while the file is being opened, a signal ends the process at once. */
    function watch(): void {
      if (watched) return;
      watched = true;
      endWatch = watchForStop({
        stop(text) {
          log("info", text);
          stop();
        },
        input: isFixture ? process.stdin : undefined,
        reload: tls && (() => tls.reloader.reload()),
        abort(signal) {
          if (server?.holdsDeletedFile !== true) endBy(signal);
          else
            log(
              "error",
              `ignoring ${signal} until the deleted data file is saved; SIGKILL would discard its data`,
              "file_deleted",
            );
        },
      });
    }
    open(false);
    watch();
  });
}
