/**
 * Seeds that measure pauses and count view changes in simulated time. Their disks and links are fast, their clients
 * are our own, and a trial's fault is the only one.
 *
 *   load ─▶ the fault ─▶ the cure ─▶ an idle rest, after which no replica is shunned ─▶ the next trial
 *
 * A *pause* is the time for which a client has a call open and gets no answer.
 *
 *   fault                             longest pause                  view changes, until the rest is over
 *   a sick primary                    `sickPauseUs`                  1
 *   a sick follower or standby        `sickPauseUs`                  0
 *   all equally slow or starved       that, plus `delaysMax` delays  0, and 1 once the primary has crashed
 *   a handover, or a stopped primary  `plannedPauseUs`               1
 *   several faults combined           `servesWithinUs`, counted only while a quorum is healthy
 *
 * When all disks recover, the primary may give way once more, while its last slow I/O lasts.
 *
 * A stopped primary starts again within its trial. A client that reads from followers may choose it before it has caught
 * up, and by design waits a second before it asks the primary. Only such a read may take `sickPauseUs`.
 *
 * Invariant: each trial draws from a stream of its own, so it is the same whichever trials a shrunk seed leaves out.
 *
 * A primary may keep a disk that takes up to 210 ms. Options that choose the kind of seed, such as `--replicas`, leave
 * trials out.
 */

import { slowDiskMs } from "../../src/consensus/fitness/gauges.ts";
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { restTicks } from "../../src/consensus/timeouts.ts";
import { tickMs } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import { type Place, PlaceState } from "./place.ts";
import { servesWithinUs } from "./service.ts";
import {
  type Ailment,
  afflict,
  ailments,
  drawSickness,
  handOver,
  sicknessText,
} from "./sickness.ts";
import type { Simulation } from "./simulation.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";
import type { Trial } from "./trial-plans.ts";

const second = 1_000_000;
const pollUs = 10_000;

/**
 * The slowest case is a primary that hears nobody. It falls silent after 0.7 s, its followers vote within 0.6 s, and
 * they repeat their votes within 0.3 s. The election takes 0.05 s, and the client asks for the view within 0.15 s. That
 * makes 1.8 s. A slow or hung disk is evident after 1 s, and a client waits 1 s for a read at a follower.
 */
const sickPauseUs = 2 * second;

/**
 * The election takes 0.05 s. A reply that is being built while the view changes is not sent, so its client must ask for
 * the view, which it does within 0.15 s.
 */
const plannedPauseUs = 200_000;

/**
 * Delays in a row before an answer. A starved process has one tick per delay, and needs up to 90 ticks to vote. With slow
 * disks, an election has up to four superblock updates of eight I/Os, and a checkpoint may follow it.
 */
const delaysMax = 100;

/** Trouble is evident after a second, or two if it is mild. */
const sickUs = 5 * second;

/** Followers measure their disks over two seconds of writes. */
const loadUs = 2.5 * second;

const loadOpsMax = 60;

const restUs = 1000 * restTicks * tickMs + 2 * second;

/** With all machines slow, a trial lasts for so many answers before the crash, and as many after it. */
const answersMin = 8;

/** Longer than any run. Microseconds. */
const never = 1e15;

/** Yields once per poll. */
type Steps = Generator<void, void, void>;

export class Trials {
  done = false;
  /** What the cluster is going through, and what is expected of it. */
  private what = "no fault";
  private pauseUsMax = sickPauseUs;
  /** Earlier waiting does not count. */
  private sinceUs = 0;
  private changesMax = Number.POSITIVE_INFINITY;
  /** An I/O that began before the cure stays slow until then, so the primary's disk may be the only slow one. */
  private unequalUntilUs = -1;
  /** The replica that has started again since the trial began. */
  private restarted: number | null = null;
  /** The views that any replica has entered since the trial began. */
  private readonly views = new Set<number>();

  constructor(
    private readonly world: Simulation,
    private readonly trials: readonly Trial[],
  ) {}

  start(): void {
    const steps = this.steps();
    const poll = (): void => {
      this.checkPause();
      this.done = steps.next().done === true;
      if (!this.done) this.world.after(pollUs, poll);
    };
    poll();
  }

