/**
 * A simulated disk with one file, and what it does to the process that uses it: latency, reordering,
 * and at a crash torn and lost writes. It keeps what io.ts promises and nothing more:
 *
 *   in flight ── completed ──▶ volatile ── a sync that began later completed ──▶ stable
 *             ── completed, durable ───────────────────────────────────────────▶ stable
 *
 * When power is cut, a write in flight leaves each of its sectors old, new or torn, and a volatile
 * write leaves each of its sectors old or new. When the process alone dies, volatile writes stay
 * volatile. The content of a write is taken when it is submitted and compared when it completes:
 * the range belongs to the disk until then. Writes to one sector are never in flight together;
 * what they would leave is not defined.
 *
 * A write or a sync that fails ends the trust in the file: nothing is written until the process dies.
 *
 * - With Direct I/O the sectors of a failed write are old, new or torn, and readers see just that.
 * - Through the page cache (`pageCache`) readers see the whole write, whatever became of it, and no later
 *   sync saves what is missing (`clean-pages.ts`): each process begins with `open`, as a server does.
 *
 * Faults (rot, latent errors, misdirection) are done to a disk by faults.ts.
 */
import { sectorSize } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import { type Completion, Errno, type IoBuffer } from "../../src/io/io.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import { DiskSectors } from "./disk-sectors.ts";
import { type EventQueue, SimulatedEvent } from "./event-queue.ts";
import type { SectorPool } from "./sector-pool.ts";
import { exponential } from "./streams.ts";

const sectorWords = sectorSize / 4;

/** Mean times of an operation. Microseconds. */
export interface DiskTiming {
  readonly readUs: number;
  readonly writeUs: number;
  readonly syncUs: number;
}

/** The process that uses the disk, and the keeper of the faults' budget. */
export interface DiskHost {
  /** Hands an ended operation back, now or when the process runs again. */
  complete(completion: Completion): void;
  /** This range was written whole, so any damage to it is gone. */
  onRewritten(fileAt: number): void;
  /** Whether the write to this offset may be left partly done. Default: yes. */
  mayTear?(fileAt: number): boolean;
  /** A write of words[at … at + count) is submitted. */
  onSubmitted?(fileAt: number, words: Uint32Array, at: number, count: number): void;
  fail(reason: string): never;
}

class DiskOperation extends SimulatedEvent {
  kind: number = FileOperation.read;
  completion: Completion | null = null;
  buffer: IoBuffer | null = null;
  bufferAt = 0;
  length = 0;
  fileAt = 0;
  durable = false;
  /** The process that began it is gone. */
  dead = false;
  submittedUs = 0;
  /** The file had failed before it began: nothing is done. */
  refused = false;
  /** The content of a write: sectors of the pool. */
  readonly sectors: number[] = [];
  /** For a sync: writes completed before it began. */
  completedBefore = 0;

  constructor(private readonly disk: { finish(operation: DiskOperation): void }) {
    super();
  }

  run(): void {
    this.disk.finish(this);
  }
}

export class SimulatedDisk {
  readonly sectorsMax: number;
  timing: DiskTiming = { readUs: 0, writeUs: 0, syncUs: 0 };
  /** At a power cut most writes in flight are torn, rather than some. */
  tearsMore = false;
  /** Half of the torn sectors hold garbage, rather than old and new parts. */
  garbles = false;
  /** Multiplies the times while the disk is slow. */
  slowness = 1;
  /** Added to every operation while the disk is sick. Microseconds. */
  lagUs = 0;
  /** The next write, or sync, fails with −EIO, and every one after it. */
  failing = false;
  /** The process writes through the system's page cache, for want of Direct I/O. */
  pageCache = false;
  /** The next read returns what lies elsewhere: given its offset, that of another place, or −1. */
  misdirectRead: ((fileAt: number, length: number) => number) | null = null;
  /** The next write goes elsewhere, likewise. */
  misdirectWrite: ((fileAt: number, length: number) => number) | null = null;
  /** Told of every write that is submitted. */
  onWrite: ((fileAt: number) => void) | null = null;
  /** One per kind of fault. Each sees every read and write as it is submitted, until it returns true or a crash. */
  readonly traps = new Map<string, (kind: number, fileAt: number) => boolean>();
  /** A trap may set this: the operation that it sees takes that much longer. */
  stallNextUs = 0;
  reads = 0;
  writes = 0;
  syncs = 0;
  /** Where the highest write to this file ends. */
  writtenBytes = 0;

