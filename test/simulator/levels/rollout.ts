/**
 * The operator of a seed: decides which release each start of a replica runs, and with which flags.
 *
 *   old log    All members run the last release, and `--level-max` holds them at a level from 1 to 7. They are then
 *              restarted without that flag, all at once or one by one, so this release replays that log and raises it.
 *              If there are standbys, only they have the flag, and this release may follow a primary at that level.
 *              Otherwise it stops beside a held voter. The operator then takes it back, and restarts all at once.
 *   trial      Members restart now and then, forwards and back. One of them always holds the cluster at level 8.
 *   rollout    From a drawn op on, the remaining members are upgraded one by one, and the cluster raises its level.
 *              A start may still try the old release or `--level-max`, before, during and after the raise.
 *   healed     Every member runs this release without a limit, unless the seed stays in its trial.
 *
 * A seed may have an old log, a trial, both or neither. If the old release refuses a file, the next start is of this
 * release. All draws come from the rollout's own stream.
 *
 * Replicas of one version share any change to a layout, so only a comparison with a release can find it. Canaries and
 * the checks of bad states apply only to the current code.
 */
import {
  levelFirst,
  levelLatest,
  levelOfBooks,
  levelServed,
} from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { type Place, PlaceState } from "../place.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { oldRelease } from "./frozen.ts";
import { type Launch, type Release, thisRelease } from "./release.ts";

/** `held` is this release, but not allowed to raise the level beyond `levelServed`. */
type Stance = "old" | "held" | "willing";

/** How the last release writes the beginning of a seed's log. */
export interface OldLog {
  /** It is below `levelServed`. */
  readonly level: number;
  /** Members begin to leave that level at this share of the seed's ops or time. From 1 on, they do when faults end. */
  readonly endShare: number;
  /** Ops between the restarts of two members. 0: all restart at once. */
  readonly gapOps: number;
}

export interface RolloutPlan {
  readonly oldLog: OldLog | null;
  /** Share of the members that hold the level down by running the old release. The others use `--level-max`. */
  readonly oldShare: number;
  /** The rollout begins at this share of the seed's ops or time. 0: there is no trial. Infinity: it never begins. */
  readonly beginShare: number;
  /** Mean ops between two restarts of the trial. */
  readonly restartOps: number;
  /** Share of the starts during and after the rollout that try to go back. */
  readonly returnShare: number;
  /** Budget of changed pages: the default, the same tiny one for all, or a new one at each start. */
  readonly budget: "default" | "shared" | "changing";
}

const noTrial = { oldShare: 0, beginShare: 0, restartOps: 0, returnShare: 0 } as const;

/**
 * @param kind - "none": neither an old log nor a trial. "mixed": always a trial with the old release.
 * @param needsBooks - The seed has books or copies, so its old log mostly has a level with those.
 */
export function drawRollout(
  random: Prng,
  kind: "none" | "drawn" | "mixed",
  needsBooks: boolean,
): RolloutPlan {
  const budget = random.chance(0.1) ? "default" : random.chance(0.7) ? "shared" : "changing";
  if (kind === "none") return { ...noTrial, oldLog: null, budget };
  const oldLog = random.chance(0.25) ? drawOldLog(random, needsBooks) : null;
  if (!random.chance(0.45) && kind !== "mixed") return { ...noTrial, oldLog, budget };
  const old = random.chance(0.6) || kind === "mixed";
  return {
    oldLog,
    oldShare: old ? random.range(2, 4) / 4 : 0,
    beginShare: random.chance(0.2) ? Number.POSITIVE_INFINITY : random.range(2, 50) / 100,
    restartOps: logarithmicRange(random, 4, 60),
    returnShare: random.below(3) / 10,
    budget,
  };
}

function drawOldLog(random: Prng, needsBooks: boolean): OldLog {
  const levelMin = needsBooks ? levelOfBooks.number - 1 : levelFirst.number;
  return {
    level: random.range(levelMin, levelServed.number - 1),
    endShare: random.chance(0.15) ? 1 : random.range(2, 50) / 100,
    gapOps: random.chance(0.5) ? 0 : logarithmicRange(random, 1, 20),
  };
}

/** Whether all members run this release without a limit from the start, so that the raise is among the first ops. */
export function isPlainRollout({ oldLog, beginShare }: RolloutPlan): boolean {
  return oldLog === null && beginShare === 0;
}

export interface RolloutOwner {
  readonly places: readonly Place[];
  readonly replicaCount: number;
  readonly nowUs: number;
  readonly committedOps: number;
  crash(place: Place, power: boolean, downUs: number): void;
  note(place: Place, event: string, detail: string): void;
}

/** A planned restart takes this long on average. Microseconds. */
const restartUs = 100_000;

/** Most ledgers have only two or three pages. */
const changedPagesDrawnMax = 8;

