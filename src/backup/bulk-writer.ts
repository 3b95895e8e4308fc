/**
 * Writes a large file that nobody reads soon, from start to end. It bypasses the page cache where it can. A backup
 * would otherwise displace the cache of other programs, and filling fresh pages is its largest cost.
 *
 * Invariants:
 * - Bytes are in the file only after `flush`, and durable only after the owner has synced it.
 * - At most one buffer waits for the disk, so no long flush delays a replica on the same disk.
 */

import { codeOf } from "../native/system/file-errors.ts";
import { allocatePages } from "../native/system/memory.ts";
import type { Files, OpenFile } from "./host.ts";

export const bulkBytes = 4 * 2 ** 20;

/** As many as there were open files at once. Aligned for Direct I/O. */
const freeBuffers: Uint8Array[] = [];

export class BulkWriter {
  private buffer: Uint8Array | null = null;
  private filled = 0;
  private written = 0;
  /** Undefined until the first full buffer. Null if the system has no Direct I/O for this file. */
  private direct: OpenFile | null | undefined;

  /** @param handle - Of the empty file at `path`. It stays the owner's. */
  constructor(
    private readonly files: Files,
    private readonly path: string,
    private readonly handle: OpenFile,
  ) {}

  /** One call at a time. */
  async append(bytes: Uint8Array): Promise<void> {
    this.buffer ??= freeBuffers.pop() ?? allocatePages(bulkBytes).bytes;
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + bulkBytes - this.filled);
      this.buffer.set(part, this.filled);
      this.filled += part.length;
      at += part.length;
      if (this.filled < bulkBytes || (await this.writeDirect())) continue;
      await this.flush();
      await this.handle.datasync();
    }
  }

  /** Writes what is in the buffer through the page cache. The owner calls it once, at the end. */
  flush(): Promise<void> {
    return this.write(this.handle);
  }

  /** Not while another call runs. */
  async close(): Promise<void> {
    const { buffer, direct } = this;
    this.buffer = null;
    this.direct = null;
    if (buffer !== null) freeBuffers.push(buffer);
    await direct?.close();
  }

  private async writeDirect(): Promise<boolean> {
    if (this.direct === null) return false;
    try {
      this.direct ??= await this.files.open(this.path, "direct");
      await this.write(this.direct);
      return true;
    } catch (error) {
      // A file system may refuse the flag, or only the write. Any other failure is never retried.
      if (codeOf(error) !== "EINVAL") throw error;
      await this.direct?.close();
      this.direct = null;
      return false;
    }
  }

  private async write(handle: OpenFile): Promise<void> {
    const { buffer, filled, written } = this;
    for (let at = 0; at < filled;) {
      at += (await handle.write(buffer!, at, filled - at, written + at)).bytesWritten;
    }
    this.written += filled;
    this.filled = 0;
  }
}
