/**
 * Appends to a file in the background, so that the next rows are encoded meanwhile. It also flushes as it goes: one
 * flush of gigabytes at the end would take as long as the export, and stall a replica on the same disk.
 *
 * A failed write or flush is kept until `settled` at the latest, because the system reports a failed flush only once.
 */
import type { FileHandle } from "node:fs/promises";

/** Bytes. */
const flushSize = 16 * 2 ** 20;

export class Appender {
  private copy = new Uint8Array(0);
  private writing: Promise<void> = Promise.resolve();
  private flushing: Promise<void> = Promise.resolve();
  private isFlushing = false;
  private unflushedSize = 0;

  constructor(private readonly file: FileHandle) {}

  /** Resolves when the previous write has ended. The caller may then reuse `bytes`. */
  async append(bytes: Uint8Array): Promise<void> {
    await this.writing;
    if (this.unflushedSize >= flushSize && !this.isFlushing) {
      await this.flushing;
      this.unflushedSize = 0;
      this.isFlushing = true;
      this.flushing = this.file.datasync().finally(() => {
        this.isFlushing = false;
      });
      this.flushing.catch(() => {});
    }
    if (this.copy.length < bytes.length) this.copy = new Uint8Array(2 * bytes.length);
    this.copy.set(bytes);
    this.unflushedSize += bytes.length;
    this.writing = this.write(bytes.length);
    this.writing.catch(() => {});
  }

  /** Everything is written, but the end may not be flushed yet. */
  async settled(): Promise<void> {
    await this.writing;
    await this.flushing;
  }

  /** `writeFile` would need a turn of the event loop for each 512 KiB. */
  private async write(size: number): Promise<void> {
    for (let at = 0; at < size;)
      at += (await this.file.write(this.copy, at, size - at)).bytesWritten;
  }
}
