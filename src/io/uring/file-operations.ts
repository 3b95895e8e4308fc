/**
 * File operations of the ring. A file operation ends with its whole length or with an error:
 * short results are resumed where they ended.
 *
 * A durable write is one operation with RWF_DSYNC. Where the file system refuses the flag, it is a write followed by an
 * fdatasync, in the same slot.
 *
 * When a sync fails, the kernel may have dropped dirty pages, and the next sync would report success
 * over lost data. The file is failed from then on: its writes and syncs end with the same error, for
 * as long as this backend lives.
 */
import { assert } from "../../core/assert.ts";
import { nativeLayout } from "../../native/layout.ts";
import { allocateLarge, allocatePages } from "../../native/system/memory.ts";
import { type Completion, Errno, type FileHandle, type FileIo, type IoBuffer } from "../io.ts";
import type { Engine, Kind } from "./engine.ts";
import { again, badHandle, interrupted, notSupported, registrationRefusal } from "./errors.ts";
import { JointSyncs } from "./joint-syncs.ts";
import { SyncAfter } from "./slots.ts";

const { opcodeRead, opcodeWrite, opcodeSync, flagDurable, flagFixedFile } = nativeLayout;

/** Maximum consecutive results without progress before the error is reported. */
const retriesMax = 100;

/** Files that can be registered with the kernel at a time: files_max of native/uring/ring.h. */
const registeredMax = 16;

function allocateFromSystem(sizeBytes: number, busy = false): IoBuffer {
  return busy ? allocateLarge(sizeBytes) : allocatePages(sizeBytes);
}

export class FileOperations implements FileIo, Kind {
  /** errno of the sync that failed, per file. */
  private readonly failed = new Map<FileHandle, number>();
  /** Descriptors by their index in the ring's table; −1 is free. */
  private readonly registered = new Int32Array(registeredMax).fill(-1);
  private registeredCount = 0;
  /** One entry for each file that uses the page cache. */
  private readonly joint = new Map<FileHandle, JointSyncs>();

  /** @param cached - Files whose writes go through the page cache. */
  constructor(
    private readonly engine: Engine,
    private durableByFlag: boolean,
    cached: readonly FileHandle[] = [],
    readonly allocate: FileIo["allocate"] = allocateFromSystem,
  ) {
    const finish = (slot: number, result: number): void => engine.finish(slot, result);
    for (const file of cached) this.joint.set(file, new JointSyncs(finish));
  }

  read(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    assert(length > 0, "a file operation moves something");
    if (!this.engine.begin(completion)) return;
    this.move(opcodeRead, completion, file, buffer, bufferAt, length, fileAt, false);
  }

  write(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    assert(length > 0, "a file operation moves something");
    if (!this.engine.begin(completion)) return;
    if (this.endIfFailed(completion, file)) return;
    this.move(opcodeWrite, completion, file, buffer, bufferAt, length, fileAt, durable);
  }

  sync(completion: Completion, file: FileHandle): void {
    if (!this.engine.begin(completion)) return;
    if (this.endIfFailed(completion, file)) return;
    const { slots } = this.engine;
    const slot = slots.take(opcodeSync, file, completion);
    this.setFile(slot, file, 0);
    this.joint.get(file)?.begin(slot);
    this.engine.queue(slot);
  }

  private endIfFailed(completion: Completion, file: FileHandle): boolean {
    if (this.failed.size === 0) return false;
    const error = this.failed.get(file);
    if (error === undefined) return false;
    this.engine.endWith(completion, error);
    return true;
  }

