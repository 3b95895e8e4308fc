/**
 * What a file system says about its free space, and how far that can be trusted. A file that exceeds the free space may
 * still fit: the file system may compress it, share its blocks or report made-up numbers.
 */
import { readFileSync, statfsSync } from "node:fs";

/** From <linux/magic.h>: ext2 to ext4, and tmpfs. Other systems report small numbers. */
const exactFileSystems = new Set([0xef53, 0x0102_1994]);

export interface FreeSpace {
  /** As `df` shows it. */
  readonly availableBytes: number;
  /** Includes the reserved blocks, unless this process certainly may not use them. */
  readonly bytesMax: number;
  /** Every byte that is written or copied takes a byte of this space. */
  readonly isExact: boolean;
}

/** Null if the file system does not say. */
export function freeSpaceOf(path: string): FreeSpace | null {
  try {
    const { type, blocks, bavail, bfree, bsize } = statfsSync(path);
    // FUSE and an unlimited tmpfs may report no size.
    if (blocks * bsize === 0) return null;
    const isExact = exactFileSystems.has(type);
    return {
      availableBytes: bavail * bsize,
      isExact,
      // Computed on demand, because it reads /proc.
      get bytesMax() {
        return (isExact && !mayUseReserve() ? bavail : Math.max(bavail, bfree)) * bsize;
      },
    };
  } catch {
    return null;
  }
}

/** ext4 reserves blocks for root, for a process with CAP_SYS_RESOURCE, and for a user or group that the mount names. */
function mayUseReserve(): boolean {
  try {
    return (
      process.geteuid?.() === 0 ||
      !/^CapEff:\s*0+$/m.test(readFileSync("/proc/self/status", "utf8")) ||
      /,res[ug]id=/.test(readFileSync("/proc/self/mounts", "utf8"))
    );
  } catch {
    return true;
  }
}
