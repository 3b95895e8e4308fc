/**
 * A client's TCP connection to one replica. It reconnects whenever the connection ends, splits the incoming bytes into
 * messages, and checks that they belong to this cluster. Its owner interprets the messages.
 *
 *   waiting ──time──▶ connecting ──▶ open ──ended, or not understood──▶ waiting
 *
 * The process is kept alive only while the owner waits for something (`hold`).
 */
import { headerSize, messageSizeMax } from "../core/limits.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import {
  checkBody,
  checkFrame,
  FrameVerdict,
  HeaderRule,
  headerRule,
} from "../wire/frame-check.ts";
import { frame } from "../wire/header.ts";
import { allocateMemory } from "./fields.ts";
import type { Link, LinkOwner } from "./link.ts";
import type { NobodyThere } from "./nobody-there.ts";
import { type ClientPlatform, type ClientSocket, nodePlatform, type Timer } from "./platform.ts";

/** Delay before reconnecting: doubles up to the maximum, plus up to 100 % of random jitter. Milliseconds. */
const retryAfterMs = 25;
const retryAfterMsMax = 500;
/** Connect timeout, for a replica that neither accepts nor refuses the connection. Milliseconds. */
const connectWithinMs = 5000;

const stranger = "answered, but is not a Pacioli server";

/** Initial size of the receive buffer. It grows when a larger message arrives. */
const memoryMin = 64 * 1024;

export class Connection implements Link {
  open = false;
  owesAnswer = false;
  trouble = "";
  private socket: ClientSocket | null = null;
  private timer: Timer | null = null;
  private attempts = 0;
  /** The replica has sent a valid message on this connection. */
  private answered = false;
  private held = false;
  private closed = false;
  /** Why this side ended the connection. */
  private dropped = "";
  private memory = allocateMemory(memoryMin);
  private filled = 0;
  /** Size of the first message in the buffer, once its header was validated; otherwise 0. */
  private size = 0;

  constructor(
    readonly index: number,
    private readonly address: SocketAddress,
    private readonly cluster: Uint32Array,
    private readonly owner: LinkOwner,
    private readonly nobodyThere?: NobodyThere,
    private readonly platform: ClientPlatform = nodePlatform,
  ) {}

  get addressText(): string {
    return formatAddress(this.address.host, this.address.port);
  }

  connect(): void {
    const { host, port } = this.address;
    this.filled = 0;
    this.size = 0;
    // A host name is resolved on every attempt, because its address may have changed.
    let failure = "";
    let refused = false;
    const socket = this.platform.connect(host, port, connectWithinMs, {
      connected: () => {
        this.open = true;
        this.owner.opened(this);
      },
      received: (chunk) => this.receive(chunk),
      failed: (error) => {
        // A peer that closes with unread data resets the connection (ECONNRESET); later writes fail with EPIPE.
        if (this.open && (error.code === "ECONNRESET" || error.code === "EPIPE")) return;
        refused = error.code === "ECONNREFUSED";
        failure = `the connection to ${this.addressText} failed: ${error.message}`;
      },
      closed: () => this.ended(failure, refused),
    });
    this.socket = socket;
    if (!this.held) socket.unref();
  }

  send(bytes: Uint8Array): void {
    this.owesAnswer = true;
    this.socket?.write(bytes);
  }

  hold(held: boolean): void {
    if (held === this.held) return;
    this.held = held;
    if (held) {
      this.socket?.ref();
      this.timer?.ref();
    } else {
      this.socket?.unref();
      this.timer?.unref();
    }
  }

  drop(why: string): void {
    this.dropped = `${this.addressText} ${why}`;
    this.open = false;
    this.socket?.destroy();
  }

  renew(): void {
    this.drop("is being asked for a new session");
  }

  close(): void {
    this.closed = true;
    if (this.timer !== null) this.platform.clearTimer(this.timer);
    this.socket?.destroy();
  }

  private ended(failure: string, refused: boolean): void {
    this.trouble = this.dropped || failure || `${this.addressText} ${this.closing()}`;
    this.dropped = "";
    this.open = false;
    this.owesAnswer = false;
    this.answered = false;
    this.socket = null;
    if (this.closed) return;
    this.nobodyThere?.failed(this.index, this.trouble, refused, this.held);
    const wait = Math.min(retryAfterMsMax, retryAfterMs * 2 ** Math.min(this.attempts, 10));
    this.attempts += 1;
    const { platform } = this;
    this.timer = platform.setTimer(() => this.connect(), wait + platform.random() * wait);
    if (!this.held) this.timer.unref();
    this.owner.lost(this);
  }

  /** How the other side ended the connection. */
  private closing(): string {
    if (this.answered) return "closed the connection";
    // The peer sent less than a header, as a web server does with its error response.
    if (this.filled > 0 && this.size === 0) return stranger;
    return "closed the connection without replying; perhaps it serves another cluster";
  }

  private receive(chunk: Uint8Array): void {
    this.owesAnswer = false;
    for (let at = 0; at < chunk.length && !this.closed; ) {
      // The buffer is large enough for the current message, or at least for its header.
      const room = this.memory.bytes.length - this.filled;
      const part = chunk.subarray(at, at + room);
      this.memory.bytes.set(part, this.filled);
      this.filled += part.length;
      at += part.length;
      if (!this.takeMessages()) return;
    }
  }

  /** False when the connection is being dropped. */
  private takeMessages(): boolean {
    while (this.filled >= headerSize) {
      if (this.size === 0 && !this.takeHeader()) return false;
      const { size, memory } = this;
      if (this.filled < size) return true;
      if (!checkBody(memory.bytes, 0, size)) {
        this.drop("sent a body with a wrong checksum");
        return false;
      }
      const { bytes, words } = memory;
      if (headerRule(bytes, words, 0) === HeaderRule.ok) {
        this.attempts = 0;
        this.answered = true;
        this.nobodyThere?.answered();
        this.trouble = "";
        this.owner.arrived(this, memory, size);
      }
      if (this.socket === null || this.socket.destroyed) return false;
      memory.bytes.copyWithin(0, size, this.filled);
      this.filled -= size;
      this.size = 0;
    }
    return true;
  }

  private takeHeader(): boolean {
    const { bytes, words } = this.memory;
    const verdict = checkFrame(bytes, words, 0, this.cluster);
    if (verdict !== FrameVerdict.ok) {
      const other = verdict === FrameVerdict.cluster;
      const isStranger = !this.answered && verdict === FrameVerdict.headerChecksum;
      const unsound = isStranger ? stranger : "sent an invalid message";
      this.drop(other ? "serves another cluster" : unsound);
      return false;
    }
    this.size = words[frame.word.size]!;
    if (this.size > bytes.length) {
      const larger = allocateMemory(messageSizeMax);
      larger.bytes.set(bytes.subarray(0, this.filled));
      this.memory = larger;
    }
    return true;
  }
}
