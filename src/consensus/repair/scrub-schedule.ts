/**
 * Paces the scrubbing of a serving replica's data file. A *pass* reads the grid (storage/scrubber.ts) and the fixed
 * zones (zone-scrubber.ts), and leaves out what is written meanwhile. Its pace follows from its size and the clock, so
 * load does not prolong it.
 *
 * In a cluster, damaged blocks are repaired from peers while they still have them. A cluster of one can only report
 * them, and does so as early as possible: while its newest backups still hold the data, and before a read of the block
 * stops the server.
 *
 * Invariants:
 * - On average it reads no more than its pace, and never more than `blocksPerSecondMax`.
 * - `ageSeconds` counts from the beginning of a pass that this process has completed.
 */
import { assert } from "../../core/assert.ts";
import type { LogProblem } from "../../core/log.ts";
import type { Prng } from "../../core/prng.ts";
import type { Time } from "../../io/io.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import type { DamagedBlock } from "../../storage/options.ts";
import { Scrubber, scrubReadsMax } from "../../storage/scrubber.ts";
import type { ZoneScrubber } from "./zone-scrubber.ts";

export interface ScrubPace {
  /** The pace of a small file. A smaller read counts as a block. */
  readonly blocksPerSecondMin: number;
  /** From the start to the first pass, and from the beginning of one pass to the next, at least. */
  readonly intervalMsMin: number;
}

/** 1.6 MiB a second. */
export const scrubPaceDefault: ScrubPace = { blocksPerSecondMin: 25, intervalMsMin: 5000 };

/** A larger file is read faster, so that a pass takes 20 hours. That leaves four hours of a day for delays. */
const passSeconds = 20 * 3600;

/** 16 MiB a second, which bounds the cost. Above 1 TiB, a pass therefore takes up to a day per TiB. */
const blocksPerSecondMax = 256;

/** Most damaged blocks to log. Any more means a broken disk, and the operator has been warned by then. */
const toldMax = 100;

/** The pace of a pass over so many blocks. */
export function scrubBlocksPerSecond(blocks: number, pace: ScrubPace): number {
  return Math.min(blocksPerSecondMax, Math.max(pace.blocksPerSecondMin, blocks / passSeconds));
}

interface ScrubOptions {
  readonly storage: StorageEngine;
  readonly zones: Pick<ZoneScrubber, "begin" | "read" | "running" | "tick">;
  readonly time: Time;
  readonly prng: Prng;
  readonly pace: ScrubPace;
  /** Called once for each damaged block that no peer can repair. */
  readonly alarm: LogProblem;
}

export class ScrubSchedule {
  private grid: Scrubber | null = null;
  /** The same for all passes of this process, so that each block is read at even intervals. */
  private firstAddress = 0;
  /** Zero between passes. */
  private blocksPerMs = 0;
  /** Blocks that may be read now. Negative after a large prepare. */
  private credit = 0;
  private tickedAtMs = 0;
  private begunAtMs = 0;
  private verifiedAtMs: number | null = null;
  /** Addresses of the damaged blocks reported so far. */
  private readonly told = new Set<number>();

  constructor(private readonly options: ScrubOptions) {}

  /** The storage and the journal are open. */
  start(): void {
    assert(this.grid === null, "scrubbing starts once");
    const { storage, prng, time } = this.options;
    this.grid = new Scrubber(storage, (block) => this.tell(block));
    this.firstAddress = 1 + prng.below(storage.grid.freeSet.high + 1);
    this.begunAtMs = time.monotonicMs();
  }

  /** Damaged blocks that no peer can repair, up to `toldMax`. */
  get blocksDamaged(): number {
    return this.told.size;
  }

  /** Time since the last complete pass began. Null before one has ended. */
  get ageSeconds(): number | null {
    const { verifiedAtMs } = this;
    return verifiedAtMs === null ? null : (this.options.time.monotonicMs() - verifiedAtMs) / 1000;
  }

  /** Every 10 ms, or less often under load. */
  tick(): void {
    const { grid } = this;
    const { storage, zones, time, pace } = this.options;
    if (grid === null || storage.grid.halted) return;
    zones.tick();
    const nowMs = time.monotonicMs();
    const elapsedMs = nowMs - this.tickedAtMs;
    this.tickedAtMs = nowMs;
    if (this.blocksPerMs === 0) {
      if (nowMs - this.begunAtMs < pace.intervalMsMin) return;
      const blocks = grid.begin(this.firstAddress) + zones.begin();
      this.blocksPerMs = scrubBlocksPerSecond(blocks, pace) / 1000;
      this.begunAtMs = nowMs;
      return;
    }
    this.credit = Math.min(scrubReadsMax, this.credit + elapsedMs * this.blocksPerMs);
    if (this.credit >= 1) this.credit -= zones.read();
    if (this.credit >= 1) this.credit -= grid.read(Math.floor(this.credit));
    if (zones.running || grid.running) return;
    this.verifiedAtMs = this.begunAtMs;
    this.blocksPerMs = 0;
  }

  private tell({ address, name, reason }: DamagedBlock): void {
    if (this.told.has(address) || this.told.size === toldMax) return;
    this.told.add(address);
    this.options.alarm(
      `${name} is damaged (${reason}), and no other replica has a copy. This replica runs ` +
        "until it needs the block, and a restart may need it. Do not restart it yet: keep your " +
        "backups, and export the data written since the newest one.",
      "block_lost",
    );
  }
}