  private readonly medium: DiskSectors;
  /** A write-back has failed, and no process has seen the error. */
  private errorUntold = false;
  /** A process has seen the error, so its backend allows no more writes. */
  private failed = false;
  private completedWrites = 0;
  private readonly inFlight: DiskOperation[] = [];
  private readonly free: DiskOperation[] = [];
  /** While the disk hangs: the operations whose time has come. */
  private overdue: DiskOperation[] | null = null;
  private hangs = { count: 0, spared: 0 };

  constructor(
    private readonly queue: EventQueue,
    private readonly pool: SectorPool,
    private readonly random: Prng,
    private readonly host: DiskHost,
    sizeBytes: number,
  ) {
    this.sectorsMax = sizeBytes / sectorSize;
    this.medium = new DiskSectors(pool, random, this.sectorsMax, (sector) =>
      host.onRewritten(sector * sectorSize),
    );
  }

  /** Begins with a copy of this content. Sectors of the image are shared, not copied. */
  load(image: readonly number[]): void {
    this.medium.load(image);
  }

  /** Begins with a copy of another disk: of what is on stable storage, or else of what its readers see. */
  copy(other: SimulatedDisk, stableOnly: boolean): void {
    this.medium.load(other.medium.image(stableOnly));
    this.writtenBytes = other.writtenBytes;
  }

  /** Gives all content back: nothing is left on the disk. Its process is dead. */
  clear(): void {
    for (const operation of this.inFlight) this.recycleContent(operation);
    this.inFlight.length = 0;
    this.medium.clear();
    this.errorUntold = false;
    this.writtenBytes = 0;
  }

  /** Releases the disk, so that another one may use its memory. */
  discard(): void {
    this.clear();
    this.medium.discard();
  }

  // ── Operations ───────────────────────────────────────────────────────────────────────────────

  submit(
    kind: number,
    completion: Completion,
    buffer: IoBuffer | null,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    const operation = this.free.pop() ?? new DiskOperation(this);
    operation.kind = kind;
    operation.completion = completion;
    operation.buffer = buffer;
    operation.bufferAt = bufferAt;
    operation.length = length;
    operation.fileAt = fileAt;
    operation.durable = durable;
    operation.dead = false;
    operation.submittedUs = this.queue.nowUs;
    operation.refused = this.failed && kind !== FileOperation.read;
    operation.completedBefore = this.completedWrites;
    if (kind === FileOperation.write && !operation.refused) this.takeContent(operation);
    if (kind === FileOperation.write)
      this.writtenBytes = Math.max(this.writtenBytes, fileAt + length);
    this.inFlight.push(operation);
    if (this.traps.size > 0 && kind !== FileOperation.sync) {
      for (const [name, trap] of this.traps) if (trap(kind, fileAt)) this.traps.delete(name);
    }
    this.queue.schedule(operation, this.latency(kind, length) + this.stallNextUs);
    this.stallNextUs = 0;
    if (kind === FileOperation.write && this.onWrite !== null) this.onWrite(fileAt);
  }

  private latency(kind: number, length: number): number {
    const { readUs, writeUs, syncUs } = this.timing;
    const mean =
      kind === FileOperation.read ? readUs : kind === FileOperation.write ? writeUs : syncUs;
    // A gigabyte per second beside the time that a small one takes.
    const transfer = Math.floor(length / 1000);
    const time = Math.floor(mean / 2) + exponential(this.random, mean / 2) + transfer;
    return Math.floor(time * this.slowness) + this.lagUs;
  }

  /** No operation ends until the returned function is called. With a `count`, only so many hang, after `spared` more. */
  hang(count = Number.POSITIVE_INFINITY, spared = 0): () => void {
    const overdue: DiskOperation[] = [];
    this.overdue = overdue;
    this.hangs = { count, spared };
    return () => {
      this.overdue = null;
      for (const operation of overdue) this.queue.schedule(operation, 0);
    };
  }

  /** When the oldest operation in flight was submitted. Infinity if there is none. Microseconds. */
  get busySinceUs(): number {
    return Math.min(...this.inFlight.map(({ submittedUs }) => submittedUs));
  }

  private takeContent(operation: DiskOperation): void {
    const { fileAt, length } = operation;
    for (const other of this.inFlight) {
      if (other.kind !== FileOperation.write || other.dead) continue;
      if (other.fileAt < fileAt + length && fileAt < other.fileAt + other.length) {
        this.host.fail(`two writes in flight overlap at file offset ${fileAt}`);
      }
    }
    const { buffer, bufferAt, sectors } = operation;
    this.pool.storeAll(buffer!.words, bufferAt / 4, length / sectorSize, sectors);
    this.host.onSubmitted?.(fileAt, buffer!.words, bufferAt / 4, length / 4);
  }

