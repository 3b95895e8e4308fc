/**
 * One TCP connection of the message bus: cuts the byte stream into frames, checks them, puts each
 * into a message and hands it to the bus. The other direction is in send-queue.ts.
 *
 *     free ──open──▶ open ──close──▶ closing ──all completions reaped──▶ free
 *
 * Receiving. Bytes arrive in the connection's own small buffer. Small frames are complete there and are copied into a
 * small message. A larger frame gets a large message once its header is validated; the rest is received straight into
 * it, in chunks, so that progress can be seen. When no message is free the connection waits in the pool's queue and
 * does not read.
 *
 * Invariants:
 * - At most one receive, one send and one close are in flight, each with its own completion.
 * - The socket is closed once; nothing of the connection is used again before the close has
 *   completed, which comes after the completions of receive and send.
 * - Frames are checked in order. After a bad frame, no further byte of the connection is processed.
 */

import { assert } from "../core/assert.ts";
import { headerSize, messageSizeMax } from "../core/limits.ts";
import { u128Copy } from "../core/u128.ts";
import { Completion, type IoBuffer, type SocketHandle, type SocketIo } from "../io/io.ts";
import { AccessCommand } from "../wire/access-messages.ts";
import { checkBody, checkFrame, FrameVerdict } from "../wire/frame-check.ts";
import { Command, frame } from "../wire/header.ts";
import { Introduction, introductionHeader } from "../wire/introduction.ts";
import { statusCommand } from "../wire/status-message.ts";
import { CloseCause } from "./causes.ts";
import { type Message, type MessagePool, MessageWaiter, smallMessageSize } from "./message-pool.ts";
import { SendQueue, transferChunkSize } from "./send-queue.ts";
import type { Identity, Sender } from "./sender.ts";

/** What a client may send first. A replica begins with an introduction or a ping. */
const clientCommands: readonly number[] = [
  Command.request,
  Command.pingClient,
  AccessCommand.hello,
  statusCommand,
];

/** Bytes of a connection's own buffer: the largest small frame. */
export const receiveBufferSize = smallMessageSize;

const ConnectionState = { free: 0, open: 1, closing: 2 } as const;

export const Peer = {
  unknown: 0,
  /** It sent a request: a client, or a replica that forwards one. */
  clientLikely: 1,
  client: 2,
  replica: 3,
} as const;

/** The bus, as its connections see it. */
export interface ConnectionOwner {
  readonly sockets: SocketIo;
  readonly pool: MessagePool;
  readonly cluster: Uint32Array;
  /** Ticks since start. */
  readonly ticks: number;
  /** Bytes have arrived on the connection. */
  onBytes(connection: Connection, count: number): void;
  /** A message to receive a frame of `size` bytes into, or null if the connection must wait. */
  takeMessage(connection: Connection, size: number): Message | null;
  /** The connection has received, or given up, the large frame that it took a message for. */
  endLargeReceive(connection: Connection): void;
  onReceiveWait(connection: Connection): void;
  /** A complete frame with valid checksums. The connection owns the reference. */
  onFrame(connection: Connection, message: Message): void;
  onSent(connection: Connection, size: number): void;
  /** The connection is closing: forget its peer. `error` is a negative errno or 0. */
  onClosing(connection: Connection, cause: number, error: number): void;
  /** The connection may be used again. */
  onFree(connection: Connection): void;
}

const sizeWord = frame.word.size;

/** Larger copies use the built-in `set`, which needs a view to be allocated. Bytes. */
const wordCopyMax = 4096;

/** A replica pings once a second, and answers pings. After this long without a byte, its connection is in doubt. Ticks. */
export const silentTicks = 200;
/** A large frame that arrives within this time shows a fast link. Ticks. */
const fastFrameTicks = 10;

