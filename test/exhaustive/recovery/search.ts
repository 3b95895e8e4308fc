/**
 * Goes through every history of one journal within bounds, on the real code (docs/testing/README.md):
 *
 *   moves of a running process ─▶ power cut ─▶ damage ─▶ power cuts during recovery ─▶ start ─▶ judge.ts, tools.ts
 *        ▲  (member.ts, single.ts)   └────────── disk.ts ──────────┘                     │
 *        └───────────────────────────────────────────────────────────────────────────────┘
 *
 * The power fails after every move. States and disk images that have been seen are skipped.
 *
 * The journal has 32 slots, with up to four ops and two bad sectors. The search leaves out state sync, damage to the
 * superblock, prepares of several sectors, and logs that outgrow the superblock's 11 headers.
 */
import { assert } from "../../../src/core/assert.ts";
import type { Canary } from "../../simulator/canaries/canary.ts";
import { type RecoveryBounds, type Scope, scopeText } from "./bounds.ts";
import { Recoveries } from "./claims.ts";
import { Disk, type Image, type Outcome } from "./disk.ts";
import { type Facts, factsKey } from "./facts.ts";
import { Judge } from "./judge.ts";
import { type Boot, firstBoot, type Machine, type World, worldKey } from "./machine.ts";
import { Member } from "./member.ts";
import { Single } from "./single.ts";
import { snapshots } from "./snapshot.ts";
import { Tools } from "./tools.ts";
import { type Exceptions, Traceless } from "./traceless.ts";

export { fullBounds, sampleBounds } from "./bounds.ts";

export interface RecoveryOptions {
  readonly canary?: Canary | undefined;
  /** Takes every `count`th scope. */
  readonly shard?: { readonly index: number; readonly count: number } | undefined;
}

export interface RecoveryResult {
  /** Starts that were judged: distinct pairs of a disk image and what had really happened. */
  cases: number;
  /** States of a running process. */
  states: number;
  /** Disk images that were recovered, and those that `inspect` and `restore` have read too. */
  images: number;
  toolImages: number;
  /** Those of the latter that a restore or a resize calls complete. */
  completeImages: number;
  /** Images in which an acknowledged op has left no trace. */
  readonly exceptions: Record<"member" | "single", Exceptions>;
  /** The first broken rule, with its history. */
  failure: string | null;
}

export function searchRecovery(
  bounds: RecoveryBounds,
  { canary, shard = { index: 0, count: 1 } }: RecoveryOptions = {},
): RecoveryResult {
  const none = { identical: 0, alike: 0, distinct: 0, warned: 0 };
  const exceptions = { member: { ...none }, single: { ...none } };
  const counts = { cases: 0, states: 0, images: 0, toolImages: 0, completeImages: 0 };
  const result = { ...counts, exceptions, failure: null };
  for (const [index, scope] of bounds.entries()) {
    if (index % shard.count !== shard.index || result.failure !== null) continue;
    if (scope.replicas >= (canary?.replicasMin ?? 1)) new Search(scope, canary, result).run();
  }
  return result;
}

export function newMachine(boot: Boot): Machine {
  const machine = boot.disk.scope.replicas === 1 ? new Single(boot) : new Member(boot);
  machine.acknowledge();
  return machine;
}

/** What follows a power cut: the judgement, or the rest of a history. */
interface Sequel {
  readonly key: string;
  /** @returns Whether a start from this image is worth interrupting. */
  readonly visit: (image: Image, facts: Facts) => boolean;
}

class Search {
  private readonly disk: Disk;
  private readonly recoveries: Recoveries;
  private readonly traceless: Traceless;
  private readonly judge: Judge;
  private readonly tools: Tools | null;
  private readonly states = new Set<string>();
  private readonly seen = new Map<string, Set<Image>>();
  /** How the present state came about. An error leaves it as it is. */
  private readonly story: string[] = [];

  constructor(
    private readonly scope: Scope,
    private readonly canary: Canary | undefined,
    private readonly result: RecoveryResult,
  ) {
    this.disk = new Disk(scope);
    this.recoveries = new Recoveries(this.disk, canary?.recovery ?? {});
    this.traceless = new Traceless(this.disk);
    this.judge = new Judge(this.disk, this.recoveries, this.traceless);
    // The tools open journals of their own, which a canary does not reach.
    this.tools = scope.tools && canary === undefined ? new Tools(this.disk, this.recoveries) : null;
  }

  run(): void {
    const { result, scope } = this;
    const { image, facts, world } = firstBoot(this.disk);
    try {
      this.boot(image, facts, world, -1);
    } catch (error) {
      const steps = this.story.map((step) => `\n  ${step}`).join("");
      result.failure = `${(error as Error).message}\nThe history of ${scopeText(scope)}:${steps}`;
    }
    result.states += this.states.size;
    result.images += this.recoveries.count;
    result.toolImages += this.tools?.count ?? 0;
    result.completeImages += this.tools?.complete ?? 0;
    this.traceless.count(result.exceptions[scope.replicas === 1 ? "single" : "member"]);
  }

