/** Pacioli or TigerBeetle as a contender. Both take the same commands, and run with their default settings. */
import { join } from "node:path";
import { processUsage } from "../../src/tools/benchmark/process-usage.ts";
import { freePorts } from "../../test/support/ports.ts";
import { clientSession, type Generator, host, withClient } from "./generators.ts";
import { Program, temporaryFolder } from "./processes.ts";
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
  const folder = temporaryFolder(directory);
  const ports = await freePorts(count);
  const addresses = `--addresses=${ports.map((port) => `${host}:${port}`).join(",")}`;
  const files = ports.map((_, replica) => join(folder, `replica-${replica}`));
  for (const [replica, file] of files.entries()) {
    const place = ["--cluster=0", `--replica=${replica}`, `--replica-count=${count}`];
    await new Program([...command, "format", ...place, file]).output();
  }

  let servers: Program[] = [];
  let loads = 0;
  const unlessCrashed = <T>(work: Promise<T>): Promise<T> =>
    Promise.race([work, ...servers.map((server) => server.crash())]);
  const cpuS = (): number =>
    servers.reduce((sum, { pid }) => sum + (processUsage(pid!)?.cpuS ?? Number.NaN), 0);
  return {
    cpuS,
    connect: () => clientSession(ports),
    watch: unlessCrashed,
    async start(cacheMiB) {
      const cache = cacheMiB === undefined ? [] : [`--cache-grid=${cacheMiB}MiB`];
      servers = files.map((file) => new Program([...command, "start", addresses, ...cache, file]));
      await Promise.all(servers.map((server) => server.printed("listening on")));
      // A server may listen before it has replayed its journal.
      await unlessCrashed(withClient(ports, (client) => client.lookupAccounts([1n])));
    },
    load(load, withQueries) {
      loads += 1;
      return unlessCrashed(generator(ports, load, loads - 1, withQueries, cpuS));
    },
    async stop() {
      await Promise.all(servers.map((server) => server.stop("SIGTERM")));
    },
  };
}
