/**
 * The course of a seed: when faults strike, when a core of replicas is healed, and when all is done.
 *
 *   safety    faults of the seed's mix, until the log is long enough or the time is over
 *   liveness  a core of replicas, large enough to decide, is healed; the rest is left as it is,
 *             sick or taken away; the cluster must serve at once (service.ts), and answer everything. Many seeds have a
 *             night first, in which nobody asks for anything. The rest returns if the core must wait for it
 *             (stuck-quorum.ts)
 *   end       the core is at rest and is compared
 *
 * Every request must complete: 120 s without progress, or endless pulses, fail the seed. The core gets 120 s to come to
 * rest, plus a second per block of a state sync.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Fillings } from "./fillings.ts";
import { isPlainRollout } from "./levels/rollout.ts";
import type { Outages } from "./outages.ts";
import { type Place, PlaceState } from "./place.ts";
import { exitUs, type Replicas } from "./replicas.ts";
import { Service } from "./service.ts";
import { afflict, ailments, drawSickness, sicknessText } from "./sickness.ts";
import type { Simulation } from "./simulation.ts";
import { holdLog } from "./state-query.ts";
import { waitsForOthers } from "./stuck-quorum.ts";
import { Kind } from "./trace.ts";
import type { Trials } from "./trials.ts";

/** Progress must be seen in this time once the core is healed. Microseconds. */
const progressUsMax = 120_000_000;

/** From the last answer to a core at rest. Microseconds. */
const restUsMax = 120_000_000;

/**
 * A replica that is fetching blocks gets this much more time for each one that has arrived: the narrowest links carry
 * two a second. The limit ends a fetch that goes in circles. Microseconds.
 */
const blockUs = 1_000_000;
const fetchUsMax = 600_000_000;

/**
 * Commits count as progress, so pulses that never end need a limit of their own. It is this many ops without an answer,
 * and one more for each event that may have left work to a pulse.
 */
const unansweredOpsMax = 10_000;

/** Ops after a night, pulses of the night among them. */
const morningOps = 20;

/** How often phases are reconsidered. Microseconds. */
const watchUs = 100_000;

const Phase = { safety: 0, liveness: 1, rest: 2, done: 3 } as const;

export class Phases {
  /** `World.enough` and `World.nightUntilUs`. */
  enough = false;
  nightUntilUs = 0;
  private phase: number = Phase.safety;
  private core: number[] = [];
  /** How long the log is to become. */
  private opsWanted: number;
  /** When the liveness phase last saw something get done. */
  private progressAtUs = 0;
  private answeredThen = 0;
  private committedThen = 0;
  /** The last op at which a client was answered, or at which nothing was due. */
  private answeredAtOp = 0;
  private allowanceUs = 0;
  private readonly service: Service;
  /** For the replicas outside of the core that stay sick. */
  private readonly cures: (() => void)[] = [];

  constructor(
    private readonly simulation: Simulation,
    private readonly replicas: Replicas,
    /** Power failures or trials are all that happens, one after the other; null: faults as drawn. */
    private readonly script: Outages | Trials | Fillings | null,
    /** Of the faults. */
    private readonly random: Prng,
  ) {
    this.opsWanted = simulation.swarm.opsMin;
    this.service = new Service(simulation);
  }

  get done(): boolean {
    return this.phase === Phase.done;
  }

  begin(): void {
    const { simulation } = this;
    simulation.trace.record(Kind.phase, Phase.safety, 0, 0);
    if (!simulation.hasLargeRows) simulation.load.start();
    for (const place of simulation.places) this.replicas.start(place);
    if (simulation.hasLargeRows) this.awaitRaise();
    else this.startFaults();
  }

  private awaitRaise(): void {
    const { simulation } = this;
    const { owed } = this.replicas.raise;
    if (owed === null) {
      simulation.load.start();
      this.startFaults();
    } else if (simulation.nowUs > progressUsMax) {
      simulation.fail(`no progress in ${progressUsMax / 1e6} s in a new cluster: ${owed}`);
    } else {
      simulation.after(watchUs, () => this.awaitRaise());
    }
  }