export class Connection implements Sender {
  readonly index: number;
  state: number = ConnectionState.free;
  /** Counts uses of this object, so that a holder can tell that its connection is gone. */
  generation = 0;
  /** A `Peer`. */
  peer: number = Peer.unknown;
  identity: Identity | null = null;
  /** A larger frame closes the connection. Set by the gate. Bytes. */
  sizeMax: number = messageSizeMax;
  /** Index of the replica when `peer` is one, or of the replica that was dialled. */
  replica = -1;
  /** Id of the client when `peer` is one, certain or likely. */
  readonly client = new Uint32Array(4);
  /** The sender stated by the message that closed the connection; `replica` is −1 if it stated none. */
  readonly stated = { cluster: new Uint32Array(4), replica: -1 };
  /** True when replies to `client` go to this connection. Set by the bus. */
  routed = false;
  /** True when this side dialled. */
  dialled = false;
  /** If so, the IP address, and whether the right replica has spoken. Set by the bus. */
  host = "";
  answered = false;
  /** The peer has dialled another member's address, so its messages are dropped. Set by the bus. */
  misdirected = false;
  /** True while it holds one of the bus's permits for large receives. Set by the bus. */
  largePermit = false;
  /** Messages received since it was opened. */
  messages = 0;
  /** How many of those were client requests. Set by the bus. */
  requests = 0;
  /** When it was opened, or the last message was complete. */
  private heardTick = 0;
  /** See `stopReceiving`. */
  private deaf = false;
  private socket: SocketHandle = -1;
  private readonly owner: ConnectionOwner;
  private readonly buffer: IoBuffer;
  /** Bytes [at, end) of the buffer have arrived and are not yet consumed. */
  private at = 0;
  private end = 0;
  /** The header at `at` has been validated. */
  private headerGood = false;
  /** The small frame at `at` is complete and its body has been validated. */
  private bodyGood = false;
  /** The message that the pool's queue granted to the frame at `at`. Null except inside `proceed`. */
  private granted: Message | null = null;
  /** The message of the large frame being received. */
  private large: Message | null = null;
  private largeFilled = 0;
  private largeSize = 0;
  /** Tick since which the frame being received has made no progress; −1 between frames. */
  private receiveTick = -1;
  /** Tick at which the large frame got its message. */
  private largeTick = 0;
  /** When the receive in flight began. */
  private listenTick = 0;
  /** Whether the last frame of several chunks has arrived within `fastFrameTicks`. */
  private isFast = false;
  private readonly queue: SendQueue;
  private readonly receiveCompletion: Completion;
  private readonly closeCompletion: Completion;
  private readonly waiter: MessageWaiter;

  constructor(index: number, owner: ConnectionOwner, buffer: IoBuffer) {
    assert(buffer.sizeBytes >= receiveBufferSize, "the buffer holds any small frame");
    this.index = index;
    this.owner = owner;
    this.buffer = buffer;
    this.queue = new SendQueue(this, owner);
    this.receiveCompletion = new Completion((completion) => this.onReceived(completion.result));
    this.closeCompletion = new Completion(() => this.onClosed());
    this.waiter = new MessageWaiter(() => this.proceed());
  }

  get isOpen(): boolean {
    return this.state === ConnectionState.open;
  }

  /** Begins to use a connected socket. */
  open(socket: SocketHandle, dialled: boolean): void {
    assert(this.state === ConnectionState.free, "only a free connection is opened");
    assert(this.large === null, "a free connection holds no message");
    this.state = ConnectionState.open;
    this.generation += 1;
    this.peer = Peer.unknown;
    this.identity = null;
    this.sizeMax = messageSizeMax;
    this.deaf = false;
    this.replica = -1;
    this.client.fill(0);
    this.stated.replica = -1;
    this.routed = false;
    this.dialled = dialled;
    this.answered = false;
    this.misdirected = false;
    this.isFast = false;
    this.messages = 0;
    this.requests = 0;
    this.heardTick = this.owner.ticks;
    this.socket = socket;
    this.at = 0;
    this.end = 0;
    this.headerGood = false;
    this.bodyGood = false;
    this.receiveTick = -1;
    this.queue.open(socket);
    this.receive();
  }