export class Rollout {
  /** Of each member's latest start. */
  private readonly stances: Stance[] = [];
  /** What a member's next start must be, or must not be. */
  private readonly wishes = new Map<Place, Stance | "not old">();
  /** The member that never agrees to the raise, or −1. */
  private readonly holdout: number;
  private readonly sharedBudget: number;
  /** This release has formatted a single server with `--level-max`. It ignores what the old release records there. */
  private readonly isHeldByFile: boolean;
  private phase: "trial" | "rollout" | "healed";
  private restartAtOp: number;
  /** The members whose latest start is held at the level of the old log. */
  private readonly behind = new Set<number>();
  /** The members whose next start is held there too. */
  private readonly stayBehind = new Set<number>();
  /** The next member leaves the old log at this op or later. */
  private leaveAtOp = 0;
  private leavesAtOnce: boolean;
  /** The member that was restarted last. The next one waits for it. */
  private restarted: Place | null = null;

  constructor(
    private readonly owner: RolloutOwner,
    private readonly plan: RolloutPlan,
    private readonly random: Prng,
    members: number,
    /** Of the whole seed, so that the rollout begins at the same moment in a shrunk one. */
    private readonly length: { readonly opsMin: number; readonly safetyUs: number },
  ) {
    this.phase = plan.beginShare === 0 ? "rollout" : "trial";
    const first = random.below(members);
    this.holdout = this.staysInTrial ? first : -1;
    for (let index = 0; index < members; index += 1) {
      const holds = this.phase === "trial" && (index === first || random.chance(0.7));
      this.stances.push(holds ? this.holdingStance() : "willing");
      if (plan.oldLog === null) continue;
      this.behind.add(index);
      this.stayBehind.add(index);
    }
    if (plan.oldShare > 0) this.stances[first] = "old";
    this.isHeldByFile = this.formatLevelMax !== undefined && this.formatter(0) === thisRelease;
    this.leavesAtOnce = plan.oldLog?.gapOps === 0;
    this.sharedBudget = this.drawBudget();
    this.restartAtOp = exponential(random, plan.restartOps);
  }

  private get staysInTrial(): boolean {
    return this.plan.beginShare === Number.POSITIVE_INFINITY;
  }

  /** The level that the healed cluster must reach. */
  get finalLevel(): number {
    return (this.staysInTrial ? levelServed : levelLatest).number;
  }

  /** The release that formats, or recovers, a member's file. */
  formatter(member: number): Release {
    return this.behind.has(member) || this.stances[member] === "old" ? oldRelease() : thisRelease;
  }

  /** `format --level-max`. Without it, a single server is raised at its first start. */
  get formatLevelMax(): number | undefined {
    const { oldLog, beginShare } = this.plan;
    if (this.owner.replicaCount > 1) return undefined;
    return oldLog?.level ?? (beginShare > 0 ? levelServed.number : undefined);
  }

  /** Whether the member's latest start is of this release, and is not held back. */
  private isWilling(member: number): boolean {
    return this.stances[member] === "willing" && !this.behind.has(member);
  }

  /** The highest level that the member's latest start allows. */
  levelAllowed(member: number): number {
    if (this.behind.has(member) && this.holdsOldLog(member)) return this.plan.oldLog!.level;
    return (this.isWilling(member) ? levelLatest : levelServed).number;
  }

  /** Whether this member has the flag while the old log is written. */
  holdsOldLog(member: number): boolean {
    const { places, replicaCount } = this.owner;
    return this.plan.oldLog !== null && (places.length === replicaCount || member >= replicaCount);
  }

  /** Decides what the process that is about to start runs. */
  launch(place: Place): Launch {
    const { index } = place;
    const changedPagesMax = this.budget();
    if (this.stayBehind.has(index)) {
      this.behind.add(index);
      return { release: oldRelease(), levelMax: this.levelAllowed(index), changedPagesMax };
    }
    this.behind.delete(index);
    const stance = place.starts === 0 ? this.stances[index]! : this.nextStance(place);
    this.stances[index] = stance;
    if (stance !== "old") {
      return { release: thisRelease, levelMax: this.levelMaxOf(stance), changedPagesMax };
    }
    // To the old release, the file of a single server still names the level of the old log.
    const levelMax = this.plan.oldLog === null ? undefined : levelServed.number;
    return { release: oldRelease(), levelMax, changedPagesMax };
  }

  private nextStance(place: Place): Stance {
    const wish = this.wishes.get(place);
    this.wishes.delete(place);
    let stance = wish === undefined || wish === "not old" ? this.drawStance(place) : wish;
    if (stance === "willing" && this.mustHold(place)) stance = this.holdingStance();
    if (stance === "old" && wish === "not old") stance = this.mustHold(place) ? "held" : "willing";
    return this.phase === "healed" && !this.staysInTrial ? "willing" : stance;
  }

