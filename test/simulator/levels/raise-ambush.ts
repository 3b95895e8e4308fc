/**
 * The fault `raise-ambush`. A raise of the format level is a few short steps, once per seed, so other faults rarely meet
 * it. This one strikes at those steps: with any strike of an ambush, or with one of its own.
 *
 *   return    A member restarts at once with the old release.
 *   depose    The replica is cut off until the view has changed, so its upgrade op may be truncated.
 *   strand    A member is down until the others have left its journal behind, so it syncs across the raise.
 *   replace   A member loses its disk, so a file of version 1 joins the raised cluster.
 */
import type { Ambush, AmbushOwner } from "../ambush.ts";
import type { Link } from "../network.ts";
import { type Place, PlaceState } from "../place.ts";
import { exponential } from "../streams.ts";

export type RaiseStep =
  | "raising its file version"
  | "journaling an upgrade op"
  | "executing an upgrade op"
  | "recording the first checkpoint of a level";

/** Long enough for the others to change the view and commit more. Microseconds. */
const deposedUsMin = 3_000_000;
const deposedUsMax = 10_000_000;

/** Microseconds. */
const strandedUs = 60_000_000;
const returnUs = 50_000;

/** Each strike delays the raise, and the next attempt has the same steps. */
const strikesMax = 6;

export interface RaiseAmbushOwner extends AmbushOwner {
  loseDisk(place: Place): void;
}

export class RaiseAmbush {
  private strikes = 0;

  constructor(
    private readonly owner: RaiseAmbushOwner,
    private readonly ambush: Ambush,
  ) {}

  /** Called from inside the replica, so a strike that ends a process must be scheduled. */
  onStep(place: Place, step: RaiseStep): void {
    const { active, options, moments, random } = this.owner;
    if (!active || options.raiseAmbushShare === 0) return;
    moments.strike(`ambush of ${place.name} ${step}`, () => {
      // Every member takes each step.
      const share = options.raiseAmbushShare / this.owner.world.places.length;
      const leads = step === "journaling an upgrade op" && place.parts!.replica.isPrimary;
      if (!random.chance(leads ? options.raiseAmbushShare : share)) return;
      if (this.strikes === strikesMax) return;
      this.strikes += 1;
      this.strike(place, step, leads);
    });
  }

  private strike(place: Place, step: RaiseStep, leads: boolean): void {
    const { random, world, moments } = this.owner;
    const several = world.replicaCount > 1;
    const anyone = world.places[random.below(world.places.length)]!;
    const soon = (strike: () => void): void => {
      const later = moments.later("strike", () => {
        if (this.owner.active) strike();
      });
      world.callbacks.after(random.below(4 * place.disk.timing.writeUs), later);
    };
    const kind = random.below(10);
    if (several && leads && kind < 6) this.depose(place, step);
    else if (kind < 3) soon(() => this.sendBack(random.chance(0.6) ? place : anyone, place, step));
    else if (several && kind < 5) soon(() => this.strand(anyone, place, step));
    else if (several && kind === 6) soon(() => this.owner.loseDisk(anyone));
    else this.ambush.strikeNow(place, step);
  }

  private sendBack(victim: Place, place: Place, step: RaiseStep): void {
    const { random, world } = this.owner;
    const power = random.chance(0.5);
    const downUs = exponential(random, returnUs);
    if (victim.state === PlaceState.down) return;
    this.owner.happened("ambushes: sent back", victim, () => `${place.name} was ${step}`);
    world.rollout.wishReturn(victim);
    world.crash(victim, power, downUs);
  }

  private strand(victim: Place, place: Place, step: RaiseStep): void {
    const { random, world } = this.owner;
    const downUs = strandedUs / 2 + exponential(random, strandedUs);
    if (victim.state === PlaceState.down || !this.owner.mayStop(victim)) return;
    const detail = (): string => `${place.name} was ${step}, for ${downUs} µs`;
    this.owner.happened("ambushes: stranded", victim, detail);
    world.crash(victim, true, downUs);
  }

  private depose(place: Place, step: RaiseStep): void {
    const { random, world } = this.owner;
    const durationUs = random.range(deposedUsMin, deposedUsMax);
    const links = world.places
      .filter((other) => other !== place)
      .flatMap(({ index }): Link[] => [
        [place.index, index],
        [index, place.index],
      ]);
    this.owner.happened("ambushes: deposed", place, () => `${step}, for ${durationUs} µs`);
    world.callbacks.after(durationUs, world.network.cutLinks(links));
  }
}
