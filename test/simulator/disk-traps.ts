/**
 * Disk faults that wait for one particular operation, because faults at random moments rarely hit it.
 *
 *   stall       One read or write takes seconds while the others pass it. Sometimes the replica also loses its network
 *               for a part of that time, so the operation completes in another view.
 *   start-rot   A block that a replica reads while it opens has rotted. If the replica was down for long, no peer
 *               has that block any more.
 */
import type { Prng } from "../../src/core/prng.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import { Zone } from "./atlas.ts";
import type { DiskDamage } from "./disk-damage.ts";
import type { FaultsOwner } from "./faults.ts";
import type { Moments } from "./moments.ts";
import type { Link } from "./network.ts";
import { type Place, PlaceState } from "./place.ts";
import { logarithmicRange } from "./streams.ts";

const stallUsMin = 50_000;
const stallUsMax = 10_000_000;

/** Long enough for the others to change the view and commit more. */
const isolatedUsMin = 3_000_000;
const isolatedUsMax = 10_000_000;

const stalledZones = [
  Zone.superblock,
  Zone.headers,
  Zone.prepares,
  Zone.prepares,
  Zone.replies,
  Zone.grid,
] as const;

/** The rotten block is among the first reads of a start. */
const readsBeforeRotMax = 12;

export interface DiskTrapsOwner {
  readonly world: FaultsOwner;
  readonly random: Prng;
  readonly moments: Moments;
  happened(name: string, place: Place | null, detail: () => string): void;
}

export class DiskTraps {
  constructor(
    private readonly owner: DiskTrapsOwner,
    private readonly damage: DiskDamage,
  ) {}

  stall(any: Place, primary: Place | undefined): void {
    const { random, world, moments } = this.owner;
    const isolates = random.chance(0.4) && world.replicaCount > 1;
    // The others then give that op number to another prepare.
    const deposed = isolates && random.chance(0.7);
    const place = deposed ? (primary ?? any) : any;
    const zone = deposed ? Zone.prepares : stalledZones[random.below(stalledZones.length)]!;
    const readable = !deposed && (zone === Zone.prepares || zone === Zone.grid);
    const kind = readable && random.chance(0.3) ? FileOperation.read : FileOperation.write;
    const isolatedUs = isolates ? random.range(isolatedUsMin, isolatedUsMax) : 0;
    const stallUs = isolatedUs + logarithmicRange(random, stallUsMin, stallUsMax);
    if (place.state === PlaceState.down) return;
    const spring = moments.later("spring", (fileAt: number) => {
      place.disk.stallNextUs = stallUs;
      if (isolates) this.isolate(place, isolatedUs);
      this.owner.happened("stalled I/O", place, () => {
        const what = kind === FileOperation.write ? "write" : "read";
        const cut = isolates ? `, cut off for ${isolatedUs} µs` : "";
        return `${what} of ${world.layout.describeOffset(fileAt)} for ${stallUs} µs${cut}`;
      });
    });
    place.disk.traps.set("stall", (operation, fileAt) => {
      if (operation !== kind || world.atlas.areaAt(fileAt).zone !== zone) return false;
      spring(fileAt);
      return true;
    });
  }

  private isolate(place: Place, durationUs: number): void {
    const { network, places, callbacks } = this.owner.world;
    const others = places.filter((other) => other !== place).map(({ index }) => index);
    const links = others.flatMap((other): Link[] => [
      [place.index, other],
      [other, place.index],
    ]);
    callbacks.after(durationUs, network.cutLinks(links));
  }

  /** Call when the replica starts. */
  rotWhileOpening(place: Place): void {
    const { random, world, moments } = this.owner;
    let readsLeft = random.below(readsBeforeRotMax);
    const spring = moments.later("spring", (block: number) => this.damage.rotBlock(place, block));
    place.disk.traps.set("start-rot", (operation, fileAt) => {
      if (place.state !== PlaceState.opening) return true;
      const { zone, index } = world.atlas.areaAt(fileAt);
      if (operation !== FileOperation.read || zone !== Zone.grid) return false;
      readsLeft -= 1;
      if (readsLeft >= 0) return false;
      spring(index);
      return true;
    });
  }
}
