/**
 * A data file in memory with the faults of a disk. Operations wait in a queue; `step` carries one
 * out, in an order drawn from a seed. A write that was carried out without `durable` is *volatile*
 * until a sync that began after it has ended. At a crash, what was durable stays. Each sector of a
 * write that is volatile or in flight is old, new, a mixture of both in units of 512 bytes, or garbage.
 *
 * It also checks its users: a buffer must not change while it is being written.
 */
import { assert } from "../../src/core/assert.ts";
import { sectorSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { type Completion, Errno, type IoBuffer } from "../../src/io/io.ts";
import { SectorImage } from "../support/sector-image.ts";
import { FileOperation, SubmittedFileIo } from "../support/submitted-file-io.ts";

/** Contents by sector number. */
type Sectors = readonly (readonly [number, Uint8Array])[];

export interface Operation {
  readonly kind: number;
  readonly completion: Completion;
  readonly buffer: IoBuffer | null;
  readonly bufferAt: number;
  readonly length: number;
  readonly fileAt: number;
  readonly durable: boolean;
  /** What a write was asked to write: the range belongs to the disk until it is done. */
  readonly content: Uint8Array | null;
  /** For a sync: what was volatile when it began. */
  readonly covered: Sectors;
}

let bufferIds = 0;

export function memoryBuffer(sizeBytes: number): IoBuffer {
  const bytes = new Uint8Array(sizeBytes);
  bufferIds += 1;
  return { sizeBytes, bytes, words: new Uint32Array(bytes.buffer), id: bufferIds };
}

const regionSize = 512 * 1024 * 1024;
/** Smaller buffers are not worth keeping a region alive. Bytes. */
const pieceSize = 64 * 1024;
let region = new ArrayBuffer(0);
let regionUsed = 0;

/**
 * Like `memoryBuffer`, but large buffers share a region. V8 collects its whole heap after every 64 MiB of separate
 * buffers, which is about one replica. A region causes one collection, and its untouched pages cost nothing.
 */
export function regionBuffer(sizeBytes: number): IoBuffer {
  if (sizeBytes < pieceSize || sizeBytes > regionSize) return memoryBuffer(sizeBytes);
  if (regionUsed + sizeBytes > region.byteLength) {
    region = new ArrayBuffer(regionSize);
    regionUsed = 0;
  }
  const bytes = new Uint8Array(region, regionUsed, sizeBytes);
  const words = new Uint32Array(region, regionUsed, sizeBytes / 4);
  regionUsed += Math.ceil(sizeBytes / pieceSize) * pieceSize;
  bufferIds += 1;
  return { sizeBytes, bytes, words, id: bufferIds };
}

export class Crash extends Error {}

export interface Faults {
  /** Complete operations in the order of submission instead of a drawn one. */
  readonly ordered?: boolean;
  /** A crash may leave garbage where a sector was being written. */
  readonly garbage?: boolean;
}

export class MemoryFileIo extends SubmittedFileIo {
  /** Writes carried out so far. */
  writes = 0;
  syncs = 0;
  /** The crash comes when this many writes were carried out, with the next still in flight. */
  crashAtWrite = Number.POSITIVE_INFINITY;
  /** Write number that fails, and what it fails with. */
  failAtWrite = Number.POSITIVE_INFINITY;
  writeError: number = Errno.io;
  /** The result of every sync. */
  syncError = 0;
  /** Sectors (by number) that cannot be read. */
  readonly unreadable = new Set<number>();
  /** Sectors that keep what they hold, whatever is written to them. */
  readonly deaf = new Set<number>();
  /** Offsets at which writes are not carried out, however long one waits. */
  readonly stalled = new Set<number>();
  /** Offsets of all writes carried out, in order. */
  readonly writeLog: { at: number; length: number; durable: boolean }[] = [];

  protected readonly queue: Operation[] = [];
  /** By sector: every content that is not durable yet, oldest first. */
  protected readonly volatile = new Map<number, readonly Uint8Array[]>();
  private readonly random: Prng;

  constructor(
    readonly sizeBytes: number,
    seed: number,
    protected stable = new SectorImage(),
    private readonly faults: Faults = {},
  ) {
    super();
    this.random = new Prng(seed);
  }

  allocate(sizeBytes: number): IoBuffer {
    return regionBuffer(sizeBytes);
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
    const content =
      kind === FileOperation.write ? buffer!.bytes.slice(bufferAt, bufferAt + length) : null;
    const covered = kind === FileOperation.sync ? this.newestVolatile() : [];
    this.enqueue({ kind, completion, buffer, bufferAt, length, fileAt, durable, content, covered });
  }

  protected enqueue(operation: Operation): void {
    this.queue.push(operation);
  }

  /** Carries out one operation and calls back. False when there is none. */
  step(): boolean {
    const moving = this.moving;
    if (moving.length === 0) return false;
    const operation = moving[this.faults.ordered === true ? 0 : this.random.below(moving.length)]!;
    if (operation.kind === FileOperation.write && this.writes === this.crashAtWrite)
      throw new Crash();
    this.queue.splice(this.queue.indexOf(operation), 1);
    operation.completion.result = this.carryOut(operation);
    operation.completion.busy = false;
    operation.completion.onDone(operation.completion);
    return true;
  }

  private get moving(): readonly Operation[] {
    if (this.stalled.size === 0) return this.queue;
    return this.queue.filter(
      ({ kind, fileAt }) => kind !== FileOperation.write || !this.stalled.has(fileAt),
    );
  }

  /** Takes back a write that is stalled, as if it had not begun. @returns What it was to write. */
  withdraw(fileAt: number): Uint8Array {
    const index = this.queue.findIndex(
      ({ kind, fileAt: at }) => kind === FileOperation.write && at === fileAt,
    );
    assert(index !== -1, "a write is stalled there");
    this.stalled.delete(fileAt);
    return this.queue.splice(index, 1)[0]!.content!;
  }

  /** Until nothing is in flight. */
  run(): void {
    while (this.step()) {
      // Each step may submit more.
    }
  }

  get inFlight(): number {
    return this.queue.length;
  }

  protected carryOut(operation: Operation): number {
    const { kind, buffer, bufferAt, length, fileAt, durable } = operation;
    if (kind === FileOperation.sync) {
      this.syncs += 1;
      if (this.syncError === 0) this.makeStable(operation.covered);
      return this.syncError;
    }
    const first = fileAt / sectorSize;
    if (kind === FileOperation.read) {
      for (let index = 0; index < length / sectorSize; index += 1) {
        if (this.unreadable.has(first + index)) return Errno.io;
        buffer!.bytes.set(this.sector(first + index), bufferAt + index * sectorSize);
      }
      return length;
    }
    this.checkUnchanged(operation);
    this.writes += 1;
    this.writeLog.push({ at: fileAt, length, durable });
    if (this.writes === this.failAtWrite) return this.writeError;
    for (let index = 0; index < length / sectorSize; index += 1) {
      if (this.deaf.has(first + index)) continue;
      const bytes = operation.content!.subarray(index * sectorSize, (index + 1) * sectorSize);
      if (durable) {
        this.volatile.delete(first + index);
        this.stable.set(first + index, bytes);
      } else {
        this.addVolatile(first + index, bytes);
      }
    }
    return length;
  }

  private addVolatile(sector: number, bytes: Uint8Array): void {
    this.volatile.set(sector, [...(this.volatile.get(sector) ?? []), bytes]);
  }

  protected newestVolatile(): Sectors {
    return Array.from(this.volatile, ([sector, contents]) => [sector, contents.at(-1)!]);
  }

  protected makeStable(sectors: Sectors): void {
    for (const [sector, bytes] of sectors) {
      const contents = this.volatile.get(sector) ?? [];
      const index = contents.indexOf(bytes);
      // Something newer is durable already.
      if (index === -1) continue;
      this.stable.set(sector, bytes);
      if (index === contents.length - 1) this.volatile.delete(sector);
      else this.volatile.set(sector, contents.slice(index + 1));
    }
  }

  private checkUnchanged(operation: Operation): void {
    const { buffer, bufferAt, length, content } = operation;
    const now = buffer!.bytes.subarray(bufferAt, bufferAt + length);
    assert(Buffer.compare(now, content!) === 0, "a buffer does not change while it is written");
  }

  private sector(sector: number): Uint8Array {
    return this.volatile.get(sector)?.at(-1) ?? this.stable.sector(sector);
  }

  /** The file as the next process finds it after power was lost now. */
  afterCrash(seed: number): MemoryFileIo {
    const next = new MemoryFileIo(this.sizeBytes, seed, this.survivors(), this.faults);
    for (const sector of this.unreadable) next.unreadable.add(sector);
    for (const sector of this.deaf) next.deaf.add(sector);
    return next;
  }

  protected survivors(): SectorImage {
    const survived = this.stable.copy();
    for (const [sector, contents] of this.volatile) {
      for (const bytes of contents) survived.set(sector, this.tear(survived.sector(sector), bytes));
    }
    // In flight: writes that overlap never happen (one per slot and sector), so any order will do.
    for (const operation of this.queue) {
      if (operation.kind !== FileOperation.write) continue;
      this.checkUnchanged(operation);
      for (let index = 0; index < operation.length / sectorSize; index += 1) {
        const sector = operation.fileAt / sectorSize + index;
        if (this.deaf.has(sector)) continue;
        const after = operation.content!.subarray(index * sectorSize, (index + 1) * sectorSize);
        const before = survived.sector(sector);
        survived.set(sector, this.tear(before, after));
      }
    }
    return survived;
  }

  private tear(before: Uint8Array, after: Uint8Array): Uint8Array {
    const outcome = this.random.below(this.faults.garbage === true ? 8 : 6);
    if (outcome < 2) return before;
    if (outcome < 4) return after;
    const torn = before.slice();
    if (outcome < 6) {
      for (let at = 0; at < sectorSize; at += 512) {
        if (this.random.chance(0.5)) torn.set(after.subarray(at, at + 512), at);
      }
      return torn;
    }
    for (let at = 0; at < sectorSize; at += 1) torn[at] = this.random.below(256);
    return torn;
  }

  /**
   * The file as the next process finds it after this one was killed: the caches live on, and what
   * they hold is no more durable than before. Each sector of a write in flight is old or new, and
   * volatile if new: its sync died with the process.
   */
  afterKill(seed: number): MemoryFileIo {
    const next = new MemoryFileIo(this.sizeBytes, seed, this.stable.copy(), this.faults);
    for (const [sector, contents] of this.volatile) next.volatile.set(sector, contents);
    for (const operation of this.queue) {
      if (operation.kind !== FileOperation.write) continue;
      this.checkUnchanged(operation);
      for (let index = 0; index < operation.length / sectorSize; index += 1) {
        if (this.random.chance(0.3)) continue;
        const bytes = operation.content!.subarray(index * sectorSize, (index + 1) * sectorSize);
        next.addVolatile(operation.fileAt / sectorSize + index, bytes);
      }
    }
    for (const sector of this.unreadable) next.unreadable.add(sector);
    return next;
  }

  /** A copy that shares nothing that changes. Nothing may be in flight. */
  clone(seed: number, faults: Faults = this.faults): MemoryFileIo {
    assert(this.queue.length === 0, "nothing is in flight");
    assert(this.volatile.size === 0, "everything is durable");
    return new MemoryFileIo(this.sizeBytes, seed, this.stable.copy(), faults);
  }

  /** The file after a power cut that loses every write that is not durable yet. */
  durablePart(): MemoryFileIo {
    return new MemoryFileIo(this.sizeBytes, 0, this.stable.copy(), this.faults);
  }

  compact(): void {
    this.stable.compact();
  }

  /** Flips one bit on stable storage. */
  flip(at: number, bit: number): void {
    this.poke(at, Uint8Array.of(this.peek(at, 1)[0]! ^ (1 << bit)));
  }

  /** Direct access for tests. */
  peek(at: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let done = 0; done < length;) {
      const from = (at + done) % sectorSize;
      const count = Math.min(length - done, sectorSize - from);
      const sector = this.sector(Math.floor((at + done) / sectorSize));
      bytes.set(sector.subarray(from, from + count), done);
      done += count;
    }
    return bytes;
  }

  poke(at: number, source: Uint8Array): void {
    for (let done = 0; done < source.length;) {
      const number = Math.floor((at + done) / sectorSize);
      const from = (at + done) % sectorSize;
      const count = Math.min(source.length - done, sectorSize - from);
      const bytes = this.sector(number).slice();
      bytes.set(source.subarray(done, done + count), from);
      this.volatile.delete(number);
      this.stable.set(number, bytes);
      done += count;
    }
  }
}
