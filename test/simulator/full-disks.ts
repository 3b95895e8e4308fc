/**
 * The fault `disk-full`. The disks of one, several or all members fill up, and get room again within a minute. Often
 * the disk fills just as its replica begins a state sync or a rebuild. In these seeds, growing a file may take seconds.
 *
 * When the cluster is healed, one member may stay full. It keeps running, and the others may need its vote.
 *
 * Invariant: each strike draws from a stream of its own, so it is the same whichever faults a shrunk seed leaves out.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Replica } from "../../src/consensus/replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import { startReserve } from "../../src/server/grid-growth.ts";
import { Command, frame } from "../../src/wire/header.ts";
import type { Faults } from "./faults.ts";
import { growthUs } from "./file-growth.ts";
import { thisRelease } from "./levels/release.ts";
import { type Place, PlaceState } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";

const second = 1_000_000;

/** About the headroom of the smallest journal. Bytes. */
const spareBytesMax = 4 * 1024 * 1024;

/** The log hardly grows while no quorum has room, so more would only make seeds long. */
const strikesMax = 8;

const staysFull = situation("full disk: a member stays full when the cluster is healed");

export class FullDisks {
  /** For the pauses between strikes. */
  readonly random: Prng;
  private streams = 0;
  private strikes = 0;

  constructor(private readonly faults: Faults) {
    this.random = this.nextStream();
  }

  private nextStream(): Prng {
    this.streams += 1;
    return stream(this.faults.world.seed, Stream.fullDisks, this.streams);
  }

  private get enabled(): boolean {
    return this.faults.options.diskFullUs !== 0;
  }

  start(): void {
    if (!this.enabled) return;
    for (const { volume } of this.faults.world.places) {
      const random = this.nextStream();
      volume.stepUs = () =>
        this.faults.active && random.chance(0.3)
          ? logarithmicRange(random, 1000, 3 * second)
          : growthUs;
    }
  }

  strike(): void {
    const { faults } = this;
    const { places } = faults.world;
    const random = this.nextStream();
    faults.moments.strike("disk-full", () => {
      const any = places[random.below(places.length)]!;
      const one = random.chance(0.4) ? (faults.primary() ?? any) : any;
      const share = [0, 0, 0.5, 1][random.below(4)]!;
      const struck = places.filter((place) => random.chance(share) || place === one);
      // Little else happens while no quorum has room.
      const lastsUsMax = (struck.length === 1 ? 60 : 15) * second;
      this.fillFor(struck, logarithmicRange(random, second, lastsUsMax), random);
    });
  }

  onComposed(place: Place, { superblock, replica }: ReplicaParts): void {
    const { faults } = this;
    if (!faults.active || !this.enabled || !(superblock.syncing || superblock.recovering)) return;
    const name = `full disk of ${place.name} after ${faults.deathOf(place)}`;
    const streamOf = (what: string): Prng =>
      stream(faults.world.seed, `${Stream.fullDisks}: ${what} of ${place.name}`, place.starts);
    const random = streamOf("start");
    faults.moments.strike(name, () => {
      if (!random.chance(0.5)) return;
      this.fillFor([place], logarithmicRange(random, 5 * second, 60 * second), random);
    });
    if (!superblock.syncing || !place.volume.isFull) return;
    faults.moments.strike(`long sync of ${place.name} after ${faults.deathOf(place)}`, () =>
      this.prolongSync(place, replica, streamOf("sync")),
    );
  }

  /** The sync of a ledger that fills a disk outlasts checkpoints. Here the blocks stop coming for a while instead. */
  private prolongSync(place: Place, replica: Replica, random: Prng): void {
    const { faults } = this;
    const { queue } = faults.world;
    const lastsUs = logarithmicRange(random, 2 * second, 30 * second);
    const untilUs = queue.nowUs + lastsUs;
    let blocksLeft = logarithmicRange(random, 1, 30);
    faults.happened(
      "long syncs on full disks",
      place,
      () => `${blocksLeft} blocks in ${lastsUs} µs`,
    );
    const { onMessage } = replica;
    replica.onMessage = (message, sender) => {
      if (message.bytes[frame.at.command] === Command.block) {
        blocksLeft -= 1;
        if (blocksLeft < 0 && faults.active && queue.nowUs < untilUs) return;
      }
      onMessage.call(replica, message, sender);
    };
  }

  private fillFor(places: readonly Place[], lastsUs: number, random: Prng): void {
    const { faults } = this;
    const struck = places.filter(({ volume }) => !volume.isFull);
    if (struck.length === 0 || this.strikes === strikesMax) return;
    this.strikes += 1;
    const names = struck.map(({ name }) => name).join(" ");
    const one = struck.length === 1 ? struck[0]! : null;
    faults.happened("full disks", one, () => `${names} for ${lastsUs} µs`);
    for (const place of struck) {
      this.fill(place, random);
      faults.world.callbacks.after(lastsUs + random.below(second), () => {
        if (!faults.active) return;
        faults.world.note(place, "has room", "");
        place.volume.free();
      });
    }
  }

  private fill({ volume }: Place, random: Prng): void {
    const spareBytes = random.chance(0.5) ? 0 : random.below(spareBytesMax);
    // A member that starts on a full disk again and again uses up its reserve. A single server turns read-only first.
    const hasReserve = this.faults.world.replicaCount === 1 || random.chance(0.4);
    volume.fill(spareBytes, hasReserve ? startReserve : 0, random.chance(0.5));
  }

  heal(): void {
    for (const { volume } of this.faults.world.places) volume.free();
  }

  /**
   * Sometimes fills the disk of a healed member for good, if the others are enough to commit and have the data.
   * @returns The core without that member.
   */
  leaveOneFull(core: number[]): number[] {
    const { faults } = this;
    const { places, seed } = faults.world;
    const random = stream(seed, Stream.fullDisks);
    if (!this.enabled || !random.chance(0.7)) return core;
    if (places.some(({ launch }) => launch.release !== thisRelease)) return core;
    const voters = places.filter(({ index, standby }) => !standby && core.includes(index));
    const able = voters.filter((place) => this.suffice(voters.filter((other) => other !== place)));
    const full =
      able.find(({ syncing }) => syncing) ?? able[random.below(Math.max(1, able.length))];
    if (full === undefined) return core;
    this.fill(full, random);
    faults.world.note(full, "stays full", "");
    hit(staysFull);
    return core.filter((index) => index !== full.index);
  }

  /** Whether they are a replication quorum that needs no state from a full member. It may be unable to execute. */
  private suffice(places: readonly Place[]): boolean {
    const { atlas, replicaCount, committedOps } = this.faults.world;
    if (places.length < quorumsFor(replicaCount).replication) return false;
    if (places.some(({ index }) => !atlas.isLost(index) && atlas.damaged(index) > 0)) return false;
    return places.some((place) => {
      if (place.state !== PlaceState.up || !this.faults.budget.isSound(place)) return false;
      const { checkpointOp, formatOptions } = place.parts!.superblock;
      return checkpointOp + 2 * formatOptions.checkpointInterval >= committedOps;
    });
  }
}