  /**
   * Queues a message, which must not change until it was sent. Takes a reference of its own; the
   * message may come from any pool.
   * @returns false when the queue is full: the message is dropped.
   */
  send(message: Message): boolean {
    assert(this.state === ConnectionState.open, "only an open connection sends");
    return this.queue.push(message, this.peer === Peer.replica);
  }

  /** Closes the socket. Does nothing if it is already closing. */
  close(cause: number, error = 0): void {
    if (this.state !== ConnectionState.open) return;
    this.state = ConnectionState.closing;
    this.owner.onClosing(this, cause, error);
    this.owner.pool.cancelWait(this.waiter);
    this.owner.sockets.closeSocket(this.closeCompletion, this.socket);
  }

  /** From inside the delivery of a message: reads nothing more, but still sends. The caller closes it soon. */
  stopReceiving(): void {
    assert(!this.receiveCompletion.busy, "a message is being delivered");
    this.deaf = true;
  }

  /** Ticks since the message being sent was begun; 0 when there is none. */
  get sendingTicks(): number {
    if (this.state !== ConnectionState.open || this.queue.length === 0) return 0;
    return this.owner.ticks - this.queue.headTick;
  }

  get isBehind(): boolean {
    return this.queue.isBehind;
  }

  /** Ticks without traffic in either direction; 0 if the connection is not open. */
  get idleTicks(): number {
    const busy = this.large !== null || this.waiter.waiting || this.queue.length > 0;
    return busy || this.state !== ConnectionState.open ? 0 : this.owner.ticks - this.heardTick;
  }

  /** Whether a replica at the other end should have been heard by now. Waiting for a free message does not count. */
  get isSilent(): boolean {
    return this.receiveCompletion.busy && this.owner.ticks - this.listenTick > silentTicks;
  }

  /** Closes the connection if a transfer makes no progress, or a replica stays silent. */
  checkTimeouts(receiveTicks: number, sendTicks: number): void {
    if (this.state !== ConnectionState.open) return;
    const now = this.owner.ticks;
    if (this.queue.length > 0 && now - this.queue.sendTick > sendTicks) {
      this.close(CloseCause.sendTimeout);
    } else if (now - this.receivingSince(now) > receiveTicks) {
      this.close(CloseCause.receiveTimeout);
    } else if (this.peer === Peer.replica && this.receiveCompletion.busy) {
      // No probe has taken its place. The kernel may take 15 minutes to notice that the peer is gone.
      if (now - this.listenTick > receiveTicks) this.close(CloseCause.unheard);
    }
  }

  /** The tick from which the receive timeout counts; `now` if the peer owes nothing. */
  private receivingSince(now: number): number {
    if (this.large !== null) {
      // Slow progress is acceptable only while no other connection waits for a large message.
      return this.owner.pool.waiters(true) > 0 ? this.largeTick : this.receiveTick;
    }
    // A frame that waits for a message of ours is not the peer's fault.
    return this.receiveTick === -1 || this.waiter.waiting ? now : this.receiveTick;
  }

  private receive(): void {
    const { sockets } = this.owner;
    this.listenTick = this.owner.ticks;
    const message = this.large;
    if (message !== null) {
      const missing = this.largeSize - this.largeFilled;
      assert(missing > 0, "an incomplete frame misses something");
      const length = Math.min(missing, transferChunkSize);
      // Whole chunks take fewer completions, but on a slow link the wait for one would look like silence.
      const whole = this.isFast || this.peer !== Peer.replica;
      sockets.receive(
        this.receiveCompletion,
        this.socket,
        message.buffer,
        this.largeFilled,
        length,
        whole,
      );
      return;
    }
    const room = receiveBufferSize - this.end;
    assert(room > 0, "an incomplete small frame leaves room for its rest");
    sockets.receive(this.receiveCompletion, this.socket, this.buffer, this.end, room, false);
  }