  private drawStance({ index }: Place): Stance {
    const { random } = this;
    if (this.phase === "healed") return this.stances[index]!;
    if (this.phase === "rollout") {
      return random.chance(this.plan.returnShare) ? this.holdingStance() : "willing";
    }
    if (random.chance(0.6)) return this.stances[index]!;
    return random.chance(0.6) ? "willing" : this.holdingStance();
  }

  private holdingStance(): Stance {
    return this.random.chance(this.plan.oldShare) ? "old" : "held";
  }

  private mustHold({ index }: Place): boolean {
    if (index === this.holdout) return true;
    const othersWilling = this.stances.every(
      (each, other) => other === index || each === "willing",
    );
    return this.phase === "trial" && othersWilling;
  }

  /** A start needs a flag unless its file has the same effect. */
  private levelMaxOf(stance: Stance): number | undefined {
    const explicit = this.random.chance(0.3);
    if (stance === "held") return explicit || !this.isHeldByFile ? levelServed.number : undefined;
    return explicit || this.isHeldByFile ? levelLatest.number : undefined;
  }

  private budget(): number | undefined {
    const { budget } = this.plan;
    if (budget === "changing") return this.random.chance(0.3) ? undefined : this.drawBudget();
    return budget === "shared" ? this.sharedBudget : undefined;
  }

  private drawBudget(): number {
    const { random } = this;
    return random.chance(0.5) ? 1 : logarithmicRange(random, 1, changedPagesDrawnMax);
  }

  /** The member's next start tries to go back. */
  wishReturn(place: Place): void {
    const { oldShare, oldLog } = this.plan;
    this.wishes.set(place, oldShare > 0 || oldLog !== null ? "old" : "held");
  }

  /** The old release has refused the member's file. */
  onRefused(place: Place): void {
    this.wishes.set(place, "not old");
  }

  /** This release has stopped, because a voter holds the cluster at the level of the old log. */
  onHeldBack({ index }: Place): void {
    // A late message may have come from a process that has ended.
    if (this.stayBehind.size === 0) return;
    this.stayBehind.add(index);
    this.leavesAtOnce = true;
  }

  /** Call often while faults strike. */
  step(): void {
    const { owner, plan, random, length } = this;
    const { committedOps, nowUs, places } = owner;
    const progress = Math.max(committedOps / length.opsMin, nowUs / length.safetyUs);
    if (progress >= plan.beginShare) this.phase = "rollout";
    if (this.restarted !== null && this.restarted.state !== PlaceState.up) return;
    this.restarted = null;
    const running = places.filter(({ state }) => state !== PlaceState.down);
    if (this.stayBehind.size > 0) {
      if (progress >= plan.oldLog!.endShare) this.leaveOldLog(running);
    } else if (this.phase === "rollout") {
      // A member that went back stays there for a second or so.
      const unwilling = running.filter(({ index }) => !this.isWilling(index));
      if (unwilling.length === 0 || !random.chance(0.2)) return;
      this.restart(unwilling[random.below(unwilling.length)]!, "willing");
    } else if (committedOps >= this.restartAtOp && running.length > 0) {
      this.restartAtOp = committedOps + 1 + exponential(random, plan.restartOps);
      const place = running[random.below(running.length)]!;
      this.restart(place, this.isWilling(place.index) ? this.holdingStance() : "willing");
    }
  }

  /** Voters leave first, and the first primary is the last of them, so that this release also follows it. */
  private leaveOldLog(running: readonly Place[]): void {
    const { committedOps, replicaCount } = this.owner;
    if (committedOps < this.leaveAtOp) return;
    this.leaveAtOp = committedOps + this.plan.oldLog!.gapOps;
    const staying = [...this.stayBehind];
    const next = staying.findLast((member) => member < replicaCount) ?? staying[0]!;
    const leaving = this.leavesAtOnce ? staying : [next];
    for (const member of leaving) this.stayBehind.delete(member);
    for (const place of running) {
      if (leaving.includes(place.index)) this.restart(place, this.stances[place.index]!);
    }
  }

  /** Faults have ended. */
  heal(): void {
    this.phase = "healed";
    this.stayBehind.clear();
    // A held voter would stop this release, even from outside the core.
    for (const place of this.owner.places) {
      const isHeld = this.behind.has(place.index) && place.state !== PlaceState.down;
      if (isHeld) this.owner.crash(place, false, restartUs);
    }
    this.wishes.clear();
  }

  /** Whether the running process of a healed cluster's member still has to be replaced. */
  isOverdue({ index }: Place): boolean {
    return !this.staysInTrial && !this.isWilling(index);
  }

  private restart(place: Place, stance: Stance): void {
    this.wishes.set(place, stance);
    this.restarted = place;
    this.owner.note(place, "restart", "by the operator");
    this.owner.crash(place, false, exponential(this.random, restartUs));
  }
}
