/**
 * Writes and reads blocks at addresses in the data file. A fixed number of transfers may be in flight, each with a
 * staging block of page-aligned memory. block-seals.ts defines when a block is valid.
 *
 * Invariants:
 * - A block is written once per acquisition. `acquire` marks it unwritten, and the completed write clears the mark. A
 *   marked block must not be read from the file. A repair (repair-queue.ts) writes the same content again.
 * - A failed write is fatal and is never retried.
 * - Writes are not durable by themselves: `sync` covers those that completed before it.
 * - After `quiesce` or a fatal error, no I/O starts and no callback runs.
 */

import { assert } from "../../core/assert.ts";
import { StorageCounters } from "../../core/counters.ts";
import { blockSize, pageSize } from "../../core/limits.ts";
import {
  Completion,
  type ComputeIo,
  Errno,
  type FileHandle,
  type FileIo,
  type IoBuffer,
} from "../../io/io.ts";
import { isFull, writeFailureText } from "../../io/write-failure.ts";
import type { BuildTask } from "../../native/kernels/sorted-runs/build-task.ts";
import { BlockType, blockLayout, blockWords, gridBlocksLimit } from "../format.ts";
import { FatalCode } from "../options.ts";
import { AddressSet } from "./address-set.ts";
import { BlockSeals } from "./block-seals.ts";
import { FreeSet } from "./free-set.ts";
import type { PartChecksums } from "./part-checksums.ts";
import type { RepairQueue } from "./repair-queue.ts";

/** Block reads and writes in flight. None can start while an op executes, and a full batch may make 50 blocks due. */
export const gridTransfersMax = 64;

/** The file grows by multiples of it, while there is room. Bytes. */
const gridGrowthBytes = 16 * 1024 * 1024;

const at = blockLayout.word;

export interface GridOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  readonly gridAt: number;
  readonly gridBytes: number;
  readonly gridBlocksMax: number;
  readonly cluster: Uint32Array;
  readonly extend: ((gridBytes: number, onDone: (result: number) => void) => void) | null;
  readonly computeIo?: ComputeIo | null | undefined;
  readonly counters?: StorageCounters | undefined;
  onFatal(text: string, code: FatalCode): void;
}

/** The owner of a transfer, notified when the transfer ends. */
export interface GridClient {
  /** @param tag - What the client passed to `write`. */
  blockWritten(tag: number): void;
}

/** One block transfer in flight, and its staging block. */
class Transfer {
  readonly completion: Completion;
  client: GridClient | null = null;
  tag = 0;
  address = 0;
  /** The first write since the block was acquired, not a repair's. */
  first = true;
  /** Where the staging block starts: index into `Grid.staging`, in words. */
  readonly stagingAt: number;

  constructor(
    readonly index: number,
    grid: { transferDone(transfer: Transfer): void },
  ) {
    this.stagingAt = index * blockWords;
    this.completion = new Completion(() => grid.transferDone(this), index);
  }
}

export class Grid {
  readonly freeSet: FreeSet;
  /** Handed out since the scrubber began its pass. */
  readonly newAddresses = new AddressSet();
  /** Reads and writes so far. */
  begun = 0;
  readonly seals: BlockSeals;
  readonly staging: IoBuffer;
  readonly io: FileIo;
  /** Runs tasks in another thread; null if there is none. */
  readonly computeIo: ComputeIo | null;
  readonly file: FileHandle;
  private readonly gridAt: number;
  private readonly transfers: Transfer[] = [];
  private readonly idle: Int32Array = new Int32Array(gridTransfersMax);
  private idleCount = 0;
  /** Bit address − 1: acquired by this process and not on disk yet. */
  private unwritten: Uint32Array = new Uint32Array(512);
  private fileBytes: number;
  /** Highest address of a repair that found the file too short. */
  private repairHigh = 0;
  private extending = false;
  /** Highest address whose write has found the file too short. */
  private neededHigh = 0;
  /** Growing the file ahead of need failed. The grid does not try again until the file has this many bytes. */
  private aheadFrom = 0;
  private readonly syncCompletion: Completion;
  private onSynced: (() => void) | null = null;
  /** Reads and tasks in flight. They use memory that belongs to the grid's users. */
  private readsInFlight = 0;
  private failed = false;
  private quiescing = false;
  private onQuiet: (() => void) | null = null;
  /** Gets blocks from other replicas; null where there are none. Set once by the engine. */
  repairs: RepairQueue | null = null;
  /** Verifies parts of blocks; null where blocks are read whole. Set once by the engine. */
  partChecksums: PartChecksums | null = null;
  readonly counters: StorageCounters;
  /** Called when an address is handed out: its previous block is no longer in use. */
  onAcquired: (address: number) => void = () => {};
  /** Called after each completion that may let more writes start. Set once by the engine. */
  onProgress: () => void = () => {};

