/**
 * kill -9 at random moments under load, on one data file: everything acknowledged is there, nothing
 * twice, and every reply was right. PACIOLI_CRASH_CYCLES and PACIOLI_CRASH_SEED choose a longer or
 * an earlier run.
 */
import { afterAll, expect, test } from "vitest";
import { cleanUp } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { crashRun } from "./crash-harness.ts";

/** Slots of a development data file's journal. */
const journalSlots = 64;

const cycles = Number(process.env["PACIOLI_CRASH_CYCLES"] ?? sized(8, 25));
/** Together more than the journal has slots, several times. */
const requestsPerCycle = sized(55, 17);
const seed = Number(process.env["PACIOLI_CRASH_SEED"] ?? 1);

afterAll(cleanUp);

test(`${cycles} crashes lose nothing and repeat nothing (seed ${seed})`, {
  ...sweep,
  timeout: 900_000 + cycles * 10_000,
}, async () => {
  const options = { seed, cycles, requestsPerCycle, sessions: 6 };
  const summary = await crashRun({ ...options, backends: ["uring", "portable"] });
  console.log(`crash run: ${JSON.stringify({ seed, ...summary })}`);
  expect(summary.kills).toBeGreaterThan(cycles / 2);
  expect(summary.requests).toBeGreaterThanOrEqual(cycles * requestsPerCycle);
  expect(summary.expired).toBeGreaterThan(0);
  // The journal went round several times.
  expect(summary.ops).toBeGreaterThan(4 * journalSlots);
});
