/** Every kind of trial passes. CI runs the first, and those that its fixed seeds draw. */
import { expect, test } from "vitest";
import { firstInCi, sweep } from "../support/sweeps.ts";
import { runSeed } from "./seed-run.ts";
import { allTrials, combined } from "./trial-plans.ts";

const named = [...allTrials, combined].map((trial) => [trial.join(": "), trial] as const);

test.each(firstInCi(1, named))("%s", sweep, (_name, trial) => {
  const overrides = { replicas: 3, trials: [trial] };
  const { failure, result } = runSeed(14n, { overrides, canary: undefined, twice: false });
  expect([failure, result?.faults["trials"]]).toEqual([null, 1]);
});
