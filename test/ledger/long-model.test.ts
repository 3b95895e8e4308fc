/**
 * The ledger on the storage engine against the reference ledger, with restarts and power cuts in between. Caches have no
 * room, runs are short and their blocks small, so that every path through the engine is taken: which are, is counted.
 *
 * `PACIOLI_MODEL_EVENTS=1000000` makes it a long run, which prints the counts; `PACIOLI_MODEL_SEED` repeats one.
 */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { portableRunKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import { filterWords, type RunKernels } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import type { Counts } from "../simulator/trace.ts";
import { sweep } from "../support/sweeps.ts";
import { Comparison, type Step } from "./comparison.ts";
import { CrashHarness } from "./crash-harness.ts";
import { EngineStore } from "./engine-store.ts";
import { engineCounts, observeEngine } from "./observe-engine.ts";

const wallClock = 1_795_000_000_000_000_000n;
const world = { accounts: 3000, hotAccounts: 100, transfers: 20_000, eventsMax: 60, imports: 0.01 };
/** A third of the filters exclude nothing: filters of so few ids are hardly ever mistaken. */
const kernels: RunKernels = {
  ...portableRunKernels,
  buildFilter: (filters, filterAt, ids, at, stride, count, filterSeed) => {
    portableRunKernels.buildFilter(filters, filterAt, ids, at, stride, count, filterSeed);
    if (ids[at]! % 3 === 0) filters.fill(0xffff_ffff, filterAt, filterAt + filterWords);
  },
};
const runs = { barOps: 1, cutRows: 12, blockEntriesShort: 6, blockEntriesLong: 4, kernels };
const steps = 700;
const events = Number(process.env["PACIOLI_MODEL_EVENTS"] ?? 5000);
const seed = Number(process.env["PACIOLI_MODEL_SEED"] ?? 1);

test(`every path through the engine, seed ${seed}`, sweep, () => {
  const random = new Prng(seed);
  const counts: Counts = { events: 0, "power cuts": 0, "operations executed again": 0 };
  while (counts["events"]! < events) {
    const storeSeed = random.below(2 ** 31);
    const store = new EngineStore(storeSeed, runs, (engine) => observeEngine(engine, counts));
    const harness = new CrashHarness(store, new Prng(storeSeed), 3);
    const script = {
      storeSeed,
      world,
      clock: wallClock,
      steps: Array.from({ length: steps }, step),
      raiseAt: storeSeed % steps,
    };
    const comparison = new Comparison(script, harness);
    comparison.run();
    counts["events"]! += comparison.events;
    counts["power cuts"]! += harness.cuts;
    counts["operations executed again"]! += harness.replayed;
  }
  if (process.env["PACIOLI_MODEL_EVENTS"] !== undefined) console.table(counts);
  for (const name of [...engineCounts, ...Object.keys(counts)]) {
    expect(counts[name], name).toBeGreaterThan(0);
  }

  /** One in a hundred is a restart. */
  function step(): Step {
    const action = random.chance(0.01) ? 0 : random.range(3, 99);
    return { seed: random.below(2 ** 31), action };
  }
});