  private startFaults(): void {
    const { simulation } = this;
    simulation.faults.start();
    this.script?.start();
    this.watch(simulation.nowUs + simulation.swarm.safetyUs);
  }

  private watch(safetyUntilUs: number): void {
    this.simulation.callbacks.after(watchUs, () => {
      this.reconsider(safetyUntilUs);
      if (!this.done) this.watch(safetyUntilUs);
    });
  }

  private reconsider(safetyUntilUs: number): void {
    const { replicas, script } = this;
    const { nowUs, load, swarm } = this.simulation;
    replicas.noticeRecovered();
    const { committedMax } = replicas;
    const long = committedMax >= this.opsWanted;
    if (this.phase === Phase.safety) {
      if (script?.done === false) return;
      if (nowUs >= safetyUntilUs || committedMax >= swarm.opsMax) this.heal();
      else this.simulation.rollout.step();
      return;
    }
    this.growCore();
    this.service.check(this.core, watchUs);
    if (long && nowUs >= this.nightUntilUs) this.enough = true;
    // If no client is waiting, no progress is due: clients may think for a long time.
    const isServed =
      load.answered !== this.answeredThen || (this.phase === Phase.liveness && load.idle);
    if (isServed) this.answeredAtOp = committedMax;
    if (isServed || committedMax !== this.committedThen) {
      this.progressAtUs = nowUs;
      this.answeredThen = load.answered;
      this.committedThen = committedMax;
    }
    const ops = committedMax - this.answeredAtOp;
    if (ops > unansweredOpsMax + load.answered * swarm.load.eventsMax)
      this.simulation.fail(`the log grows without end: ${ops} ops since the last answer`);
    if (this.phase === Phase.liveness) {
      if (this.enough && load.idle) {
        this.phase = Phase.rest;
        this.progressAtUs = nowUs;
      } else if (nowUs - this.progressAtUs > progressUsMax) {
        const waiting = this.simulation.load.waitingText ?? "";
        const who = waiting === "" ? "" : `: there waits ${waiting}`;
        this.simulation.fail(`no progress in ${progressUsMax / 1e6} s with a healthy core${who}`);
      }
      return;
    }
    const owed = this.core.length === this.simulation.places.length ? replicas.raise.owed : null;
    if (owed === null && this.atRest()) {
      this.finish();
      return;
    }
    const limitUs = restUsMax + this.fetchAllowanceUs();
    if (nowUs - this.progressAtUs > limitUs) {
      const why = owed === null ? "" : `: ${owed}`;
      this.simulation.fail(
        `the core is not at rest ${limitUs / 1e6} s after the last answer${why}`,
      );
    }
  }

  /** Never shrinks, so that a replica still has time to replay when its fetch is over. */
  private fetchAllowanceUs(): number {
    for (const index of this.core) {
      const replica = this.simulation.places[index]!.parts?.replica;
      if (replica === undefined || replica.fetching === null) continue;
      const earnedUs = Math.min(fetchUsMax, replica.counters.blockRepair.received * blockUs);
      this.allowanceUs = Math.max(this.allowanceUs, earnedUs);
    }
    return this.allowanceUs;
  }

  /** Chooses the core, and ends what keeps it from working. */
  private heal(): void {
    const { simulation, random } = this;
    const { places, trace, swarm, load, faults } = simulation;
    const { moments } = faults;
    this.phase = Phase.liveness;
    this.progressAtUs = simulation.nowUs;
    faults.heal();
    this.service.onHealed();
    simulation.rollout.heal();
    this.core = moments.part("choice of the core", () => this.chooseCore());
    // Standbys catch up with them, if they can reach them.
    for (const { standby, index, name } of places) {
      if (!standby) continue;
      if (moments.part(`choice of ${name}`, () => random.chance(0.6))) this.core.push(index);
    }
    trace.record(Kind.phase, Phase.liveness, this.core.length, 0);
    if (trace.logging) trace.log("-", "healed", `core ${this.core.join(" ")}`);
    for (const place of places) {
      moments.part(`fate of ${place.name}`, () => {
        if (this.core.includes(place.index)) this.healPlace(place);
        else this.forsake(place, random.below(this.maySicken ? 7 : 4));
      });
    }
    this.core = faults.fullDisks.leaveOneFull(this.core);
    const { nightUs } = swarm;
    if (nightUs > 0) {
      // Some more is to be done in the morning.
      this.nightUntilUs = simulation.nowUs + nightUs;
      this.opsWanted = Math.max(this.opsWanted, this.replicas.committedMax + morningOps);
    }
    load.onHealed();
  }