  private onReceived(result: number): void {
    if (this.state !== ConnectionState.open) return;
    if (result <= 0) {
      this.close(result === 0 ? CloseCause.peerClosed : CloseCause.socketError, result);
      return;
    }
    this.owner.onBytes(this, result);
    const message = this.large;
    if (message === null) {
      this.end += result;
      assert(this.end <= receiveBufferSize, "no more arrives than was asked for");
    } else {
      this.largeFilled += result;
      assert(this.largeFilled <= this.largeSize, "no more arrives than was asked for");
      this.receiveTick = this.owner.ticks;
      if (this.largeFilled === this.largeSize) this.finishLarge(message);
    }
    // Less than a header would wait for more, and that peer would learn nothing until its timeout.
    if (this.messages === 0 && isShortTlsHello(this.buffer.bytes, this.end)) {
      this.close(CloseCause.headerChecksum);
    }
    this.consume();
  }

  /** Consumes all frames in the buffer, then receives more. */
  private consume(): void {
    while (this.state === ConnectionState.open && this.large === null && !this.deaf) {
      if (this.end - this.at < headerSize) break;
      if (!this.headerGood && !this.checkHeader()) return;
      const size = this.buffer.words[(this.at >>> 2) + sizeWord]!;
      if (size > smallMessageSize) {
        if (!this.beginLarge(size)) return;
      } else {
        if (this.end - this.at < size) break;
        if (!this.takeSmall(size)) return;
      }
    }
    if (this.state !== ConnectionState.open || this.deaf) return;
    if (this.large === null) {
      this.compact();
      if (this.end === 0) this.receiveTick = -1;
      else if (this.receiveTick === -1) this.receiveTick = this.owner.ticks;
    }
    this.receive();
  }

  /** Moves what is left to the front of the buffer, where there is room for the rest of it. */
  private compact(): void {
    if (this.at === 0) return;
    if (this.end > this.at) this.buffer.bytes.copyWithin(0, this.at, this.end);
    this.end -= this.at;
    this.at = 0;
  }

  /** Checks the header at `at`; closes the connection if it is bad. */
  private checkHeader(): boolean {
    // Frame sizes are arbitrary, so a header may be unaligned.
    if ((this.at & 3) !== 0) this.compact();
    const { bytes, words } = this.buffer;
    let verdict = checkFrame(bytes, words, this.at, this.owner.cluster);
    const size = words[(this.at >>> 2) + sizeWord]!;
    if (verdict === FrameVerdict.ok && size > this.sizeMax) verdict = FrameVerdict.size;
    if (verdict === FrameVerdict.ok) {
      this.headerGood = true;
      return true;
    }
    if (verdict === FrameVerdict.cluster) this.noteStated();
    this.close(closeCauseOf(verdict));
    return false;
  }

  /** Records the sender of a valid header from another cluster. */
  private noteStated(): void {
    const { bytes, words } = this.buffer;
    u128Copy(this.stated.cluster, 0, words, (this.at >>> 2) + frame.word.cluster);
    const command = bytes[this.at + frame.at.command]!;
    const kind = words[(this.at >>> 2) + introductionHeader.word.kind];
    const introduces = command === AccessCommand.hello && kind !== Introduction.none;
    const fromClient = clientCommands.includes(command) && !introduces;
    this.stated.replica = fromClient ? -1 : bytes[this.at + frame.at.replica]!;
  }

  /** Delivers the complete small frame at `at`. Returns false when it has to wait or was bad. */
  private takeSmall(size: number): boolean {
    if (!this.bodyGood) {
      if (!checkBody(this.buffer.bytes, this.at, size)) {
        this.close(CloseCause.bodyChecksum);
        return false;
      }
      this.bodyGood = true;
    }
    const message = this.messageFor(size);
    if (message === null) return false;
    copyFrame(message, this.buffer, this.at, size);
    this.at += size;
    this.headerGood = false;
    this.bodyGood = false;
    this.receiveTick = -1;
    this.deliver(message);
    return true;
  }

