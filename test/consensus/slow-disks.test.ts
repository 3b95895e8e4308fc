/** A cluster whose disks are fast enough to commit can also elect a primary. */
import { expect, test } from "vitest";
import { FileOperation } from "../support/submitted-file-io.ts";
import type { Cluster, Node } from "./cluster.ts";
import { begin } from "./schedules.ts";

/** Each write takes this long; writes run in parallel. */
function slowDown(cluster: Cluster, { io }: Node, ms: number): void {
  const since = new WeakMap<object, number>();
  const { queue } = io as unknown as { queue: { kind: number }[] };
  Object.defineProperty(io, "moving", {
    get: () =>
      queue.filter((operation) => {
        const now = cluster.time.monotonicMs();
        if (!since.has(operation)) since.set(operation, now);
        return operation.kind !== FileOperation.write || now - since.get(operation)! >= ms;
      }),
  });
}

test.each([500, 700])("an election ends on disks that take %i ms for a write", (ms) => {
  const [cluster, primary] = begin();
  for (const node of cluster.nodes) slowDown(cluster, node, ms);
  const { view } = primary.replica;
  cluster.askTimes(2);
  expect(primary.replica.view).toBe(view);
  primary.restart();
  const led = cluster.until(() => cluster.primary !== null, 300);
  expect(led).toBe(true);
  cluster.askTimes(2);
});