  private chooseCore(): number[] {
    const { places, faults, replicaCount } = this.simulation;
    const voters = places.filter((place) => !place.standby);
    const all = voters.map((place) => place.index);
    const sound = all.filter((index) => faults.budget.isSound(places[index]!));
    const { viewChange } = quorumsFor(replicaCount);
    // Repair may need every remaining copy.
    if (sound.length < viewChange || sound.length < all.length) return all;
    while (sound.length > viewChange && this.random.chance(0.6)) {
      sound.splice(this.random.below(sound.length), 1);
    }
    return sound;
  }

  private growCore(): void {
    const { places, network, trace } = this.simulation;
    const missing = places.filter(({ index, standby }) => !standby && !this.core.includes(index));
    if (missing.length === 0 || !waitsForOthers(this.core.map((index) => places[index]!))) return;
    for (const cure of this.cures.splice(0)) cure();
    network.restoreLinks();
    this.service.onHealed();
    for (const place of missing) {
      this.core.push(place.index);
      this.simulation.faults.moments.part(`recall of ${place.name}`, () => this.healPlace(place));
    }
    if (trace.logging) trace.log("-", "healed", `core ${this.core.join(" ")}`);
  }

  private healPlace(place: Place): void {
    const { replicas } = this;
    place.clock.skewUs = this.random.range(-500_000, 500_000);
    place.volume.free();
    if (place.paused) place.resume();
    const restarts = place.disk.failing || this.simulation.rollout.isOverdue(place);
    if (restarts && place.state !== PlaceState.down) {
      replicas.crash(place, false, exitUs);
    } else if (place.state === PlaceState.down) {
      replicas.start(place);
    }
  }

  /** Only seeds without a rollout, because a member that the operator restarts must come back. */
  private get maySicken(): boolean {
    return this.script === null && isPlainRollout(this.simulation.swarm.rollout);
  }

  /** A replica outside of the core: gone, cut off in one way or another, there by chance, or sick. */
  private forsake(place: Place, fate: number): void {
    const { simulation, random } = this;
    const { network } = simulation;
    if (fate > 3) {
      const sickness = drawSickness(random, ailments[random.below(ailments.length)]!);
      simulation.note(place, "stays sick", sicknessText(sickness));
      this.cures.push(afflict(simulation, [place], sickness, random));
      if (place.state === PlaceState.down) this.replicas.start(place);
      return;
    }
    if (fate === 0) {
      if (place.state !== PlaceState.down) place.crash(true);
      return;
    }
    for (let end = 0; end < network.ends; end += 1) {
      if (end === place.index || fate === 3) continue;
      network.cutLink(place.index, end);
      if (fate === 2) continue;
      network.cutLink(end, place.index);
    }
    if (place.state === PlaceState.down) this.replicas.start(place);
  }

  private atRest(): boolean {
    const { committedMax } = this.replicas;
    for (const index of this.core) {
      const place = this.simulation.places[index]!;
      if (place.state !== PlaceState.up) return false;
      const { replica } = place.parts!;
      if (replica.commitMin < committedMax || replica.commitMin !== replica.op) return false;
      // The last op may still wait for room on the disk, or for the checkpoint before its own.
      if (!replica.resting) return false;
    }
    return true;
  }

  /**
   * Time goes on while the core is asked. No replica may execute anything then, one outside of the core included:
   * the model would follow it.
   */
  private finish(): void {
    const { load, places, trace } = this.simulation;
    this.phase = Phase.done;
    for (const place of places) if (place.parts !== null) holdLog(place);
    load.finish(this.core);
    trace.record(Kind.phase, Phase.done, this.replicas.committedMax, load.answered);
  }
}
