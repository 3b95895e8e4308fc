/**
 * Serves one peer's requests for grid blocks. It queues them and reads a few blocks at a time, each into the message
 * that sends it. Each peer has its own messages, so its requests cannot exhaust the replica's other messages, and its
 * connection has room for them.
 *
 * A block is sent only after it is read from the file and verified to be exactly the requested one. Otherwise the
 * answer says that the block is not here, and the peer asks another replica. This needs no replica state, so it also
 * works while the replica opens.
 */

import { type Message, MessagePool, MessageWaiter } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { blockSize, headerSize, sectorSize } from "../../core/limits.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import { BlockRead, mayHold } from "../../storage/grid/peer-reads.ts";
import { repairsMax } from "../../storage/grid/repair-queue.ts";
import { writeBlock, writeNoBlock } from "../../wire/replica-messages.ts";
import type { ReplicaBus } from "../replica-bus.ts";

/**
 * Blocks being read or sent for one peer. Each takes a few loop turns in three processes, so on a busy machine
 * throughput depends on how many are in flight. A connection queues twice as many messages.
 */
export const blocksInFlightMax = 16;

/** Denials in flight to one peer: as many messages as its connection queues. */
const denialsMax = 32;

/** A block is read at an offset of one sector, because Direct I/O cannot read to the end of the header. */
const blockRoom = sectorSize + blockSize;

/** Blocks that one peer may be waiting for: as many as it asks for at once. More are dropped. */
const lineMax = repairsMax;

/**
 * Ticks to keep retrying a block that the connection has no room for: 250 ms. Prepares fill the connection under
 * load, and a peer that gets no answer waits twice as long.
 */
const offerTicksMax = 25;

/** Checksum, address. */
const lineWords = 6;

interface BlockServingOptions {
  readonly cluster: Uint32Array;
  /** Own index. */
  readonly replica: number;
  readonly bus: ReplicaBus;
  readonly counters: Counters;
  readonly storage: StorageEngine;
  readonly allocate: (sizeBytes: number) => IoBuffer;
}

class Lane {
  message: Message | null = null;
  /** Ticks for which the block that was read has waited for room on the connection; −1: none does. */
  offerTicks = -1;
  readonly read: BlockRead;

  constructor(storage: StorageEngine, onRead: (lane: Lane, found: boolean) => void) {
    this.read = new BlockRead(storage, (found) => onRead(this, found));
  }
}

export class BlockServing {
  private readonly lanes: readonly Lane[];
  private readonly idle: Lane[] = [];
  /** Lanes whose block waits for room on the connection. */
  private unsent = 0;
  private readonly blocks: MessagePool;
  private readonly denials: MessagePool;
  private readonly waiter: MessageWaiter;
  /** The last block read into each message. It is in flight while the message is in use. */
  private readonly sent: { readonly message: Message; address: number }[] = [];
  private readonly line = new Uint32Array(lineMax * lineWords);
  private lineFirst = 0;
  private lineLength = 0;

  constructor(
    private readonly options: BlockServingOptions,
    private readonly peer: number,
    private readonly onSent: () => void,
  ) {
    assert(peer !== options.replica, "blocks are served to other members");
    this.lanes = Array.from(
      { length: blocksInFlightMax },
      () => new Lane(options.storage, (lane, found) => this.onRead(lane, found)),
    );
    this.idle.push(...this.lanes);
    this.blocks = this.createPool(blocksInFlightMax, blockRoom);
    this.denials = this.createPool(denialsMax, headerSize);
    // Waking only starts a read, which is safe at any time, even during a send.
    this.blocks.onWake = () => this.blocks.wakeWaiters();
    this.waiter = new MessageWaiter(() => {
      this.blocks.cancelWait(this.waiter);
      this.serve();
      return true;
    });
  }

  /**
   * Messages of one size. They are of the pool's small class, whatever their size: a connection takes
   * few large ones, and needs that room for prepares.
   */
  private createPool(count: number, sizeBytes: number): MessagePool {
    const room = Math.ceil(sizeBytes / sectorSize) * sectorSize;
    return new MessagePool(() => this.options.allocate(room), { small: count, large: 1 });
  }

  /** The peer wants this block. Untrusted input. */
  request(words: Uint32Array, checksumAt: number, address: number): void {
    const { grid } = this.options.storage;
    if (!grid.halted && !mayHold(grid, address)) {
      this.deny(words, checksumAt, address);
      return;
    }
    if (this.lineLength === lineMax || this.isOnItsWay(address)) return;
    const at = ((this.lineFirst + this.lineLength) % lineMax) * lineWords;
    u128Copy(this.line, at, words, checksumAt);
    u64WriteNumber(this.line, at + 4, address);
    this.lineLength += 1;
    this.serve();
  }

