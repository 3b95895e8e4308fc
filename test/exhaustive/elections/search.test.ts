/** A sample of the searches of elections. `npm run exhaustive` has the full bounds. */
import { expect, test } from "vitest";
import { promiseCanaries } from "../../simulator/canaries/promises.ts";
import { stormCanaries } from "../storms/canaries.ts";
import { type Bounds, fullBounds, searchOfCanary } from "./bounds.ts";
import { searchElections } from "./search.ts";

const samples: [Bounds, statesMin: number][] = [
  [{ rounds: 2, ops: 1, faults: [] }, 100],
  [{ rounds: 1, ops: 2, faults: [["lost file", "late messages"]] }, 200],
  [{ rounds: 1, ops: "checkpoints", faults: [] }, 15],
  [{ rounds: 1, ops: 1, faults: [["handover"], ["late state"]] }, 200],
];

test.each(samples)("no history within %j breaks a rule", (bounds, statesMin) => {
  const { cases, failure } = searchElections(bounds);
  expect(failure).toBeNull();
  expect(cases).toBeGreaterThan(statesMin);
});

test.each([
  ["nack-outranks-copy", "which one of them offers intact"],
  ["old-pong-counts", "counts a pong to an earlier start"],
  ["sync-skips-vote", "no primary has a quorum"],
  ["sync-acks-ahead", "while it syncs"],
  ["sync-unguarded", "for a state sync, but only 1 others have got as far"],
])("the search finds %s", (name, reason) => {
  const canary = promiseCanaries.find((each) => each.name === name);
  expect(searchElections(fullBounds[searchOfCanary[name]!], canary).failure).toContain(reason);
});

test("the search finds handover-too-far", () => {
  const canary = stormCanaries.find(({ name }) => name === "handover-too-far")!;
  expect(searchElections(fullBounds.handover, canary).failure).toContain(canary.reason);
});
