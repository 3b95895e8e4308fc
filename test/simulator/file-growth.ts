/**
 * Simulates the growth of a data file, in place of server/grid-growth.ts. The disk is either full or without limit.
 *
 * Invariant: only `extend` and `roomBytes` show a full disk. So no replica lacks headroom, and none turns read-only.
 */
import { Errno } from "../../src/io/io.ts";
import type { FileGrowth } from "../../src/server/grid-growth.ts";
import type { Callbacks } from "./event-queue.ts";

/** Growing the file takes so long. Microseconds. */
const extendUs = 200;

interface Machine {
  readonly generation: number;
  readonly diskFull: boolean;
  fileBytes: number;
}

/** For the process that runs on the machine now. */
export function fileGrowth(machine: Machine, gridAt: number, callbacks: Callbacks): FileGrowth {
  const { generation } = machine;
  return {
    opened: () => true,
    roomBytes: () => (machine.diskFull ? 0 : Number.POSITIVE_INFINITY),
    spareBytes: () => Number.POSITIVE_INFINITY,
    extend: (gridBytes, onDone) => {
      callbacks.after(extendUs, () => {
        if (generation !== machine.generation) return;
        if (!machine.diskFull) machine.fileBytes = gridAt + gridBytes;
        onDone(machine.diskFull ? Errno.noSpace : 0);
      });
    },
    probe: () => {
      throw new Error("a replica with unlimited headroom probes its disk");
    },
  };
}
