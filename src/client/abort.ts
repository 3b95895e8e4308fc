/**
 * Shares one listener per `AbortSignal` among all its calls. With a listener per call, Node.js warns of a leak after
 * the tenth. The listener is removed with the last call, so a long-lived signal accumulates nothing.
 */
import type { ClientPlatform } from "./platform.ts";

interface Listening {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

const signals = new WeakMap<AbortSignal, Listening>();

/** @returns A function that unsubscribes. Each call must pass a distinct callback. */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const listening = signals.get(signal) ?? listenTo(signal);
  const { callbacks, listener } = listening;
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    signal.removeEventListener("abort", listener);
    if (signals.get(signal) === listening) signals.delete(signal);
  };
}

/** As `onAbort`. But `AbortSignal.timeout` is a timer like ours, so replies that have arrived are read first. */
export function onStop(signal: AbortSignal, platform: ClientPlatform, stop: () => void) {
  return onAbort(signal, () =>
    signal.reason?.name === "TimeoutError" ? platform.afterReading(stop) : stop(),
  );
}

function listenTo(signal: AbortSignal): Listening {
  const callbacks = new Set<() => void>();
  const listener = (): void => {
    for (const callback of [...callbacks]) callback();
  };
  const listening = { callbacks, listener };
  signals.set(signal, listening);
  signal.addEventListener("abort", listener);
  return listening;
}
