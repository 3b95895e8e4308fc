/**
 * The report of a failed seed: why and when it failed, how to repeat it, and what led to the failure. For that last part
 * the seed runs again with its log.
 */
import { runConstantsDefault } from "../../src/storage/runs/options.ts";
import { clusterText } from "./cluster-state.ts";
import { checkpointDifference } from "./compare-checkpoints.ts";
import { copyOf, type Sectors } from "./disk-image.ts";
import { processFailure } from "./jobs.ts";
import { LastMoments } from "./last-moments.ts";
import {
  isOrdinary,
  runSeed,
  type SeedFailure,
  type SeedOptions,
  type SeedReport,
} from "./seed-run.ts";
import { type Simulation, SimulationFailure } from "./simulation.ts";
import type { LogEvent } from "./trace.ts";

/** Lines of a stack that are printed. */
const stackLines = 12;

/** The reason and the moment, and the stack if the code under test threw. */
export function failureText(seed: bigint, options: SeedOptions, report: SeedReport): string {
  const { name, message, stack } = report.failure!;
  const text = `${message} (after ${(report.simulatedUs / 1e6).toFixed(3)} simulated seconds)`;
  if ([SimulationFailure.name, processFailure].includes(name)) return text;
  // A job's stack points into the bundle. The same seed in this process names the files.
  const repeats = stack.includes("/job.mjs:") && isOrdinary(seed, options);
  const again = repeats ? runSeed(seed, { ...options, twice: false }) : null;
  const frames = (again?.failure?.stack ?? stack).split("\n").slice(0, stackLines);
  return `${text}\n${frames.join("\n")}`;
}

/** What led to the failure; empty when the seed cannot be run in this process, or is of another kind. */
export function courseText(seed: bigint, options: SeedOptions, failure: SeedFailure): string {
  if (failure.name === processFailure || !isOrdinary(seed, options)) return "";
  const witness = new Witness(failure.message);
  const onLog = (event: LogEvent): void => witness.take(event);
  const again = runSeed(seed, { ...options, twice: false }, onLog, witness);
  const other = again.failure?.message ?? "it passed";
  const differs = `\nThe seed ran again for this, and went otherwise (${other}): something is left to chance.\n`;
  return `\n${witness.text}${other === failure.message ? "" : differs}`;
}

/** Sees a seed fail of which it knows that it will, and why. */
class Witness {
  text = "";
  private readonly moments: LastMoments;
  /** The replica and the op of a checkpoint that is not the others'. */
  private readonly odd: { readonly replica: number; readonly op: string } | null;
  private before: { readonly name: string; readonly sectors: Sectors } | null = null;
  private simulation: Simulation | null = null;

  constructor(reason: string) {
    this.moments = new LastMoments(reason);
    const found = /replica (\d) has checkpoint \w+ at op (\d+), others/.exec(reason);
    this.odd = found === null ? null : { replica: Number(found[1]), op: `op ${found[2]}` };
  }

  onBegin(simulation: Simulation): void {
    this.simulation = simulation;
  }

  take(event: LogEvent): void {
    this.moments.take(event);
    if (this.before !== null || event.event !== "checkpoint") return;
    if (event.detail !== this.odd?.op) return;
    // The first replica goes on, and its blocks are used again, before the other one is there.
    const place = this.simulation!.places.find(({ name }) => name === event.who)!;
    this.before = { name: place.name, sectors: copyOf(place.disk) };
  }

  onEnd(simulation: Simulation): void {
    const parts = [`The cluster at that moment:\n${clusterText(simulation)}`, this.moments.text()];
    const difference = this.difference(simulation);
    if (difference !== null) parts.push(`The checkpoints: ${difference}\n`);
    this.text = parts.join("\n");
  }

  private difference({ places }: Simulation): string | null {
    const { odd, before } = this;
    if (odd === null || before === null) return null;
    const { disk, name, options } = places[odd.replica]!;
    const { barOps } = options.format;
    const constants = { ...runConstantsDefault, barOps, ...options.runs };
    return checkpointDifference([before.sectors, disk], [before.name, name], constants);
  }
}
