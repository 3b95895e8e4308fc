/** Restores the files of a cluster in memory, and runs another on the result. */
import { expect } from "vitest";
import { Cluster } from "../consensus/cluster.ts";
import { newClient } from "../consensus/copies.ts";
import { type Op, wait } from "../consensus/schedules.ts";
import { openSuperblock } from "../wal/harness.ts";
import { restore } from "./restoring.ts";
import { load } from "./saved-files.ts";

export function stopAll(cluster: Cluster): void {
  for (const node of cluster.nodes) node.stop();
}

/** The restored files end with exactly this op, and a cluster serves on them. @returns What the restore printed. */
export async function expectRestored(
  cluster: Cluster,
  sources: readonly string[],
  head: Op,
  args: readonly string[] = [],
): Promise<string> {
  const { stdout, stderr, files } = await restore(sources, 3, args);
  expect(stdout, stderr).toMatch(new RegExp(`with the log up to op ${head.op}\\b`));
  const restored = new Cluster(3, cluster.options);
  stopAll(restored);
  for (const node of restored.nodes) {
    load(node, files[node.index]!);
    expect(openSuperblock(node.io).viewHeaders.slice(0, 4)).toEqual(head.checksum.slice(0, 4));
    node.start();
  }
  // The replies to the old log go out first.
  wait(restored, 2);
  newClient(restored);
  restored.askTimes(8);
  expect(restored.until(() => restored.level([0, 1, 2]))).toBe(true);
  expect(restored.primary!.replica.commitMin).toBeGreaterThan(head.op);
  expect(restored.nodes.map(({ parts }) => parts!.sessions.missingReplies)).toEqual([0, 0, 0]);
  return stdout;
}
