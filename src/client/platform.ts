/**
 * The system services the client needs: clock, timers, randomness, names and connections. All code below the public
 * promises gets them from here and uses callbacks, so the simulator can run the same code on simulated time and networks.
 */
import { randomFillSync } from "node:crypto";
import { connect } from "node:net";
import { type Names, systemNames } from "../dial/names.ts";
import { connectTimeoutText, keepAliveAfterMs } from "./tls-socket.ts";

/** The part of `NodeJS.Timeout` that the client uses. */
export interface Timer {
  /** Keeps the process alive until the timer fires. */
  ref(): unknown;
  unref(): unknown;
}

/** The part of a Node.js `Socket` that the client uses. */
export interface ClientSocket {
  readonly destroyed: boolean;
  /** The memory must not change before the other end has answered. */
  write(bytes: Uint8Array): unknown;
  /** Leads to `closed`, preceded by `failed` if there is an error. */
  destroy(error?: Error): unknown;
  ref(): unknown;
  unref(): unknown;
}

export type SocketError = Error & { readonly code?: string | undefined };

/** A socket never calls its owner from inside `connect`, `write` or `destroy`. */
export interface ClientSocketOwner {
  connected(): void;
  received(chunk: Uint8Array): void;
  failed(error: SocketError): void;
  /** Always called, exactly once, and last. */
  closed(): void;
}

export interface ClientPlatform {
  /** Milliseconds, with fractions; never goes back. */
  nowMs(): number;
  /** @param waitMs - Negative if the moment has just passed. */
  setTimer(callback: () => void, waitMs: number): Timer;
  clearTimer(timer: Timer): void;
  /** Calls back after all data that has arrived so far has been read. */
  afterReading(callback: () => void): void;
  fillRandom(words: Uint32Array): void;
  /** A number from 0 to below 1. */
  random(): number;
  readonly names: Names;
  /** @param host - An IP address. @param withinMs - The connect timeout. */
  connect(host: string, port: number, withinMs: number, owner: ClientSocketOwner): ClientSocket;
}

/**
 * The socket option that reuses one buffer, where the stream would allocate one for each read. A runtime that ignores
 * it emits `data` instead.
 */
export function readInto(owner: ClientSocketOwner): {
  buffer: Uint8Array;
  callback(length: number): boolean;
} {
  const buffer = new Uint8Array(64 * 1024);
  return {
    buffer,
    callback(length) {
      owner.received(buffer.subarray(0, length));
      return true;
    },
  };
}

/** The package's declarations must not need the types of Node.js. */
interface SocketEvents {
  on(event: "data", listener: (chunk: Uint8Array) => void): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
  on(event: "close", listener: () => void): unknown;
}

/** Passes on every event of a socket except that it has connected. */
export function reportTo<Socket extends SocketEvents>(
  owner: ClientSocketOwner,
  socket: Socket,
): Socket {
  socket.on("data", (chunk) => owner.received(chunk));
  socket.on("error", (error) => owner.failed(error));
  socket.on("close", () => owner.closed());
  return socket;
}

export const nodePlatform: ClientPlatform = {
  nowMs: () => performance.now(),
  // Node.js prints a warning about a negative wait.
  setTimer: (callback, waitMs) => setTimeout(callback, Math.max(0, waitMs)),
  clearTimer: (timer) => clearTimeout(timer as NodeJS.Timeout),
  // Two steps, so that a whole event loop turn passes, whatever phase the current one is in.
  afterReading: (callback) => void setImmediate(() => setImmediate(callback)),
  fillRandom: (words) => void randomFillSync(words),
  random: () => Math.random(),
  names: systemNames,
  connect(host, port, withinMs, owner) {
    const socket = connect({
      host,
      port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveAfterMs,
      onread: readInto(owner),
    });
    socket.setTimeout(withinMs, () => socket.destroy(new Error(connectTimeoutText)));
    socket.on("connect", () => {
      socket.setTimeout(0);
      owner.connected();
    });
    return reportTo(owner, socket);
  },
};
