/** Runs one seed of `simulate --backup` or `--resize`, and reports it in the driver's form. */

import { ResizeScenario } from "../resize/scenario.ts";
import type { SeedFailure, SeedOptions, SeedReport } from "../seed-run.ts";
import type { SimulationOptions } from "../simulation.ts";
import { backupCanaries } from "./canaries.ts";
import { Scenario } from "./scenario.ts";
import { World } from "./world.ts";

/** One at a time, because a canary changes classes. */
export async function runBackupSeed(
  seed: bigint,
  options: SeedOptions,
  onLog: SimulationOptions["onLog"] = null,
): Promise<SeedReport> {
  const before = process.cpuUsage();
  const world = new World(seed, options.overrides, onLog);
  const scenario = options.overrides.resize ? new ResizeScenario(world) : new Scenario(world);
  const removeCanary = backupCanaries.find(({ name }) => name === options.canary)?.install();
  const failure = await scenario.run().then(() => null, failureOf);
  removeCanary?.();
  const { user, system } = process.cpuUsage(before);
  const { digest, answered, faults, loop } = world;
  const { reached } = scenario instanceof ResizeScenario ? scenario : world;
  const done = {
    digest,
    simulatedUs: loop.nowUs,
    committedOps: scenario.committedOps,
    answered,
    events: loop.queue.ran,
    faults,
    messageFaults: {},
    replicas: {},
    load: reached,
  };
  const again =
    options.twice && failure === null
      ? await runBackupSeed(seed, { ...options, twice: false })
      : null;
  return {
    result: failure === null ? done : null,
    unfinished: failure === null ? null : done,
    failure,
    secondDigest: again?.result?.digest ?? null,
    simulatedUs: loop.nowUs,
    coverage: reached,
    processorSeconds: (user + system) / 1e6,
  };
}

function failureOf(error: unknown): SeedFailure {
  const { name, message, stack = "" } = error instanceof Error ? error : new Error(String(error));
  return { name, message, stack };
}
