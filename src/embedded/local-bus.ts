/**
 * Carries messages between a client and a replica in one process, in place of a connection and the message bus:
 *
 *   client ── send ──▶ outbox ──next turn of the I/O──▶ message of the pool ──▶ replica
 *   client ◀──microtask── inbox (references) ◀── sendToClient ── replica
 *
 * Neither side is ever called from inside the other. There is one client, so whatever the replica sends is for it.
 */

import { Peer } from "../bus/connection.ts";
import type { Message, MessagePool } from "../bus/message-pool.ts";
import type { Sender } from "../bus/sender.ts";
import type { Memory } from "../client/fields.ts";
import { memoryOf } from "../client/fields.ts";
import type { Link, LinkOwner } from "../client/link.ts";
import { realQueueMicrotask } from "../client/real-timers.ts";
import type { Replica } from "../consensus/replica.ts";
import type { ReplicaBus } from "../consensus/replica-bus.ts";
import { Completion, type TimerIo } from "../io/io.ts";

const client: Sender = { peer: Peer.client, replica: -1, identity: null };

/** Delay before retrying a message for which the pool had no room. Milliseconds. */
const noRoomMs = 1;

export class LocalBus implements ReplicaBus, Link {
  readonly index = 0;
  readonly addressText = "this process";
  open = false;
  /** The replica is in this process, so it cannot become unreachable. */
  readonly owesAnswer = false;
  readonly trouble = "";
  /** A read writes nothing, so only this check keeps it from answering after another machine took the file over. */
  holdsFile: (() => boolean) | null = null;
  /** While this returns false, requests wait. It is asked again in each turn of the I/O. */
  isReady: (() => boolean) | null = null;
  private owner: LinkOwner | null = null;
  private outbox: Uint8Array[] = [];
  private inbox: Message[] = [];
  private closed = false;
  /** The client's views of messages. The pool reuses the same messages. */
  private readonly views = new Map<Message, Memory>();
  private readonly delivery = new Completion(() => this.passOn());

  constructor(
    private readonly io: TimerIo,
    private readonly pool: MessagePool,
    private readonly replica: () => Replica,
    /** Called with whether a call is in progress. */
    private readonly onHold: (held: boolean) => void = () => {},
  ) {}

  serve(owner: LinkOwner): void {
    this.owner = owner;
  }

  connect(): void {
    realQueueMicrotask(() => {
      this.open = true;
      this.owner?.opened(this);
    });
  }

  send(bytes: Uint8Array): void {
    this.outbox.push(bytes);
    if (!this.delivery.busy && !this.closed) this.io.timeout(this.delivery, 0);
  }

  private passOn(): void {
    if (this.closed) return;
    if (this.isReady?.() === false) {
      this.io.timeout(this.delivery, 0);
      return;
    }
    const { outbox, pool } = this;
    this.outbox = [];
    for (const [index, bytes] of outbox.entries()) {
      if (this.closed) return;
      const message = pool.get(bytes.length);
      if (message === null) {
        this.outbox = [...outbox.slice(index), ...this.outbox];
        this.io.timeout(this.delivery, noRoomMs);
        return;
      }
      message.bytes.set(bytes);
      this.replica().onMessage(message, client);
      pool.unref(message);
    }
  }

  sendToClient(_clientWords: Uint32Array, _clientAt: number, message: Message): boolean {
    return this.sendOn(client, message);
  }

  sendOn(_sender: Sender, message: Message): boolean {
    if (this.closed || this.holdsFile?.() === false) return false;
    this.inbox.push(message.pool.ref(message));
    if (this.inbox.length === 1) realQueueMicrotask(() => this.deliver());
    return true;
  }

  private deliver(): void {
    const { inbox } = this;
    this.inbox = [];
    for (const message of inbox) {
      let memory = this.views.get(message);
      if (memory === undefined) {
        const { buffer, byteOffset, byteLength } = message.bytes;
        memory = memoryOf(buffer as ArrayBuffer, byteOffset, byteLength);
        this.views.set(message, memory);
      }
      if (!this.closed) this.owner?.arrived(this, memory, message.size);
      message.pool.unref(message);
    }
  }

  sendToReplica(): boolean {
    return false;
  }

  relieve(): void {}

  hold(held: boolean): void {
    this.onHold(held);
  }

  drop(why: string): void {
    throw new Error(`the ledger ${why}: this is a bug in Pacioli`);
  }

  renew(): void {
    this.connect();
  }

  close(): void {
    this.closed = true;
    this.open = false;
  }
}
