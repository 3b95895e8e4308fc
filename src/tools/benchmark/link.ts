/**
 * One connection from a benchmark client to one replica. It splits the incoming bytes into messages, verifies their
 * checksums, and sends one buffer at a time. Its owner interprets the messages and decides what to do when the
 * connection ends.
 *
 *   idle ── connect ──▶ connecting ──▶ ready ── drop ──▶ closing ──▶ idle
 *             └─ failed ──▶ idle
 *
 * Invariant: while the link is ready, one receive is always in flight, except while a received message is being
 * processed or is held.
 */
import { isTlsAlert } from "../../client/tls-errors.ts";
import { assert } from "../../core/assert.ts";
import { headerSize } from "../../core/limits.ts";
import { Completion, type Io, type IoBuffer, type SocketHandle } from "../../io/io.ts";
import { checksumMatches } from "../../native/checksum.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { frame } from "../../wire/header.ts";

export interface LinkOwner {
  linkReady(link: Link): void;
  /**
   * A message with valid checksums is at the start of the link's buffer. Return false to hold it there until `release`.
   */
  messageArrived(link: Link): boolean;
  /**
   * The buffer passed to `send` is no longer needed.
   * @param whole - The kernel has taken all of it.
   */
  sendEnded(link: Link, tag: number, whole: boolean): void;
  /** The peer sent data that is not a valid message. */
  linkBroken(link: Link, sentence: string): void;
  /** The connection failed or ended. `error` is a negative errno, or 0 for the end of the stream. */
  linkLost(link: Link, error: number): void;
}

/** The first message on a TLS connection. */
export interface Hello {
  readonly buffer: IoBuffer;
  readonly size: number;
}

/** Owners use tags of 0 and above. */
const helloTag = -1;

/** Bytes of an unencrypted TLS alert. */
const alertSize = 7;

const State = { idle: 0, connecting: 1, ready: 2, closing: 3 } as const;

export class Link {
  /** For the owner: when to reconnect, by `performance.now`. */
  reconnectAtMs = 0;
  private state: number = State.idle;
  private socket: SocketHandle = -1;
  /** Received bytes: a message at the start, and what follows it. */
  private readonly buffer: IoBuffer;
  /** Size of the first message, once its header has been validated. */
  messageSize = 0;
  private headerGood = false;
  private filled = 0;
  private held = false;
  private sendTag = 0;
  private readonly connectCompletion: Completion;
  private readonly sendCompletion: Completion;
  private readonly receiveCompletion: Completion;
  private readonly closeCompletion: Completion;
  private ended = false;

  /** @param messageSizeMax - Bytes of the largest message that may arrive. */
  constructor(
    readonly index: number,
    private readonly io: Io,
    private readonly address: SocketAddress,
    messageSizeMax: number,
    private readonly owner: LinkOwner,
    private readonly hello: Hello | null,
  ) {
    this.buffer = io.files.allocate(messageSizeMax);
    this.connectCompletion = new Completion((completion) => this.onConnected(completion.result));
    this.sendCompletion = new Completion((completion) => this.onSent(completion.result));
    this.receiveCompletion = new Completion((completion) => this.onReceived(completion.result));
    this.closeCompletion = new Completion(() => this.onClosed());
  }

  get words(): Uint32Array {
    return this.buffer.words;
  }

  get bytes(): Uint8Array {
    return this.buffer.bytes;
  }

  /** Whether `connect` may be called. */
  get idle(): boolean {
    return this.state === State.idle && !this.held;
  }

  get ready(): boolean {
    return this.state === State.ready;
  }

  get sending(): boolean {
    return this.sendCompletion.busy;
  }

  get addressText(): string {
    return formatAddress(this.address.host, this.address.port);
  }

  connect(): void {
    assert(this.idle, "connected once at a time");
    this.state = State.connecting;
    this.io.sockets.connect(this.connectCompletion, this.address.host, this.address.port);
  }

  /** The memory must not change until `sendEnded` reports this tag. */
  send(buffer: IoBuffer, size: number, tag: number): void {
    assert(this.state === State.ready && !this.sending, "one thing is sent at a time");
    this.sendTag = tag;
    this.io.sockets.send(this.sendCompletion, this.socket, buffer, 0, size);
  }

