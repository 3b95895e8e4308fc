/** While disks are full, clients are answered in time. CI runs the first seed, and those that its fixed seeds draw. */
import { expect, test } from "vitest";
import { firstInCi, sweep } from "../support/sweeps.ts";
import { runSeed } from "./seed-run.ts";

const seeds = Array.from({ length: 12 }, (_, index) => BigInt(51 + index));

test.each(firstInCi(1, seeds))("seed %d with three replicas", sweep, (seed) => {
  const overrides = { replicas: 3, standbys: 0, fillings: true };
  const { failure, result } = runSeed(seed, { overrides, canary: undefined, twice: false });
  expect([failure, result?.faults["fillings"]]).toEqual([null, 6]);
});
