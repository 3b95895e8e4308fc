/**
 * Reads a file that this process has just written from its disk. The page cache would show what was meant to be written,
 * so it is dropped or bypassed as before a start (native/system/page-cache.ts), as far as the system allows.
 */
import { fstatSync, readSync } from "node:fs";
import { messageSizeMax, sectorSize } from "../../core/limits.ts";
import { codeOf } from "../../io/files.ts";
import { closeQuietly } from "../../native/system/clean-up.ts";
import { allocatePages } from "../../native/system/memory.ts";
import { checkPageCache } from "../../native/system/page-cache.ts";
import { sectorCeil } from "../../wal/data-file.ts";
import type { FileReader } from "../../wal/inspect.ts";
import type { StoppedFile } from "./file-at-rest.ts";

/** Bytes of one read. */
const chunkSize = messageSizeMax;

export class ReadBack implements StoppedFile {
  readonly sizeBytes: number;
  readonly writableFd = null;
  private readonly readFd: number;
  /** Direct reads need aligned memory, offsets and lengths. */
  private readonly chunk = allocatePages(chunkSize).bytes;

  /** @param fd - Stays the caller's. @throws {DataFileError} if the file cannot be synced. */
  constructor(
    path: string,
    private readonly fd: number,
  ) {
    this.readFd = checkPageCache(path, fd, false).readFd;
    this.sizeBytes = fstatSync(fd).size;
  }

  read(target: Uint8Array, length: number, fileAt: number): boolean {
    for (let done = 0; done < length;) {
      const skip = (fileAt + done) % sectorSize;
      const wanted = Math.min(chunkSize, sectorCeil(skip + length - done));
      const count = Math.min(this.readChunk(wanted, fileAt + done - skip) - skip, length - done);
      if (count <= 0) return false;
      target.set(this.chunk.subarray(skip, skip + count), done);
      done += count;
    }
    return true;
  }

  private readChunk(length: number, fileAt: number): number {
    try {
      return readSync(this.readFd, this.chunk, 0, length, fileAt);
    } catch (error) {
      if (codeOf(error) === "EIO") return 0;
      throw error;
    }
  }

  close(): void {
    if (this.readFd !== this.fd) closeQuietly(this.readFd);
  }
}

/** Whether `copy` has the bytes of `source` in [from, to). What the source cannot supply is not compared. */
export function isCopyOf(source: FileReader, copy: FileReader, from: number, to: number): boolean {
  const size = Math.min(chunkSize, to - from);
  const [wanted, found] = [Buffer.alloc(size), Buffer.alloc(size)];
  for (let at = from; at < to; at += size) {
    const length = Math.min(size, to - at);
    if (!source.read(wanted, length, at)) continue;
    if (!copy.read(found, length, at)) return false;
    if (wanted.compare(found, 0, length, 0, length) !== 0) return false;
  }
  return true;
}
