/**
 * Seeds that check what clients see while disks are full. Their disks and links are fast. Every 6 to 13 s, one thing
 * changes: disks fill up or get room, or a member stops, starts or loses its file. A view-change quorum always runs.
 *
 *   client     does                                      gets an answer within five seconds
 *   writer     anything                                  while a replication quorum runs and has room
 *   reader     only reads                                always
 *   visitor    begins one session after the other        as the writer
 *
 * The five seconds count from the request, or from the change that has given a quorum room. Replay takes milliseconds.
 * The replacement of a lost file counts once it votes. With room, it must do so within ten seconds.
 *
 * These seeds leave most of the headroom when a disk fills. They do not stop a primary whose last ops only a full
 * follower could help to commit, because reads then wait (docs/internals/server.md).
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { Prng } from "../../src/core/prng.ts";
import { startReserve } from "../../src/server/grid-growth.ts";
import { roles } from "./interfaces.ts";
import { type Place, PlaceState } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import type { Simulation } from "./simulation.ts";
import { Stream, stream } from "./streams.ts";
import type { Swarm, SwarmOverrides } from "./swarm.ts";

const second = 1_000_000;
const pollUs = 50_000;
const waitUsMax = 5 * second;

/** A rebuild with a state sync takes two elections. */
const rebuildUsMax = 2 * waitUsMax;

/** A primary gives up after 10 s without progress, so some states last longer. */
const lastsUsMin = 6 * second;
const lastsUsMax = 13 * second;

const changesPerSeed = 5;

/** Longer than any run. Microseconds. */
const never = 1e15;

const readsOnly = situation("full disk: reads go on while no quorum has room");

/** One seed in twenty has them, unless it is asked to be of another kind. */
export function drawFillings(seed: bigint, overrides: SwarmOverrides): boolean {
  const { fillings, trials, replicas, streams, outages, calm, mixed, books, copies } = overrides;
  if (fillings !== undefined) return fillings;
  if ([trials, replicas, streams, outages].some((given) => given !== undefined)) return false;
  if (calm || mixed || books || copies || overrides.without?.includes("disk-full")) return false;
  return stream(seed, Stream.fillings).chance(0.05);
}

/** Turns a swarm without faults into one with fast machines, and with a client for each role. */
export function withFillings(calm: Swarm): Swarm {
  const timing = { readUs: 100, writeUs: 200, syncUs: 400 };
  // Visitors must not push out the reader between two reads.
  const clientsMax = 8;
  return {
    ...calm,
    fillings: true,
    opsMin: 0,
    opsMax: 0,
    nightUs: 0,
    preset: { ...calm.preset, clientsMax },
    load: {
      ...calm.load,
      clientsMax,
      clients: roles.length,
      programs: 0,
      hasRoles: true,
      thinkUs: 250_000,
      burst: 0,
      retryUs: 100_000,
    },
    network: { ...calm.network, delayMinUs: 100, delayMeanUs: 100 },
    replicas: calm.replicas.map((replica) => ({ ...replica, timing })),
  };
}

interface Change {
  readonly what: string;
  readonly make: () => void;
}

export class Fillings {
  done = false;
  private changes = 0;
  private what = "no fault";
  private nextUs = 3 * second;
  /** Since when a quorum runs and has room, or null. */
  private roomSinceUs: number | null = 0;
  private readonly stopped = new Set<Place>();
  /** Replacements without a vote, and since when each runs and has room. */
  private readonly rebuilding = new Map<Place, number>();
  private readonly voters: readonly Place[];

  constructor(private readonly world: Simulation) {
    this.voters = world.places.filter(({ standby }) => !standby);
  }

  start(): void {
    const { world } = this;
    this.checkRebuilds();
    if (this.hasRoomWithout(null)) this.roomSinceUs ??= world.nowUs;
    else this.roomSinceUs = null;
    this.checkClients();
    if (world.nowUs >= this.nextUs) this.advance();
    if (!this.done) world.after(pollUs, () => this.start());
  }

  private checkRebuilds(): void {
    const { world, rebuilding } = this;
    for (const [place, sinceUs] of rebuilding) {
      if (place.parts?.superblock.recovering === false) rebuilding.delete(place);
      else if (place.volume.isFull || this.stopped.has(place)) rebuilding.set(place, world.nowUs);
      else if (world.nowUs - sinceUs > rebuildUsMax)
        world.fail(`${place.name} is not rebuilt in ${rebuildUsMax / 1000} ms after ${this.what}`);
    }
  }

  private checkClients(): void {
    const { world, roomSinceUs } = this;
    for (const [client, role] of roles.entries()) {
      const sinceUs = role === "reader" ? 0 : (roomSinceUs ?? world.nowUs);
      if (Math.min(world.load.waitedUs!(client), world.nowUs - sinceUs) <= waitUsMax) continue;
      world.fail(
        `the ${role} has had no answer for over ${waitUsMax / 1000} ms after ${this.what}`,
      );
    }
  }

