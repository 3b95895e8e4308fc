/**
 * A file in memory behind `FileIo`, with the ways in which a disk disappoints: completions in any
 * order, writes lost, torn or reordered at a crash when no sync covered them, bit flips, errors.
 *
 * It also checks its users: a buffer must not change while it is being written, a completion must
 * not be used twice, transfers must be whole sectors.
 */
import { assert } from "../../src/core/assert.ts";
import { sectorSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { type Completion, type ComputeIo, Errno, type IoBuffer } from "../../src/io/io.ts";
import type { BuildTask } from "../../src/native/sorted-runs/build-task.ts";
import { ComputedTask } from "../support/computed-task.ts";
import { SectorImage, zeroSector } from "../support/sector-image.ts";
import { FileOperation, SubmittedFileIo } from "../support/submitted-file-io.ts";
import { regionBuffer } from "../wal/memory-file-io.ts";

const Kind = { ...FileOperation, compute: 3 } as const;

interface Operation {
  readonly kind: number;
  readonly completion: Completion;
  readonly buffer: IoBuffer | null;
  readonly bufferAt: number;
  readonly length: number;
  readonly fileAt: number;
  readonly durable: boolean;
  /** What a write was given when it started; else none. */
  readonly sectors: readonly Uint8Array[];
  /** For a sync: writes completed before it started. */
  readonly covered: readonly Write[];
  readonly task: ComputedTask | null;
}

/** Power failed: thrown out of `tick` at the chosen moment. */
export class PowerFailure extends Error {}

interface Write {
  readonly fileAt: number;
  readonly sectors: readonly Uint8Array[];
}

export class MemoryFile extends SubmittedFileIo implements ComputeIo {
  /** The file grows; see `length`. */
  readonly sizeBytes = Number.POSITIVE_INFINITY;
  /** What a read sees. */
  private current = new SectorImage();
  /** What certainly survives a crash. */
  private stable = new SectorImage();
  length = 0;
  /** Writes completed and not covered by a sync. */
  private unsynced: Write[] = [];
  private inFlight: Operation[] = [];
  private readonly random: Prng;
  /** Oldest first, instead of at random. */
  inOrder = false;
  /** The write after so many more fails with `writeError`; −1: none does. */
  writesUntilError = -1;
  writeError: number = Errno.io;
  syncError = 0;
  /** Power fails instead of the completion after so many more; −1: it does not. */
  ticksUntilFailure = -1;
  /**
   * What must not be overwritten, but by itself: the first 16 bytes, in hexadecimal, of the blocks
   * that the durable checkpoint needs, by their offsets.
   */
  protectedBlocks: ReadonlyMap<number, string> = new Map();
  /** Writes beyond the end fail: the file is as long as `extend` made it. */
  fixedLength = false;
  /** Asked when nothing is in flight: true when it did something. */
  onIdle: () => boolean = () => false;
  writes = 0;
  reads = 0;
  readBytes = 0;
  syncs = 0;
  inFlightMax = 0;

  constructor(seed: number) {
    super();
    this.random = new Prng(seed);
  }

  allocate(sizeBytes: number): IoBuffer {
    return regionBuffer(sizeBytes);
  }

  compute(completion: Completion, task: BuildTask): void {
    assert(!completion.busy, "a completion is used once at a time");
    completion.busy = true;
    this.submit(Kind.compute, completion, null, 0, 0, 0, false, new ComputedTask(task));
  }

  protected submit(
    kind: number,
    completion: Completion,
    buffer: IoBuffer | null,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
    task: ComputedTask | null = null,
  ): void {
    let sectors: Uint8Array[] = [];
    if (kind === Kind.write) {
      const bytes = buffer!.bytes.subarray(bufferAt, bufferAt + length);
      const needed = this.protectedBlocks.get(fileAt);
      assert(
        needed === undefined || needed === Buffer.from(bytes.subarray(0, 16)).toString("hex"),
        "what the durable checkpoint needs is not overwritten",
      );
      sectors = sectorsOf(bytes);
    }
    const covered = kind === Kind.sync ? this.unsynced.slice() : [];
    const range = { buffer, bufferAt, length, fileAt };
    this.inFlight.push({ kind, completion, ...range, durable, sectors, covered, task });
    if (this.inFlight.length > this.inFlightMax) this.inFlightMax = this.inFlight.length;
  }

  get idle(): boolean {
    return this.inFlight.length === 0;
  }

  /** Completes one operation. False: none is in flight. */
  tick(): boolean {
    if (this.inFlight.length === 0) return this.onIdle();
    if (this.ticksUntilFailure === 0) throw new PowerFailure("power failed");
    if (this.ticksUntilFailure > 0) this.ticksUntilFailure -= 1;
    const index = this.inOrder ? 0 : this.random.below(this.inFlight.length);
    const [operation] = this.inFlight.splice(index, 1);
    assert(operation !== undefined, "one was chosen");
    const { completion } = operation;
    completion.result = this.perform(operation);
    completion.busy = false;
    completion.onDone(completion);
    return true;
  }

  /** Keeps what is in flight to or from this place from completing, until it is released. */
  hold(
    fileAt: number,
    kind: "read" | "write" = "write",
  ): { readonly released: boolean; release(): boolean } {
    const index = this.inFlight.findIndex(
      (one) => one.kind === Kind[kind] && one.fileAt === fileAt,
    );
    assert(index !== -1, "it is in flight");
    const [operation] = this.inFlight.splice(index, 1);
    let released = false;
    return {
      get released() {
        return released;
      },
      release: () => {
        if (released) return false;
        released = true;
        this.inFlight.push(operation!);
        return true;
      },
    };
  }

  /** Keeps all that is in flight from completing, until the function returned is called. */
  holdAll(): () => void {
    const held = this.inFlight;
    this.inFlight = [];
    return () => this.inFlight.push(...held);
  }

  /** Completes operations until `done()`. */
  until(done: () => boolean): void {
    for (let steps = 0; !done(); steps += 1) {
      assert(steps < 1_000_000, "it ends");
      assert(this.tick(), "something is in flight for as long as somebody waits");
    }
  }

  private perform(operation: Operation): number {
    const { kind, buffer, bufferAt, length, fileAt, sectors } = operation;
    if (kind === Kind.sync) {
      this.syncs += 1;
      if (this.syncError !== 0) return this.syncError;
      for (const write of operation.covered) put(this.stable, write);
      this.unsynced = this.unsynced.filter((write) => !operation.covered.includes(write));
      return 0;
    }
    if (kind === Kind.compute) {
      operation.task!.end();
      return 0;
    }
    assert(buffer !== null, "reads and writes have a buffer");
    if (kind === Kind.read) {
      if (fileAt + length > this.length) return Errno.io;
      this.reads += 1;
      this.readBytes += length;
      this.current.read(fileAt, buffer.bytes.subarray(bufferAt, bufferAt + length));
      return length;
    }
    for (const [index, sector] of sectors.entries()) {
      const at = bufferAt + index * sectorSize;
      const now = buffer.bytes.subarray(at, at + sectorSize);
      assert(Buffer.compare(now, sector) === 0, "a buffer does not change while it is written");
    }
    if (this.writesUntilError === 0) return this.writeError;
    this.writesUntilError -= 1;
    this.writes += 1;
    assert(!this.fixedLength || fileAt + length <= this.length, "writes stay inside the file");
    this.extend(fileAt + length);
    put(this.current, operation);
    if (operation.durable) put(this.stable, operation);
    else this.unsynced.push({ fileAt, sectors });
    return length;
  }

  /** Makes the file at least that long, zero-filled. */
  extend(length: number): void {
    if (length > this.length) this.length = length;
  }

  /**
   * Power fails. Of each write that no sync covered, finished or not, each sector is there, or not,
   * or is torn in the middle. What was in flight is never completed.
   */
  crash(): void {
    const writes = [...this.unsynced];
    for (const operation of this.inFlight) {
      operation.completion.busy = false;
      if (operation.kind !== Kind.write) continue;
      this.extend(operation.fileAt + operation.length);
      writes.push({ fileAt: operation.fileAt, sectors: operation.sectors });
    }
    this.inFlight = [];
    this.unsynced = [];
    while (writes.length > 0) {
      const [write] = writes.splice(this.random.below(writes.length), 1);
      assert(write !== undefined, "one was chosen");
      for (const [index, sector] of write.sectors.entries()) {
        const fate = this.random.below(4);
        if (fate === 0) continue;
        const length = fate === 1 ? this.random.below(sectorSize) : sectorSize;
        this.stable.write(write.fileAt + index * sectorSize, sector.subarray(0, length));
      }
    }
    this.current = this.stable.copy();
  }

  /** A clean stop: all that was written is stable, nothing is in flight. */
  settle(): void {
    while (this.tick());
    this.unsynced = [];
    this.stable = this.current.copy();
  }

  flipBit(fileAt: number, bit: number): void {
    for (const image of [this.current, this.stable]) {
      const [byte] = image.read(fileAt, new Uint8Array(1));
      image.write(fileAt, Uint8Array.of(byte! ^ (1 << bit)));
    }
  }

  /** Puts the content of one place in another: a misdirected write. */
  copyWithin(fromAt: number, toAt: number, length: number): void {
    for (const image of [this.current, this.stable]) {
      image.write(toAt, image.read(fromAt, new Uint8Array(length)));
    }
  }

  content(fileAt: number, length: number): Uint8Array {
    return this.current.read(fileAt, new Uint8Array(length));
  }

  restore(fileAt: number, content: Uint8Array): void {
    for (const image of [this.current, this.stable]) image.write(fileAt, content.slice());
  }
}

/** A copy. Zeros, of which most tests write a lot, are shared. */
function sectorsOf(bytes: Uint8Array): Uint8Array[] {
  const sectors: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += sectorSize) {
    const sector = bytes.subarray(at, at + sectorSize);
    sectors.push(Buffer.compare(sector, zeroSector) === 0 ? zeroSector : sector.slice());
  }
  return sectors;
}

function put(image: SectorImage, { fileAt, sectors }: Write): void {
  for (const [index, sector] of sectors.entries()) image.write(fileAt + index * sectorSize, sector);
}
