/**
 * The checkers are connected: planted bugs fail seeds. Each search starts at a seed that is known to find its bug, and
 * continues from there if a change has altered what that seed does. `simulate --canaries` tries every canary.
 */
import { expect, onTestFinished, test } from "vitest";
import { divided, sweep } from "../../support/sweeps.ts";
import { canaries } from "./all.ts";
import { finding } from "./finding.ts";

function search(canary: string, replicas: number, first: bigint, seeds: bigint): string {
  for (let seed = first; seed < first + seeds; seed += 1n) {
    const reason = finding(canary, seed, { replicas });
    if (reason !== null) return reason;
  }
  return "not found";
}

const alone = [
  ["ack-before-durable", 1n],
  ["skip-checkpoint-sync", 14n],
  ["skip-kept-replies", 2n],
  ["forget-sessions", 1n],
  ["lose-repeated-reply", 5n],
  ["wall-clock-expiry", 1n],
  ["short-rollback", 11n],
  ["merge-youngest-first", 1n],
  ["late-page", 1n],
  ["filter-misses-id", 3n],
  ["probe-block-before", 3n],
  ["lose-run", 1n],
  ["take-burnt", 1n],
  ["keep-merged", 1n],
  ["rebuild-late", 1n],
] as const;

test.each(divided(5, alone))("%s is found in a single replica", sweep, (canary, first) => {
  expect(search(canary, 1, first, 60n)).not.toBe("not found");
});

const replicated = [
  ["count-old-vote", 2n, "voted to leave view"],
  ["log-by-op", 28n, "has it in its newest log"],
  ["keep-old-joins", 127n, "has it in its newest log"],
  ["head-from-backup", 5n, "may have lost acknowledged ops"],
  ["rebuilt-by-headers", 5n, "regains its vote, but its disk lacks"],
  ["skip-executed-repair", 1n, "has asked for none"],
] as const;

test.each(divided(5, replicated))("%s is found by its checker", sweep, (canary, first, reason) => {
  const { replicasMin } = canaries.find(({ name }) => name === canary)!;
  expect(search(canary, replicasMin, first, 200n)).toContain(reason);
});

test("a canary whose patch is broken is not found", () => {
  const canary = canaries[0]!;
  const { install } = canary;
  onTestFinished(() => {
    canary.install = install;
  });
  canary.install = () => {
    throw new TypeError("the patched method was renamed");
  };
  expect(finding(canary.name, 1n, { replicas: 1 })).toBe(null);
});