  onComposed({ replica: { state } }: ReplicaParts): void {
    this.restarted = state.replica;
    const enterView = state.enterView.bind(state);
    state.enterView = (view) => {
      enterView(view);
      if (this.done) return;
      if (!this.views.has(view) && this.world.nowUs <= this.unequalUntilUs) {
        this.changesMax += 1;
        this.unequalUntilUs = -1;
      }
      this.views.add(view);
      if (this.views.size <= this.changesMax) return;
      const views = [...this.views].join(" and ");
      this.world.fail(`the view changes too often with ${this.what}: to ${views}`);
    };
  }

  private checkPause(): void {
    for (const { durationUs, reader } of this.world.load.pauses ?? []) {
      const limitUs = Math.max(this.pauseUsMax, reader === this.restarted ? sickPauseUs : 0);
      if (Math.min(durationUs, this.world.nowUs - this.sinceUs) <= limitUs) continue;
      this.world.fail(`a client has had no answer for over ${limitUs / 1000} ms with ${this.what}`);
    }
  }

  private *steps(): Steps {
    const { world } = this;
    for (const [index, trial] of this.trials.entries()) {
      if (index > 0) {
        world.phases.nightUntilUs = world.nowUs + restUs;
        yield* this.wait(restUs);
      }
      yield* this.wait(loadUs + (index === 0 ? second : 0), loadOpsMax);
      const random = stream(world.seed, Stream.trials, 1 + index);
      let kept = false;
      world.faults.moments.strike("trial", () => {
        kept = true;
        const detail = trial.join(": ");
        world.faults.happened("trials", null, () => detail);
      });
      if (kept) yield* this.run(trial, random);
    }
    yield* this.wait(second);
  }

  /** @param opsMax - Ends the wait early, because ops cost far more processor time than an outage. */
  private *wait(durationUs: number, opsMax = Number.POSITIVE_INFINITY): Steps {
    const { world } = this;
    const [untilUs, untilOp] = [world.nowUs + durationUs, world.committedOps + opsMax];
    while (world.nowUs < untilUs && world.committedOps < untilOp) yield;
  }

  /** The limit on pauses ends this wait. */
  private *awaitAnswers(): Steps {
    const wanted = this.world.answered + answersMin;
    while (this.world.answered < wanted) yield;
  }

  private expect(what: string, pauseUsMax: number, changesMax: number): void {
    this.what = what;
    this.pauseUsMax = pauseUsMax;
    this.changesMax = changesMax;
    this.restarted = null;
    this.views.clear();
    this.world.note("-", "trial", what);
  }

  private *run(trial: Trial, random: Prng): Steps {
    const { world } = this;
    const primary = world.faults.primary() ?? world.fail(`there is no primary after ${this.what}`);
    const others = world.places.filter((place) => place !== primary);
    switch (trial[0]) {
      case "primary":
        return yield* this.sickOne(primary, true, trial[1], random);
      case "follower":
        return yield* this.sickOne(others[random.below(others.length)]!, false, trial[1], random);
      case "all":
        return yield* this.sickAll(primary, trial[1], random);
      case "planned":
        return yield* this.planned(primary, trial[1] === "stop", random);
      case "combined":
        return yield* this.combined(random);
    }
  }

  private *sickOne(place: Place, leads: boolean, ailment: Ailment, random: Prng): Steps {
    const sickness = drawSickness(random, ailment);
    const role = leads ? "primary" : "follower";
    this.expect(`a sick ${role}, ${place.name}: ${sicknessText(sickness)}`, sickPauseUs, +leads);
    const cure = afflict(this.world, [place], sickness, random);
    yield* this.wait(sickUs);
    // A primary may keep a disk that is faster than this.
    const mild = ailment === "slow disk" && sickness.delayUs <= 1000 * (slowDiskMs + tickMs);
    if (leads && !mild) this.checkReplaced(place);
    cure();
  }

