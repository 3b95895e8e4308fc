/**
 * Checks a promise of the manual in every seed: once a quorum is healthy, connected and has the data, it serves within
 * five seconds plus its own replay, whatever happened before and whatever the other replicas do.
 *
 * Clients of ordinary seeds think and retry for seconds, so this looks at the replicas. The cluster *serves* while a
 * primary gets its work done, and enough replicas follow it. Trials time real clients (trials.ts).
 *
 * Invariant: only the healed core can stop the clock, by replaying, fetching, or finishing an I/O from before the cure.
 * What a sick replica does never counts as an excuse.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import { type Place, PlaceState } from "./place.ts";
import type { Simulation } from "./simulation.ts";

export const servesWithinUs = 5_000_000;

/**
 * The five seconds are for disks and links that take a millisecond. An election waits for 30 steps of a disk before it
 * passes over a sick replica, which can happen twice, and needs up to 20 steps itself.
 */
const diskStepsMax = 80;
const roundTripsMax = 20;

/** The slowest links need a third of a second for a block. A sync is under way between two blocks too. */
const blockUsMax = 500_000;

export class Service {
  private healedUs = 0;
  private outageUs = 0;
  private committedThen = 0;
  /** By replica: the work that it had done at the last look. */
  private readonly workThen: number[] = [];
  /** By replica: how many blocks it has fetched, and when the last one came. */
  private readonly fetched: { blocks: number; atUs: number }[] = [];

  constructor(private readonly world: Simulation) {}

  /** The core is healed, or has grown. */
  onHealed(): void {
    this.healedUs = this.world.nowUs;
    this.outageUs = 0;
  }

  /** Call it every `elapsedUs` after the cure. */
  check(coreIndexes: readonly number[], elapsedUs: number): void {
    const { world } = this;
    const core = coreIndexes.map((index) => world.places[index]!).filter(({ standby }) => !standby);
    const isExcused = core.filter((place) => this.worksOnItself(place)).length > 0;
    if (this.serves()) this.outageUs = 0;
    else if (!isExcused && this.isConnected(core)) this.outageUs += elapsedUs;
    const limitUs = this.limitUs(core);
    if (this.outageUs <= limitUs) return;
    const names = core.map(({ name }) => name).join(", ");
    world.fail(`${names} are healthy, but have not served for ${(limitUs / 1e6).toFixed(1)} s`);
  }

  private serves(): boolean {
    const { world, committedThen } = this;
    this.committedThen = world.committedOps;
    const primary = world.faults.primary()?.parts?.replica;
    if (primary === undefined) return false;
    if (world.committedOps > committedThen) return true;
    const following = world.places.filter(({ standby, parts }) => {
      return !standby && parts?.replica.isNormalFollower && parts.replica.view === primary.view;
    });
    const hasQuorum = 1 + following.length >= quorumsFor(world.replicaCount).replication;
    return hasQuorum && primary.progress.ticksStuck === 0 && !primary.progress.isSilent;
  }

  /** The promise is for a connected quorum. A core with a replica to spare must serve despite one blocked link. */
  private isConnected(core: readonly Place[]): boolean {
    const { network, replicaCount } = this.world;
    if (core.length > quorumsFor(replicaCount).viewChange) return true;
    return !core.some((from) => core.some((to) => network.isBacklogged(from.index, to.index)));
  }

  private worksOnItself(place: Place): boolean {
    if (place.state === PlaceState.down || place.disk.busySinceUs < this.healedUs) return true;
    const replica = place.parts?.replica;
    const work =
      replica === undefined || place.state !== PlaceState.up || !replica.stateOpen
        ? place.disk.reads + place.disk.writes
        : replica.commitMin + replica.journal.prepareWrites + replica.counters.blockRepair.received;
    const hasWorked = work !== this.workThen[place.index];
    this.workThen[place.index] = work;
    return this.receivesBlocks(place) || hasWorked;
  }

  private receivesBlocks({ index, parts }: Place): boolean {
    if (parts === null || parts.replica.fetching === null) return false;
    const { nowUs } = this.world;
    const blocks = parts.replica.counters.blockRepair.received;
    const last = this.fetched[index] ?? { blocks, atUs: Number.NEGATIVE_INFINITY };
    const atUs = blocks > last.blocks ? nowUs : last.atUs;
    this.fetched[index] = { blocks, atUs };
    return nowUs - atUs < blockUsMax;
  }

  private limitUs(core: readonly Place[]): number {
    const { delayMinUs, delayMeanUs } = this.world.swarm.network;
    const stepUs = Math.max(...core.map(({ disk: { timing } }) => timing.writeUs + timing.syncUs));
    return servesWithinUs + diskStepsMax * stepUs + roundTripsMax * 2 * (delayMinUs + delayMeanUs);
  }
}
