/**
 * Looks through the blocks of a serving replica for damage, one after the other and so slowly that
 * nobody notices. In a cluster, what is found is repaired from the others while they still have it. A
 * cluster of one can only tell, and that as early as can be: while its newest copies still have what
 * is lost, and before something needs it, which would end the server.
 */
import { assert } from "../../core/assert.ts";
import type { Prng } from "../../core/prng.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import { Scrubber } from "../../storage/grid/scrubber.ts";
import type { DamagedBlock } from "../../storage/options.ts";

/** One block is read in so many ticks: 500 ms, so 10 GiB a day. */
const scrubTicks = 50;

/** Damaged blocks that a log names: who has more has a broken disk, and knows by now. */
const toldMax = 100;

export class ScrubSchedule {
  private scrubber: Scrubber | null = null;
  private ticks = 0;
  /** Addresses of damaged blocks that were told of. */
  private readonly told = new Set<number>();

  /** @param alarm - Told of damage that no other replica can repair, once of each block. */
  constructor(
    private readonly storage: StorageEngine,
    private readonly prng: Prng,
    private readonly alarm: (text: string) => void,
  ) {}

  /** The storage is open. */
  start(): void {
    assert(this.scrubber === null, "scrubbing starts once");
    const scrubber = new Scrubber(this.storage, (block) => this.tell(block));
    scrubber.skip(this.prng.below(scrubber.blocks + 1));
    this.scrubber = scrubber;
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
    );
  }
}
