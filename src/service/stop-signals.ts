/**
 * Stops a foreground server. The first SIGTERM, SIGINT or SIGHUP (its terminal was closed) stops it cleanly. A second
 * signal ends it immediately, which is as safe as a crash. The server also stops cleanly when its parent exits, in
 * cases where it would otherwise be left holding its port and its file.
 *
 * A server that has files to reload does that on SIGHUP instead, unless the terminal that shows its log has just
 * closed. One that has outlived its terminal never stops on SIGHUP.
 */
import type { Readable } from "node:stream";
import { isatty } from "node:tty";
import { watchChannel } from "./child-server.ts";
import { parentAtStart } from "./parent.ts";

/** The stop signals, with the exit codes that shells report for them. */
const exitCodes = { SIGTERM: 143, SIGINT: 130, SIGHUP: 129 } as const;
type StopSignal = keyof typeof exitCodes;
const signals = Object.keys(exitCodes) as StopSignal[];

/**
 * A signal within this time after another counts as the same one: npm passes on a Ctrl-C that the terminal has already
 * sent to every process in the foreground. Milliseconds.
 */
const sameSignalMs = 500;

/** How often a server checks that its parent and its terminal are still there. Milliseconds. */
const parentCheckMs = 500;

/** Set by `development --replicas` for the processes that it starts. */
export const startedByClusterVariable = "PACIOLI_PART_OF_LOCAL_CLUSTER";

interface StopActions {
  /** @param text - For the log. Called once. */
  stop(text: string): void;
  /** A second signal: end at once. */
  abort(signal: StopSignal): void;
  /** If given, SIGHUP calls this instead of stopping. */
  readonly reload?: (() => void) | undefined;
  /** If given, its end stops the server too. */
  readonly input?: Readable | undefined;
}

/**
 * Ends this process as if it had never handled the signal. `process.exit` would wait for threads, which an unresponsive
 * volume blocks forever. It is still the fallback for a container's first process, which such a signal does not end,
 * and on Windows, where the signal would give a different exit code.
 */
export function endBy(signal: StopSignal): void {
  process.removeAllListeners(signal);
  if (process.platform !== "win32") process.kill(process.pid, signal);
  process.exit(exitCodes[signal]);
}

/** @returns A function that ends the watch. */
export function watchForStop(actions: StopActions): () => void {
  let stoppingSinceMs = 0;
  const terminal = watchTerminal();
  function onSignal(signal: StopSignal): void {
    if (signal === "SIGHUP" && actions.reload !== undefined && !terminal.hungUp()) {
      if (stoppingSinceMs === 0) actions.reload();
      return;
    }
    const nowMs = performance.now();
    if (stoppingSinceMs > 0) {
      if (nowMs - stoppingSinceMs < sameSignalMs) return;
      actions.abort(signal);
      return;
    }
    stoppingSinceMs = nowMs;
    // Name SIGHUP, because it often arrives unexpectedly, when a login ends.
    actions.stop(signal === "SIGHUP" ? "stopping on SIGHUP" : "stopping");
  }
  for (const signal of signals) process.on(signal, onSignal);
  const onGone = (text: string): void => {
    // After a Ctrl-C npm ends as well, often first.
    if (stoppingSinceMs > 0) return;
    stoppingSinceMs = performance.now();
    actions.stop(text);
  };
  const endWatch = watchParent(onGone);
  const endChannelWatch = watchChannel(() => onGone("stopping"));
  const onClosed = (): void => onGone("stopping, since stdin was closed");
  actions.input?.on("end", onClosed).on("error", onClosed).resume();
  return () => {
    endWatch();
    actions.input?.destroy();
    endChannelWatch();
    terminal.end();
    for (const signal of signals) process.off(signal, onSignal);
  };
}

/** Tells the SIGHUP of a closing terminal from a later one. */
function watchTerminal(): { hungUp(): boolean; end(): void } {
  // A shell passes the signal on, so a check may come between the loss and the signal.
  let checksLeft = isatty(2) ? 2 : 0;
  const timer = setInterval(() => {
    if (!isatty(2)) checksLeft -= 1;
    if (checksLeft <= 0) clearInterval(timer);
  }, parentCheckMs).unref();
  return {
    // Windows sends SIGHUP only when the console closes.
    hungUp: () => process.platform === "win32" || (checksLeft > 0 && !isatty(2)),
    end: () => clearInterval(timer),
  };
}

/**
 * npm runs scripts through a shell. A SIGTERM ends npm and the shell but never reaches the server. Nor does a SIGKILL
 * of the process that runs a local cluster. So these servers stop when their parent exits.
 */
function watchParent(onGone: (text: string) => void): () => void {
  const text =
    process.env[startedByClusterVariable] !== undefined
      ? "stopping, since the process that runs the cluster has exited"
      : process.env["npm_lifecycle_event"] !== undefined
        ? "stopping, since npm has exited"
        : null;
  if (text === null) return () => {};
  const timer = setInterval(() => {
    if (parentRuns()) return;
    clearInterval(timer);
    onGone(text);
  }, parentCheckMs);
  return () => clearInterval(timer);
}

function parentRuns(): boolean {
  if (process.platform !== "win32") return process.ppid === parentAtStart;
  // On Windows, a process keeps the id of a parent that has exited.
  try {
    return process.kill(parentAtStart, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}