  constructor(private readonly options: GridOptions) {
    assert(options.gridBlocksMax < gridBlocksLimit, "addresses fit 32 bits");
    assert(options.gridAt % pageSize === 0, "the grid starts on a sector");
    this.io = options.io;
    this.counters = options.counters ?? new StorageCounters();
    this.computeIo = options.computeIo ?? null;
    this.file = options.file;
    this.gridAt = options.gridAt;
    this.seals = new BlockSeals(options.cluster);
    this.fileBytes = options.gridBytes;
    this.freeSet = new FreeSet(options.gridBlocksMax);
    this.staging = options.io.allocate(gridTransfersMax * blockSize);
    for (let index = 0; index < gridTransfersMax; index += 1) {
      this.transfers.push(new Transfer(index, this));
      this.idle[index] = gridTransfersMax - 1 - index;
    }
    this.idleCount = gridTransfersMax;
    this.syncCompletion = new Completion(() => this.syncDone());
  }

  /** Once true, no I/O starts and no callback runs. */
  get halted(): boolean {
    return this.failed || this.quiescing;
  }

  /** A write is in flight. */
  get writing(): boolean {
    return this.idleCount < gridTransfersMax;
  }

  /** No further write can start until one ends. */
  get saturated(): boolean {
    return this.idleCount === 0;
  }

  /** Bytes of the file that the grid may write to, from its start. */
  get sizeBytes(): number {
    return this.fileBytes;
  }

  /** Byte offset of a block in the file. */
  fileOffset(address: number): number {
    return this.gridAt + (address - 1) * blockSize;
  }

  /** Hands out the lowest free address. The caller has checked `freeSet.available`. */
  acquire(): number {
    const address = this.freeSet.acquire();
    if (this.repairs !== null) this.repairs.abandon(address);
    this.newAddresses.add(address);
    this.onAcquired(address);
    const word = (address - 1) >>> 5;
    if (word >= this.unwritten.length) {
      const larger = new Uint32Array(Math.max(this.unwritten.length * 2, word + 1));
      larger.set(this.unwritten);
      this.unwritten = larger;
    }
    this.unwritten[word] = this.unwritten[word]! | (1 << ((address - 1) & 31));
    return address;
  }

  isUnwritten(address: number): boolean {
    const word = (address - 1) >>> 5;
    return (
      word < this.unwritten.length && (this.unwritten[word]! & (1 << ((address - 1) & 31))) !== 0
    );
  }

  /**
   * True when a write to this address can start now: a transfer is idle, the file is long enough,
   * and no repair of the block that was there before is still on its way.
   */
  canWrite(address: number): boolean {
    if (this.halted || this.idleCount === 0) return false;
    if (this.repairs?.isWriting(address) === true) return false;
    return this.fileHolds(address);
  }

  /** As `canWrite`, for a repair. */
  canRepair(address: number): boolean {
    if (this.halted || this.idleCount === 0) return false;
    if (address > this.repairHigh) this.repairHigh = address;
    return this.fileHolds(address);
  }

  private fileHolds(address: number): boolean {
    if (this.options.extend === null || address * blockSize <= this.fileBytes) return true;
    if (address > this.neededHigh) this.neededHigh = address;
    this.reserveFile();
    return false;
  }

  /** Word index of the staging block that the next `writeStaged` will write. */
  nextStaging(): number {
    return this.transfers[this.idle[this.idleCount - 1]!]!.stagingAt;
  }

  writeStaged(address: number, client: GridClient, tag: number): void {
    this.write(this.staging, this.nextStaging(), address, client, tag);
  }

