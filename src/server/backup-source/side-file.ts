/**
 * The temporary file of a held checkpoint, next to the data file unless that is a block device. It loses its name as soon
 * as it is open, so no crash leaves it behind. It never takes the last of the disk, which the ledger needs.
 */

import { randomBytes } from "node:crypto";
import { close, constants, openSync, statfsSync, statSync, unlinkSync } from "node:fs";
import { unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { whenFree } from "../../io/busy-files.ts";
import { codeOf, isBlockDevice } from "../../io/files.ts";
import type { FileHandle } from "../../io/io.ts";

/** Free space that the side file leaves: a tenth of the disk, but no more than this. Bytes. */
const reserveMax = 4 * 2 ** 30;

export interface SideFile {
  readonly fd: FileHandle;
  hasRoom(): boolean;
  close(): void;
}

/** Its message follows "because". */
export class SideFileError extends Error {}

/** A data file may be linked or mounted into a folder whose own file system has no Direct I/O. */
function shareFileSystem(dataPath: string, folder: string): boolean {
  return statSync(dataPath, { throwIfNoEntry: false })?.dev === statSync(folder).dev;
}

/**
 * @param directIo - The data file has it. Otherwise gigabytes of dirty pages could stall the replica's writes.
 * @throws {SideFileError} The file cannot be created.
 */
export function openSideFile(dataPath: string, directIo: boolean): SideFile {
  const onDevice = isBlockDevice(dataPath);
  // Not /tmp, which is often in memory.
  const folder = onDevice ? process.env["TMPDIR"] || "/var/tmp" : dirname(dataPath);
  const path = join(folder, `.pacioli-held-${randomBytes(8).toString("hex")}`);
  const { O_RDWR, O_CREAT, O_EXCL, O_DIRECT } = constants;
  let fd: FileHandle;
  try {
    const direct = directIo && !onDevice && shareFileSystem(dataPath, folder) ? O_DIRECT : 0;
    fd = openSync(path, O_RDWR | O_CREAT | O_EXCL | direct, 0o600);
  } catch (error) {
    throw new SideFileError(`no temporary file can be created in '${folder}' (${codeOf(error)})`);
  }
  try {
    unlinkSync(path);
  } catch {
    // A virus scanner may have it open, and the replica must not wait for that. At worst, the file stays behind.
    whenFree(() => unlink(path)).catch(() => {});
  }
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
