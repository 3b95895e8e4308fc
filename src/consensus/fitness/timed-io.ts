/**
 * The file I/O of a cluster member, with the age of its oldest operation. Counting completions cannot show that one
 * operation hangs while others keep completing.
 *
 * Invariants:
 * - Operations reach the backend unchanged, and complete without passing through here.
 * - Age is counted in ticks, so a paused process never blames its disk.
 */
import { tickMs } from "../../core/limits.ts";
import type { Completion, FileHandle, FileIo, IoBuffer } from "../../io/io.ts";

export class TimedIo implements FileIo {
  /** Each completion that was used since the last tick, or was busy then. */
  private readonly listed: Completion[] = [];
  private count = 0;

  constructor(private readonly io: FileIo) {}

  /** Every 10 ms. Returns for how long the oldest operation has been in flight, in milliseconds. */
  tick(): number {
    const { listed, count } = this;
    let oldestMs = 0;
    this.count = 0;
    for (let index = 0; index < count; index += 1) {
      const completion = listed[index]!;
      if (completion.busy) {
        oldestMs = Math.max(oldestMs, completion.ageMs);
        completion.ageMs += tickMs;
        listed[this.count++] = completion;
      } else {
        completion.ageMs = -1;
      }
    }
    return oldestMs;
  }

  private begin(completion: Completion): Completion {
    if (completion.ageMs === -1) this.listed[this.count++] = completion;
    completion.ageMs = 0;
    return completion;
  }

  allocate(sizeBytes: number, busy?: boolean): IoBuffer {
    return this.io.allocate(sizeBytes, busy);
  }

  read(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    this.io.read(this.begin(completion), file, buffer, bufferAt, length, fileAt);
  }

  write(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    this.io.write(this.begin(completion), file, buffer, bufferAt, length, fileAt, durable);
  }

  sync(completion: Completion, file: FileHandle): void {
    this.io.sync(this.begin(completion), file);
  }
}
