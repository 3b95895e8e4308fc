/**
 * Scans a serving replica's blocks for damage, one at a time and too slowly to affect clients. In a cluster, damaged
 * blocks are repaired from peers while they still have them. A cluster of one can only report the damage, and does so
 * as early as possible: while its newest backups still hold the data, and before a read of the block stops the server.
 */
import { assert } from "../../core/assert.ts";
import type { LogProblem } from "../../core/log.ts";
import type { Prng } from "../../core/prng.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import { Scrubber } from "../../storage/grid/scrubber.ts";
import type { DamagedBlock } from "../../storage/options.ts";

/** Ticks between two block reads: 500 ms, so 10 GiB a day. */
const scrubTicks = 50;

/** Most damaged blocks to log. Any more means a broken disk, and the operator has been warned by then. */
const toldMax = 100;

export class ScrubSchedule {
  private scrubber: Scrubber | null = null;
  private ticks = 0;
  /** Addresses of the damaged blocks reported so far. */
  private readonly told = new Set<number>();

  /** @param alarm - Called once for each damaged block that no peer can repair. */
  constructor(
    private readonly storage: StorageEngine,
    private readonly prng: Prng,
    private readonly alarm: LogProblem,
  ) {}

  /** The storage is open. */
  start(): void {
    assert(this.scrubber === null, "scrubbing starts once");
    const scrubber = new Scrubber(this.storage, (block) => this.tell(block));
    scrubber.skip(this.prng.below(scrubber.blocks + 1));
    this.scrubber = scrubber;
  }

  /** Damaged blocks that no peer can repair, up to `toldMax`. */
  get blocksDamaged(): number {
    return this.told.size;
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    if (this.ticks % scrubTicks === 0) this.scrubber?.tick();
  }

  private tell({ address, name, reason }: DamagedBlock): void {
    if (this.told.has(address) || this.told.size === toldMax) return;
    this.told.add(address);
    this.alarm(
      `${name} is damaged (${reason}), and no other replica has a copy. This replica runs ` +
        "until it needs the block, and a restart may need it. Do not restart it yet: keep your " +
        "backups, and export the data written since the newest one.",
      "block_lost",
    );
  }
}
