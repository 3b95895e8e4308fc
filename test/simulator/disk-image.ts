/**
 * A simulated disk as bytes at rest: of one that is in use, or of a copy that was made of it earlier. Reads end at once.
 */
import { sectorSize } from "../../src/core/limits.ts";
import { type Completion, Errno, type IoBuffer } from "../../src/io/io.ts";
import type { FileReader } from "../../src/wal/inspect.ts";
import type { SimulatedDisk } from "./disk.ts";

const sectorWords = sectorSize / 4;

/** The part of a disk that an image reads. */
export type Sectors = Pick<SimulatedDisk, "peek" | "isUnreadable">;

/** The disk's content as it is now; what is written later does not change it. */
export function copyOf(disk: SimulatedDisk): Sectors {
  const sectors = new Map<number, Uint32Array>();
  for (let sector = 0; sector < disk.sectorsMax; sector += 1) {
    if (disk.isBlank(sector)) continue;
    const words = new Uint32Array(sectorWords);
    disk.peek(sector, words, 0);
    sectors.set(sector, words);
  }
  return {
    peek(sector, target, at) {
      const words = sectors.get(sector);
      if (words === undefined) target.fill(0, at, at + sectorWords);
      else target.set(words, at);
    },
    isUnreadable: () => false,
  };
}

/** Reads for the tools that look into data files at rest, and for the storage layer's readers. */
export class DiskImage implements FileReader {
  private readonly ended: Completion[] = [];
  private buffers = 0;

  constructor(private readonly sectors: Sectors) {}

  read(target: Uint8Array, length: number, fileAt: number): boolean {
    const sector = new Uint32Array(sectorWords);
    const bytes = new Uint8Array(sector.buffer);
    for (let at = 0; at < length; at += sectorSize) {
      const number = (fileAt + at) / sectorSize;
      if (this.sectors.isUnreadable(number)) return false;
      this.sectors.peek(number, sector, 0);
      target.set(bytes.subarray(0, Math.min(sectorSize, length - at)), at);
    }
    return true;
  }

  /** The same as `FileIo`, of which only reading happens. */
  readonly io = {
    allocate: (sizeBytes: number): IoBuffer => {
      const memory = new ArrayBuffer(sizeBytes);
      this.buffers += 1;
      const [bytes, words] = [new Uint8Array(memory), new Uint32Array(memory)];
      return { id: this.buffers, sizeBytes, bytes, words };
    },
    read: (
      completion: Completion,
      _file: number,
      buffer: IoBuffer,
      bufferAt: number,
      length: number,
      fileAt: number,
    ): void => {
      const target = buffer.bytes.subarray(bufferAt, bufferAt + length);
      completion.busy = true;
      completion.result = this.read(target, length, fileAt) ? length : Errno.io;
      this.ended.push(completion);
    },
    write: neverWritten,
    sync: neverWritten,
  };

  /** Calls back for what was read, until nothing is read any more. */
  finish(): void {
    for (let read = this.ended.shift(); read !== undefined; read = this.ended.shift()) {
      read.busy = false;
      read.onDone(read);
    }
  }
}

function neverWritten(): never {
  throw new Error("a disk that is looked at is not written");
}