  /** Internal: the time of an operation has come. */
  finish(operation: DiskOperation): void {
    if (operation.dead) {
      this.free.push(operation);
      return;
    }
    if (
      this.overdue !== null &&
      this.overdue.length < this.hangs.count &&
      this.hangs.spared-- <= 0
    ) {
      this.overdue.push(operation);
      return;
    }
    const completion = operation.completion!;
    completion.result = this.carryOut(operation);
    this.forget(operation);
    this.free.push(operation);
    this.host.complete(completion);
  }

  private forget(operation: DiskOperation): void {
    const last = this.inFlight.pop()!;
    if (last !== operation) this.inFlight[this.inFlight.indexOf(operation)] = last;
    operation.completion = null;
    operation.buffer = null;
  }

  private carryOut(operation: DiskOperation): number {
    if (operation.refused) return Errno.io;
    if (operation.kind === FileOperation.read) return this.read(operation);
    if (operation.kind === FileOperation.write) return this.write(operation);
    this.syncs += 1;
    if (this.failing) {
      if (this.pageCache) this.failWritingBack();
      return this.tellError();
    }
    this.medium.settle(operation.completedBefore);
    return 0;
  }

  private read(operation: DiskOperation): number {
    this.reads += 1;
    let { fileAt } = operation;
    const { length, buffer } = operation;
    if (this.misdirectRead !== null) {
      const elsewhere = this.misdirectRead(fileAt, length);
      if (elsewhere !== -1) {
        this.misdirectRead = null;
        fileAt = elsewhere;
      }
    }
    const words = buffer!.words;
    const target = operation.bufferAt / 4;
    const first = fileAt / sectorSize;
    const count = length / sectorSize;
    let readable = 0;
    while (readable < count && !this.medium.isUnreadable(first + readable)) readable += 1;
    // Most sectors are zeros.
    words.fill(0, target, target + readable * sectorWords);
    for (let index = 0; index < readable; index += 1) {
      const content = this.medium.content(first + index);
      if (content !== 0) this.pool.load(content, words, target + index * sectorWords);
    }
    return readable === count ? length : Errno.io;
  }

  private write(operation: DiskOperation): number {
    this.writes += 1;
    this.checkUnchanged(operation);
    const { length, durable, sectors } = operation;
    // Into memory everything can be written.
    if (this.failing && (durable || !this.pageCache)) {
      if (this.pageCache) this.failThroughCache(operation);
      else this.leaveUnfinished(operation, true);
      return this.tellError();
    }
    let { fileAt } = operation;
    if (this.misdirectWrite !== null) {
      const elsewhere = this.misdirectWrite(fileAt, length);
      if (elsewhere !== -1) {
        this.misdirectWrite = null;
        fileAt = elsewhere;
      }
    }
    this.completedWrites += 1;
    const first = fileAt / sectorSize;
    const astray = fileAt !== operation.fileAt;
    for (let index = 0; index < sectors.length; index += 1) {
      const content = sectors[index]!;
      if (durable) this.medium.setStable(first + index, content);
      else this.medium.setVolatile(first + index, content, this.completedWrites, astray);
    }
    sectors.length = 0;
    if (durable && !astray) this.host.onRewritten(fileAt);
    return length;
  }

  private checkUnchanged(operation: DiskOperation): void {
    const { buffer, bufferAt, sectors, fileAt } = operation;
    if (this.pool.equalsAll(sectors, buffer!.words, bufferAt / 4)) return;
    this.host.fail(`a buffer changed while it was written to file offset ${fileAt}`);
  }

  private recycleContent(operation: DiskOperation): void {
    for (const content of operation.sectors) this.pool.unref(content);
    operation.sectors.length = 0;
  }

  // ── Crashes ──────────────────────────────────────────────────────────────────────────────────

  /** The process has died; with `power`, the caches are gone as well. */
  crash(power: boolean): void {
    const fate = this.random.below(10);
    if (power) {
      this.medium.scatter(fate, false);
      this.medium.cleanPages.drop();
      this.errorUntold = false;
    }
    for (const operation of this.inFlight) {
      operation.dead = true;
      operation.completion = null;
      if (operation.kind === FileOperation.write && !operation.refused) {
        this.checkUnchanged(operation);
        this.leaveUnfinished(operation, power);
      }
      operation.buffer = null;
    }
    this.inFlight.length = 0;
    this.failing = false;
    this.failed = false;
    this.misdirectRead = null;
    this.misdirectWrite = null;
    this.traps.clear();
  }

  // ── Failed writes ────────────────────────────────────────────────────────────────────────────