  private *sickAll(primary: Place, ailment: Ailment, random: Prng): Steps {
    const { world } = this;
    const sickness = drawSickness(random, ailment);
    const what = `all machines alike: ${sicknessText(sickness)}`;
    const pauseUsMax = sickPauseUs + delaysMax * sickness.delayUs;
    this.expect(what, pauseUsMax, 0);
    const cure = afflict(world, world.places, sickness, random);
    yield* this.wait(sickUs);
    yield* this.awaitAnswers();
    this.expect(`a crashed primary, and ${what}`, pauseUsMax, 1);
    world.crash(primary, random.chance(0.5), never);
    while (world.faults.primary() === undefined) yield;
    yield* this.awaitAnswers();
    cure();
    if (ailment === "slow disk") this.unequalUntilUs = world.nowUs + sickness.delayUs;
    world.startPlace(primary);
  }

  private *planned(primary: Place, stops: boolean, random: Prng): Steps {
    const { world } = this;
    const { faults, replicaCount } = world;
    const next = (primary.index + random.range(1, replicaCount - 1)) % replicaCount;
    const to = stops || random.chance(0.3) ? -1 : next;
    this.expect(`a ${stops ? "stop" : "handover"} of ${primary.name}`, plannedPauseUs, 1);
    while (world.load.idle) yield;
    if (stops) faults.stops.stopPlainly(primary);
    else if (!handOver(faults, primary, to)) world.fail(`${primary.name} refuses to hand over`);
    yield* this.wait(2 * second);
    const successor = this.checkReplaced(primary);
    if (to !== -1 && successor.index !== to)
      world.fail(`${successor.name} leads instead of r${to}`);
  }

  /**
   * As many replicas as the cluster can spare get a fault that stays. One more then gets a fault that passes, and is
   * needed for a quorum as soon as it has.
   */
  private *combined(random: Prng): Steps {
    const { world } = this;
    const healthy = world.places.filter(({ standby }) => !standby);
    const take = (primaryShare: number): Place => {
      const at = healthy.indexOf(world.faults.primary()!);
      const isPrimary = random.chance(primaryShare) && at !== -1;
      return healthy.splice(isPrimary ? at : random.below(healthy.length), 1)[0]!;
    };
    const spare = world.replicaCount - quorumsFor(world.replicaCount).viewChange;
    const lasting = Array.from({ length: spare }, () => this.harm(take(0), random));
    const what = lasting.map(({ text }) => text).join(" and ");
    const anyChanges = Number.POSITIVE_INFINITY;
    this.expect(what, servesWithinUs, anyChanges);
    yield* this.wait(random.range(1, 20) * second, 300);

    const passing = this.harm(take(0.7), random);
    this.expect(`${what}, and ${passing.text}`, never, anyChanges);
    const shortestUs = random.chance(0.3) ? second / 10 : 15 * second;
    yield* this.wait(logarithmicRange(random, shortestUs, 20 * shortestUs), 100);
    yield* passing.cure();
    this.expect(`${what}, after ${passing.text}`, servesWithinUs, anyChanges);
    this.sinceUs = world.nowUs;
    yield* this.awaitAnswers();
    yield* this.wait(3 * second, 40);
    yield* this.awaitAnswers();
    for (const { cure } of lasting) yield* cure();
  }

  /** The cure is over when the machine is healthy: its last slow I/O has ended. */
  private harm(place: Place, random: Prng): { text: string; cure: () => Steps } {
    const { world } = this;
    const kills = random.chance(0.35);
    // Slow disks differ most in their effects, so they come more often.
    const ailment = random.chance(0.3) ? "slow disk" : ailments[random.below(ailments.length)]!;
    const sickness = drawSickness(random, ailment);
    if (kills) world.crash(place, random.chance(0.5), never);
    const end = kills ? null : afflict(world, [place], sickness, random);
    return {
      text: `${place.name} ${kills ? "down" : `sick (${sicknessText(sickness)})`}`,
      *cure() {
        const curedUs = world.nowUs;
        end?.();
        if (place.state === PlaceState.down) world.startPlace(place);
        while (place.disk.busySinceUs < curedUs) yield;
      },
    };
  }

  private checkReplaced(old: Place): Place {
    const primary = this.world.faults.primary();
    if (primary !== undefined && primary !== old) return primary;
    return this.world.fail(`no other replica has taken over with ${this.what}`);
  }
}
