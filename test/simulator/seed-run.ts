/**
 * Runs one seed to its end and says what came of it, in words that another process understands too
 * (`jobs.ts`): plain data, no functions.
 */
import { runBackupSeed } from "./backup/seed-run.ts";
import { canaries } from "./canaries/all.ts";
import type { Canary } from "./canaries/canary.ts";
import { createLoad } from "./clients/load.ts";
import { largeRowsSituation } from "./levels/large-rows.ts";
import { hasMachines, runMachineSeed } from "./machines/seed-run.ts";
import { lastRun } from "./place.ts";
import { beginCoverage, takeCoverage, watchSeed } from "./reach/watch.ts";
import {
  Simulation,
  SimulationFailure,
  type SimulationOptions,
  type SimulationResult,
} from "./simulation.ts";
import type { SwarmOverrides } from "./swarm.ts";
import type { Counts } from "./trace.ts";

/** The options that all seeds of one command share. */
export interface SeedOptions {
  readonly overrides: SwarmOverrides;
  /** The name of a deliberate mistake. */
  readonly canary: string | undefined;
  /** Run it a second time, for its digest. */
  readonly twice: boolean;
}

export interface SeedFailure {
  readonly name: string;
  readonly message: string;
  readonly stack: string;
}

export interface SeedReport {
  /** Null when the seed failed. */
  readonly result: SimulationResult | null;
  /** What a seed that failed had done by then; null when it passed, or took its process down. */
  readonly unfinished: SimulationResult | null;
  readonly failure: SeedFailure | null;
  /** Digest of the second run, if there was to be one; null when that failed. */
  readonly secondDigest: string | null;
  readonly simulatedUs: number;
  /** How often the seed reached each situation, also if it failed. */
  readonly coverage: Counts;
  /** Of the first run. */
  readonly processorSeconds: number;
}

/** Observes the seed's world during its first run. */
export interface Onlooker {
  onBegin?(simulation: Simulation): void;
  /** It has passed or failed, and stands still. */
  onEnd?(simulation: Simulation): void;
}

/** Whether the seed runs `Simulation`. Seeds of backups, resizes and machines have no onlooker. */
export function isOrdinary(seed: bigint, options: SeedOptions): boolean {
  return !options.overrides.backup && !options.overrides.resize && !hasMachines(seed, options);
}

/** A seed of any kind. */
export async function runAnySeed(...given: Parameters<typeof runSeed>): Promise<SeedReport> {
  const [seed, options, onLog] = given;
  if (isOrdinary(seed, options)) return runSeed(...given);
  return (hasMachines(seed, options) ? runMachineSeed : runBackupSeed)(seed, options, onLog);
}

export function runSeed(
  seed: bigint,
  options: SeedOptions,
  onLog: SimulationOptions["onLog"] = null,
  onlooker: Onlooker = {},
): SeedReport {
  const canary = canaries.find((candidate) => candidate.name === options.canary) ?? null;
  const before = process.cpuUsage();
  const first = simulate(seed, options.overrides, canary, onLog, onlooker);
  const usage = process.cpuUsage(before);
  const again = options.twice && first.result !== null;
  const second = again ? simulate(seed, options.overrides, canary, null, {}) : null;
  return {
    ...first,
    secondDigest: second?.result?.digest ?? null,
    processorSeconds: (usage.user + usage.system) / 1e6,
  };
}

function simulate(
  seed: bigint,
  overrides: SwarmOverrides,
  canary: Canary | null,
  onLog: SimulationOptions["onLog"],
  onlooker: Onlooker,
): Pick<SeedReport, "result" | "unfinished" | "failure" | "simulatedUs" | "coverage"> {
  let simulation: Simulation | null = null;
  beginCoverage();
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = framesMax;
  try {
    const onEnd = (ended: Simulation): void => onlooker.onEnd?.(ended);
    simulation = new Simulation({ seed, overrides, createLoad, canary, onLog, onEnd });
    watchSeed(simulation);
    onlooker.onBegin?.(simulation);
    const result = simulation.run();
    const { simulatedUs } = result;
    return {
      result,
      unfinished: null,
      failure: null,
      simulatedUs,
      coverage: coverageOf(overrides),
    };
  } catch (error) {
    const failure = failureOf(error instanceof Error ? error : new Error(String(error)));
    const unfinished = simulation?.result() ?? null;
    const simulatedUs = simulation?.nowUs ?? 0;
    return { result: null, unfinished, failure, simulatedUs, coverage: coverageOf(overrides) };
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** Omits what `--mixed` rules out, so that a sum counts it as missed only if one of its seeds was not mixed. */
function coverageOf({ mixed }: SwarmOverrides): Counts {
  const coverage = takeCoverage();
  if (mixed === true && coverage[largeRowsSituation] === 0) delete coverage[largeRowsSituation];
  return coverage;
}

/** Frames of a stack that are looked at: from an assertion of the code up to the place whose process ran. */
const framesMax = 60;

/** An error thrown by a replica's own code does not name the replica. */
export function failureOf({ name, message, stack = "" }: Error): SeedFailure {
  const inReplica = name !== SimulationFailure.name && /\bat Place\./.test(stack);
  return { name, message: inReplica ? `${lastRun!.name}: ${message}` : message, stack };
}
