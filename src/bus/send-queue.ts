/**
 * The sending half of a connection: a bounded queue whose messages go out in order, in chunks, so that a peer that
 * does not read shows as a lack of progress.
 *
 * Invariants:
 * - At most one send is in flight, and it belongs to the head of the queue.
 * - Each queued message holds one reference, released when it has been sent or the queue is cleared.
 */

import { assert } from "../core/assert.ts";
import { headerSize } from "../core/limits.ts";
import { RingQueue } from "../core/ring-queue.ts";
import { Completion, type SocketHandle } from "../io/io.ts";
import { AccessCommand } from "../wire/access-messages.ts";
import { Command, frame } from "../wire/header.ts";
import { laneIndexes } from "../wire/window.ts";
import { CloseCause } from "./causes.ts";
import type { Connection, ConnectionOwner } from "./connection.ts";
import type { Message } from "./message-pool.ts";

/** A large body is received, and a large message sent, in steps of at most this. Bytes. */
export const transferChunkSize = 256 * 1024;

/** Maximum messages queued for a client. Small replies and rejections may go beyond it by a full window. */
export const sendQueueClientMax = 4;
/** For a replica: a pipeline's prepares, their acknowledgements, and as much again for repair. */
export const sendQueueReplicaMax = 32;
/** How many of those may be large; the pool has few large messages. */
export const sendQueueReplicaLargeMax = 8;

function clientLengthMax({ bytes }: Message): number {
  const command = bytes[frame.at.command];
  if (command === Command.reply || command === AccessCommand.rejection)
    return sendQueueClientMax + laneIndexes;
  // Pongs for the pings that piled up before a request must leave room for its eviction.
  return command === Command.pongClient ? sendQueueClientMax - 1 : sendQueueClientMax;
}

export class SendQueue {
  /** When the send in flight began. */
  sendTick = 0;
  /** When the message being sent came to the head of the queue. */
  headTick = 0;
  private socket: SocketHandle = -1;
  private readonly queue = new RingQueue<Message>(
    Math.max(sendQueueClientMax + laneIndexes, sendQueueReplicaMax),
  );
  private largeQueued = 0;
  /** Bytes of the queue's head that have been sent, and its size. */
  private sendAt = 0;
  private sendSize = 0;
  private readonly sendCompletion = new Completion((completion) => this.onSent(completion.result));

  constructor(
    private readonly connection: Connection,
    private readonly owner: ConnectionOwner,
  ) {}

  get length(): number {
    return this.queue.length;
  }

  /** Further large replies should wait, to leave the pool's few large messages to other clients. */
  get isBehind(): boolean {
    return 2 * this.largeQueued >= sendQueueClientMax;
  }

  open(socket: SocketHandle): void {
    assert(this.queue.length === 0, "a free connection has nothing to send");
    this.socket = socket;
  }

  /** @returns false when the queue is full: the message is dropped. */
  push(message: Message, toReplica: boolean): boolean {
    if (this.queue.length >= (toReplica ? sendQueueReplicaMax : clientLengthMax(message)))
      return false;
    const largeMax = toReplica ? sendQueueReplicaLargeMax : sendQueueClientMax;
    if (message.large && this.largeQueued >= largeMax) return false;
    message.pool.ref(message);
    this.queue.push(message);
    if (message.large) this.largeQueued += 1;
    if (this.queue.length === 1) this.sendNext();
    return true;
  }

  /** Releases the unsent messages once the socket is closed. */
  clear(): void {
    assert(!this.sendCompletion.busy, "the send was reaped before the close");
    for (let message = this.queue.shift(); message !== undefined; message = this.queue.shift()) {
      message.pool.unref(message);
    }
    this.largeQueued = 0;
    this.socket = -1;
  }

  private sendNext(): void {
    const message = this.queue.peek();
    assert(message !== undefined, "there is something to send");
    this.sendAt = 0;
    this.headTick = this.owner.ticks;
    this.sendSize = message.size;
    assert(this.sendSize >= headerSize, "a message has a header");
    assert(this.sendSize <= message.buffer.sizeBytes, "a message fits its buffer");
    this.sendChunk(message);
  }

  private sendChunk(message: Message): void {
    const length = Math.min(this.sendSize - this.sendAt, transferChunkSize);
    this.sendTick = this.owner.ticks;
    this.owner.sockets.send(this.sendCompletion, this.socket, message.buffer, this.sendAt, length);
  }

  private onSent(result: number): void {
    if (!this.connection.isOpen) return;
    const message = this.queue.peek();
    assert(message !== undefined, "the message being sent heads the queue");
    const length = Math.min(this.sendSize - this.sendAt, transferChunkSize);
    if (result !== length) {
      this.connection.close(CloseCause.socketError, Math.min(result, 0));
      return;
    }
    this.sendAt += length;
    if (this.sendAt < this.sendSize) {
      this.sendChunk(message);
      return;
    }
    this.queue.shift();
    if (message.large) this.largeQueued -= 1;
    this.owner.onSent(this.connection, this.sendSize);
    message.pool.unref(message);
    // The receiver of the wake-up may have closed this connection.
    if (this.connection.isOpen && this.queue.length > 0) this.sendNext();
  }
}