  private move(
    opcode: number,
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void {
    const { slots } = this.engine;
    const slot = slots.take(opcode, file, completion);
    slots.setRange(slot, buffer, bufferAt, length);
    slots.setOffset(slot, fileAt);
    this.setFile(slot, file, durable && this.durableByFlag ? flagDurable : 0);
    if (durable && !this.durableByFlag) slots.syncAfter[slot] = SyncAfter.wanted;
    if (durable) this.joint.get(file)?.begin(slot);
    this.engine.queue(slot);
  }

  private setFile(slot: number, file: FileHandle, flags: number): void {
    const { slots } = this.engine;
    const index = this.registeredCount === 0 ? -1 : this.registered.indexOf(file);
    slots.setHandle(slot, index === -1 ? file : index);
    slots.setFlags(slot, index === -1 ? flags : flags | flagFixedFile);
  }

  onResult(slot: number, result: number): void {
    if (result < 0) this.onError(slot, result);
    else if (this.engine.slots.opcode[slot] === opcodeSync) this.onSynced(slot);
    else if (this.engine.slots.syncAfter[slot] === SyncAfter.running) this.onMoved(slot);
    else this.onProgress(slot, result);
  }

  private onProgress(slot: number, result: number): void {
    const { engine } = this;
    const { slots } = engine;
    const left = slots.wanted[slot] - slots.moved[slot];
    assert(result <= left, "no more is moved than was asked for");
    if (result === 0) {
      this.finish(slot, Errno.io); // End of file, or a device that accepts no data.
      return;
    }
    slots.advance(slot, result, true);
    if (result < left) {
      engine.queue(slot);
    } else if (slots.syncAfter[slot] === SyncAfter.wanted) {
      slots.syncAfter[slot] = SyncAfter.running;
      slots.setOpcode(slot, opcodeSync);
      engine.queue(slot);
    } else {
      this.onMoved(slot);
    }
  }

  private onMoved(slot: number): void {
    const { slots, stats } = this.engine;
    const length = slots.wanted[slot];
    if (slots.opcode[slot] === opcodeRead) {
      stats.reads += 1;
      stats.readBytes += length;
    } else {
      stats.writes += 1;
      stats.writeBytes += length;
      stats.wrote(slots.durationUs[slot]);
    }
    this.finish(slot, length);
  }

  private onSynced(slot: number): void {
    this.engine.stats.syncs += 1;
    this.finish(slot, 0);
  }

  private onError(slot: number, error: number): void {
    const { engine } = this;
    const { slots } = engine;
    if ((error === interrupted || error === again) && slots.retries[slot] < retriesMax) {
      slots.retries[slot] += 1;
      engine.queue(slot);
      return;
    }
    const flags = slots.flags(slot);
    if (error === notSupported && (flags & flagDurable) !== 0) {
      // This file system does not support RWF_DSYNC; nothing was written.
      this.durableByFlag = false;
      slots.setFlags(slot, flags & ~flagDurable);
      slots.syncAfter[slot] = SyncAfter.wanted;
      engine.queue(slot);
      return;
    }
    this.noteFailure(slot, error);
    // Direct I/O: a read that reached the end of the file cannot resume in the middle of a sector.
    const inSector = error === Errno.invalid && slots.moved[slot] > 0;
    this.finish(slot, inSector ? Errno.io : error);
  }

  private finish(slot: number, result: number): void {
    if (this.joint.size === 0 || this.joint.get(this.fileOf(slot))?.end(slot, result) !== true) {
      this.engine.finish(slot, result);
    }
  }

  private fileOf(slot: number): FileHandle {
    const { slots } = this.engine;
    const handle = slots.handle(slot);
    return (slots.flags(slot) & flagFixedFile) !== 0 ? this.registered[handle] : handle;
  }

  /** A file whose sync failed is not trusted again. */
  private noteFailure(slot: number, error: number): void {
    if (error === badHandle || error === Errno.invalid || error === Errno.canceled) return;
    const { slots } = this.engine;
    const synced = slots.opcode[slot] === opcodeSync || slots.syncAfter[slot] === SyncAfter.running;
    const file = this.fileOf(slot);
    // With the page cache, any error may be a writeback error, for example on a full thin-provisioned disk.
    const durable =
      (slots.flags(slot) & flagDurable) !== 0 && (error === Errno.io || this.joint.has(file));
    if (synced || durable) this.failed.set(file, error);
  }

  /**
   * Registers the file with the kernel. Unless the backend has stopped, the owner must unregister it, with no operation
   * in flight, before closing the descriptor. Returns false if the kernel refuses or the table is full; the file still
   * works.
   */
  register(file: FileHandle): boolean {
    assert(!this.registered.includes(file), "a file is registered once");
    const { addon, ringId, stats } = this.engine;
    const index = this.registered.indexOf(-1);
    const error = index === -1 ? Errno.noSpace : addon.ringRegisterFile(ringId, index, file);
    if (error < 0) {
      stats.registered.filesRefusal = registrationRefusal(error);
      return false;
    }
    this.registered[index] = file;
    this.registeredCount += 1;
    stats.registered.files += 1;
    return true;
  }

  unregister(file: FileHandle): void {
    const index = this.registered.indexOf(file);
    assert(index !== -1, "the file is registered");
    const { addon, ringId, stats } = this.engine;
    assert(addon.ringRegisterFile(ringId, index, -1) === 0, "an empty place is always taken");
    this.registered[index] = -1;
    this.registeredCount -= 1;
    stats.registered.files -= 1;
  }
}
