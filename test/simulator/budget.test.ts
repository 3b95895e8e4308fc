/** What the budget allows and refuses, asked of a cluster of three at rest. */
import { expect, test } from "vitest";
import { Zone } from "./atlas.ts";
import { Budget } from "./budget.ts";
import { createLoad } from "./clients/load.ts";
import type { Place } from "./place.ts";
import { Simulation } from "./simulation.ts";
import { sectorOf } from "./slot-copies.ts";

interface Scene {
  readonly simulation: Simulation;
  readonly budget: Budget;
  readonly voters: readonly [Place, Place, Place];
  /** That of the head, which all three hold. */
  readonly slot: number;
}

function scene(): Scene {
  const overrides = {
    replicas: 3,
    standbys: 0,
    calm: true,
    without: ["night", "books", "rollout"],
  };
  const simulation = new Simulation({ seed: 9n, overrides, createLoad, canary: null, onLog: null });
  const voters = simulation.places as [Place, Place, Place];
  const atRest = ({ parts }: Place): boolean =>
    parts?.replica.commitMin === simulation.committedOps &&
    parts.replica.op === simulation.committedOps &&
    !parts.journal.busy;
  simulation.phases.begin();
  while (simulation.committedOps < 3 || !voters.every(atRest)) simulation.queue.runNext();
  const slot = simulation.layout.slotOf(simulation.committedOps);
  return { simulation, budget: new Budget(simulation), voters, slot };
}

test("both copies of a slot may be damaged", () => {
  const { budget, voters, slot } = scene();
  budget.spend(voters[0], Zone.prepares, slot);
  expect(budget.mayDamage(voters[0], Zone.headers, sectorOf(slot))).toBe(true);
  expect(budget.mayDamage(voters[1], Zone.prepares, slot)).toBe(false);
});

test("a disk may be lost while a peer syncs", () => {
  const { budget, voters } = scene();
  voters[1].syncing = true;
  expect(budget.mayLose(voters[0])).toBe(true);
});

test("two of three replicas never lose their heads, not even by a torn write", () => {
  const { simulation, budget, voters, slot } = scene();
  const other = simulation.layout.slotOf(slot + 16);
  const tears = () => budget.mayTear(voters[1], simulation.layout.prepareAt(other));
  budget.spend(voters[0], Zone.prepares, slot);
  budget.spend(voters[0], Zone.headers, sectorOf(slot));
  expect(tears()).toBe(true);
  expect(budget.mayDamage(voters[1], Zone.headers, sectorOf(other))).toBe(true);
  budget.spend(voters[1], Zone.headers, sectorOf(other));
  expect(budget.mayDamage(voters[1], Zone.prepares, other)).toBe(false);
  expect(tears()).toBe(false);
  expect(budget.mayLose(voters[2])).toBe(false);
});

test("a file may be lost beside damage, unless it is the last to have had what was damaged", () => {
  const { simulation, voters, slot } = scene();
  const { budget } = simulation.faults;
  const mayLose = () => voters.map((voter) => budget.mayLose(voter));
  budget.spend(voters[0], Zone.prepares, slot);
  // What a replica overwrites itself is no reason to spare another.
  voters[1].syncing = true;
  simulation.faults["damage"].ruin(voters[1], simulation.layout.prepareAt(slot), 256, "zeroed");
  expect(mayLose()).toEqual([true, true, true]);
  budget.spend(voters[1], Zone.prepares, slot);
  expect(mayLose()).toEqual([true, true, false]);
});

test("the header of a misplaced prepare stays intact", () => {
  const { simulation, budget, voters, slot } = scene();
  expect(budget.mayMisplace(voters[0], Zone.prepares, slot)).toBe(true);
  budget.spend(voters[0], Zone.prepares, slot);
  simulation.atlas.misplace(0, Zone.prepares, slot);
  expect(budget.mayDamage(voters[0], Zone.headers, sectorOf(slot))).toBe(false);
  expect(budget.mayMisplace(voters[0], Zone.headers, sectorOf(slot))).toBe(false);
  expect(budget.mayTear(voters[0], simulation.layout.headerSectorAt(slot))).toBe(false);
});

test("beside a lost disk, a second may lose what the third has", () => {
  const { simulation, budget, voters, slot } = scene();
  simulation.loseDisk(voters[2], 1);
  expect(budget.mayDamage(voters[0], Zone.prepares, slot)).toBe(true);
  expect(budget.mayMisplace(voters[0], Zone.prepares, slot)).toBe(false);
  // As if the third replica lagged.
  simulation.faults["damage"].ruin(voters[1], simulation.layout.prepareAt(slot), 256, "zeroed");
  expect(budget.mayDamage(voters[0], Zone.prepares, slot)).toBe(false);
});