  /** Releases the held message. */
  release(): void {
    assert(this.held, "a message is held");
    this.held = false;
    if (this.state !== State.ready || this.ended) return;
    this.removeMessage();
    this.consume();
  }

  /** Closes the connection, which also ends a send in flight. */
  drop(): void {
    if (this.state !== State.ready) return;
    this.state = State.closing;
    this.io.sockets.closeSocket(this.closeCompletion, this.socket);
  }

  /** Stops all callbacks to the owner. The connection ends with its I/O backend. */
  end(): void {
    this.ended = true;
  }

  private onConnected(result: number): void {
    if (this.ended) return;
    if (result < 0) {
      this.state = State.idle;
      this.owner.linkLost(this, result);
      return;
    }
    this.state = State.ready;
    this.socket = result;
    this.filled = 0;
    this.headerGood = false;
    this.receive();
    if (this.hello === null) this.owner.linkReady(this);
    else this.send(this.hello.buffer, this.hello.size, helloTag);
  }

  private onClosed(): void {
    this.state = State.idle;
  }

  private onSent(result: number): void {
    if (this.ended) return;
    if (this.sendTag !== helloTag) this.owner.sendEnded(this, this.sendTag, result >= 0);
    else if (result >= 0 && this.state === State.ready) this.owner.linkReady(this);
    if (result >= 0 || this.ended || this.state !== State.ready) return;
    // The stream may hold an eviction that gives the reason, so let a receive in flight finish first.
    if (!this.receiveCompletion.busy) this.owner.linkLost(this, result);
  }

  private receive(): void {
    // Once the header has given the message's size, receive the rest in one operation.
    const whole = this.headerGood;
    const end = whole ? this.messageSize : this.buffer.sizeBytes;
    const length = end - this.filled;
    this.io.sockets.receive(
      this.receiveCompletion,
      this.socket,
      this.buffer,
      this.filled,
      length,
      whole,
    );
  }

  private onReceived(result: number): void {
    if (this.ended || this.state !== State.ready) return;
    if (result < 0) {
      this.owner.linkLost(this, result);
      return;
    }
    this.filled += result;
    if (this.filled === alertSize && isTlsAlert(this.bytes.subarray(0, alertSize))) {
      this.owner.linkBroken(this, `${this.addressText} requires TLS; add --tls-ca=FILE.`);
      return;
    }
    if (result === 0 || (this.headerGood && this.filled < this.messageSize)) {
      this.owner.linkLost(this, 0);
      return;
    }
    this.consume();
  }

  /** Processes the complete messages, then receives more. */
  private consume(): void {
    while (this.filled >= headerSize) {
      if (!this.headerGood && !this.checkHeader()) return;
      if (this.filled < this.messageSize) break;
      if (!this.checkBody()) return;
      this.held = !this.owner.messageArrived(this);
      if (this.held || this.ended || this.state !== State.ready) return;
      this.removeMessage();
    }
    this.receive();
  }

  /** Removes the first message and moves the following bytes to the start. */
  private removeMessage(): void {
    if (this.filled > this.messageSize) this.bytes.copyWithin(0, this.messageSize, this.filled);
    this.filled -= this.messageSize;
    this.headerGood = false;
  }

  private checkHeader(): boolean {
    if (!checksumMatches(this.bytes, 0, this.bytes, 16, headerSize - 16)) {
      this.owner.linkBroken(this, "the server sent a header with a wrong checksum.");
      return false;
    }
    this.messageSize = this.words[frame.word.size]!;
    if (this.messageSize < headerSize || this.messageSize > this.buffer.sizeBytes) {
      this.owner.linkBroken(
        this,
        `the server sent a message of ${this.messageSize} bytes, which is not a valid reply size.`,
      );
      return false;
    }
    this.headerGood = true;
    return true;
  }

  private checkBody(): boolean {
    const { bytes } = this;
    const size = this.messageSize - headerSize;
    if (checksumMatches(bytes, frame.at.checksumBody, bytes, headerSize, size)) return true;
    this.owner.linkBroken(this, "the server sent a body with a wrong checksum.");
    return false;
  }
}
