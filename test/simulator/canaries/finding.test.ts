/**
 * The checkers are connected: planted bugs fail seeds. Each search starts at a seed that is known to find its bug, and
 * continues from there if a change has altered what that seed does. `simulate --canaries` tries every canary.
 */
import { expect, onTestFinished, test } from "vitest";
import { everyNth, firstInCi, sweep } from "../../support/sweeps.ts";
import { createJobs } from "../jobs.ts";
import type { SeedReport } from "../seed-run.ts";
import { canaries } from "./all.ts";
import { find } from "./finding.ts";

async function search(canary: string, replicas: number, firstSeed: bigint, seeds: number) {
  const found = await find(createJobs(1)[0]!, {
    canary,
    overrides: { replicas },
    firstSeed,
    seeds,
  });
  return found?.reason ?? "not found";
}

const alone = [
  ["ack-before-durable", 1n],
  ["skip-checkpoint-sync", 4n],
  ["skip-kept-replies", 2n],
  ["stop-skips-replies", 2n],
  ["forget-sessions", 1n],
  ["lose-repeated-reply", 10n],
  ["wall-clock-expiry", 1n],
  ["short-rollback", 6n],
  ["merge-youngest-first", 2n],
  ["late-page", 2n],
  ["filter-misses-id", 6n],
  ["probe-block-before", 3n],
  ["lose-run", 1n],
  ["take-burnt", 2n],
  ["keep-merged", 2n],
  ["rebuild-late", 1n],
  ["limit-per-chunk", 3n],
  ["pulse-skips-equal", 11n],
  ["queue-skips-equal", 50n],
  ["unsynced-replies", 2n],
  ["expiry-time-no-borrow", 43n],
  ["pack-by-first-sheet", 11n],
  ["lone-user-data-64", 16n],
  ["retry-by-length", 2n],
  ["reversal-starts-afresh", 2n],
  ["backdated-day-short", 2n],
  ["start-forgets-lock", 2n],
  ["write-ends-by-cache", 2n],
  ["pulse-during-copy", 1n],
  ["copied-expiry-keeps-hold", 1n],
  ["feed-ties-by-last-kind", 2n],
  ["copy-before-expiry", 3n],
  ["start-finishes-copy", 3n],
  ["floor-ignores-holds", 2n],
  ["retry-compares-booked", 2n],
  ["part-starts-afresh", 2n],
  ["force-spreads", 2n],
  ["start-forgets-freezes", 15n],
  ["extends-before-raise", 4n],
  ["rollup-ignores-dates", 2n],
  ["list-books-its-beginning", 2n],
  ["list-judged-apart", 2n],
  ["moment-splits-list", 2n],
  ["branch-misses-opened", 2n],
  ["list-shares-room", 70n],
  ["branch-ignores-holds", 4n],
  ["marks-before-raise", 37n],
  ["section-overtakes", 2n],
  ["bundle-ends-by-cache", 2n],
] as const;

test.each(firstInCi(3, everyNth(5, alone)))(
  "%s is found in a single replica",
  sweep,
  async (canary, first) => {
    expect(await search(canary, 1, first, 60)).not.toBe("not found");
  },
);

const replicated = [
  ["count-old-vote", 1n, "voted to leave view"],
  ["log-by-op", 10n, "has it in its newest log"],
  ["head-from-backup", 5n, "may have lost acknowledged ops"],
  ["rebuilt-by-headers", 5n, "regains its vote, but its disk lacks"],
  ["skip-executed-repair", 1n, "has asked for none"],
  ["damaged-stays-clean", 7n, "has just found its prepare damaged"],
  ["sync-keeps-old-headers", 15n, "but that view began with head"],
  ["one-replica", 6n, "before the primary"],
  ["rebuilt-from-old-view", 19n, "ruled out a newer one"],
  ["older-log-nacks", 4n, "it may be committed"],
  ["pipeline-one-short", 1n, "and no primary does"],
  ["stale-level-report", 13n, "is not ready for it"],
  ["raise-before-durable", 4n, "in a file that an earlier release opens"],
  ["head-from-old-message", 21n, "for its head, but has acknowledged"],
  ["rebuilt-without-head", 5n, "regains its vote, but its disk lacks"],
] as const;

test.each(firstInCi(1, everyNth(7, replicated, 5)))(
  "%s is found by its checker",
  sweep,
  async (canary, first, reason) => {
    const { replicasMin } = canaries.find(({ name }) => name === canary)!;
    expect(await search(canary, replicasMin, first, 200)).toContain(reason);
  },
);

const promises = [
  ["bad-slot-is-torn", 1n, "went bad now it nacks the op"],
  ["ack-before-header", 2n, "before its redundant header is durable"],
  ["header-beside-prepare", 1n, "at the same time"],
  ["nack-outranks-copy", 2n, "offers intact"],
  ["sync-skips-vote", 37n, "because it is syncing"],
  ["truncated-is-head", 2n, "went bad now it is certain that its log ends"],
  ["stop-records-nothing", 4n, "after this clean stop"],
  ["sync-acks-ahead", 20n, "while it syncs"],
  ["voteless-not-asked", 16n, "but has not asked"],
  ["rebuilt-in-same-view", 5n, "its lost file had entered"],
  ["old-pong-counts", 5n, "a pong to an earlier start"],
] as const;

test.each(firstInCi(1, everyNth(6, promises, 3)))(
  "%s is found as a bad state",
  sweep,
  async (canary, first, reason) => {
    const { replicasMin } = canaries.find(({ name }) => name === canary)!;
    expect(await search(canary, replicasMin, first, 200)).toContain(reason);
  },
);

test.each(
  firstInCi(1, [
    ["read-index-too-low", 28n],
    ["read-unconfirmed-view", 28n],
    ["read-before-execution", 5n],
  ]),
)("%s is found as a stale read", async (canary, first) => {
  expect(await search(canary, 3, first, 200)).toContain("is a stale read");
});

test.each(
  firstInCi(1, [
    ["deaf-primary-speaks", 1n, "no answer for over 2000 ms"],
    ["never-gives-way", 3n, "with a sick primary"],
    ["gives-way-to-equals", 2n, "the view changes too often with all machines alike"],
    ["fixed-election-timeout", 3n, "with a crashed primary"],
  ] as const),
)("%s is found by a trial", sweep, async (canary, first, reason) => {
  expect(await search(canary, 3, first, 200)).toContain(reason);
});

test("a canary whose patch is broken is not found", async () => {
  const canary = canaries[0]!;
  const { install } = canary;
  onTestFinished(() => {
    canary.install = install;
  });
  canary.install = () => {
    throw new TypeError("the patched method was renamed");
  };
  expect(await search(canary.name, 1, 1n, 1)).toBe("not found");
});

test.each([
  [3n, [3n, 1n, 2n, 4n]],
  [9n, [1n, 2n, 3n, 4n]],
])("the likely seed %d changes only the order of a search", async (likelySeed, order) => {
  const tried: bigint[] = [];
  const run = async (seed: bigint) => {
    tried.push(seed);
    return { failure: null } as SeedReport;
  };
  const options = { canary: "forget-view", overrides: {}, firstSeed: 1n, seeds: 4, likelySeed };
  expect(await find({ run, close() {} }, options)).toBeNull();
  expect(tried).toEqual(order);
});
