/**
 * The latest committed prepares, back to back in a ring in memory. The journal has a fixed number of slots, which small
 * ops overwrite within a second. The spool is limited by bytes, so it keeps those much longer.
 *
 * Invariants:
 * - It holds the consecutive ops `first` to `last`, each one whole.
 * - Appending never waits and never allocates: it drops the oldest ops.
 */
import { assert } from "../../core/assert.ts";
import { headerSize, messageSizeMax } from "../../core/limits.ts";

export const spoolBytesMin = 2 * messageSizeMax;
export const spoolBytesMax = 2 ** 32;

export class Spool {
  first = 1;
  last = 0;
  private readonly ring: Uint8Array;
  /** Where each op begins in the stream of all bytes ever appended, by op modulo the length. */
  private readonly starts: Float64Array;
  private end = 0;

  /** The memory is only reserved here. The system provides its pages as the ring fills. */
  constructor(sizeBytes: number) {
    assert(sizeBytes >= spoolBytesMin && sizeBytes <= spoolBytesMax, "the size is in range");
    this.ring = new Uint8Array(sizeBytes);
    this.starts = new Float64Array(Math.floor(sizeBytes / headerSize) + 1);
  }

  has(op: number): boolean {
    return op >= this.first && op <= this.last;
  }

  append(op: number, prepare: Uint8Array, size: number): void {
    const { ring } = this;
    assert(size >= headerSize && size <= messageSizeMax, "a prepare is a message");
    if (this.last < this.first) this.first = op;
    else assert(op === this.last + 1, "ops execute in order");
    while (this.first < op && this.end + size - this.startOf(this.first) > ring.length) {
      this.first += 1;
    }
    const at = this.end % ring.length;
    const fits = Math.min(size, ring.length - at);
    ring.set(prepare.subarray(0, fits), at);
    if (fits < size) ring.set(prepare.subarray(fits, size), 0);
    this.starts[op % this.starts.length] = this.end;
    this.end += size;
    this.last = op;
  }

  /**
   * Copies as much as fits, from byte `offset` of that op on and across later ops.
   * @returns The number of bytes; 0 if the prepare is shorter than `offset`.
   */
  read(op: number, offset: number, target: Uint8Array): number {
    const { ring } = this;
    assert(this.has(op), "the op is in the spool");
    const from = this.startOf(op) + offset;
    if (from >= (op === this.last ? this.end : this.startOf(op + 1))) return 0;
    const length = Math.min(target.length, this.end - from);
    const at = from % ring.length;
    const fits = Math.min(length, ring.length - at);
    target.set(ring.subarray(at, at + fits));
    target.set(ring.subarray(0, length - fits), fits);
    return length;
  }

  private startOf(op: number): number {
    return this.starts[op % this.starts.length]!;
  }
}
