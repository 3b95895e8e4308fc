/**
 * Power failures of all replicas, one after the other, under load and without any other fault: each strikes while
 * prepares are on their way to the disks, most of whose writes are torn. After each the cluster has to
 * serve again, in half of the cases with as few replicas as can begin a view; the others return later.
 *
 *   load ─▶ a prepare is written ─▶ the power fails ─▶ replicas start ─▶ clients are answered ─▶ the rest starts ─┐
 *     ▲                                  ▲                  └─ now and then it fails again at once ─┘             │
 *     └───────────────────────────────────────────────────────────────────────────────────────────────────────────┘
 *
 * That nothing acknowledged is lost, the checkers of the load see.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Atlas } from "./atlas.ts";
import { Zone } from "./atlas.ts";
import type { Callbacks, EventQueue } from "./event-queue.ts";
import { type Place, PlaceState } from "./place.ts";
import { waitsForOthers } from "./stuck-quorum.ts";

export interface OutagesOwner {
  readonly queue: EventQueue;
  readonly callbacks: Callbacks;
  readonly places: readonly Place[];
  readonly replicaCount: number;
  readonly atlas: Atlas;
  /** Requests that were answered so far. */
  readonly answered: number;
  readonly clientCount: number;
  crash(place: Place, power: boolean, downUs: number): void;
  startPlace(place: Place): void;
  onOutage(detail: () => string): void;
  fail(reason: string): never;
}

/** In this time clients are answered again. Microseconds. */
const serviceUsMax = 60_000_000;

const watchUs = 20_000;

/** At most this many prepares are written before the power fails. */
const writesMax = 60;

/** Replicas start within this time. Microseconds. */
const apartUsMax = 300_000;

/** Longer than any run. Microseconds. */
const never = 1e15;

export class Outages {
  /** Power failures so far. */
  count = 0;
  private served = true;
  private struckAtUs = 0;
  private answeredThen = 0;

  constructor(
    private readonly owner: OutagesOwner,
    private readonly random: Prng,
    private readonly wanted: number,
  ) {}

  /** All have happened, and clients are answered again. */
  get done(): boolean {
    return this.count >= this.wanted && this.served;
  }

  start(): void {
    for (const { disk } of this.owner.places) disk.tearsMore = true;
    this.lay();
    this.watch();
  }

  /** The power fails when replicas have started to write this many more prepares, or a little later. */
  private lay(): void {
    const { owner, random } = this;
    let writes = random.range(1, writesMax);
    for (const { disk } of owner.places) {
      disk.onWrite = (fileAt) => {
        if (owner.atlas.areaAt(fileAt).zone !== Zone.prepares) return;
        writes -= 1;
        if (writes > 0) return;
        for (const place of owner.places) place.disk.onWrite = null;
        this.strikeAfter(random.below(disk.timing.writeUs));
      };
    }
  }

  private strikeAfter(delayUs: number): void {
    this.owner.callbacks.after(delayUs, () => this.strike());
  }

  private strike(): void {
    const { owner, random } = this;
    const { places, replicaCount } = owner;
    this.count += 1;
    this.served = false;
    this.struckAtUs = owner.queue.nowUs;
    this.answeredThen = owner.answered;
    const late = new Set<number>();
    const spare = replicaCount - quorumsFor(replicaCount).viewChange;
    if (random.chance(0.5)) while (late.size < spare) late.add(random.below(replicaCount));
    owner.onOutage(() => `number ${this.count}, back later: ${[...late].join(" ") || "nobody"}`);
    for (const place of places) {
      const downUs = late.has(place.index) ? never : random.below(apartUsMax);
      if (place.state !== PlaceState.down) owner.crash(place, true, downUs);
      else this.startAfter(downUs, place);
    }
    if (this.count < this.wanted && random.chance(0.2)) this.strikeAfter(random.below(apartUsMax));
  }

  /** It was still down when the power failed again. */
  private startAfter(downUs: number, place: Place): void {
    const { generation } = place;
    this.owner.callbacks.after(downUs, () => {
      if (place.generation === generation) this.owner.startPlace(place);
    });
  }

  private watch(): void {
    this.owner.callbacks.after(watchUs, () => {
      this.look();
      if (!this.done) this.watch();
    });
  }

  private look(): void {
    const { owner } = this;
    if (this.served) return;
    // Answers of before may have been on their way: one for each client.
    if (owner.answered > this.answeredThen + owner.clientCount) {
      this.served = true;
      for (const place of owner.places) owner.startPlace(place);
      if (this.count < this.wanted) this.lay();
    } else if (waitsForOthers(owner.places)) {
      for (const place of owner.places) owner.startPlace(place);
    }
    if (!this.served && owner.queue.nowUs - this.struckAtUs > serviceUsMax) {
      this.owner.fail(`no service ${serviceUsMax / 1e6} s after power failure ${this.count}`);
    }
  }
}
