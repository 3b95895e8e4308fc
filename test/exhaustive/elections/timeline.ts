/**
 * Turns one run into every state in which power cuts can leave it, with each replica stopping at a moment of its own.
 *
 * A *step* is a change to a disk that matters to an election. A *clock* counts, for each replica, the steps that may
 * have caused something; messages carry it along. Any choice of one step per replica is a possible state, if it includes
 * the causes of each chosen step. A fact belongs to the state if its causes do.
 */

import type { Fact } from "../judge.ts";
import { type Disk, replicas } from "./disk.ts";
import type { State } from "./state.ts";

export type Clock = readonly number[];

const covers = (cut: Clock, clock: Clock): boolean => clock.every((steps, at) => steps <= cut[at]!);

export class Timeline {
  /** By replica. */
  readonly clocks: Clock[] = replicas.map(() => replicas.map(() => 0));
  private readonly steps: { disk: Disk | null; clock: Clock }[][];
  private readonly facts: { fact: Fact; clock: Clock }[] = [];

  constructor(private readonly start: State) {
    this.steps = start.disks.map((disk, replica) => [{ disk, clock: this.clocks[replica]! }]);
  }

  /** The replica receives a message that was sent at this clock. */
  hear(replica: number, clock: Clock): void {
    const own = this.clocks[replica]!;
    if (!covers(own, clock)) this.clocks[replica] = own.map((n, at) => Math.max(n, clock[at]!));
  }

  /** @param disk - Null if no state is wanted at this step. */
  step(replica: number, disk: Disk | null): void {
    const clock = this.clocks[replica]!.with(replica, this.steps[replica]!.length);
    this.clocks[replica] = clock;
    this.steps[replica]!.push({ disk, clock });
  }

  note(replica: number, fact: Fact): void {
    this.facts.push({ fact, clock: this.clocks[replica]! });
  }

  /** The last one is the end of the run. */
  *states(): Generator<State> {
    const { start, steps } = this;
    let cuts: Clock[] = [[]];
    for (const own of steps) {
      const wanted = own.flatMap(({ disk }, step) => (disk === null ? [] : [step]));
      cuts = cuts.flatMap((cut) => wanted.map((step) => [...cut, step]));
    }
    for (const cut of cuts) {
      const chosen = cut.map((step, replica) => steps[replica]![step]!);
      if (!chosen.every(({ clock }) => covers(cut, clock))) continue;
      const known = this.facts.filter(({ clock }) => covers(cut, clock));
      yield {
        ...start,
        disks: chosen.map(({ disk }) => disk!),
        facts: [...start.facts, ...known.map(({ fact }) => fact)],
      };
    }
  }
}
