/**
 * One round of one build, on new files. It is a process of its own, so that two builds share neither a heap nor compiled
 * code. It takes `RoundOptions` and prints `Figures[]`, both as JSON.
 *
 * - *Warm*: all loads share one start, and each runs before it is measured.
 * - *Cold*: replicas and gateway are restarted for each load, and the library is not. The embedded file is measured right
 *   after its wallets were funded.
 */
import { processUsage, processWrittenBytes } from "../../src/tools/benchmark/process-usage.ts";
import type { Figures, Phase } from "./figures.ts";
import { type Caller, type Load, loads } from "./loads.ts";
import { Site } from "./site.ts";

export interface RoundOptions {
  readonly folder: string;
  readonly names: readonly string[];
  readonly phases: readonly Phase[];
  readonly seconds: number;
}

const { folder, names, phases, seconds }: RoundOptions = JSON.parse(process.argv[2]!);
const site = new Site(folder, ["--cache-grid=512MiB"]);

/** Returns the number of calls. */
async function drive(callers: readonly Caller[]): Promise<number> {
  const untilMs = performance.now() + 1000 * seconds;
  let calls = 0;
  await Promise.all(
    callers.map(async (call) => {
      for (; performance.now() < untilMs; calls += 1) await call();
    }),
  );
  return calls;
}

function usage({ kind }: Load) {
  const replicas = site.replicas.map(({ pid }) => pid!);
  const sum = (pids: number[], of: (pid: number) => number | null | undefined): number =>
    pids.reduce((total, pid) => total + (of(pid) ?? Number.NaN), 0);
  const cpuUs = (pids: number[]): number => 1e6 * sum(pids, (pid) => processUsage(pid)?.cpuS);
  return {
    seconds: performance.now() / 1000,
    requests: site.requests,
    callerUs: cpuUs([kind === "http" ? site.gateway!.pid! : process.pid]),
    replicasUs: cpuUs(replicas),
    writtenBytes: sum(kind === "embedded" ? [process.pid] : replicas, processWrittenBytes),
  };
}

async function measure(name: string, phase: Phase): Promise<Figures> {
  const load = loads[name]!;
  if (phase === "cold" && load.kind !== "embedded") {
    await site.stop();
    await site.start();
  }
  const callers = await load.callers(site);
  if (phase === "warm") await drive(callers);
  const before = usage(load);
  const calls = await drive(callers);
  const after = usage(load);
  const perCall = (field: keyof typeof before): number => (after[field] - before[field]) / calls;
  return {
    load: name,
    phase,
    perSecond: 1 / perCall("seconds"),
    callerUs: perCall("callerUs"),
    replicasUs: load.kind === "embedded" ? null : perCall("replicasUs"),
    callsPerRequest: load.kind === "library" ? 1 / perCall("requests") : null,
    writtenBytes: perCall("writtenBytes"),
  };
}

await site.format();
await site.start();
const figures: Figures[] = [];
const isEmbedded = (name: string): boolean => loads[name]!.kind === "embedded";
const [cold, warm] = [phases.includes("cold") ? names : [], phases.includes("warm") ? names : []];
for (const name of cold.filter(isEmbedded)) figures.push(await measure(name, "cold"));
for (const name of warm) figures.push(await measure(name, "warm"));
// Creating the books after a restart would warm the replicas.
if (warm.length === 0) for (const name of cold) await loads[name]!.callers(site);
for (const name of cold) if (!isEmbedded(name)) figures.push(await measure(name, "cold"));
await site.finish();
console.log(JSON.stringify(figures.sort((a, b) => names.indexOf(a.load) - names.indexOf(b.load))));
