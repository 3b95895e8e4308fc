/**
 * Opens a file for reads that come from the disk. The page cache still has what was written, so a read through it
 * cannot show that the disk has stored something else.
 *
 * Where Direct I/O is refused, the file's cached pages are dropped instead. Where that is impossible too, as on macOS
 * and Windows, the reads are ordinary ones.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { sectorSize } from "../core/limits.ts";
import { loadAddon } from "../native/addon.ts";
import { codeOf } from "../native/system/file-errors.ts";
import { allocatePages } from "../native/system/memory.ts";
import { platform } from "../native/system/platform.ts";
import type { OpenFile } from "./host.ts";

/** Opening a pipe would otherwise wait for a writer. */
export const readFlags = constants.O_RDONLY | (constants.O_NONBLOCK ?? 0);

const bufferBytes = 2 ** 20;

/** As many as there were reads at once. Aligned for Direct I/O. */
const freeBuffers: Uint8Array[] = [];

export async function openForDiskReads(path: string): Promise<OpenFile> {
  const plain = await open(path, readFlags);
  let direct = platform.directIo
    ? await open(path, readFlags | constants.O_DIRECT).catch(() => null)
    : null;
  if (direct === null) loadAddon()?.fileDropCached(plain.fd);
  return {
    stat: () => plain.stat(),
    write: (...place) => plain.write(...place),
    sync: () => plain.sync(),
    datasync: () => plain.datasync(),
    async read(to, at, length, from) {
      try {
        if (direct !== null) return await readDirect(direct, to.subarray(at, at + length), from);
      } catch (error) {
        // A file system may accept the flag, and refuse the read.
        if (codeOf(error) !== "EINVAL") throw error;
        await direct?.close();
        direct = null;
        loadAddon()?.fileDropCached(plain.fd);
      }
      return plain.read(to, at, length, from);
    },
    async close() {
      await Promise.all([plain.close(), direct?.close()]);
    },
  };
}

async function readDirect(file: FileHandle, to: Uint8Array, from: number) {
  // btrfs reads through the page cache if the target memory was never touched.
  const buffer = freeBuffers.pop() ?? allocatePages(bufferBytes).bytes.fill(1);
  try {
    const skipped = from % sectorSize;
    const length = Math.min(
      bufferBytes,
      Math.ceil((skipped + to.length) / sectorSize) * sectorSize,
    );
    const { bytesRead } = await file.read(buffer, 0, length, from - skipped);
    const part = buffer.subarray(skipped, Math.min(bytesRead, skipped + to.length));
    to.set(part);
    return { bytesRead: part.length };
  } finally {
    freeBuffers.push(buffer);
  }
}
