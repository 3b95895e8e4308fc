/** What the I/O benchmark measures, and on which backends. The sizes are those that a replica uses. */
import { blockSize, messageSizeMax } from "../../src/core/limits.ts";

export const backends = {
  uring: { backend: "uring", drive: "owned" },
  "uring-guest": { backend: "uring", drive: "guest" },
  portable: { backend: "portable", drive: "guest" },
} as const;
export type BackendName = keyof typeof backends;

export interface Case {
  readonly name: string;
  /** An exchange sends `sizeBytes` to another process, which answers with `replyBytes`. */
  readonly kind: "durable write" | "write" | "read" | "exchange";
  readonly sizeBytes: number;
  /** In flight at once. Each exchange in flight has its own connection. */
  readonly depth: number;
  /** Fixed instead of a duration, because virtual disks throttle after some gigabytes. */
  readonly count: number;
}

export const replyBytes = 256;

function item(kind: Case["kind"], sizeBytes: number, depth: number, count: number): Case {
  const size = sizeBytes < 1024 ? `${sizeBytes} B` : `${sizeBytes / 1024} KiB`;
  return { name: `${kind}, ${depth} × ${size}`, kind, sizeBytes, depth, count };
}

export const cases: readonly Case[] = [
  item("durable write", 4096, 1, 2000),
  item("durable write", messageSizeMax, 1, 100),
  item("write", blockSize, 16, 1500),
  item("read", 4096, 1, 3000),
  item("read", 4096, 32, 20_000),
  item("read", blockSize, 16, 3000),
  item("exchange", 512, 1, 5000),
  item("exchange", 512, 32, 30_000),
  item("exchange", messageSizeMax, 1, 500),
];

/** Only embedded ledgers and restores use the ring as a guest, and they open no sockets. See docs/internals/server.md. */
export function applies({ kind }: Case, backend: string): boolean {
  return kind !== "exchange" || backend !== "uring-guest";
}

export interface Figures {
  readonly perSecond: number;
  /** Reads, writes, syncs, sends and receives per system call that the backend counted. */
  readonly operationsPerCall: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** Of all threads of the measuring process. */
  readonly cpuUs: number;
}
