/**
 * The fault `failed-sync`: the disk of a replica without Direct I/O does not take what its system writes back. The
 * replica gives up and is started again on the same machine, whose memory still shows what the disk does not have
 * (`clean-pages.ts`); later that machine loses its power.
 *
 *   armed ── the next sync fails ──▶ gives up ──▶ started again ──▶ some seconds ──▶ power cut
 *         └─ killed before it was told: the next process hears of it, and cannot start
 */
import type { Prng } from "../../src/core/prng.ts";
import type { FaultsOwner } from "./faults.ts";
import type { Moments } from "./moments.ts";
import { type Place, PlaceState } from "./place.ts";
import { exponential, logarithmicRange } from "./streams.ts";

/** From the start after a failure until the power fails: long enough to take part again. Microseconds. */
const powerUsMin = 100_000;
const powerUsMax = 20_000_000;

/** The operations of `Faults` that failed syncs use. */
export interface FailedSyncsOwner {
  readonly active: boolean;
  readonly world: FaultsOwner;
  readonly random: Prng;
  readonly moments: Moments;
  mayStop(place: Place): boolean;
  happened(name: string, place: Place | null, detail: () => string): void;
}

export class FailedSyncs {
  /** Places whose memory may show what their disks do not have, and what is to be done when they start. */
  private readonly struck = new Map<Place, () => void>();

  constructor(private readonly owner: FailedSyncsOwner) {}

  strike(place: Place): void {
    const { disk } = place;
    // Now and then the system writes pages back on its own, and reports a failure only at the next sync.
    const early = this.owner.random.chance(0.5);
    if (!disk.pageCache || disk.failing || place.state === PlaceState.down) return;
    place.fatalAllowed = true;
    disk.failing = true;
    if (early) disk.failWritingBack();
    const { moments } = this.owner;
    // The power cut is a fault with a number of its own.
    const name = `power cut of ${place.name} after ${moments.origin}`;
    this.struck.set(place, () => moments.strike(name, () => this.started(place)));
    this.owner.happened("failed syncs", place, () =>
      early ? "pages were written back before" : "",
    );
  }

  /** Its process starts. */
  onStart(place: Place): void {
    const started = this.struck.get(place);
    this.struck.delete(place);
    started?.();
  }

  private started(place: Place): void {
    const { random, world, moments } = this.owner;
    const afterUs = logarithmicRange(random, powerUsMin, powerUsMax);
    const downUs = exponential(random, powerUsMax / 10);
    const { starts } = place;
    const cutPower = moments.later("power cut", () => {
      // If the replica died meanwhile, its machine either still has the same memory or has lost it.
      if (!this.owner.active || place.state === PlaceState.down || !this.owner.mayStop(place))
        return;
      this.owner.happened("power cuts after a failed sync", place, () => {
        return `for ${downUs} µs, at start ${place.starts} after ${starts}`;
      });
      world.crash(place, true, downUs);
    });
    world.callbacks.after(afterUs, cutPower);
  }
}
