/** The I/O seam over a disk image. A journal write stays in flight until the search ends it; all else completes in `drain`. */
import { assert } from "../../../src/core/assert.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import { type Completion, Errno, type IoBuffer } from "../../../src/io/io.ts";
import { superblockCopySpacing } from "../../../src/wal/data-file.ts";
import type { FileReader } from "../../../src/wal/inspect.ts";
import type { Superblock } from "../../../src/wal/superblock.ts";
import { SharedMemory } from "../../simulator/memory.ts";
import { FileOperation, SubmittedFileIo } from "../../support/submitted-file-io.ts";
import { memoryBuffer } from "../../wal/memory-file-io.ts";
import type { Disk, Image, Place, Sector } from "./disk.ts";

export interface Write {
  readonly place: Place;
  readonly sector: Sector;
  readonly completion: Completion;
}

export class ImageIo extends SubmittedFileIo {
  readonly sizeBytes = Number.MAX_SAFE_INTEGER;
  readonly inFlight: Write[] = [];
  private readonly ended: Completion[] = [];
  private copies: readonly Uint8Array[];

  constructor(
    readonly disk: Disk,
    public image: Image,
  ) {
    super();
    this.copies = Object.freeze(image.root.copies);
  }

  allocate(sizeBytes: number): IoBuffer {
    return memoryBuffer(sizeBytes);
  }

  protected submit(
    kind: number,
    completion: Completion,
    buffer: IoBuffer | null,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    const { disk } = this;
    completion.result = length;
    const copy = fileAt < disk.layout.headerRingAt ? fileAt / superblockCopySpacing : -1;
    if (kind === FileOperation.read) {
      const bytes = copy === -1 ? disk.read(this.image, fileAt) : this.copies[copy]!;
      assert(bytes === null || bytes.length === length, "one sector or copy is read");
      if (bytes === null) completion.result = Errno.io;
      else buffer!.bytes.set(bytes, bufferAt);
    } else if (kind === FileOperation.write) {
      assert(durable, "journal and superblock leave nothing in a cache");
      const bytes = buffer!.bytes.subarray(bufferAt, bufferAt + length);
      if (copy === -1) {
        assert(length === sectorSize, "one sector is written");
        this.inFlight.push({ place: disk.placeAt(fileAt), sector: disk.sector(bytes), completion });
        return;
      }
      this.copies = Object.freeze(this.copies.with(copy, bytes.slice()));
    }
    this.ended.push(completion);
  }

  drain(): void {
    // The list grows meanwhile.
    for (const completion of this.ended) {
      completion.busy = false;
      completion.onDone(completion);
    }
    this.ended.length = 0;
  }

  /** Reports the write as done. @param target - Where it really goes; null if nowhere. */
  end(write: Write, target: Place | null = write.place): void {
    this.inFlight.splice(this.inFlight.indexOf(write), 1);
    if (target !== null) this.image = this.disk.with(this.image, target, write.sector);
    this.ended.push(write.completion);
    this.drain();
  }

  /** Until nothing is in flight. */
  run(): void {
    this.drain();
    while (this.inFlight.length > 0) this.end(this.inFlight[0]!);
  }

  /** Completes an update of the superblock. */
  store(superblock: Superblock): void {
    this.drain();
    this.image = this.disk.image(this.disk.root(superblock, this.copies), this.image.sectors);
  }
}

const memory = new SharedMemory();

/** For one recovery. Allocating its buffers anew would cost more than all the rest. */
export class PooledIo extends ImageIo {
  private readonly buffers: IoBuffer[] = [];

  override allocate(sizeBytes: number): IoBuffer {
    this.buffers.push(memory.take(sizeBytes, true));
    return this.buffers.at(-1)!;
  }

  release(): void {
    memory.give(this.buffers);
  }
}

/** The image as a file at rest. */
export function readerOf(disk: Disk, image: Image): FileReader {
  return {
    read(target, _length, fileAt) {
      const isRoot = fileAt < disk.layout.headerRingAt;
      const bytes = isRoot
        ? image.root.copies[fileAt / superblockCopySpacing]!
        : disk.read(image, fileAt);
      if (bytes !== null) target.set(bytes);
      return bytes !== null;
    },
  };
}
