/** The format levels of running replicas and of data files, as an operator sees them. */

import { inspectFile } from "../../../src/tools/inspect/inspect.ts";
import type { FileLevels } from "../../../src/tools/inspect/levels.ts";
import { askCluster } from "../../../src/tools/status/cluster-status.ts";
import { until } from "./cluster.ts";
import { watched } from "./server-watch.ts";

/** The level of each replica; null if it does not answer. */
export async function levelsOn(ports: readonly number[]): Promise<(number | null)[]> {
  const addresses = ports.map((port) => ({ host: "127.0.0.1", port }));
  return (await askCluster(addresses, 0n)).map(({ answer }) => answer?.levels.level ?? null);
}

export function untilLevel(ports: readonly number[], level: number): Promise<void> {
  let levels: (number | null)[] = [];
  const reached = async (): Promise<boolean> => {
    levels = await levelsOn(ports);
    return levels.every((one) => one === level);
  };
  return watched(
    until(reached, () => `level ${level}; the replicas have ${levels}`),
    ports,
  );
}

/** Of a file at rest. */
export async function levelsInFile(path: string): Promise<FileLevels> {
  const { json } = await inspectFile("summary", path, () => {});
  return (json as { levels: FileLevels }).levels;
}
