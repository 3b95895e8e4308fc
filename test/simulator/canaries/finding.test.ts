/**
 * The checkers are connected: planted bugs fail seeds. Each test runs the recorded seed of its canary, which must
 * fail with the canary's `objection`. `simulate --canaries` tries every canary.
 */
import { expect, onTestFinished, test } from "vitest";
import { runRecordedSeed } from "../../support/recorded-seed.ts";
import { everyNth, firstInCi, sweep } from "../../support/sweeps.ts";
import { createJobs } from "../jobs.ts";
import type { SeedReport } from "../seed-run.ts";
import { find } from "../seeds/search.ts";
import { drawSwarm } from "../swarm.ts";
import { canaries } from "./all.ts";
import { canaryGoal } from "./finding.ts";

async function isFound(canary: string): Promise<void> {
  await runRecordedSeed(canary);
}

const alone = [
  "ack-before-durable",
  "skip-checkpoint-sync",
  "skip-kept-replies",
  "stop-skips-replies",
  "forget-sessions",
  "lose-repeated-reply",
  "wall-clock-expiry",
  "short-rollback",
  "merge-youngest-first",
  "late-page",
  "filter-misses-id",
  "probe-block-before",
  "lose-run",
  "take-burnt",
  "keep-merged",
  "rebuild-late",
  "limit-per-chunk",
  "pulse-skips-equal",
  "queue-skips-equal",
  "unsynced-replies",
  "expiry-time-no-borrow",
  "pack-by-first-sheet",
  "lone-user-data-64",
  "retry-by-length",
  "reversal-starts-afresh",
  "backdated-day-short",
  "start-forgets-lock",
  "write-ends-by-cache",
  "pulse-during-copy",
  "copied-expiry-keeps-hold",
  "feed-ties-by-last-kind",
  "copy-before-expiry",
  "start-finishes-copy",
  "floor-ignores-holds",
  "retry-compares-booked",
  "part-starts-afresh",
  "force-spreads",
  "start-forgets-freezes",
  "extends-before-raise",
  "rollup-ignores-dates",
  "list-books-its-beginning",
  "list-judged-apart",
  "moment-splits-list",
  "branch-misses-opened",
  "list-shares-room",
  "branch-ignores-holds",
  "marks-before-raise",
  "guard-passes-backwards",
  "guard-misses-holds",
  "section-overtakes",
  "bundle-ends-by-cache",
  "evict-connected",
];

test.each(firstInCi(3, everyNth(5, alone)))("%s is found in a single replica", sweep, isFound);

const replicated = [
  "count-old-vote",
  "log-by-op",
  "head-from-backup",
  "rebuilt-by-headers",
  "skip-executed-repair",
  "damaged-stays-clean",
  "sync-keeps-old-headers",
  "one-replica",
  "rebuilt-from-old-view",
  "older-log-nacks",
  "pipeline-one-short",
  "stale-level-report",
  "raise-before-durable",
  "head-from-old-message",
  "rebuilt-without-head",
];

test.each(firstInCi(1, everyNth(7, replicated, 5)))("%s is found by its checker", sweep, isFound);

const promises = [
  "bad-slot-is-torn",
  "ack-before-header",
  "header-beside-prepare",
  "nack-outranks-copy",
  "sync-skips-vote",
  "truncated-is-head",
  "stop-records-nothing",
  "sync-acks-ahead",
  "voteless-not-asked",
  "rebuilt-in-same-view",
  "old-pong-counts",
];

test.each(firstInCi(1, everyNth(6, promises, 3)))("%s is found as a bad state", sweep, isFound);

test.each(firstInCi(1, ["read-index-too-low", "read-unconfirmed-view", "read-before-execution"]))(
  "%s is found as a stale read",
  isFound,
);

test.each(
  firstInCi(1, [
    "deaf-primary-speaks",
    "never-gives-way",
    "gives-way-to-equals",
    "fixed-election-timeout",
    "stall-never-forgotten",
    "laggard-keeps-view",
    "hung-io-unseen",
  ]),
)("%s is found by a trial", sweep, isFound);

test("a canary whose patch is broken is not found", async () => {
  const canary = canaries[0]!;
  const { install } = canary;
  onTestFinished(() => {
    canary.install = install;
  });
  canary.install = () => {
    throw new TypeError("the patched method was renamed");
  };
  expect(await find(createJobs(1)[0]!, canaryGoal(canary), { seeds: 1 })).toBeNull();
});

test.each([
  ["another checker objects", "lost", { text: "it fails for another reason: lost" }],
  [
    "its seed fails anyway",
    "stale read",
    { text: "it fails without the canary too: stale read", isRealBug: true },
  ],
])("a canary is not found if %s", async (_, message, attempt) => {
  const run = async () => ({ failure: { name: "SimulationFailure", message } }) as SeedReport;
  const goal = canaryGoal({ ...canaries[0]!, objection: /stale read/ });
  expect(await goal.attempt(1n, { run, close() {} })).toEqual({ found: false, ...attempt });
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
  const goal = canaryGoal(canaries[0]!);
  expect(await find({ run, close() {} }, goal, { seeds: 4, likelySeed })).toBeNull();
  expect(tried).toEqual(order);
});

test("a search for a bug in our client runs only the seeds that have that client", async () => {
  const programs: number[] = [];
  const run = async (seed: bigint) => {
    programs.push(drawSwarm(seed, { replicas: 3 }).load.programs);
    return { failure: null } as SeedReport;
  };
  const goal = canaryGoal(canaries.find(({ name }) => name === "timeout-says-none")!);
  await find({ run, close() {} }, goal, { seeds: 50 });
  expect(programs.length).toBeGreaterThan(0);
  expect(programs).not.toContain(0);
});
