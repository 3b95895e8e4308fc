/**
 * Finds the callers that hold room only because they do not read their answers.
 *
 * Invariants:
 * - Only the time that written bytes wait for the caller counts, never the time that the gateway or the cluster takes.
 * - Reading fast pays off a lag but earns no credit, so neither a quick start nor a trickle hides a slow reader.
 * - A slow reader is disconnected only when another request needs its room.
 */
import { limits } from "./limits.ts";

export class Pace {
  private behindMs = 0;
  /** When the bytes that are being sent should have left. */
  private dueAtMs: number | null = null;

  sending(bytes: number): void {
    this.dueAtMs = performance.now() + (1000 * bytes) / limits.readBytesPerSecond - this.behindMs;
  }

  sent(): void {
    this.behindMs = this.lagMs(performance.now());
    this.dueAtMs = null;
  }

  /** Zero while no bytes wait. */
  lagMs(nowMs: number): number {
    return Math.max(0, nowMs - (this.dueAtMs ?? nowMs));
  }
}

interface Reader {
  readonly ended: boolean;
  readonly pace: Pace;
  disconnect(): void;
}

/** Returns the one that it disconnected, if any is slow. */
export function dropSlowest<R extends Reader>(readers: Iterable<R>): R | undefined {
  const nowMs = performance.now();
  let slowest: R | undefined;
  let worstMs: number = limits.readLagMs;
  for (const reader of readers) {
    const lagMs = reader.ended ? 0 : reader.pace.lagMs(nowMs);
    if (lagMs > worstMs) [slowest, worstMs] = [reader, lagMs];
  }
  slowest?.disconnect();
  return slowest;
}
