/** The timing of a cloud volume: it takes I/Os in parallel, but only so many a second. */
export interface VolumeLimits {
  readonly writeMs: number;
  /** Reads and writes a second; 0 for no limit. */
  readonly iops: number;
  /** Only with this do reads take time of their own, and get counted. */
  readonly readMs?: number;
  readonly bytesPerSecond?: number;
}

export interface VolumeCounts {
  /** In I/Os. */
  readonly writes: number;
  readonly reads: number;
  readonly readBytes: number;
  /** The longest chain of reads in which each began after the one before had ended. */
  readonly waits: number;
}

/** A larger transfer counts as several I/Os. */
const ioBytesMax = 256 * 1024;
/** Unused I/Os are saved for this long. Otherwise late timers would lower the limit. */
const savedMs = 5;

export class Volume {
  limits: VolumeLimits = { writeMs: 0, iops: 0 };
  /** In I/Os. */
  writes = 0;
  reads = 0;
  readBytes = 0;
  waits = 0;
  private usedUntilMs = 0;

  /** Returns when a transfer that begins now ends. */
  endMs(kind: "read" | "write", bytes: number, nowMs: number): number {
    const { writeMs, iops, readMs = 0, bytesPerSecond = Number.POSITIVE_INFINITY } = this.limits;
    const count = Math.ceil(bytes / ioBytesMax);
    if (kind === "write") this.writes += count;
    if (iops > 0) {
      const usedMs = Math.max((1000 * count) / iops, (1000 * bytes) / bytesPerSecond);
      this.usedUntilMs = Math.max(this.usedUntilMs, nowMs - savedMs) + usedMs;
    }
    return Math.max(nowMs, this.usedUntilMs) + (kind === "write" ? writeMs : readMs);
  }

  /** Counts a read that begins now. Call the result when it ends. */
  countRead(bytes: number): () => void {
    const wait = this.waits + 1;
    this.reads += 1;
    this.readBytes += bytes;
    return () => {
      this.waits = Math.max(this.waits, wait);
    };
  }
}
