/** A temporary file that takes many small appends with few writes. A restore is offline, so it may block. */
import { appendFileSync, createReadStream } from "node:fs";
import { messageSizeMax } from "../../../core/limits.ts";

export class Spool {
  sizeBytes = 0;
  private readonly buffer = new Uint8Array(2 * messageSizeMax);
  private filled = 0;

  constructor(readonly path: string) {}

  append(bytes: Uint8Array): void {
    if (this.filled + bytes.length > this.buffer.length) this.flush();
    this.sizeBytes += bytes.length;
    if (bytes.length > this.buffer.length) {
      appendFileSync(this.path, bytes);
      return;
    }
    this.buffer.set(bytes, this.filled);
    this.filled += bytes.length;
  }

  /** What was appended, from this byte on. */
  read(start = 0): AsyncIterable<Uint8Array> {
    this.flush();
    return createReadStream(this.path, { start, highWaterMark: messageSizeMax });
  }

  private flush(): void {
    appendFileSync(this.path, this.buffer.subarray(0, this.filled), { mode: 0o600 });
    this.filled = 0;
  }
}
