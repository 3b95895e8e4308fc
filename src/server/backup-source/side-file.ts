/**
 * The temporary file of a held checkpoint, next to the data file. It loses its name as soon as it is open, so no crash
 * leaves it behind. It never takes the last of the disk, which the ledger needs.
 */
import { randomBytes } from "node:crypto";
import { close, openSync, rmSync, statfsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { FileHandle } from "../../io/io.ts";
import { isBlockDevice } from "../../native/files.ts";

/** Free space that the side file leaves: a tenth of the disk, but no more than this. Bytes. */
const reserveMax = 4 * 2 ** 30;

export interface SideFile {
  readonly fd: FileHandle;
  hasRoom(): boolean;
  close(): void;
}

/** @throws {Error} with an errno `code`. */
export function openSideFile(dataPath: string): SideFile {
  // Not /tmp, which is often in memory.
  const folder = isBlockDevice(dataPath) ? process.env["TMPDIR"] || "/var/tmp" : dirname(dataPath);
  const path = join(folder, `.pacioli-held-${randomBytes(8).toString("hex")}`);
  const fd = openSync(path, "wx+", 0o600);
  rmSync(path, { force: true });
  return {
    fd,
    hasRoom() {
      try {
        const { bavail, blocks, bsize } = statfsSync(folder);
        return bavail * bsize >= Math.min(reserveMax, (blocks * bsize) / 10);
      } catch {
        return false;
      }
    },
    // Freeing gigabytes takes a while, so it must not happen on the replica's thread.
    close: () => close(fd, () => {}),
  };
}