  /** Moves what has arrived of a large frame into a large message; false when it has to wait. */
  private beginLarge(size: number): boolean {
    const message = this.messageFor(size);
    if (message === null) return false;
    const arrived = this.end - this.at;
    assert(arrived < size, "a large frame does not fit the small buffer");
    copyFrame(message, this.buffer, this.at, arrived);
    this.at = 0;
    this.end = 0;
    this.headerGood = false;
    this.large = message;
    this.largeFilled = arrived;
    this.largeSize = size;
    this.largeTick = this.owner.ticks;
    this.receiveTick = this.owner.ticks;
    return true;
  }

  private finishLarge(message: Message): void {
    this.large = null;
    if (this.largeSize > transferChunkSize)
      this.isFast = this.owner.ticks - this.largeTick <= fastFrameTicks;
    this.owner.endLargeReceive(this);
    if (checkBody(message.bytes, 0, this.largeSize)) {
      this.deliver(message);
    } else {
      message.pool.unref(message);
      this.close(CloseCause.bodyChecksum);
    }
  }

  private deliver(message: Message): void {
    this.messages += 1;
    this.heardTick = this.owner.ticks;
    this.owner.onFrame(this, message);
    message.pool.unref(message);
  }

  /** A message for the frame at `at`; null when the connection has to wait for one. */
  private messageFor(size: number): Message | null {
    const granted = this.granted;
    this.granted = null;
    if (granted !== null) return granted;
    const { pool } = this.owner;
    const large = size > smallMessageSize;
    // Earlier waiters go first.
    const message = pool.waiters(large) > 0 ? null : this.owner.takeMessage(this, size);
    if (message === null) {
      pool.wait(this.waiter, large);
      this.owner.onReceiveWait(this);
    }
    return message;
  }

  /** Called when this connection's turn in the pool's queue has come. */
  private proceed(): boolean {
    assert(this.state === ConnectionState.open, "a closing connection leaves the line");
    const size = this.buffer.words[(this.at >>> 2) + sizeWord]!;
    const message = this.owner.takeMessage(this, size);
    if (message === null) return false;
    this.owner.pool.cancelWait(this.waiter);
    this.granted = message;
    this.consume();
    assert(this.granted === null, "the frame that waited took its message");
    return true;
  }

  private onClosed(): void {
    assert(this.state === ConnectionState.closing, "only a closing connection is closed");
    assert(!this.receiveCompletion.busy, "the receive was reaped before the close");
    if (this.large !== null) {
      this.owner.endLargeReceive(this);
      this.owner.pool.unref(this.large);
      this.large = null;
    }
    this.queue.clear();
    this.socket = -1;
    this.state = ConnectionState.free;
    this.owner.onFree(this);
  }
}

/** Whether these bytes are exactly one TLS record with one ClientHello, and shorter than a header. */
function isShortTlsHello(bytes: Uint8Array, size: number): boolean {
  if (size < 10 || size >= headerSize || bytes[0] !== 22 || bytes[1] !== 3) return false;
  const isHello = bytes[3] === 0 && bytes[5] === 1 && bytes[6] === 0 && bytes[7] === 0;
  return isHello && bytes[4] === size - 5 && bytes[8] === size - 9;
}

function closeCauseOf(verdict: number): number {
  switch (verdict) {
    case FrameVerdict.headerChecksum:
      return CloseCause.headerChecksum;
    case FrameVerdict.command:
      return CloseCause.command;
    case FrameVerdict.size:
      return CloseCause.size;
    default:
      assert(verdict === FrameVerdict.cluster, "every verdict has a cause");
      return CloseCause.cluster;
  }
}

/** Copies the frame's first `length` bytes, rounded up to words, to the start of a message. */
function copyFrame(message: Message, source: IoBuffer, at: number, length: number): void {
  if (length > wordCopyMax) {
    message.bytes.set(source.bytes.subarray(at, at + length), 0);
    return;
  }
  const target = message.words;
  const from = source.words;
  const word = at >>> 2;
  const count = (length + 3) >>> 2;
  for (let index = 0; index < count; index += 1) target[index] = from[word + index]!;
}
