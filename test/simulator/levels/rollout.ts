/**
 * The operator of a seed: decides which release each start of a replica runs, and with which flags.
 *
 *   trial      Members restart now and then, forwards and back. One of them always holds the level down.
 *   rollout    From a drawn op on, the remaining members are upgraded one by one, and the cluster raises its level.
 *              A start may still try the old release or `--level-max`, before, during and after the raise.
 *              In some seeds, members first allow only a level from 2 to 5. A second round of restarts raises it again.
 *   healed     Every member runs this release without a limit, unless the seed stays in its trial.
 *
 * A seed has at most one old release. A trial holds the cluster at that release's highest level, or at level 1 if there
 * is none. With 0514db22, books and copies thus begin at level 5, before the rollout. If the old release has today's
 * level, the rollout only replaces the members.
 *
 * If the old release refuses a file, the next start is of this release. All draws come from the rollout's own stream.
 */
import { formatLevel, levelFirst, levelLatest } from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { lastRelease, releasedLevel } from "../../releases/modules.ts";
import { type Place, PlaceState } from "../place.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { feb387d } from "./feb387d.ts";
import { frozenRelease } from "./frozen.ts";
import { givesUpLastCopies, type Launch, type Release, thisRelease } from "./release.ts";

const oldReleases = {
  feb387d,
  "0514db22": frozenRelease("0514db22"),
  "6217dd75": frozenRelease("6217dd75"),
  "9fd79128": frozenRelease("9fd79128"),
  [lastRelease]: frozenRelease(lastRelease),
};

/** `held` is this release, but not allowed to raise the level beyond that of the trial. */
type Stance = "old" | "held" | "willing";

export interface RolloutPlan {
  /** Share of the members that hold the level down by running the old release. The others use `--level-max`. */
  readonly oldShare: number;
  /** The release that those members run. Null exactly if `oldShare` is 0. */
  readonly oldRelease: keyof typeof oldReleases | null;
  /** The rollout begins at this share of the seed's ops or time. 0: there is no trial. Infinity: it never begins. */
  readonly beginShare: number;
  /** Mean ops between two restarts of the trial. */
  readonly restartOps: number;
  /** Share of the starts during and after the rollout that try to go back. */
  readonly returnShare: number;
  /** Budget of changed pages: the default, the same tiny one for all, or a new one at each start. */
  readonly budget: "default" | "shared" | "changing";
  /** Ops that the cluster spends at `halfwayLevel` on its way to the latest level. 0: it skips that level. */
  readonly halfwayOps: number;
  readonly halfwayLevel: number;
}

/** All members run this release from the start, so the raise is among the first ops. */
const noTrial = {
  oldShare: 0,
  oldRelease: null,
  beginShare: 0,
  restartOps: 0,
  returnShare: 0,
  halfwayOps: 0,
  halfwayLevel: 2,
} as const;

/** @param trial - "mixed": always one with the old release. */
export function drawRollout(random: Prng, trial: "none" | "drawn" | "mixed"): RolloutPlan {
  const budget = random.chance(0.1) ? "default" : random.chance(0.7) ? "shared" : "changing";
  const tries = random.chance(0.6);
  const old = random.chance(0.6) || trial === "mixed";
  const stays = random.chance(0.2);
  let plan: RolloutPlan = {
    oldShare: old ? random.range(2, 4) / 4 : 0,
    oldRelease: old ? "feb387d" : null,
    beginShare: stays ? Number.POSITIVE_INFINITY : random.range(2, 50) / 100,
    restartOps: logarithmicRange(random, 4, 60),
    returnShare: random.below(3) / 10,
    budget,
    halfwayOps: random.chance(0.4) ? logarithmicRange(random, 1, 60) : 0,
    halfwayLevel: 2,
  };
  // The later releases are beyond every halfway level.
  if (old && random.chance(0.5)) plan = { ...plan, oldRelease: "0514db22", halfwayOps: 0 };
  if (old && random.chance(1 / 3)) plan = { ...plan, oldRelease: lastRelease, halfwayOps: 0 };
  if (plan.oldRelease === "0514db22" && random.chance(0.5))
    plan = { ...plan, oldRelease: "6217dd75" };
  if (plan.oldRelease === "6217dd75" && random.chance(0.5))
    plan = { ...plan, oldRelease: "9fd79128" };
  return trial === "mixed" || (trial === "drawn" && tries) ? plan : { ...noTrial, budget };
}

/** The level at which a trial holds the cluster. */
function trialLevel({ oldRelease }: RolloutPlan): number {
  return oldRelease === null ? levelFirst.number : releasedLevel[oldRelease];
}

