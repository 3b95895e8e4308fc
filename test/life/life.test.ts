/** A few lives that take every step. Their steps are given, so that a change of the workload cannot leave one out. */
import { expect, test } from "vitest";
import { firstInCi, nightlyTest, releaseTest } from "../support/sweeps.ts";
import { runLife } from "./run-life.ts";
import { steps } from "./steps/index.ts";

const lives: { seed: number; given: string[]; level?: number }[] = [
  { seed: 2, given: ["raise", "move", "books", "undo"] },
  { seed: 3, given: ["copy", "backup", "restore", "resize"] },
  { seed: 1, given: ["undo", "resubmit", "import"] },
  { seed: 9, given: ["raise", "share", "undo", "resubmit", "import"] },
  { seed: 4, given: ["payroll"] },
  { seed: 6, given: ["books", "backup", "raise", "undo", "import"] },
  { seed: 7, given: ["undo", "resubmit", "import"], level: 8 },
  { seed: 8, given: ["backup", "raise", "undo", "resubmit"] },
];

test("the lives below take every step", () => {
  expect(new Set(lives.flatMap(({ given }) => given))).toEqual(
    new Set(steps.map(({ name }) => name)),
  );
});

test.for(firstInCi(2, lives))(
  "a ledger equals its model after each of $given",
  async ({ seed, given, level }) => {
    expect((await runLife(seed, { steps: given, level })).failure).toBeNull();
  },
);

nightlyTest("a seed repeats its calls and steps", async () => {
  const choices = async (): Promise<string[]> => {
    const { trace, failure } = await runLife(5, { steps: ["restore"] });
    expect(failure).toBeNull();
    return trace.filter((line) => /^(step| {4}\S)/.test(line));
  };
  const first = await choices();
  expect(first.length).toBeGreaterThan(20);
  expect(await choices()).toEqual(first);
});

for (let seed = 1; seed <= 100; seed += 1) {
  releaseTest(`a ledger equals its model in the random life of seed ${seed}`, async () => {
    expect((await runLife(seed)).failure).toBeNull();
  });
}
