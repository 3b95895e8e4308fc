/** Makes the machines of a cluster in memory (cluster.ts) slow, and times what its client sees. */
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import type { Operation } from "../wal/memory-file-io.ts";
import type { Cluster, Node } from "./cluster.ts";

/** From now on each operation, or each that `isSlow` selects, takes this long. Operations run in parallel. */
export function slowDisk(
  cluster: Cluster,
  node: Node,
  ms: number,
  isSlow: (operation: Operation) => boolean = () => true,
): void {
  const { io } = node;
  const since = new WeakMap<object, number>();
  const { queue } = io as unknown as { queue: Operation[] };
  Object.defineProperty(io, "moving", {
    configurable: true,
    get: () =>
      queue.filter((operation) => {
        const now = cluster.time.monotonicMs();
        if (!since.has(operation)) since.set(operation, now);
        // A start reads the superblock within one call.
        return !node.up || !isSlow(operation) || now - since.get(operation)! >= ms;
      }),
  });
}

/** After so many more operations, one never ends. All others end as usual. */
export function hangOne({ io }: Node, spared: number): void {
  const seen: object[] = [];
  const { queue } = io as unknown as { queue: object[] };
  Object.defineProperty(io, "moving", {
    get: () => {
      seen.push(...queue.filter((operation) => seen.length <= spared && !seen.includes(operation)));
      return queue.filter((operation) => operation !== seen[spared]);
    },
  });
}

/** No read of a block ends until the returned function is called. */
export function hangGridReads({ io, format }: Node): () => void {
  const { gridAt } = new DataFileLayout(format);
  const { queue } = io as unknown as { queue: { kind: number; fileAt: number }[] };
  Object.defineProperty(io, "moving", {
    configurable: true,
    get: () => queue.filter(({ kind, fileAt }) => kind !== FileOperation.read || fileAt < gridAt),
  });
  return () => Reflect.deleteProperty(io, "moving");
}

/** From now on the replica gets only one tick in so many. No process computes, unless the test says so. */
export function starve(cluster: Cluster, { replica }: Node, ticks: number): void {
  Object.assign(cluster.time, { computedMs: () => 0 });
  const { tick } = Object.getPrototypeOf(replica);
  let count = 0;
  replica.tick = () => {
    count += 1;
    if (count % ticks === 0) tick.call(replica);
  };
}

/** The client writes for so many seconds. Returns its longest wait, which includes up to 500 ms until it retries. */
export function writeFor(cluster: Cluster, seconds: number): number {
  const endMs = cluster.time.monotonicMs() + 1000 * seconds;
  let longestMs = 0;
  for (let nowMs = cluster.time.monotonicMs(); nowMs < endMs;) {
    cluster.ask();
    longestMs = Math.max(longestMs, cluster.time.monotonicMs() - nowMs);
    // The files in memory are small, so it pauses.
    cluster.until(() => false, 0.05);
    nowMs = cluster.time.monotonicMs();
  }
  return longestMs;
}

export const codesOf = ({ problems }: Node): string[] => problems.map(({ code }) => code);

export const viewsOf = (cluster: Cluster): number[] =>
  cluster.nodes.map(({ replica }) => replica.view);