  private step(what: string, body: () => void): void {
    this.story.push(what);
    body();
    this.story.pop();
  }

  private boot(image: Image, facts: Facts, world: World, lostWrite: number): void {
    const machine = newMachine({
      disk: this.disk,
      image,
      facts,
      world,
      canary: this.canary,
      lostWrite,
    });
    if (!this.states.has(machine.key)) this.explore(machine, snapshots(machine));
  }

  /** Leaves the machine in any state. */
  private explore(machine: Machine, snapshot: () => () => void): void {
    const { key, facts, world, io } = machine;
    if (this.states.has(key)) return;
    this.states.add(key);
    const report = machine.report();
    if (report !== null && this.judge.report(report, io.image, facts)) return;
    const { root, sectors } = io.image;
    const viewless = this.disk.image(root.like ?? root, sectors);
    this.afterCuts(this.powerCuts(machine, viewless), facts, this.judgement);
    const cuts = world.restarts < this.scope.restarts ? this.powerCuts(machine, io.image) : [];
    const moves = machine.moves();
    const undo = moves.length > 1 ? snapshot() : null;
    for (const [index, [what, make]] of moves.entries()) {
      if (index > 0) undo!();
      if (index === 1) assert(machine.key === key, "the snapshot has the whole state");
      this.step(what, () => {
        make();
        machine.acknowledge();
        this.explore(machine, snapshot);
      });
    }
    if (cuts.length > 0) this.afterCuts(cuts, facts, this.restart(world));
  }

  /** Every combination of what the writes in flight can leave. */
  private powerCuts({ io, facts }: Machine, durable: Image): Outcome[] {
    let cuts: Outcome[] = [[durable, facts.isStopped ? "the process ends" : "the power fails"]];
    for (const { place, sector } of io.inFlight) {
      cuts = cuts.flatMap(([image, before]) =>
        this.disk
          .torn(image, place, sector)
          .map(([torn, how]) => [torn, `${before}; ${how}`] as const),
      );
    }
    return cuts;
  }

  private afterCuts(cuts: readonly Outcome[], facts: Facts, sequel: Sequel): void {
    const levels: Level[] = [];
    for (let { faults } = facts; faults <= this.scope.faults; faults += 1) {
      const struck = { ...facts, faults };
      const key = `${sequel.key} ${factsKey(struck)}`;
      const [damaged, started] = [this.seenAs(`damaged ${key}`), this.seenAs(`started ${key}`)];
      levels.push({ facts: struck, damaged, started });
    }
    for (const [image, how] of cuts) this.step(how, () => this.damage(image, levels, 0, sequel));
  }

  private seenAs(key: string): Set<Image> {
    const seen = this.seen.get(key) ?? new Set();
    this.seen.set(key, seen);
    return seen;
  }

  /** Starts from the image as it is, and after each further fault that the scope allows. */
  private damage(image: Image, levels: readonly Level[], depth: number, sequel: Sequel): void {
    const level = levels[depth]!;
    if (level.damaged.has(image)) return;
    level.damaged.add(image);
    this.start(image, level, sequel);
    if (depth + 1 === levels.length) return;
    for (const place of this.disk.places) {
      for (const [damaged, how] of this.disk.damaged(image, place)) {
        this.step(how, () => this.damage(damaged, levels, depth + 1, sequel));
      }
    }
  }

  /** Starts from the image, and again after any number of power cuts during recovery. */
  private start(image: Image, level: Level, sequel: Sequel): void {
    if (level.started.has(image)) return;
    level.started.add(image);
    if (!sequel.visit(image, level.facts)) return;
    for (const [torn, how] of this.recoveries.claimsOf(image).interrupted) {
      this.story.push(`the power fails during recovery; ${how}`);
      this.start(torn, level, sequel);
      this.story.pop();
    }
  }

  private readonly judgement: Sequel = {
    key: "",
    visit: (image, facts) => {
      this.result.cases += 1;
      if (facts.faults === 0) this.traceless.addCut(image, facts);
      if (this.judge.start(image, facts)) return false;
      this.tools?.check(image, facts);
      return true;
    },
  };

  private restart(before: World): Sequel {
    const world = { ...before, restarts: before.restarts + 1 };
    return {
      key: worldKey(world, this.scope),
      visit: (image, facts) => {
        const claims = this.recoveries.claimsOf(image);
        // The history ends where the replica has gone wrong within the exception.
        if (claims.refuses || this.judge.report(claims, image, facts)) return false;
        const running = { ...facts, isStopped: false };
        this.step("it starts", () => this.boot(image, running, world, -1));
        for (let lost = 0; lost < claims.writes && facts.faults < this.scope.faults; lost += 1) {
          const what = `it starts, and write ${lost + 1} of recovery is lost`;
          this.step(what, () => this.boot(image, running, world, lost));
        }
        return true;
      },
    };
  }
}

/** The images that have been seen with these facts. */
interface Level {
  readonly facts: Facts;
  readonly damaged: Set<Image>;
  readonly started: Set<Image>;
}
