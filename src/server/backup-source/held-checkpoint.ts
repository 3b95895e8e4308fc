/**
 * Keeps one checkpoint readable while the replica moves on. The replica cannot postpone the reuse of a block, because
 * its addresses must equal those of its peers. So a block is copied to a side file just before it is overwritten:
 *
 *   write to a held address ─▶ read the old block ─▶ append it to the side file ─▶ the write itself
 *
 * This happens below the storage engine, which sees only a slower write.
 *
 * Invariants:
 * - A held address has its old content in the data file until `copies` lists it, and in the side file from then on.
 * - The ledger never depends on a hold. Any failure ends the hold, and every waiting write then proceeds.
 * - The side file is released only when no operation on it is in flight.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../../io/io.ts";
import type { SideFile } from "./side-file.ts";

/** Blocks being copied at once. */
const lanesMax = 16;

/** Blocks in the side file: 512 GiB, which keeps `copies` well within the limit of a `Map`. */
const copiesMax = 2 ** 23;

/** Copies between two checks of the free disk space: 16 MiB. */
const copiesPerCheck = 256;

export interface HeldCheckpointOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  /** Where the grid starts in the data file. Bytes. */
  readonly gridAt: number;
  /** Bit i: address i + 1 may belong to the checkpoint. */
  readonly held: Uint32Array;
  readonly side: SideFile;
  /** `lanesBytes` of memory, which a later hold may use once `isQuiet`. */
  readonly buffer: IoBuffer;
  /** The hold has ended by itself. @param why - Follows "because". */
  readonly onFailed: (why: string) => void;
}

export const lanesBytes = lanesMax * blockSize;

interface WaitingWrite {
  /** The addresses that are still to be copied. */
  address: number;
  readonly last: number;
  readonly start: () => void;
}

export class HeldCheckpoint {
  ended = false;
  /** The position of each copied address in the side file, in blocks. */
  private readonly copies = new Map<number, number>();
  private readonly waiting: WaitingWrite[] = [];
  private readonly freeLanes = Array.from({ length: lanesMax }, (_, lane) => lane);
  private sideBlocks = 0;
  private inFlight = 0;

  constructor(private readonly options: HeldCheckpointOptions) {}

  get isQuiet(): boolean {
    return this.inFlight === 0;
  }

  /** Whether a write to this range of the data file must go through `writeLater`. */
  protects(fileAt: number, length: number): boolean {
    if (this.ended || fileAt < this.options.gridAt) return false;
    const last = this.addressAt(fileAt + length - 1);
    for (let address = this.addressAt(fileAt); address <= last; address += 1) {
      if (this.needsCopy(address)) return true;
    }
    return false;
  }

  /** @param start - Starts the write. Never called synchronously. */
  writeLater(fileAt: number, length: number, start: () => void): void {
    assert(this.protects(fileAt, length), "the write has to wait");
    const last = this.addressAt(fileAt + length - 1);
    this.waiting.push({ address: this.addressAt(fileAt), last, start });
    const lane = this.freeLanes.pop();
    if (lane !== undefined) this.copyFor(this.waiting.shift()!, lane);
  }

  /** Reads the held content of a block. @param onDone - False if the block is not held, or cannot be read. */
  read(address: number, target: IoBuffer, at: number, onDone: (read: boolean) => void): void {
    const { io, file, side } = this.options;
    if (this.ended || !this.isHeld(address)) {
      onDone(false);
      return;
    }
    const copy = this.copies.get(address);
    const completion = this.operation((result) => {
      // The block may have been overwritten while it was read.
      if (copy === undefined && this.copies.has(address)) this.read(address, target, at, onDone);
      else onDone(result >= 0 && !this.ended);
    });
    if (copy === undefined) io.read(completion, file, target, at, blockSize, this.fileAt(address));
    else io.read(completion, side.fd, target, at, blockSize, copy * blockSize);
  }

  /** Writes that wait for a lane start now, the others when their copy has ended. */
  end(): void {
    if (this.ended) return;
    this.ended = true;
    for (const write of this.waiting.splice(0)) write.start();
    if (this.isQuiet) this.options.side.close();
  }

  private copyFor(write: WaitingWrite, lane: number): void {
    while (write.address <= write.last && !this.needsCopy(write.address)) write.address += 1;
    if (!this.ended && write.address <= write.last) {
      this.copy(write.address, lane, () => this.copyFor(write, lane));
      return;
    }
    write.start();
    const next = this.waiting.shift();
    if (next === undefined) this.freeLanes.push(lane);
    else this.copyFor(next, lane);
  }

  private copy(address: number, lane: number, onDone: () => void): void {
    const { io, file, side, buffer } = this.options;
    const at = lane * blockSize;
    const read = this.operation((result) => {
      if (result < 0) this.fail(`block ${address} cannot be read (error ${-result})`);
      const position = this.ended ? -1 : this.reserve();
      if (position === -1) {
        onDone();
        return;
      }
      const written = this.operation((error) => {
        if (error < 0) this.fail(`its side file cannot be written (error ${-error})`);
        else if (!this.copies.has(address)) this.copies.set(address, position);
        onDone();
      });
      io.write(written, side.fd, buffer, at, blockSize, position * blockSize, false);
    });
    io.read(read, file, buffer, at, blockSize, this.fileAt(address));
  }

  /** The next position in the side file, or −1 after ending the hold. */
  private reserve(): number {
    const position = this.sideBlocks;
    const checks = position % copiesPerCheck === 0;
    if (position === copiesMax || (checks && !this.options.side.hasRoom())) {
      this.fail("the disk has too little space for the blocks that changed meanwhile");
      return -1;
    }
    this.sideBlocks += 1;
    return position;
  }

  private fail(why: string): void {
    if (this.ended) return;
    this.end();
    this.options.onFailed(why);
  }

  /** Allocating is fine here: it happens once per 64 KiB, and only during a hold. */
  private operation(onDone: (result: number) => void): Completion {
    this.inFlight += 1;
    return new Completion(({ result }) => {
      onDone(result);
      this.inFlight -= 1;
      if (this.ended && this.isQuiet) this.options.side.close();
    });
  }

  private needsCopy(address: number): boolean {
    return this.isHeld(address) && !this.copies.has(address);
  }

  private isHeld(address: number): boolean {
    const bits = address < 1 ? 0 : (this.options.held[(address - 1) >>> 5] ?? 0);
    return (bits & (1 << ((address - 1) & 31))) !== 0;
  }

  private addressAt(fileAt: number): number {
    return Math.floor((fileAt - this.options.gridAt) / blockSize) + 1;
  }

  private fileAt(address: number): number {
    return this.options.gridAt + (address - 1) * blockSize;
  }
}
