/**
 * What the replicas of a rehearsal have in place of a machine: memory, a clock, files and connections. None of it
 * reaches the system, except that the memory comes from there and goes back.
 *
 * Invariant: time passes only when the owner says so. A rehearsal therefore takes the same course on any machine,
 * however long it is interrupted.
 */
import { sectorSize } from "../../core/limits.ts";
import type { IoBuffer, Time } from "../../io/io.ts";
import { writeProduct } from "../../native/system/clocks.ts";
import { discardPages, type PageMemory, reserveSparse } from "../../native/system/memory.ts";
import { wordArena } from "../word-arena.ts";

/** Memory that goes back to the system all at once, without waiting for a garbage collection. */
export class LentMemory {
  /** By their `id`, which means nothing to the addon. */
  readonly buffers: IoBuffer[] = [];
  private readonly regions: PageMemory[] = [];

  readonly allocateWords = wordArena(
    (sizeBytes) => {
      const region = reserveSparse(sizeBytes);
      this.regions.push(region);
      return region;
    },
    () => {},
  );

  readonly allocate = (sizeBytes: number): IoBuffer => {
    const words = this.allocateWords(sizeBytes / 4);
    const bytes = new Uint8Array(words.buffer, words.byteOffset, sizeBytes);
    const buffer = { sizeBytes, bytes, words, id: this.buffers.length };
    this.buffers.push(buffer);
    return buffer;
  };

  giveBack(): void {
    for (const { words } of this.regions) discardPages(words);
  }
}

/** Any plausible date will do. Microseconds are counted from it. Seconds since 1970. */
const startS = 1_800_000_000;

export class StageClock implements Time {
  nowUs = 1_000_000;

  monotonicNs(target: Uint32Array, at: number): void {
    writeProduct(target, at, this.nowUs, 1000, 0);
  }

  wallNs(target: Uint32Array, at: number): void {
    const restUs = this.nowUs % 1e6;
    writeProduct(target, at, startS + (this.nowUs - restUs) / 1e6, 1e9, restUs * 1000);
  }

  monotonicMs(): number {
    return Math.floor(this.nowUs / 1000);
  }
}

const zeros = Buffer.alloc(sectorSize);

/** A file without an end. It keeps only the sectors that ever held anything but zeros. */
export class SparseFile {
  private readonly sectors = new Map<number, Uint8Array>();

  constructor(private readonly memory: LentMemory) {}

  read(target: Uint8Array, at: number, length: number, fileAt: number): void {
    for (let done = 0; done < length; done += sectorSize) {
      target.set(this.sectors.get((fileAt + done) / sectorSize) ?? zeros, at + done);
    }
  }

  write(source: Uint8Array, at: number, length: number, fileAt: number): void {
    for (let done = 0; done < length; done += sectorSize) {
      const from = at + done;
      const number = (fileAt + done) / sectorSize;
      let sector = this.sectors.get(number);
      if (sector === undefined) {
        if (zeros.compare(source, from, from + sectorSize) === 0) continue;
        const { buffer, byteOffset } = this.memory.allocateWords(sectorSize / 4);
        sector = new Uint8Array(buffer, byteOffset, sectorSize);
        this.sectors.set(number, sector);
      }
      sector.set(source.subarray(from, from + sectorSize));
    }
  }
}

/** Less than the largest request of a rehearsal, so that some messages arrive in parts. Bytes. */
const pipeSize = 64 * 1024;

/** One direction of a connection. */
export class Pipe {
  private readonly bytes: Uint8Array;
  private start = 0;
  private end = 0;

  constructor(memory: LentMemory) {
    this.bytes = memory.allocate(pipeSize).bytes;
  }

  /** Returns the bytes that it had room for. */
  put(source: Uint8Array, at: number, length: number): number {
    const count = Math.min(length, pipeSize - this.end);
    if (count > 0) this.bytes.set(source.subarray(at, at + count), this.end);
    this.end += count;
    return count;
  }

  /** Returns the bytes that it had. */
  take(target: Uint8Array, at: number, length: number): number {
    const count = Math.min(length, this.end - this.start);
    if (count === 0) return 0;
    target.set(this.bytes.subarray(this.start, this.start + count), at);
    this.start += count;
    if (this.start === this.end) this.start = this.end = 0;
    return count;
  }
}

/** One end of a connection. */
export interface Socket {
  readonly incoming: Pipe;
  readonly outgoing: Pipe;
}

/** A listener's descriptor is its port, and those of sockets follow the ports. */
const portsEnd = 65_536;

/** Connections that never break, and lead nowhere but to each other. */
export class Switchboard {
  private readonly sockets: Socket[] = [];
  /** By port: the descriptors that wait to be accepted. */
  private readonly backlogs = new Map<number, number[]>();

  constructor(private readonly memory: LentMemory) {}

  /** Returns the descriptor of the caller's end. The port need not listen yet. */
  connect(port: number): number {
    const [there, back] = [new Pipe(this.memory), new Pipe(this.memory)];
    const fd = portsEnd + this.sockets.length;
    this.sockets.push({ incoming: back, outgoing: there }, { incoming: there, outgoing: back });
    this.backlogs.set(port, [...(this.backlogs.get(port) ?? []), fd + 1]);
    return fd;
  }

  accept(port: number): number | undefined {
    return this.backlogs.get(port)?.shift();
  }

  socket(fd: number): Socket {
    return this.sockets[fd - portsEnd]!;
  }
}