/** A seed with books or copies reaches their level early. After a trial below it, it comes from level 3, 4 or 5. */
export function towardsBooks(plan: RolloutPlan): RolloutPlan {
  if (plan.beginShare === 0 || formatLevel(trialLevel(plan))!.keepsBooks) return plan;
  // Most of these seeds keep books at a lower level for a while, so that the raise finds entries and open holds.
  const halfwayLevel = [5, 4, 3, 4][plan.restartOps % 4]!;
  return {
    ...plan,
    beginShare: Math.min(plan.beginShare, 0.1),
    halfwayLevel,
    halfwayOps: (halfwayLevel > 3 ? 40 : 5) + (plan.halfwayOps % 16),
  };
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
  private phase: "trial" | "rollout" | "healed";
  private restartAtOp: number;
  /** Until this op, willing members allow only `halfwayLevel`. */
  private halfwayUntilOp: number;
  /** The members whose latest start has that flag. */
  private readonly halfway = new Set<number>();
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
    }
    if (plan.oldShare > 0) this.stances[first] = "old";
    this.sharedBudget = this.drawBudget();
    this.halfwayUntilOp = plan.halfwayOps === 0 ? 0 : Number.POSITIVE_INFINITY;
    this.restartAtOp = exponential(random, plan.restartOps);
  }

  private get staysInTrial(): boolean {
    return this.plan.beginShare === Number.POSITIVE_INFINITY;
  }

  /** No member ever runs a release that gives up a last copy. */
  get keepsLastCopies(): boolean {
    return !givesUpLastCopies(this.plan.oldRelease);
  }

  /** The level that the healed cluster must reach. */
  get finalLevel(): number {
    return this.staysInTrial ? trialLevel(this.plan) : levelLatest.number;
  }

  private get oldRelease(): Release {
    return oldReleases[this.plan.oldRelease!]();
  }

  /** The release that formats, or recovers, a member's file. */
  formatter(member: number): Release {
    return this.stances[member] === "old" ? this.oldRelease : thisRelease;
  }

  /** `format --level-max`. Without it, this release raises a single server at its first start. */
  get formatLevelMax(): number | undefined {
    const postponed = this.owner.replicaCount === 1 && this.plan.beginShare > 0;
    return postponed ? trialLevel(this.plan) : undefined;
  }

  /** Whether the member's latest start is of this release, and is not held at the level of the trial. */
  isWilling(member: number): boolean {
    return this.stances[member] === "willing";
  }

  /** The highest level that the member's latest start allows. */
  levelAllowed(member: number): number {
    if (!this.isWilling(member)) return trialLevel(this.plan);
    return this.halfway.has(member) ? this.plan.halfwayLevel : levelLatest.number;
  }

  /** Decides what the process that is about to start runs. */
  launch(place: Place): Launch {
    const stance = place.starts === 0 ? this.stances[place.index]! : this.nextStance(place);
    this.stances[place.index] = stance;
    const halfway = stance === "willing" && this.owner.committedOps < this.halfwayUntilOp;
    if (halfway) this.halfway.add(place.index);
    else this.halfway.delete(place.index);
    if (stance === "old") {
      const release = this.oldRelease;
      const hasBudget = formatLevel(release.levelMax)!.writesPagesEarly;
      return {
        release,
        levelMax: undefined,
        changedPagesMax: hasBudget ? this.budget() : undefined,
      };
    }
    const levelMax = halfway ? this.plan.halfwayLevel : this.levelMaxOf(stance);
    return { release: thisRelease, levelMax, changedPagesMax: this.budget() };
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

  /** A cluster needs a flag to stay at its level, and a single server needs one to leave the level of its format. */
  private levelMaxOf(stance: Stance): number | undefined {
    const explicit = this.random.chance(0.3);
    const staysByDefault = this.formatLevelMax !== undefined;
    if (stance === "held") return explicit || !staysByDefault ? trialLevel(this.plan) : undefined;
    return explicit || staysByDefault ? levelLatest.number : undefined;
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
    this.wishes.set(place, this.plan.oldShare > 0 ? "old" : "held");
  }

  /** The old release has refused the member's file. */
  onRefused(place: Place): void {
    this.wishes.set(place, "not old");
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
    if (this.phase === "rollout") {
      // A member that went back stays there for a second or so.
      if (places.every(({ index }) => this.isWilling(index))) {
        this.halfwayUntilOp = Math.min(this.halfwayUntilOp, committedOps + plan.halfwayOps);
      }
      const level = committedOps < this.halfwayUntilOp ? plan.halfwayLevel : levelLatest.number;
      const behind = running.filter(({ index }) => this.isBehind(index, level));
      if (behind.length === 0 || !random.chance(0.2)) return;
      this.restart(behind[random.below(behind.length)]!, "willing");
    } else if (committedOps >= this.restartAtOp && running.length > 0) {
      this.restartAtOp = committedOps + 1 + exponential(random, plan.restartOps);
      const place = running[random.below(running.length)]!;
      this.restart(place, this.isWilling(place.index) ? this.holdingStance() : "willing");
    }
  }

  /** Faults have ended. */
  heal(): void {
    this.phase = "healed";
    this.halfwayUntilOp = 0;
    this.wishes.clear();
  }

  /** Whether the running process of a healed cluster's member still has to be replaced. */
  isOverdue({ index }: Place): boolean {
    return !this.staysInTrial && this.isBehind(index, levelLatest.number);
  }

  /** An old release is replaced even if it allows the level. */
  private isBehind(member: number, level: number): boolean {
    return !this.isWilling(member) || this.levelAllowed(member) < level;
  }

  private restart(place: Place, stance: Stance): void {
    this.wishes.set(place, stance);
    this.restarted = place;
    this.owner.note(place, "restart", "by the operator");
    this.owner.crash(place, false, exponential(this.random, restartUs));
  }
}
