/**
 * Memory for replicas that come and go by the thousand: what one incarnation had is handed to the
 * next of the same size. A killed replica runs no cleanup, so `begin` takes everything back that its place handed out
 * before.
 *
 * Tables are zeroed, and so are buffers, as io.ts promises, but for messages, rows of blocks and scratch: those
 * are used again and again by one replica, so that the remains of another one are the better test.
 * Replies are no such thing: what was never read into them must not look like a reply.
 */

import { largeMessageSize, smallMessageSize } from "../../src/bus/message-pool.ts";
import { blockSize, replySlotSize } from "../../src/core/limits.ts";
import type { IoBuffer } from "../../src/io/io.ts";
import { memoryBuffer } from "../wal/memory-file-io.ts";

/** Buffers by size, of all places and all seeds. */
export class SharedMemory {
  private readonly free = new Map<number, IoBuffer[]>();

  take(sizeBytes: number, zeroed: boolean): IoBuffer {
    const buffer = this.free.get(sizeBytes)?.pop();
    if (buffer === undefined) return memoryBuffer(sizeBytes);
    if (zeroed) buffer.words.fill(0);
    return buffer;
  }

  give(buffers: readonly IoBuffer[]): void {
    for (const buffer of buffers) {
      const list = this.free.get(buffer.sizeBytes);
      if (list === undefined) this.free.set(buffer.sizeBytes, [buffer]);
      else list.push(buffer);
    }
  }
}

/** The memory of one replica's place. */
export class PlaceMemory {
  private readonly taken: IoBuffer[] = [];

  /** @param repliesSize - Bytes of the stored replies; 0: formats a disk, for which all memory is zeroed. */
  constructor(
    private readonly shared: SharedMemory,
    private readonly repliesSize: number,
  ) {}

  /** Messages, and room for blocks. */
  private isReused(sizeBytes: number): boolean {
    if (this.repliesSize === 0) return false;
    if (sizeBytes === smallMessageSize || sizeBytes === largeMessageSize) return true;
    if (sizeBytes === this.repliesSize || sizeBytes === replySlotSize) return false;
    return sizeBytes % blockSize === 0;
  }

  allocate(sizeBytes: number): IoBuffer {
    return this.take(sizeBytes, !this.isReused(sizeBytes));
  }

  /** For tables. */
  allocateWords(count: number): Uint32Array {
    return this.take(count * 4, true).words;
  }

  /** For what is written before it is read. */
  allocateScratch(count: number): Uint32Array {
    return this.take(count * 4, false).words;
  }

  private take(sizeBytes: number, zeroed: boolean): IoBuffer {
    const buffer = this.shared.take(sizeBytes, zeroed);
    this.taken.push(buffer);
    return buffer;
  }

  /** The incarnation is gone. */
  release(): void {
    this.shared.give(this.taken);
    this.taken.length = 0;
  }
}
