/** Replicas that are cheap to start. Allocating one of the usual size costs more than running it for a minute. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { IoBuffer } from "../../src/io/io.ts";
import type { Node } from "../consensus/cluster.ts";
import { tinyMemory } from "../replica/harness.ts";
import type { Canary, CanaryContext } from "../simulator/canaries/canary.ts";
import { ReusedMemory } from "../support/reused-memory.ts";
import { regionBuffer } from "../wal/memory-file-io.ts";

const leastMemory = {
  memory: { ...tinyMemory, opRowsMax: 16, requestQueueMax: 8, slabSizeLog2: 16 },
  runs: { roundIds: 16, segmentEntries: 64, writeBlocks: 24 },
};

const smallBuffers = new ReusedMemory();

function allocate(sizeBytes: number): IoBuffer {
  return sizeBytes < 2 ** 16 ? smallBuffers.allocate(sizeBytes) : regionBuffer(sizeBytes);
}

/** No replica that was started before may run any more. */
export function reuseMemory(): void {
  smallBuffers.begin();
}

/** From now on, the node starts small and with the canary's bug. */
export function shrink(
  node: Node,
  canary: Canary | undefined,
  onStart: (parts: ReplicaParts) => void,
): void {
  const { release } = node;
  const composeReplica: typeof release.composeReplica = (options) => {
    node.io.allocate = allocate;
    const parts = release.composeReplica({ ...options, ...leastMemory });
    // The canaries of cluster members use no context.
    canary?.install(parts, {} as CanaryContext);
    onStart(parts);
    return parts;
  };
  node.release = { ...release, composeReplica };
}
