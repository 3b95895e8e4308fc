/**
 * One round of one build, on new files (turns.ts). Its last message is `Figures[]`. What its replicas still have to merge
 * or write after a turn falls into the other build's turn, and is not counted.
 */
import { processUsage, processWrittenBytes } from "../../src/tools/benchmark/process-usage.ts";
import type { Figures, Phase } from "./figures.ts";
import { type Caller, type Load, loads } from "./loads.ts";
import { Site } from "./site.ts";
import { nextTurn } from "./turns.ts";
import type { VolumeLimits } from "./volume.ts";

export interface RoundOptions {
  readonly folder: string;
  readonly names: readonly string[];
  /** Those that also get a restart of their own. */
  readonly cold: readonly string[];
  readonly seconds: number;
  /** Of the warm phase. */
  readonly turns: number;
  readonly volumes: VolumeLimits | undefined;
}

const { folder, names, cold, seconds, turns, volumes }: RoundOptions = JSON.parse(process.argv[2]!);
const site = new Site(folder, ["--cache-grid=512MiB"], { volumes });

process.on("disconnect", () => process.exit());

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

async function usage({ kind }: Load) {
  const replicas = site.replicas.programs.map(({ pid }) => pid!);
  const sum = (pids: number[], of: (pid: number) => number | null | undefined): number =>
    pids.reduce((total, pid) => total + (of(pid) ?? Number.NaN), 0);
  const cpuUs = (pids: number[]): number => 1e6 * sum(pids, (pid) => processUsage(pid)?.cpuS);
  return {
    writes: await site.writes(),
    seconds: performance.now() / 1000,
    requests: site.requests,
    callerUs: cpuUs([kind === "http" ? site.gateway!.pid! : process.pid]),
    replicasUs: cpuUs(replicas),
    writtenBytes: sum(kind === "embedded" ? [process.pid] : replicas, processWrittenBytes),
  };
}

async function measure(name: string, phase: Phase, callers: readonly Caller[]): Promise<Figures> {
  const load = loads[name]!;
  type Usage = Awaited<ReturnType<typeof usage>>;
  const spans: { before: Usage; after: Usage }[] = [];
  let calls = 0;
  while (spans.length < (phase === "warm" ? turns : 1)) {
    await nextTurn();
    const before = await usage(load);
    calls += await drive(callers);
    spans.push({ before, after: await usage(load) });
  }
  await nextTurn();
  const perCall = (field: keyof Usage): number =>
    spans.reduce((sum, { before, after }) => sum + after[field] - before[field], 0) / calls;
  return {
    load: name,
    phase,
    perSecond: 1 / perCall("seconds"),
    callerUs: perCall("callerUs"),
    replicasUs: load.kind === "embedded" ? null : perCall("replicasUs"),
    callsPerRequest: load.kind === "library" ? 1 / perCall("requests") : null,
    writtenBytes: perCall("writtenBytes"),
    writesPerSecond: load.kind === "embedded" ? null : perCall("writes") / perCall("seconds"),
  };
}

await site.format();
await site.start();
const figures: Figures[] = [];
// Creating their books after the restart would warm the replicas. They come first, while a start has little to replay.
for (const name of cold) await loads[name]!.callers(site);
if (cold.length > 0) await site.restart();
for (const name of cold) {
  figures.push(await measure(name, "cold", await loads[name]!.callers(site)));
  await site.restart();
}
for (const name of names) {
  const callers = await loads[name]!.callers(site);
  figures.push(await measure(name, "first", callers), await measure(name, "warm", callers));
}
await site.finish();
process.send!(figures.sort((a, b) => names.indexOf(a.load) - names.indexOf(b.load)));
