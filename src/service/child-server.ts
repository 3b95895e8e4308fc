/**
 * Runs a server as a child process and asks it to stop: by a signal, or by an IPC message on platforms where signals
 * kill a process immediately. A child with an IPC channel also stops when the channel closes, because its parent is
 * gone.
 */
import type { ChildProcess, StdioOptions } from "node:child_process";
import { type PlatformRules, platform } from "../native/system/platform.ts";

/** Set for a child that is stopped through its IPC channel. */
const stopsWithChannelVariable = "PACIOLI_STOPS_WITH_CHANNEL";

const stopMessage = "stop";

/** For `spawn`. */
export function childServerOptions(rules: PlatformRules = platform): {
  readonly stdio: StdioOptions;
  readonly env: NodeJS.ProcessEnv;
  readonly windowsHide: true;
} {
  const { stopsBySignal } = rules;
  return {
    stdio: ["ignore", "pipe", "pipe", ...(stopsBySignal ? [] : ["ipc" as const])],
    env: { ...process.env, ...(stopsBySignal ? {} : { [stopsWithChannelVariable]: "1" }) },
    windowsHide: true,
  };
}

/** Stops the child cleanly. `child.kill("SIGKILL")` forces it, on every platform. */
export function askToStop(child: ChildProcess): void {
  // Send a message: closing the channel from this side would suppress the child's "close" event.
  if (child.connected) child.send(stopMessage, () => {});
  else child.kill("SIGTERM");
}

/** In the child. @returns A function that ends the watch. */
export function watchChannel(onStop: () => void): () => void {
  if (process.env[stopsWithChannelVariable] === undefined) return () => {};
  const onMessage = (message: unknown): void => {
    if (message === stopMessage) onStop();
  };
  process.on("message", onMessage);
  process.on("disconnect", onStop);
  return () => {
    process.off("message", onMessage);
    process.off("disconnect", onStop);
  };
}