  /** The system writes dirty pages back, by itself or for a sync, and the disk does not take them all. */
  failWritingBack(): void {
    this.medium.scatter(this.random.below(10), true);
    this.errorUntold = true;
  }

  /** A durable write: memory has it whole. */
  private failThroughCache(operation: DiskOperation): void {
    const first = operation.fileAt / sectorSize;
    const contents = operation.sectors.map((content) => this.pool.ref(content));
    this.leaveUnfinished(operation, true);
    for (const [index, content] of contents.entries()) {
      this.medium.keepClean(first + index, content);
    }
  }

  private tellError(): number {
    this.errorUntold = false;
    this.failed = this.pageCache;
    return Errno.io;
  }

  /**
   * Does what a server does before its first read (`src/native/system/page-cache.ts`): syncs the file and drops its pages.
   * This sync saves nothing that the replica's own sync would not have to save.
   * @returns 0, or a write error that no process has seen yet. This process then cannot start.
   */
  open(): number {
    if (this.errorUntold) return this.tellError();
    this.dropPages();
    return 0;
  }

  dropPages(): void {
    this.medium.cleanPages.drop();
  }

  /** A write failed or was interrupted: draws which parts of it reached the disk. */
  private leaveUnfinished(operation: DiskOperation, power: boolean): void {
    const { random } = this;
    const { sectors, fileAt } = operation;
    this.completedWrites += 1;
    const first = fileAt / sectorSize;
    let fate = this.tearsMore ? 4 : random.below(5);
    // A whole write that stays volatile can still be torn by a later power cut.
    if (fate > (power ? 1 : 0) && this.host.mayTear?.(fileAt) === false) fate = 0;
    const mixtures = this.tearsMore ? 0.8 : 0.3;
    const prefix = fate === 2 ? random.below(sectors.length + 1) : 0;
    for (let index = 0; index < sectors.length; index += 1) {
      const content = sectors[index]!;
      const kept = fate === 1 || index < prefix || (fate >= 3 && random.chance(0.5));
      if (kept) {
        if (power) this.medium.setStable(first + index, content);
        else this.medium.setVolatile(first + index, content, this.completedWrites, fate !== 1);
      } else if (power && fate === 4 && random.chance(mixtures)) {
        const { medium } = this;
        const garbled = this.garbles && random.chance(0.5);
        const torn = garbled
          ? medium.garbage()
          : medium.mixture(medium.content(first + index), content);
        medium.setStable(first + index, torn);
        this.pool.unref(content);
      } else {
        this.pool.unref(content);
      }
    }
    sectors.length = 0;
    if (fate === 1 && power) this.host.onRewritten(fileAt);
  }

  // ── For faults and checks ────────────────────────────────────────────────────────────────────

  /** True when nothing is being written to this range, and the disk has what readers see. */
  isQuiet(fileAt: number, length: number): boolean {
    for (const other of this.inFlight) {
      if (other.kind !== FileOperation.write) continue;
      if (other.fileAt < fileAt + length && fileAt < other.fileAt + other.length) return false;
    }
    return !this.medium.cleanPages.within(fileAt / sectorSize, (fileAt + length) / sectorSize);
  }

  /** Copies a sector as a reader would see it. */
  peek(sector: number, target: Uint32Array, at: number): void {
    this.pool.load(this.medium.content(sector), target, at);
  }

  /** Copies a sector as it is on stable storage: what a power cut now would leave of it. */
  peekStable(sector: number, target: Uint32Array, at: number): void {
    this.pool.load(this.medium.stableContent(sector), target, at);
  }

  /** Calls `listener` for each sector that changes on stable storage. */
  watchStable(listener: (sector: number) => void): void {
    this.medium.onStable = listener;
  }

  /** True when the sector has never been written, or with zeros, and cannot rot visibly. */
  isBlank(sector: number): boolean {
    return this.medium.content(sector) === 0;
  }

  /** Replaces what is stored in a sector, caches included: rot. */
  overwrite(sector: number, words: Uint32Array): void {
    this.medium.setStable(sector, this.pool.store(words, 0));
  }

  /** A range is being damaged. Earlier unsynced writes to it must not repair the damage. */
  spoil(fileAt: number, length: number): void {
    this.medium.spoil(fileAt / sectorSize, (fileAt + length) / sectorSize);
  }

  isUnreadable(sector: number): boolean {
    return this.medium.isUnreadable(sector);
  }

  makeUnreadable(sector: number): void {
    this.medium.makeUnreadable(sector);
  }

  get writesInFlight(): number {
    let count = 0;
    for (const operation of this.inFlight) if (operation.kind === FileOperation.write) count += 1;
    return count;
  }
}
