/** Checks that the machine has room for what a server is asked to keep, and warns before it runs out. */
import { statfs } from "node:fs";
import { totalmem } from "node:os";

/** Of the file system: from less than this on, an operator hears of it; some 5 million transfers. Bytes. */
const roomLow = 2 * 1024 ** 3;

/** What a server takes beside its caches, with few transfers. Bytes. */
const memoryBeside = 600 * 1024 ** 2;

/** What this process may take: all of the machine's memory, or what its container allows. Bytes. */
export function memoryBytes(): number {
  const allowed = process.constrainedMemory?.() ?? 0;
  // Where nothing limits it, some versions of Node.js tell zero, others an enormous number.
  return allowed > 0 ? Math.min(allowed, totalmem()) : totalmem();
}

/** Says that caches of so many bytes do not fit, or null. */
export function cachesMisfit(caches: number, memory: number): string | null {
  if (caches + memoryBeside <= memory) return null;
  if (memory <= memoryBeside) {
    return (
      `only ${sizeText(memory)} of memory is available, and a server uses up to ` +
      `${sizeText(memoryBeside)} in addition to its caches: when it needs more, the system ` +
      "kills it without warning; allow its container or service more memory"
    );
  }
  return (
    `the caches may take ${sizeText(caches)} in addition to the ${sizeText(memoryBeside)} that ` +
    `a server needs, but only ${sizeText(memory)} of memory is available: when they fill, the ` +
    "system kills processes. Reduce --cache-grid or --cache-accounts."
  );
}

/** Descriptors of a server that are no connections: the data file, the ring, standard streams, what Node.js has. */
const filesBeside = 40;

/**
 * Says that a process may open too few files for all of its connections, or null.
 * @param limit - Null: none is known.
 */
export function filesMisfit(connections: number, limit: number | null): string | null {
  const needed = connections + filesBeside;
  if (limit === null || needed <= limit) return null;
  return (
    `this process may open ${limit} files, but needs ${needed} to serve all connections; raise ` +
    "the limit with 'ulimit -n', or LimitNOFILE= of its service"
  );
}

/** Warns when the data file's file system is running full, and again whenever half of the rest is gone. */
export class DiskRoom {
  private warnBelow = roomLow;

  constructor(
    private readonly path: string,
    private readonly warn: (text: string) => void,
  ) {}

  /** Asks the system; the answer comes later. */
  check(): void {
    statfs(this.path, (error, room) => {
      // No warning if free space is unknown: a write that finds no space stops the replica anyway.
      if (error === null && room.blocks > 0) this.note(room.bavail * room.bsize);
    });
  }

  note(free: number): void {
    if (free >= roomLow) this.warnBelow = roomLow;
    if (free >= this.warnBelow) return;
    this.warnBelow = free / 2;
    this.warn(
      `${sizeText(free)} are left on the file system of '${this.path}'. This replica stops when it ` +
        "is full: free some space, or move the data file to a larger one.",
    );
  }
}

function sizeText(bytes: number): string {
  const gibibytes = bytes / 1024 ** 3;
  return gibibytes < 0.1 ? `${Math.round(gibibytes * 1024)} MiB` : `${gibibytes.toFixed(1)} GiB`;
}