  /** Over a slow connection a peer asks again before the block has arrived: once is enough. */
  private isOnItsWay(address: number): boolean {
    for (let index = 0; index < this.lineLength; index += 1) {
      const at = ((this.lineFirst + index) % lineMax) * lineWords;
      if (u64ReadNumber(this.line, at + 4) === address) return true;
    }
    for (const sent of this.sent) {
      if (sent.address === address && sent.message.references > 0) return true;
    }
    return false;
  }

  private note(message: Message, address: number): void {
    const known = this.sent.find((sent) => sent.message === message);
    if (known === undefined) this.sent.push({ message, address });
    else known.address = address;
  }

  private serve(): void {
    assert(this.sent.length <= blocksInFlightMax + 1, "each message of the pool is tracked once");
    while (this.lineLength > 0 && this.idle.length > 0) {
      const message = this.blocks.get(headerSize);
      if (message === null) {
        if (!this.waiter.waiting) this.blocks.wait(this.waiter, false);
        return;
      }
      const lane = this.idle.pop()!;
      const at = this.lineFirst * lineWords;
      const address = u64ReadNumber(this.line, at + 4);
      this.lineFirst = (this.lineFirst + 1) % lineMax;
      this.lineLength -= 1;
      assert(lane.message === null, "an idle lane holds no message");
      lane.message = message;
      this.note(message, address);
      if (lane.read.start(address, this.line, at, message.buffer, sectorSize)) continue;
      lane.message = null;
      this.idle.push(lane);
      message.pool.unref(message);
    }
  }

  private onRead(lane: Lane, found: boolean): void {
    const { message } = lane;
    assert(lane.offerTicks === -1, "a lane reads only after its last block has left");
    assert(message !== null, "a read has a message");
    if (found) {
      this.prepare(message, lane.read);
      if (!this.offer(message)) {
        lane.offerTicks = 0;
        this.unsent += 1;
        return;
      }
    } else {
      this.deny(lane.read.checksum, 0, lane.read.address);
    }
    this.free(lane);
  }

  private free(lane: Lane): void {
    const { message } = lane;
    assert(message !== null, "a lane in use has a message");
    lane.message = null;
    this.idle.push(lane);
    message.pool.unref(message);
    this.serve();
  }

  private prepare(message: Message, read: BlockRead): void {
    const { cluster, replica } = this.options;
    const { bytes, words } = message;
    bytes.copyWithin(headerSize, sectorSize, sectorSize + blockSize);
    writeBlock(bytes, words, cluster, 0, replica, read.checksum, 0, read.address);
  }

  /** False: the connection has no room, or there is none. */
  private offer(message: Message): boolean {
    if (!this.options.bus.sendToReplica(this.peer, message)) return false;
    this.options.counters.blockRepair.served += 1;
    this.onSent();
    return true;
  }

  /** Every 10 ms. */
  tick(): void {
    if (this.unsent === 0) return;
    for (const lane of this.lanes) {
      if (lane.offerTicks < 0) continue;
      lane.offerTicks += 1;
      if (!this.offer(lane.message!) && lane.offerTicks < offerTicksMax) continue;
      lane.offerTicks = -1;
      assert(this.unsent > 0, "every unsent block is counted");
      this.unsent -= 1;
      this.free(lane);
    }
  }

  /** If no message is free, the peer's request times out instead. */
  private deny(checksum: Uint32Array, checksumAt: number, address: number): void {
    const { cluster, replica, bus } = this.options;
    const message = this.denials.get(headerSize);
    if (message === null) return;
    const { bytes, words } = message;
    writeNoBlock(bytes, words, cluster, 0, replica, checksum, checksumAt, address);
    bus.sendToReplica(this.peer, message);
    message.pool.unref(message);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    const { lineLength, unsent } = this;
    const idle = this.idle.length;
    assert(unsent >= 0, "a block stops waiting for the connection once");
    assert(idle + unsent <= blocksInFlightMax, "a lane with an unsent block is not idle");
    assert(lineLength <= lineMax, "queued block requests are bounded");
    // Otherwise nothing would call `serve` until the peer asks again.
    assert(
      lineLength === 0 || idle === 0 || this.waiter.waiting,
      "a queued block request waits for a lane or a message",
    );
  }
}
