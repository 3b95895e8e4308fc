import type { ClusterProcesses } from "../support/processes/cluster.ts";
import { assertIntact } from "../support/processes/file-damage.ts";

/** Stops a cluster of three once all have caught up, checks its files and removes them. */
export async function stopIntact(cluster: ClusterProcesses): Promise<void> {
  for (const replica of [0, 1, 2]) await cluster.untilCaughtUp(replica);
  await cluster.stop();
  await assertIntact(cluster.files, cluster.logs);
  cluster.remove();
}
