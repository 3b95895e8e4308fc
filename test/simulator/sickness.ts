/**
 * The faults `sickness` and `handover`. A sick machine keeps running, but badly, for up to five minutes:
 *
 *   slow disk        every I/O takes 50 ms to 3 s longer
 *   stalled disk     every I/O takes 3 to 20 s longer
 *   hung disk        no I/O ends
 *   hung I/O         one read, write or sync does not end, while the others do
 *   starved          the process runs for one tick in every 50 to 400 ms
 *   half-open links  each link to a peer passes messages in one direction at most
 *   deaf             nothing arrives from peers, and often nothing from clients
 *
 * A sickness belongs to the machine, so it outlasts restarts. One machine has it, or all have it alike.
 *
 * Invariant: each strike draws from a stream of its own, so it is the same whichever faults a shrunk seed leaves out.
 */
import { tickMs } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Faults, FaultsOwner } from "./faults.ts";
import { thisRelease } from "./levels/release.ts";
import type { Link } from "./network.ts";
import { type Place, PlaceState } from "./place.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";

const second = 1_000_000;

/** Many sicknesses begin with steady writes, for long enough that a primary gives way. */
const promptedWrites = 8;
const promptUs = 250_000;

export const ailments = [
  "slow disk",
  "stalled disk",
  "hung disk",
  "hung I/O",
  "starved",
  "half-open links",
  "deaf",
] as const;
export type Ailment = (typeof ailments)[number];

export interface Sickness {
  readonly ailment: Ailment;
  /** What a slow disk adds to each I/O, or the period of a starved process. Otherwise 0. Microseconds. */
  readonly delayUs: number;
}

export function drawSickness(random: Prng, ailment: Ailment): Sickness {
  if (ailment === "slow disk") {
    return { ailment, delayUs: logarithmicRange(random, 50_000, 3 * second) };
  }
  if (ailment === "stalled disk") {
    return { ailment, delayUs: logarithmicRange(random, 3 * second, 20 * second) };
  }
  const delayUs = ailment === "starved" ? logarithmicRange(random, 50_000, 400_000) : 0;
  return { ailment, delayUs };
}

export function sicknessText({ ailment, delayUs }: Sickness): string {
  return delayUs === 0 ? ailment : `${ailment} (${delayUs} µs)`;
}

/** @returns The cure. */
export function afflict(
  world: FaultsOwner,
  places: readonly Place[],
  sickness: Sickness,
  random: Prng,
): () => void {
  const cures = places.map((place) => afflictOne(world, place, sickness, random));
  return () => {
    for (const cure of cures.splice(0)) cure();
  };
}

function afflictOne(
  world: FaultsOwner,
  place: Place,
  { ailment, delayUs }: Sickness,
  random: Prng,
): () => void {
  const { disk, index } = place;
  const { network } = world;
  const peers = world.places.filter((other) => other !== place).map((other) => other.index);
  switch (ailment) {
    case "slow disk":
    case "stalled disk":
      disk.lagUs = delayUs;
      return () => {
        disk.lagUs = 0;
      };
    case "hung disk":
      return disk.hang();
    case "hung I/O":
      return disk.hang(1, random.below(12));
    case "starved":
      return starve(world, place, delayUs, random.below(delayUs));
    case "half-open links":
      return network.cutLinks(
        peers.flatMap((peer) => {
          const both: Link[] = [
            [index, peer],
            [peer, index],
          ];
          return random.chance(0.2) ? both : [both[random.below(2)]!];
        }),
      );
    case "deaf": {
      const ends = Array.from({ length: network.ends }, (_, end) => end);
      const senders = random.chance(0.5) ? peers : ends.filter((end) => end !== index);
      return network.cutLinks(senders.map((from): Link => [from, index]));
    }
  }
}

function starve(world: FaultsOwner, place: Place, periodUs: number, firstUs: number): () => void {
  let cured = false;
  const throttle = (): void => {
    if (cured) return;
    if (place.state !== PlaceState.down && !place.paused) place.pause(periodUs - 1000 * tickMs);
    world.callbacks.after(periodUs, throttle);
  };
  world.callbacks.after(firstUs, throttle);
  return () => {
    cured = true;
  };
}

/** The mean times between strikes, or 0. Microseconds. */
export function drawSickFaults(
  seed: bigint,
  replicaCount: number,
): { readonly sicknessUs: number; readonly handoverUs: number } {
  const every = (name: string, minSeconds: number, maxSeconds: number): number => {
    const random = stream(seed, name);
    if (replicaCount === 1 || !random.chance(0.3)) return 0;
    return logarithmicRange(random, minSeconds * second, maxSeconds * second);
  };
  return { sicknessUs: every(Stream.sickness, 5, 40), handoverUs: every(Stream.handovers, 1, 20) };
}

export class Sicknesses {
  /** For the pauses between strikes. */
  readonly random: Prng;
  private streams = 1;
  private cure: (() => void) | null = null;

  constructor(private readonly faults: Faults) {
    this.random = stream(faults.world.seed, Stream.sickness, this.streams);
  }

  strike(): void {
    const { faults } = this;
    const { world } = faults;
    this.streams += 1;
    const random = stream(world.seed, Stream.sickness, this.streams);
    faults.moments.strike("sickness", () => {
      if (this.cure !== null) return;
      const sickness = drawSickness(random, ailments[random.below(ailments.length)]!);
      const any = world.places[random.below(world.places.length)]!;
      const one = random.chance(0.6) ? (faults.primary() ?? any) : any;
      const all = random.chance(0.25);
      const lastsUs = logarithmicRange(random, second, 300 * second);
      const name = all ? "sicknesses of all machines" : "sick machines";
      faults.happened(name, all ? null : one, () => `${sicknessText(sickness)} for ${lastsUs} µs`);
      this.cure = afflict(world, all ? world.places : [one], sickness, random);
      world.callbacks.after(lastsUs, () => this.heal());
      // Clients think for seconds, and only a disk that is used shows that it is sick.
      const writes = random.chance(0.7) ? promptedWrites : 0;
      for (let write = 0; write < writes; write += 1) {
        world.callbacks.after(write * promptUs, () => faults.active && world.load.prompts?.write());
      }
    });
  }

  heal(): void {
    this.cure?.();
    this.cure = null;
  }
}

export class Handovers {
  /** For the pauses between strikes. */
  readonly random: Prng;
  private streams = 1;

  constructor(private readonly faults: Faults) {
    this.random = stream(faults.world.seed, Stream.handovers, this.streams);
  }

  strike(): void {
    const { faults } = this;
    const { world } = faults;
    this.streams += 1;
    const random = stream(world.seed, Stream.handovers, this.streams);
    faults.moments.strike("handover", () => {
      const primary = faults.primary();
      if (primary?.launch.release !== thisRelease || primary.paused) return;
      // An operator may also name the primary itself, or a standby.
      const to = random.chance(0.5) ? -1 : random.below(world.places.length);
      if (!handOver(faults, primary, to)) return;
      // Clients think for seconds, so a request would rarely meet a handover.
      if (random.chance(0.5)) world.load.prompts?.write();
    });
  }
}

/** As `pacioli switchover` does. @returns False if the primary refuses. */
export function handOver(faults: Faults, primary: Place, to: number): boolean {
  if (!primary.parts!.replica.handover.begin(to)) return false;
  faults.happened("handovers", primary, () => (to === -1 ? "" : `to r${to}`));
  return true;
}
