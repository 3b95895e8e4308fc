/**
 * How soon a request may follow another one that is still in flight. Overlapping saves the time in which a request only
 * waits, for the network or a disk. Where the time goes into work, it would just make more and smaller requests. So
 * requests are spread evenly over the waiting time, and calls gather in between:
 *
 * - If answers are fast, or their sizes explain their time, nothing overlaps.
 * - A slower disk makes the gaps longer, so it never gets more requests for being slow.
 *
 * Invariant: the pace affects only speed.
 */
import { lanesMax } from "../wire/window.ts";

/** The least of so many times counts, because noise only adds to them. */
const samplesMax = 8;
/** Two or more are enough if they add up to this. Milliseconds. */
const sampledMs = 100;
/** A generous guess at the work of client and replicas: about 0.5 ms for an entry. */
const workMsPerByte = 0.2 / 128;
/** A shorter wait is not worth a timer. Milliseconds. */
const waitMsMin = 3;
/** An op takes two disk writes, so overlapping causes at most 1,000 a second. Milliseconds. */
const gapMsMin = 2;
/** The other lanes are for replies that come late. */
const overlapUsual = lanesMax - 2;

export class Pace {
  private readonly waitsMs: number[] = [];
  private gapMs = Number.POSITIVE_INFINITY;
  private sentAtMs = 0;

  onSend(nowMs: number): void {
    this.sentAtMs = nowMs;
  }

  /** @param sizeBytes - Of the request or its reply, whichever is larger. */
  onReply(latencyMs: number, sizeBytes: number): void {
    const { waitsMs } = this;
    if (waitsMs.unshift(latencyMs - sizeBytes * workMsPerByte) > samplesMax) waitsMs.pop();
    this.gapMs = Number.POSITIVE_INFINITY;
    let waitMs = waitsMs[0]!;
    for (let count = 2; count <= waitsMs.length; count += 1) {
      waitMs = Math.min(waitMs, waitsMs[count - 1]!);
      if (waitMs < waitMsMin) return;
      if (count < samplesMax && count * waitMs < sampledMs) continue;
      this.gapMs = Math.max(gapMsMin, waitMs / overlapUsual);
      return;
    }
  }

  /** Infinity: only when none is in flight. */
  get nextAtMs(): number {
    return this.sentAtMs + this.gapMs;
  }

  get isNew(): boolean {
    return this.waitsMs.length === 0;
  }
}
