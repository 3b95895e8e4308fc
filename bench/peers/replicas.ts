/** Pacioli or TigerBeetle as a contender. Both take the same commands, and run with their default settings. */
import { Launcher } from "../cluster/launcher.ts";
import { clientSession, type Generator, withClient } from "./generators.ts";
import type { Contender, Database } from "./scenarios.ts";

export interface ReplicasOptions {
  readonly name: string;
  readonly isPeer: boolean;
  readonly limitsCache: boolean;
  /** The program, and its arguments before `format` or `start`. */
  readonly command: readonly string[];
  readonly generator: Generator;
}

export function replicasContender(options: ReplicasOptions): Contender {
  const { name, isPeer, limitsCache } = options;
  return {
    name,
    isPeer,
    limitsCache,
    replicasMax: 6,
    create: (...given) => create(options, ...given),
  };
}

async function create(
  { command, generator }: ReplicasOptions,
  directory: string,
  count: number,
): Promise<Database> {
  const launcher = await Launcher.format(command, count, directory);
  const ports = [...launcher.ports];
  let loads = 0;
  const unlessCrashed = <T>(work: Promise<T>): Promise<T> => Promise.race([work, launcher.crashed]);
  const cpuS = (): number => launcher.cpuS;
  return {
    cpuS,
    connect: () => clientSession(ports),
    watch: unlessCrashed,
    async start(cacheMiB) {
      const cache = cacheMiB === undefined ? [] : [`--cache-grid=${cacheMiB}MiB`];
      await unlessCrashed(launcher.startAll(() => ({ words: cache })));
      // A server may listen before it has replayed its journal.
      await unlessCrashed(withClient(ports, (client) => client.lookupAccounts([1n])));
    },
    load(load, withQueries) {
      loads += 1;
      return unlessCrashed(generator(ports, load, loads - 1, withQueries, cpuS));
    },
    stop: () => launcher.stopAll(),
  };
}
