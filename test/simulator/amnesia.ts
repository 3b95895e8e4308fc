/**
 * Faults after which a replica no longer knows what it has acknowledged, and must learn its head from a primary.
 *
 *   lost-head    It dies, and both the prepare and the header of its newest op are damaged.
 *   rebuild-gap  It loses its disk. For a while its replacement gets every prepare but one: the first, the last or any.
 *
 * echoes.ts then offers it old messages.
 *
 * Invariant: each strike draws from a stream of its own, so it is the same whichever faults a shrunk seed leaves out.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import { headerOp } from "../../src/wal/headers.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { ambushDownUs } from "./ambush.ts";
import type { DiskDamage } from "./disk-damage.ts";
import type { Faults } from "./faults.ts";
import { type Place, PlaceState } from "./place.ts";
import { exponential, logarithmicRange, Stream, stream } from "./streams.ts";
import type { FaultOptions } from "./swarm.ts";

const second = 1_000_000;

export function drawAmnesia(
  seed: bigint,
  replicaCount: number,
): Pick<FaultOptions, "lostHeadUs" | "rebuildGapUs" | "echoShare"> {
  const random = stream(seed, Stream.amnesia);
  const every = (probability: number): number =>
    random.chance(probability) ? logarithmicRange(random, 4 * second, 30 * second) : 0;
  const lostHeadUs = every(0.35);
  const rebuildGapUs = every(0.25);
  return {
    // Of two replicas, the other one could not elect the primary that an uncertain head waits for.
    lostHeadUs: replicaCount > 2 ? lostHeadUs : 0,
    rebuildGapUs: replicaCount > 1 ? rebuildGapUs : 0,
    echoShare: lostHeadUs + rebuildGapUs > 0 ? random.range(5, 10) / 10 : 0,
  };
}

interface Gap {
  /** Where the op lies between the replacement's checkpoint (0) and the head that it was given (1). */
  readonly position: number;
  /** From the first prepare that is withheld. */
  readonly lastsUs: number;
}

export class Amnesia {
  /** For the pauses between strikes. */
  readonly random: Prng;
  private streams = 1;
  private readonly gaps = new Map<Place, Gap>();

  constructor(
    private readonly faults: Faults,
    private readonly damage: DiskDamage,
  ) {
    this.random = stream(faults.world.seed, Stream.amnesia, this.streams);
  }

  loseHead(): void {
    const { faults } = this;
    this.strike("lost-head", (place, random, downUs) => {
      faults.happened("kills for a lost head", place, () => `for ${downUs} µs`);
      faults.world.crash(place, random.chance(0.5), downUs);
      faults.moments.part("damage", () => this.damage.hideHead(place));
    });
  }

  rebuildWithGap(): void {
    const { faults } = this;
    this.strike("rebuild-gap", (place, random, downUs) => {
      const position = [0, 1, random.below(100) / 100][random.below(3)]!;
      this.gaps.set(place, { position, lastsUs: logarithmicRange(random, second, 5 * second) });
      faults.happened("rebuilds with a gap", place, () => `down for ${downUs} µs`);
      faults.world.loseDisk(place, downUs);
    });
  }

  private strike(kind: string, act: (place: Place, random: Prng, downUs: number) => void): void {
    const { faults } = this;
    const { seed, places, replicaCount } = faults.world;
    this.streams += 1;
    const random = stream(seed, Stream.amnesia, this.streams);
    const place = places[random.below(replicaCount)]!;
    faults.moments.strike(kind, () => {
      if (place.state !== PlaceState.up || !faults.mayStop(place)) return;
      if (!faults.budget.mayLose(place)) return;
      act(place, random, exponential(random, ambushDownUs));
    });
  }

  /** Drops the withheld prepare as it arrives, so that packets and byte streams lose it alike. */
  onComposed(place: Place, { replica, superblock, journal }: ReplicaParts): void {
    if (!superblock.recovering) this.gaps.delete(place);
    const gap = this.gaps.get(place);
    if (gap === undefined) return;
    const { faults } = this;
    const { queue } = faults.world;
    let untilUs: number | undefined;
    const withholds = (op: number): boolean => {
      const first = journal.checkpointed + 1;
      const last = replica.viewChange["recoverTo"];
      if (last < first || op !== first + Math.round(gap.position * (last - first))) return false;
      untilUs ??= queue.nowUs + gap.lastsUs;
      return faults.active && queue.nowUs < untilUs;
    };
    const { onMessage } = replica;
    replica.onMessage = (message, sender) => {
      const { bytes, words } = message;
      if (bytes[frame.at.command] === Command.prepare && withholds(headerOp(words, 0))) {
        faults.world.note(place, "withheld", `the prepare of op ${headerOp(words, 0)}`);
      } else {
        onMessage.call(replica, message, sender);
      }
    };
  }
}
