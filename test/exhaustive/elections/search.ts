/**
 * Goes through every history of three real replicas within some bounds, breadth first.
 *
 *   state ─ a fault, or none ─▶ a round: two or three replicas run ─ power cuts at any steps ─▶ states
 *
 * Running replicas cannot be copied, but disks can. So every state is one without power, and one round yields all the
 * states that it passes through (timeline.ts). A state whose key is known is skipped (state.ts).
 *
 * Invariants:
 * - The disks of every state are judged, with every election that could follow (../judge.ts).
 * - From every state before the last round, all three replicas run without hindrance, and must serve.
 *
 * The replicas must serve within a minute, unless faults on two disks excuse them. bounds.ts has the bounds.
 *
 * The search does not cover:
 * - A replica that keeps running while the others move on, such as a deposed primary that answers reads.
 * - Other orders of messages within a round, and most late messages.
 * - Other cluster sizes, and the 1.5 s for which a start waits for a peer that is down.
 * - A second lost file, a disk that hangs outside a handover, and checkpoints that lag. Only the search `sync` has
 *   checkpoints, and it cuts the power at fewer moments.
 */
import type { Canary } from "../../simulator/canaries/canary.ts";
import type { Bounds } from "./bounds.ts";
import { type Damage, Disk, layout, replicas } from "./disk.ts";
import { type Plan, Round } from "./round.ts";
import { committedOf, describe, type Fault, keyOf, preparesOf, type State } from "./state.ts";
import { StateJudge } from "./state-judge.ts";

export interface Result {
  /** Different states. */
  cases: number;
  rounds: number;
  failure: string | null;
}

const quorums = [replicas, ...replicas.map((down) => replicas.filter((each) => each !== down))];
const damages: readonly Damage[] = ["prepare", "prepare and header"];

export function searchElections(bounds: Bounds, canary?: Canary): Result {
  const search = new Search(bounds, canary);
  try {
    search.run();
  } catch (error) {
    search.result.failure = [...search.story(), `=> ${(error as Error).message}`].join("\n");
  }
  return search.result;
}

class Search {
  readonly result: Result = { cases: 0, rounds: 0, failure: null };
  /** The history that is being tried. */
  story: () => readonly string[] = () => [];
  private readonly seen = new Set<string>();
  /** The log up to here is the same on all disks, and not counted. */
  private rootOp = 0;

  constructor(
    private readonly bounds: Bounds,
    private readonly canary: Canary | undefined,
  ) {}

  run(): void {
    let states = [this.root()];
    for (let depth = 1; depth <= this.bounds.rounds; depth += 1) {
      // The list grows meanwhile, so that faults combine.
      for (const state of states) states.push(...this.strike(state).filter(this.isNew));
      const next: State[] = [];
      for (const state of states) {
        for (const plan of this.plans(state)) {
          const found = this.play(state, plan, depth).filter(this.isNew);
          if (depth < this.bounds.rounds) next.push(...found);
        }
      }
      states = next;
    }
  }

  /** A cluster that has raised its format level, and has served. */
  private root(): State {
    const disks = replicas.map((replica) => Disk.blank(replica, false));
    const blank = { disks, facts: [], story: [], faults: [], lostView: -1 };
    const root = this.play(blank, { running: replicas, requests: 2 }, 0).at(-1)!;
    this.rootOp = committedOf(root).op;
    return { ...root, story: [] };
  }

  private play(state: State, plan: Plan, depth: number): State[] {
    const everyStep = this.bounds.ops !== "checkpoints" && depth > 0;
    // A stuck replica waits 5 s before it syncs. The longest timeout of an election is under 3 s.
    const quietSeconds = everyStep ? 3 : 7;
    const story = [...state.story, describe(state, this.rootOp), `run ${JSON.stringify(plan)}`];
    this.story = () => story;
    this.result.rounds += 1;
    const { canary } = this;
    const faults = [...state.faults, ...faultsOf(plan)];
    const round = new Round({ ...state, story, faults }, plan, {
      depth,
      everyStep,
      quietSeconds,
      canary,
    });
    round.run();
    return [...round.timeline.states()];
  }

  private readonly isNew = (state: State): boolean => {
    if (this.opsLeft(state) < 0) return false;
    const key = keyOf(state);
    if (this.seen.has(key)) return false;
    this.seen.add(key);
    this.result.cases += 1;
    this.story = () => [...state.story, describe(state, this.rootOp)];
    new StateJudge(state, this.canary).checkState();
    return true;
  };

