/**
 * The fault `failover`: the primary dies when the cluster is least prepared, and often its successor does too. The
 * rules of the view change exist for these sequences, and independent faults almost never produce them.
 *
 *   1. The primary journals a prepare. From now on some of its links are cut, so followers differ in what they hold.
 *      Or the followers can send nothing, so the pipeline fills and the view cannot change.
 *   2. It dies, usually before it can announce what it has committed.
 *   3. Its successor chooses a log, hears nothing more, and dies before it has repaired that log.
 */
import { pipelinePrepareMax } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import { ambushDownUs } from "./ambush.ts";
import { Zone } from "./atlas.ts";
import type { FaultsOwner } from "./faults.ts";
import type { Moments } from "./moments.ts";
import type { Link } from "./network.ts";
import type { Place } from "./place.ts";
import { exponential, logarithmicRange } from "./streams.ts";

/** The primary stays away for at least two view changes. */
const downUsMin = 4_000_000;
const downUsMax = 20_000_000;

/** Without acknowledgements, the primary lives on for up to this long. */
const deafUsMax = 60_000_000;

export interface FailoversOwner {
  readonly active: boolean;
  readonly world: FaultsOwner;
  readonly random: Prng;
  readonly moments: Moments;
  mayStop(place: Place): boolean;
  happened(name: string, place: Place | null, detail: () => string): void;
}

export class Failovers {
  constructor(private readonly owner: FailoversOwner) {}

  strike(primary: Place | undefined): void {
    if (primary === undefined || this.owner.world.replicaCount === 1) return;
    const spring = this.owner.moments.later("spring", () => this.failPrimary(primary));
    this.onWrite(primary, Zone.prepares, () => {
      if (primary.parts?.replica.isNormalPrimary && this.owner.mayStop(primary)) spring();
      return true;
    });
  }

  /** @param trap - Returns true when it is finished. */
  private onWrite(place: Place, zone: number, trap: () => boolean): void {
    const { atlas } = this.owner.world;
    place.disk.traps.set(
      `failover in zone ${zone}`,
      (kind, fileAt) =>
        kind === FileOperation.write && atlas.areaAt(fileAt).zone === zone && trap(),
    );
  }

  private failPrimary(primary: Place): void {
    const { random, world } = this.owner;
    const { index, disk } = primary;
    const successor = world.places[(index + 1) % world.replicaCount]!;
    // Each client adds one prepare to the pipeline.
    const { clients, thinkUs } = world.options;
    const deaf = random.chance(clients >= pipelinePrepareMax ? 0.6 : 0.15);
    const links: Link[] = [];
    for (const other of world.places) {
      if (other === primary) continue;
      if (deaf) links.push(...this.othersThan(other).map((to): Link => [other.index, to]));
      else if (random.chance(other === successor ? 0.8 : 0.2)) links.push([index, other.index]);
    }
    const livesUs = deaf
      ? Math.min(deafUsMax, random.range(1, 6) * thinkUs)
      : logarithmicRange(random, disk.timing.writeUs, 200_000);
    const downUs = logarithmicRange(random, downUsMin, downUsMax);
    const twice = random.chance(0.6);
    this.owner.happened("failovers", primary, () => {
      const cut = links.map(([from, to]) => `${from} to ${to}`).join(", ") || "nothing";
      return `cut ${cut}; dies after ${livesUs} µs for ${downUs} µs`;
    });
    this.killBehind(primary, links, livesUs, downUs);
    if (twice) this.awaitSuccessor(successor, primary.parts!.replica.view);
  }

  private awaitSuccessor(successor: Place, view: number): void {
    const { moments } = this.owner;
    const name = `death of ${successor.name} after ${moments.origin}`;
    this.onWrite(successor, Zone.superblock, () => {
      const replica = successor.parts?.replica;
      if (replica === undefined || replica.logView <= view) return false;
      if (replica.isPrimary) moments.strike(name, () => this.failSuccessor(successor));
      return true;
    });
  }

  /** This second failure may exceed `downMax`, but it is short. */
  private failSuccessor(successor: Place): void {
    const { random } = this.owner;
    const links = this.othersThan(successor).map((from): Link => [from, successor.index]);
    // The update of the superblock is a few writes in a row.
    const livesUs = random.below(12 * successor.disk.timing.writeUs);
    const downUs = exponential(random, ambushDownUs);
    this.owner.happened("failovers of the successor", successor, () => {
      return `has chosen a log; dies after ${livesUs} µs for ${downUs} µs`;
    });
    this.killBehind(successor, links, livesUs, downUs);
  }

  private othersThan(place: Place): number[] {
    return this.owner.world.places.filter((other) => other !== place).map(({ index }) => index);
  }

  /** Cuts the links now, and restores them when the replica dies. */
  private killBehind(place: Place, links: readonly Link[], livesUs: number, downUs: number): void {
    const { random, world, moments } = this.owner;
    const power = random.chance(0.5);
    const { generation } = place;
    const restore = world.network.cutLinks(links);
    const die = moments.later("death", () => {
      restore();
      if (this.owner.active && place.generation === generation) world.crash(place, power, downUs);
    });
    world.callbacks.after(livesUs, die);
  }
}
