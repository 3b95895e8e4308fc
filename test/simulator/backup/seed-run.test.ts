/** The simulation of backups is repeatable, and its checker finds planted bugs. `.ci/simulate` runs more seeds. */
import { expect, test } from "vitest";
import { runRecordedSeed } from "../../support/recorded-seed.ts";
import { firstInCi, sweep } from "../../support/sweeps.ts";
import { runBackupSeed } from "./seed-run.ts";

const overrides = { backup: true, replicas: 1 };

test("a seed restores the right books, and does the same twice", sweep, async () => {
  const report = await runBackupSeed(1n, { overrides, canary: undefined, twice: true });
  expect(report.failure).toBeNull();
  expect(report.coverage["moment rebuilt"]).toBeGreaterThan(0);
  expect(report.secondDigest).toBe(report.result!.digest);
});

test.each(firstInCi(1, ["sync-before-last-bytes", "claim-while-lagging"]))(
  "%s is found",
  sweep,
  async (canary) => {
    await runRecordedSeed(canary);
  },
);