  /** Starts the write of a sealed block. The grid owns that memory until `blockWritten(tag)`. */
  write(buffer: IoBuffer, wordAt: number, address: number, client: GridClient, tag: number): void {
    assert(this.isUnwritten(address), "a block is written once");
    this.startWrite(buffer, wordAt, address, true, client, tag);
  }

  /** As `write`, for a block that was written before and has been lost since. */
  rewrite(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    client: GridClient,
    tag: number,
  ): void {
    assert(!this.isUnwritten(address), "what was never written needs no repair");
    this.startWrite(buffer, wordAt, address, false, client, tag);
  }

  private startWrite(
    buffer: IoBuffer,
    wordAt: number,
    address: number,
    first: boolean,
    client: GridClient,
    tag: number,
  ): void {
    assert(this.idleCount > 0, "the caller asked canWrite");
    assert(!this.halted, "the caller asked canWrite");
    assert(buffer.words[wordAt + at.address] === address, "sealed for this address");
    this.idleCount -= 1;
    this.begun += 1;
    const transfer = this.transfers[this.idle[this.idleCount]!]!;
    transfer.client = client;
    transfer.tag = tag;
    transfer.address = address;
    transfer.first = first;
    const type = buffer.words[wordAt + at.type]!;
    if (type === BlockType.rows || type === BlockType.run) {
      this.partChecksums?.note(buffer.words, wordAt);
    }
    this.io.write(
      transfer.completion,
      this.file,
      buffer,
      wordAt * 4,
      blockSize,
      this.fileOffset(address),
      false,
    );
  }

  /** Internal: a transfer's completion. */
  transferDone(transfer: Transfer): void {
    if (this.failed) return;
    const result = transfer.completion.result;
    if (result !== blockSize) {
      this.failWrite(`writing grid block ${transfer.address}`, result);
      return;
    }
    if (transfer.first) {
      // Not after a repair: the address may have been acquired for another block meanwhile.
      const bit = transfer.address - 1;
      this.unwritten[bit >>> 5] = this.unwritten[bit >>> 5]! & ~(1 << (bit & 31));
      this.counters.blocksWritten += 1;
    }
    const client = transfer.client;
    assert(client !== null, "a transfer in flight has a client");
    transfer.client = null;
    this.idle[this.idleCount] = transfer.index;
    this.idleCount += 1;
    if (this.quiescing) {
      this.checkQuiet();
      return;
    }
    client.blockWritten(transfer.tag);
    this.onProgress();
  }

  /** Starts a read of a block. Its completion must call `endRead` first. */
  read(completion: Completion, buffer: IoBuffer, bufferAt: number, address: number): void {
    this.readPart(completion, buffer, bufferAt, address, 0, blockSize);
  }

  /** As `read`, of `length` bytes from byte `from` of the block on. */
  readPart(
    completion: Completion,
    buffer: IoBuffer,
    bufferAt: number,
    address: number,
    from: number,
    length: number,
  ): void {
    assert(!this.halted, "nothing is read after the end");
    assert(from + length <= blockSize, "the part is of the block");
    this.readsInFlight += 1;
    this.begun += 1;
    const fileAt = this.fileOffset(address) + from;
    this.io.read(completion, this.file, buffer, bufferAt, length, fileAt);
  }

  /** Runs a task in another thread. Its completion must call `endRead` first. */
  compute(completion: Completion, task: BuildTask): void {
    assert(!this.halted, "nothing is computed after the end");
    assert(this.computeIo !== null, "there is somebody to compute");
    this.readsInFlight += 1;
    this.computeIo.compute(completion, task);
  }

  /** Records the end of a read. Returns false if the grid has halted; the reader must then do nothing more. */
  endRead(): boolean {
    this.readsInFlight -= 1;
    assert(this.readsInFlight >= 0, "every read ends once");
    if (this.failed) return false;
    if (!this.quiescing) return true;
    this.checkQuiet();
    return false;
  }

