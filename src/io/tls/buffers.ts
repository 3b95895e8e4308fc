/**
 * Memory for ciphertext. Every connection has two small ranges of its own, and can always make progress with them. For
 * the duration of one large receive or send, it borrows a large range if one is free.
 *
 * Pages are allocated when first needed and then reused, the most recently used first.
 */
import { assert } from "../../core/assert.ts";
import { allocatePages, MemoryError } from "../../native/system/memory.ts";
import type { IoBuffer } from "../io.ts";

const KiB = 1024;

export interface Range {
  readonly buffer: IoBuffer;
  readonly at: number;
  readonly size: number;
}

export class RangePool {
  private readonly free: Range[] = [];
  private count = 0;

  /** @param together - Ranges per allocation. */
  constructor(
    private readonly size: number,
    private readonly countMax: number,
    private readonly together: number,
  ) {}

  /** Null if all are in use, or the system has no memory. */
  take(): Range | null {
    if (this.free.length === 0 && this.count < this.countMax) this.grow();
    return this.free.pop() ?? null;
  }

  give(range: Range): void {
    assert(range.size === this.size, "a range returns to its pool");
    assert(this.free.length < this.count, "a range is returned once");
    this.free.push(range);
  }

  private grow(): void {
    const { size, together } = this;
    let buffer: IoBuffer;
    try {
      buffer = allocatePages(size * together);
    } catch (error) {
      if (error instanceof MemoryError) return;
      throw error;
    }
    for (let index = 0; index < together; index += 1) {
      this.free.push({ buffer, at: index * size, size });
    }
    this.count += together;
  }
}

/** As many as a backend has sockets. */
const connectionsMax = 16_384;
/** One chunk of the message bus with its records' overhead. */
const largeSize = 260 * KiB;

export class Buffers {
  /** Each holds a whole record. Small messages touch only the first page. */
  readonly inputs = new RangePool(20 * KiB, connectionsMax, 64);
  readonly outputs = new RangePool(8 * KiB, connectionsMax, 64);
  /** Separate, so that slow clients cannot slow down replication. */
  readonly large = {
    clients: new RangePool(largeSize, 32, 1),
    replicas: new RangePool(largeSize, 32, 1),
  } as const;
}