  private opsLeft(state: State): number {
    const { ops } = this.bounds;
    if (ops === "checkpoints" || this.rootOp === 0) return Number.POSITIVE_INFINITY;
    return ops - [...preparesOf(state.disks).values()].filter(({ op }) => op > this.rootOp).length;
  }

  // ── Choices ──────────────────────────────────────────────────────────────────────────────────

  private allows({ faults }: State, fault: Fault): boolean {
    const all = [...faults, fault];
    if (all[0] !== (this.bounds.firstFault ?? all[0])) return false;
    const fits = (list: readonly Fault[]) => all.every((each) => list.includes(each));
    return !faults.includes(fault) && this.bounds.faults.some(fits);
  }

  /** The states after one more fault. */
  private strike(state: State): State[] {
    const struck: State[] = [];
    const add = (fault: Fault, text: string, change: Partial<State>): void => {
      const [faults, story] = [
        [...state.faults, fault],
        [...state.story, text],
      ];
      struck.push({ ...state, faults, story, ...change });
    };
    for (const [replica, disk] of state.disks.entries()) {
      if (this.allows(state, "lost file")) {
        add("lost file", `r${replica} loses its file`, {
          disks: state.disks.with(replica, Disk.blank(replica, true)),
          facts: [...state.facts, { kind: "lost file", replica }],
          lostView: disk.position.view,
        });
      }
      if (!this.allows(state, "damage")) continue;
      for (const { prepare } of disk.slots) {
        if (prepare === null || prepare.op <= this.rootOp) continue;
        for (const damage of damages) {
          const disks = state.disks.with(replica, disk.damaged(prepare.op, damage));
          add("damage", `r${replica} has damage to the ${damage} of op ${prepare.op}`, { disks });
        }
      }
    }
    return struck;
  }

  private *plans(state: State): Generator<Plan> {
    for (const running of quorums) {
      const plans =
        this.bounds.ops === "checkpoints"
          ? longPlans(running)
          : shortPlans(running, this.opsLeft(state));
      if (this.bounds.firstFault === undefined || state.faults.length > 0) yield* plans;
      if (running === replicas) yield* slowRebuilds(state);
      for (const plan of faultyPlans(plans[0]!, state)) {
        if (this.allows(state, faultsOf(plan)[0]!)) yield plan;
      }
    }
  }
}

function faultsOf({ late, handover, lateState }: Plan): Fault[] {
  if (late === true) return ["late messages"];
  if (handover !== undefined) return ["handover"];
  return lateState === undefined ? [] : ["late state"];
}

/** The plan with one fault each. A superblock hangs only where the other two replicas can serve without it. */
function* faultyPlans(plan: Plan, { faults }: State): Generator<Plan> {
  yield { ...plan, late: true };
  const isHarmed = faults.includes("damage") || faults.includes("lost file");
  const hasSpare = plan.running.length === replicas.length && !isHarmed;
  for (const places of [1, 2]) {
    yield { ...plan, handover: { places, hangs: false } };
    if (hasSpare) yield { ...plan, handover: { places, hangs: true } };
  }
  for (const replica of plan.running) {
    for (const mayLead of [false, true]) yield { ...plan, lateState: { replica, mayLead } };
  }
}

/** A round always takes a request, to show that it serves. States with too many prepares are dropped afterwards. */
function shortPlans(running: readonly number[], opsLeft: number): Plan[] {
  if (opsLeft < 2) return [{ running, requests: 1 }];
  if (running.length === replicas.length) return [{ running, requests: 2 }];
  const together = { running, requests: 2, together: true };
  return [{ running, requests: 2 }, together, { ...together, gaps: replicas.map(() => 0) }];
}

/** A replacement that misses one of its first prepares goes on without a vote. */
function slowRebuilds({ disks }: State): Plan[] {
  if (!disks.some(({ position }) => position.replacing)) return [];
  const gapsAt = (index: number) =>
    disks.map(({ position }) => (position.replacing ? index : null));
  return [0, 1].map((index) => ({ running: replicas, requests: 1, gaps: gapsAt(index) }));
}

function longPlans(running: readonly number[]): Plan[] {
  const { checkpointInterval, slotCount } = layout.options;
  const slow = { running, requests: 2 * checkpointInterval, withoutBlocks: true };
  // Each replica misses another op, so that the others can still commit it.
  const gaps = running.length === replicas.length ? [0, 1, 2] : [0, 0, 0];
  return [
    { running, requests: 1 },
    { running, requests: slotCount + checkpointInterval },
    slow,
    { ...slow, gaps },
  ];
}
