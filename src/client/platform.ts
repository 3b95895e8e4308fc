/**
 * The system services the client needs: clock, timers, randomness and connections. All code below the public promises
 * gets them from here and uses callbacks, so the simulator can run the same code on simulated time and networks.
 */
import { randomFillSync } from "node:crypto";
import { connect } from "node:net";

/** A `NodeJS.Timeout`, as far as it is used here. */
export interface Timer {
  /** The process does not end before it is over. */
  ref(): unknown;
  unref(): unknown;
}

/** A `Socket` of Node.js, likewise. */
export interface ClientSocket {
  readonly destroyed: boolean;
  /** The memory must not change before the other end has answered. */
  write(bytes: Uint8Array): unknown;
  /** `closed` follows, and before it `failed` when there is an error. */
  destroy(error?: Error): unknown;
  ref(): unknown;
  unref(): unknown;
}

/** A socket never calls its owner from inside `connect`, `write` or `destroy`. */
export interface ClientSocketOwner {
  connected(): void;
  received(chunk: Uint8Array): void;
  failed(error: Error & { readonly code?: string | undefined }): void;
  /** In any case, once, and last. */
  closed(): void;
}

export interface ClientPlatform {
  /** Milliseconds, with fractions; never goes back. */
  nowMs(): number;
  setTimer(callback: () => void, waitMs: number): Timer;
  clearTimer(timer: Timer): void;
  /** Calls back when everything that has arrived by now was read. */
  afterReading(callback: () => void): void;
  fillRandom(words: Uint32Array): void;
  /** Below 1. */
  random(): number;
  /** @param withinMs - Given up after this time. */
  connect(host: string, port: number, withinMs: number, owner: ClientSocketOwner): ClientSocket;
}

/** Before the system asks the other end whether it is there, when nothing else is sent. Milliseconds. */
const keepAliveAfterMs = 5000;

export const nodePlatform: ClientPlatform = {
  nowMs: () => performance.now(),
  setTimer: (callback, waitMs) => setTimeout(callback, waitMs),
  clearTimer: (timer) => clearTimeout(timer as NodeJS.Timeout),
  // In the next turn of the event loop, whatever the present one still does.
  afterReading: (callback) => void setImmediate(() => setImmediate(callback)),
  fillRandom: (words) => void randomFillSync(words),
  random: () => Math.random(),
  connect(host, port, withinMs, owner) {
    const socket = connect({
      host,
      port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveAfterMs,
    });
    socket.setTimeout(withinMs, () => socket.destroy(new Error("it did not answer")));
    socket.on("connect", () => {
      socket.setTimeout(0);
      owner.connected();
    });
    socket.on("data", (chunk) => owner.received(chunk));
    socket.on("error", (error) => owner.failed(error));
    socket.on("close", () => owner.closed());
    return socket;
  },
};