  /**
   * Asks for a longer file when less than half a step is left beyond the highest address. Called
   * after addresses were handed out, so that the file grows before a write has to wait for it. If the disk has no room
   * for that, the file grows only as far as a waiting write needs. Only a failure of that growth is fatal.
   */
  reserveFile(): void {
    const extend = this.options.extend;
    if (extend === null || this.extending || this.halted) return;
    const limit = this.options.gridBlocksMax * blockSize;
    let bytes = this.neededHigh * blockSize;
    if (this.fileBytes >= this.aheadFrom) {
      const high = Math.max(this.freeSet.high, this.repairHigh);
      const wanted = high * blockSize + gridGrowthBytes / 2;
      if (Math.min(wanted, limit) <= this.fileBytes) return;
      bytes = Math.min(Math.ceil(wanted / gridGrowthBytes) * gridGrowthBytes, limit);
    } else if (bytes <= this.fileBytes) {
      return;
    }
    this.extending = true;
    extend(bytes, (result) => this.extended(bytes, result));
  }

  private extended(bytes: number, result: number): void {
    if (this.failed) return;
    this.extending = false;
    if (result >= 0) this.fileBytes = bytes;
    if (this.quiescing) {
      this.checkQuiet();
      return;
    }
    if (result < 0) {
      if (!isFull(result) || bytes <= this.neededHigh * blockSize) {
        this.failWrite(`growing the grid to ${bytes} bytes`, result);
        return;
      }
      this.aheadFrom = this.fileBytes + gridGrowthBytes;
    }
    this.reserveFile();
    this.onProgress();
  }

  /** Makes all writes that completed before it durable. */
  sync(onSynced: () => void): void {
    assert(this.onSynced === null, "one sync at a time");
    assert(!this.halted, "nothing is synced after the end");
    this.onSynced = onSynced;
    this.io.sync(this.syncCompletion, this.file);
  }

  private syncDone(): void {
    if (this.failed) return;
    const result = this.syncCompletion.result;
    if (result < 0) {
      this.fatal(
        writeFailureText("fdatasync of the data file failed", result),
        FatalCode.syncFailed,
      );
      return;
    }
    const onSynced = this.onSynced;
    assert(onSynced !== null, "a sync in flight has an owner");
    this.onSynced = null;
    if (this.quiescing) this.checkQuiet();
    else onSynced();
  }

  /**
   * Shuts down: starts no more I/O and runs no callback except `onQuiet`. Calls `onQuiet`, possibly synchronously, once
   * nothing is in flight. Another grid may then use the file and the memory.
   */
  quiesce(onQuiet: () => void): void {
    assert(!this.quiescing, "a grid ends once");
    this.quiescing = true;
    this.onQuiet = onQuiet;
    this.checkQuiet();
  }

  private checkQuiet(): void {
    if (this.failed || this.readsInFlight > 0 || this.writing) return;
    if (this.onSynced !== null || this.extending) return;
    const onQuiet = this.onQuiet;
    assert(onQuiet !== null, "a grid that ends has an owner");
    this.onQuiet = null;
    onQuiet();
  }

  private failWrite(what: string, result: number): void {
    if (result === Errno.noSpace || result === Errno.quotaExceeded) {
      this.fatal(
        `no space left on the file system while ${what}. Free some space there, or move the data ` +
          "file to a larger one, then restart this replica; it recovers from its log.",
        FatalCode.diskFull,
      );
      return;
    }
    if (result === Errno.fileTooBig) {
      this.fatal(
        `${what} failed: the data file has reached the file size limit. Raise the limit of the ` +
          "process ('ulimit -f') or move the file to a file system that allows larger files, " +
          "then restart this replica; it recovers from its log.",
        FatalCode.diskFull,
      );
      return;
    }
    this.fatal(writeFailureText(`${what} failed`, result), FatalCode.writeFailed);
  }

  /** Reports that the grid has no room for `blocks` more. */
  failFull(blocks: number): void {
    const { available, blocksMax, levelMax } = this.freeSet;
    // A raise would come after this op in the log, so it is too late for this file.
    const remedy =
      levelMax < blocksMax
        ? "Restore a backup, and raise its format level before more writes"
        : "Restore a backup to read it, and put new records in another ledger";
    this.fatal(
      `the grid is full: ${blocks} more blocks are needed and ${available} of ` +
        `${Math.min(blocksMax, levelMax)} are left. ${remedy}.`,
      FatalCode.gridFull,
    );
  }

  private fatal(text: string, code: FatalCode): void {
    assert(!this.failed, "fatal once");
    this.failed = true;
    this.options.onFatal(text, code);
  }
}
