/** Decides which seeds simulate machines, runs one, and reports it in the driver's form. */
import { World } from "../backup/world.ts";
import { machineCanaries } from "../canaries/machines.ts";
import { failureOf, type SeedOptions, type SeedReport } from "../seed-run.ts";
import type { SimulationOptions } from "../simulation.ts";
import { Stream, stream } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import { Networks } from "./networks.ts";
import { Operator } from "./operator.ts";
import { Site } from "./site.ts";

/** One seed in five does, unless it is asked to be of another kind. */
export function hasMachines(seed: bigint, { overrides, canary }: SeedOptions): boolean {
  const { machines, names, without, cuts: _cuts, checksum: _checksum, ...kind } = overrides;
  if (names === true) return true;
  if (machines !== undefined) return machines;
  if (canary !== undefined) return machineCanaries.some(({ name }) => name === canary);
  if (Object.values(kind).some((given) => given !== undefined && given !== false)) return false;
  if (without?.includes("machines")) return false;
  return stream(seed, Stream.machines).chance(0.2);
}

export async function runMachineSeed(
  seed: bigint,
  options: SeedOptions,
  onLog: SimulationOptions["onLog"] = null,
): Promise<SeedReport> {
  const before = process.cpuUsage();
  const drawn = anyOf(stream(seed, Stream.machines, 1), [2, 3, 3, 3, 3, 3, 3, 3, 4, 5]);
  const { overrides } = options;
  const world = new World(seed, { ...overrides, replicas: overrides.replicas ?? drawn }, onLog);
  const canary = machineCanaries.find(({ name }) => name === options.canary);
  const site = new Site(world, canary);
  const { machines, names } = { ...canary?.overrides, ...overrides };
  // Unless a kind is asked for, a quarter of these seeds are about names.
  const hasNames = names ?? (!machines && stream(seed, Stream.machines, 2).chance(0.25));
  const scenario = hasNames ? new Networks(site) : new Operator(site);
  const failure = await world.loop.run(scenario.run()).then(() => null, failureOf);
  site.end();
  const { user, system } = process.cpuUsage(before);
  const { digest, answered, faults, loop } = world;
  const { counts, history } = site.judge;
  const done = {
    digest,
    simulatedUs: loop.nowUs,
    committedOps: history.head,
    answered,
    events: loop.queue.ran,
    faults,
    messageFaults: {},
    replicas: {},
    load: counts.all,
  };
  const again =
    options.twice && failure === null
      ? await runMachineSeed(seed, { ...options, twice: false })
      : null;
  return {
    result: failure === null ? done : null,
    unfinished: failure === null ? null : done,
    failure,
    secondDigest: again?.result?.digest ?? null,
    simulatedUs: loop.nowUs,
    coverage: counts.reached,
    processorSeconds: (user + system) / 1e6,
  };
}
