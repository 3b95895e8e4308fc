/** Checks that the machine has enough memory, file descriptors and disk space, and warns before they run out. */
import { statfs } from "node:fs";
import { totalmem } from "node:os";
import { cgroupMemoryBytes } from "./cgroup-memory.ts";

/** The server warns when less disk space than this is free: room for about 5 million transfers. Bytes. */
const roomLow = 2 * 1024 ** 3;

/** Memory that a server with few transfers needs in addition to its caches. Bytes. */
const memoryBeside = 600 * 1024 ** 2;

/** Memory available to this process: all of the machine's memory, or the container's limit. Bytes. */
export function memoryBytes(): number {
  const allowed = process.constrainedMemory?.() ?? 0;
  // Without a limit, some versions of Node.js report zero and others a huge number.
  return Math.min(allowed > 0 ? allowed : totalmem(), totalmem(), cgroupMemoryBytes());
}

/** What is left of `memory` when a server has filled caches of this many bytes. May be negative. */
export function spareBytes(caches: number, memory: number): number {
  return memory - memoryBeside - caches;
}

/** Returns a warning if caches of this many bytes do not fit into memory, otherwise null. */
export function cachesMisfit(caches: number, memory: number): string | null {
  if (spareBytes(caches, memory) >= 0) return null;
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
    "system kills processes. Reduce --cache-grid, --cache-accounts, --cache-filters or --changed-accounts."
  );
}

/** Descriptors that a server needs besides connections: the data file, the ring, standard streams, those of Node.js. */
const filesBeside = 40;

/**
 * Returns a warning if the open file limit is too low for all connections, otherwise null.
 * @param limit - Null if no limit is known.
 */
export function filesMisfit(connections: number, limit: number | null): string | null {
  const needed = connections + filesBeside;
  if (limit === null || needed <= limit) return null;
  return (
    `this process may open ${limit} files, but needs ${needed} to serve all connections; raise ` +
    "the limit with 'ulimit -n', or LimitNOFILE= of its service"
  );
}

/** Warns when the data file's file system is nearly full, and again each time the free space halves. */
export class DiskRoom {
  private warnBelow = roomLow;

  constructor(
    private readonly path: string,
    private readonly warn: (text: string) => void,
  ) {}

  /** Checks the free space asynchronously. */
  check(): void {
    statfs(this.path, (error, room) => {
      // No warning if free space is unknown: the attempt to grow the file will show.
      if (error === null && room.blocks > 0) this.note(room.bavail * room.bsize);
    });
  }

  note(free: number): void {
    if (free >= roomLow) this.warnBelow = roomLow;
    if (free >= this.warnBelow) return;
    this.warnBelow = free / 2;
    this.warn(
      `${sizeText(free)} are left on the file system of '${this.path}'. This replica takes no writes when it ` +
        "is full: free some space, or move the data file to a larger one.",
    );
  }
}

function sizeText(bytes: number): string {
  const gibibytes = bytes / 1024 ** 3;
  return gibibytes < 0.1 ? `${Math.round(gibibytes * 1024)} MiB` : `${gibibytes.toFixed(1)} GiB`;
}
