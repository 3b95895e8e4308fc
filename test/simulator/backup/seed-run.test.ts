/** The simulation of backups is repeatable, and its checker finds planted bugs. `.ci/simulate` runs more seeds. */
import { expect, test } from "vitest";
import { firstInCi, sweep } from "../../support/sweeps.ts";
import { find } from "../canaries/finding.ts";
import { createJobs } from "../jobs.ts";
import { runBackupSeed } from "./seed-run.ts";

const overrides = { backup: true, replicas: 1 };

test("a seed restores the right books, and does the same twice", sweep, async () => {
  const report = await runBackupSeed(1n, { overrides, canary: undefined, twice: true });
  expect(report.failure).toBeNull();
  expect(report.coverage["moment rebuilt"]).toBeGreaterThan(0);
  expect(report.secondDigest).toBe(report.result!.digest);
});

test.each(
  firstInCi(1, [
    ["sync-before-last-bytes", "a lost moment"],
    ["claim-while-lagging", "wrong books"],
  ]),
)("%s is found", sweep, async (canary, reason) => {
  const found = await find(createJobs(1)[0]!, { canary, overrides, firstSeed: 2n, seeds: 30 });
  expect(found?.reason).toContain(reason);
});