  private advance(): void {
    const { world } = this;
    if (this.roomSinceUs === null) hit(readsOnly);
    this.changes += 1;
    this.done = this.changes > changesPerSeed + 1;
    if (this.done) return;
    const random = stream(world.seed, Stream.fillings, this.changes);
    this.nextUs = world.nowUs + random.range(lastsUsMin, lastsUsMax);
    const isLast = this.changes > changesPerSeed;
    if (isLast) this.nextUs = world.nowUs + lastsUsMin;
    const { what, make } = isLast ? this.freeing(this.voters) : this.drawChange(random);
    world.faults.moments.strike("filling", () => {
      this.what = what;
      world.faults.happened("fillings", null, () => what);
      make();
    });
  }

  private hasRoomWithout(absent: Place | null): boolean {
    const able = this.running.filter(
      (place) => place !== absent && !place.volume.isFull && !this.rebuilding.has(place),
    );
    return able.length >= quorumsFor(this.world.replicaCount).replication;
  }

  private get running(): Place[] {
    return this.voters.filter((place) => !this.stopped.has(place));
  }

  private drawChange(random: Prng): Change {
    const { voters, stopped, world } = this;
    const full = voters.filter(({ volume }) => volume.isFull);
    const others = voters.filter((place) => !full.includes(place));
    const some = (places: readonly Place[]): Place[] => {
      const one = places[random.below(places.length)]!;
      const share = [0, 0, 0.5, 1][random.below(4)]!;
      return places.filter((place) => random.chance(share) || place === one);
    };
    // A member falls far behind only while the others go on without it.
    if (full.length === 0 && random.chance(0.7))
      return this.filling([voters[random.below(voters.length)]!], random.chance(0.5));
    for (;;) {
      const kind = full.length === 0 ? 0 : random.below(8);
      const place = voters[random.below(voters.length)]!;
      if (kind === 0 && others.length > 0) return this.filling(some(others), random.chance(0.5));
      if (kind === 1) return this.freeing(some(full));
      if (kind < 2) continue;
      if (stopped.has(place)) return this.starting(place);
      if (!this.mayStop(place)) continue;
      if (kind < 6) return this.stopping(place, random.chance(0.5));
      // A new file on a full disk would never be rebuilt.
      if (stopped.size === 0 && !place.volume.isFull && world.faults.budget.mayLose(place))
        return this.losing(place);
    }
  }

  /**
   * The known limit: after an election, reads wait for the last ops of the log. If a full follower is needed for those,
   * and is too far behind to acknowledge them, the reads wait for room.
   */
  private mayStop(place: Place): boolean {
    const { world, running } = this;
    const voting = running.filter(
      (other) => other !== place && other.parts?.superblock.recovering === false,
    );
    if (voting.length < quorumsFor(world.replicaCount).viewChange) return false;
    const primary = world.faults.primary();
    if (primary === undefined || place.state === PlaceState.down) return false;
    if (place !== primary || this.hasRoomWithout(place)) return true;
    const { op } = primary.parts!.replica;
    return voting.some(({ parts }) => parts!.replica.commitMin === op);
  }

  private filling(places: readonly Place[], byQuota: boolean): Change {
    const make = (): void => {
      for (const { volume, driver, state } of places) {
        // Just less than the headroom is left, as when the ledger has grown up to the disk's limit.
        const headroomBytes = state === PlaceState.up ? driver!["room"]!["headroomBytes"] : 0;
        volume.fill(0.9 * headroomBytes, startReserve, byQuota);
      }
    };
    return { what: `no room on ${namesOf(places)}`, make };
  }

  private freeing(places: readonly Place[]): Change {
    const make = (): void => {
      for (const { volume } of places) volume.free();
    };
    return { what: `room on ${namesOf(places)}`, make };
  }

  private stopping(place: Place, power: boolean): Change {
    const make = (): void => {
      this.stopped.add(place);
      this.world.crash(place, power, never);
    };
    return { what: `the end of ${place.name}`, make };
  }

  private losing(place: Place): Change {
    const make = (): void => {
      this.rebuilding.set(place, this.world.nowUs);
      this.world.loseDisk(place, second);
    };
    return { what: `the loss of ${place.name}`, make };
  }

  private starting(place: Place): Change {
    const make = (): void => {
      this.stopped.delete(place);
      this.world.startPlace(place);
    };
    return { what: `the start of ${place.name}`, make };
  }
}

function namesOf(places: readonly Place[]): string {
  return places.map(({ name }) => name).join(" ");
}
