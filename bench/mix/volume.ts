/** The timing of a cloud volume: it takes I/Os in parallel, but only so many a second. */
export interface VolumeLimits {
  readonly writeMs: number;
  /** Reads and writes a second; 0 for no limit. */
  readonly iops: number;
}

/** A larger transfer counts as several I/Os. */
const ioBytesMax = 256 * 1024;
/** Unused I/Os are saved for this long. Otherwise late timers would lower the limit. */
const savedMs = 5;

export class Volume {
  limits: VolumeLimits = { writeMs: 0, iops: 0 };
  /** In I/Os. */
  writes = 0;
  private usedUntilMs = 0;

  /** Returns when a transfer that begins now ends. */
  endMs(kind: "read" | "write", bytes: number, nowMs: number): number {
    const { writeMs, iops } = this.limits;
    const count = Math.ceil(bytes / ioBytesMax);
    if (kind === "write") this.writes += count;
    if (iops > 0)
      this.usedUntilMs = Math.max(this.usedUntilMs, nowMs - savedMs) + (1000 * count) / iops;
    return Math.max(nowMs, this.usedUntilMs) + (kind === "write" ? writeMs : 0);
  }
}
