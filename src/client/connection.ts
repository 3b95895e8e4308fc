/**
 * A client's TCP or TLS connection to one replica. It reconnects whenever the connection ends, splits the incoming
 * bytes into messages, and checks that they belong to this cluster. Its owner interprets the messages.
 *
 *   waiting ──time──▶ dialling ──▶ open ──ended, or not understood──▶ waiting
 *
 * With TLS, the connection is open once the server is verified. Its first message is then `hello`, with the token.
 *
 * The process is kept alive only while the owner waits for something (`hold`).
 */
import { headerSize, messageSizeMax } from "../core/limits.ts";
import { ErrorCodes } from "../core/request-error.ts";
import { PeerAddress } from "../dial/peer-address.ts";
import {
  AccessCommand,
  helloTakesRejections,
  isRejected,
  RejectionCode,
  readRejection,
  tokenSizeMax,
  writeHello,
} from "../wire/access-messages.ts";
import type { SocketAddress } from "../wire/addresses.ts";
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
import {
  type ClientPlatform,
  type ClientSocket,
  type ClientSocketOwner,
  nodePlatform,
  type SocketError,
  type Timer,
} from "./platform.ts";
import { Attempts, type Refusal, type RefusalCode } from "./refusals.ts";
import type { Security } from "./security.ts";
import { SocketDial } from "./socket-dial.ts";
import { isTlsAlert, printable } from "./tls-errors.ts";

/** Delay before reconnecting: doubles up to the maximum, plus up to 100 % of random jitter. Milliseconds. */
const retryAfterMs = 25;
const retryAfterMsMax = 500;
/** Connect timeout, for a replica that neither accepts nor refuses the connection. Milliseconds. */
const connectWithinMs = 5000;

const renewing = "is being asked for a new session";
const stranger = "answered, but is not a Pacioli server";

/** Initial size of the receive buffer. It grows when a larger message arrives. */
const memoryMin = 64 * 1024;

export class Connection implements Link {
  open = false;
  owesAnswer = false;
  /** All that has arrived, over all connections. */
  receivedBytes = 0;
  readonly attempts = new Attempts();
  readonly address: PeerAddress;
  /** Why the last connection ended, and where its name had led. */
  private lastCause = "";
  private lastNote = "";
  private avoided: { readonly host: string; readonly isTaken: (host: string) => boolean } | null =
    null;
  private socket: SocketDial<ClientSocket> | null = null;
  private timer: Timer | null = null;
  private retries = 0;
  /** The replica has sent a valid message on this connection. */
  private answered = false;
  private answeredAtMs = 0;
  private begunAtMs = 0;
  /** Why the replica, or this side's own settings, did not allow this connection. */
  private refusal: Refusal | null = null;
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
    address: SocketAddress,
    private readonly cluster: Uint32Array,
    private readonly owner: LinkOwner,
    private readonly nobodyThere?: NobodyThere,
    private readonly platform: ClientPlatform = nodePlatform,
    private readonly security?: Security,
  ) {
    this.address = new PeerAddress(address, platform.names);
  }

  get secure(): boolean {
    return this.security !== undefined;
  }

  get addressText(): string {
    return this.address.text;
  }

  get trouble(): string {
    return this.lastCause === "" ? this.cause : `${this.lastCause}${this.lastNote}`;
  }

  /** The trouble, without the addresses of the name. */
  get cause(): string {
    const { address, lastCause } = this;
    if (lastCause !== "" || address.name.hosts.length > 0) return lastCause;
    return `the connection to ${address.text} waits: ${address.unresolved}`;
  }

  connect(): void {
    const { address, platform } = this;
    this.filled = 0;
    this.size = 0;
    this.dropped = "";
    this.begunAtMs = platform.nowMs();
    const secure = this.security?.attempt(this.begunAtMs, address.name.text);
    // The application's functions have run, and may have destroyed the client.
    if (this.closed) return;
    if (secure !== undefined && "code" in secure) {
      this.refusal = secure;
      this.after(0, () => this.ended(null, false));
      return;
    }
    let failure: SocketError | null = null;
    let connected = false;
    const open = (host: string, owner: ClientSocketOwner): ClientSocket => {
      this.begunAtMs = platform.nowMs();
      return (secure ?? platform).connect(host, address.port, connectWithinMs, owner);
    };
    const avoids = (host: string): boolean =>
      this.avoided?.host === host && this.avoided.isTaken(host);
    const owner: ClientSocketOwner = {
      connected: () => {
        connected = true;
        this.open = true;
        if (secure !== undefined) this.sendHello(secure.token);
        this.owner.opened(this);
      },
      received: (chunk) => this.receive(chunk),
      failed: (error) => {
        // A peer that closes with unread data resets the connection (ECONNRESET); later writes fail with EPIPE.
        if (this.open && (error.code === "ECONNRESET" || error.code === "EPIPE")) return;
        failure ??= error;
      },
      closed: () => this.ended(failure, connected),
    };
    // An old address may lead to another ledger with the same cluster id. That would reject a session of this ledger,
    // but grant a new one. Only TLS would reveal it.
    const needsLookup = this.owner.established === false && !this.secure;
    this.socket = new SocketDial(address, platform, open, owner, { avoids, needsLookup });
    if (!this.held) this.socket.unref();
  }

  /** A lookup keeps the process alive. Slow ones of idle links must not overlap, or it could never end. */
  private reconnect(): void {
    const waits = !this.held && !this.address.name.isNumeric && this.platform.names.isAsking;
    if (waits) this.after(retryAfterMs, () => this.reconnect());
    else this.connect();
  }

  hasAddress(host: string): boolean {
    return this.address.name.hosts.includes(host);
  }

  avoidAddress(isTaken: (host: string) => boolean): void {
    this.avoided = { host: this.socket?.host ?? "", isTaken };
  }

  private sendHello(token: string): void {
    const hello = allocateMemory(headerSize + tokenSizeMax);
    const size = writeHello(
      hello,
      this.cluster,
      helloTakesRejections,
      token,
      this.security?.tokenOnly,
    );
    this.send(hello.bytes.subarray(0, size));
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
    this.drop(renewing);
  }

  close(): void {
    this.closed = true;
    if (this.timer !== null) this.platform.clearTimer(this.timer);
    this.socket?.destroy();
  }

  private ended(failure: SocketError | null, connected: boolean): void {
    const { platform, attempts } = this;
    const { code, trouble } = this.explain(failure, connected);
    if (this.answered) attempts.ended(code, platform.nowMs() - this.answeredAtMs);
    // An attempt that this side interrupted says nothing about the replica.
    else if (!trouble.endsWith(renewing) || code !== null) attempts.ended(code, -1);
    this.lastCause = trouble;
    this.lastNote = this.addressNote(trouble);
    this.refusal = null;
    this.open = false;
    this.owesAnswer = false;
    this.answered = false;
    this.socket = null;
    if (this.closed) return;
    this.nobodyThere?.failed(this.index, this.trouble, failure?.code === "ECONNREFUSED", this.held);
    // An answer restarts the backoff, except from a replica that answers and then refuses each time.
    const doublings = Math.min(Math.max(this.retries, attempts.refusedInRow - 1), 10);
    const wait = Math.min(retryAfterMsMax, retryAfterMs * 2 ** doublings);
    this.retries += 1;
    this.after(wait + platform.random() * wait, () => this.reconnect());
    this.owner.lost(this);
  }

  /** A failure may be that of a stranger, so its text says where the name has led. */
  private addressNote(trouble: string): string {
    const host = this.socket?.host ?? "";
    const isNamed = trouble.includes(host) && this.address.name.failure === "";
    return this.answered || host === "" || isNamed ? "" : this.address.note([host]);
  }

  private after(waitMs: number, callback: () => void): void {
    this.timer = this.platform.setTimer(callback, waitMs);
    if (!this.held) this.timer.unref();
  }

  /** Why the connection ended. It has a code if it was refused. */
  private explain(
    failure: SocketError | null,
    connected: boolean,
  ): { readonly code: RefusalCode | null; readonly trouble: string } {
    const { addressText, dropped } = this;
    const silent = this.secure && dropped === "" && !this.answered && this.filled === 0;
    const lastedMs = this.platform.nowMs() - this.begunAtMs;
    const cause =
      this.refusal ?? (silent ? this.attempts.endedInTls(failure, connected, lastedMs) : null);
    // An address that no lookup has confirmed may have gone to a stranger, whose refusal must not fail any call.
    const mayBeStranger = !connected && this.socket?.isConfirmed === false;
    if (cause !== null)
      return { code: mayBeStranger ? null : cause.code, trouble: `${addressText} ${cause.text}` };
    if (dropped !== "") return { code: null, trouble: dropped };
    if (failure === null) return { code: null, trouble: `${addressText} ${this.closing()}` };
    const why = printable(failure.message);
    return { code: null, trouble: `the connection to ${addressText} failed: ${why}` };
  }

  private refuse(code: RefusalCode, text: string): void {
    this.refusal = { code, text };
    this.drop(text);
  }

  /** How the other side ended the connection. */
  private closing(): string {
    if (this.answered) return "closed the connection";
    // The peer sent less than a header, as a web server does with its error response.
    if (this.filled > 0 && this.size === 0) return stranger;
    return "closed the connection without replying; perhaps all its connections are taken, or it serves another cluster";
  }

  private receive(chunk: Uint8Array): void {
    this.owesAnswer = false;
    this.receivedBytes += chunk.length;
    const first = !this.answered && this.filled === 0;
    // An alert is shorter than a header, whose checksum could begin with the same bytes.
    if (first && !this.secure && chunk.length < headerSize && isTlsAlert(chunk)) {
      this.refuse(ErrorCodes.ERR_TLS, "requires TLS, but this client has no TLS settings");
      return;
    }
    for (let at = 0; at < chunk.length && !this.closed;) {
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
      if (bytes[frame.at.command] === AccessCommand.rejection) {
        this.takeRejection();
      } else if (headerRule(bytes, words, 0) === HeaderRule.ok) {
        if (!this.answered) this.onFirstAnswer();
        this.retries = 0;
        this.answered = true;
        this.nobodyThere?.answered();
        this.lastCause = "";
        this.owner.arrived(this, memory, size);
      }
      if (this.socket === null || this.socket.destroyed) return false;
      memory.bytes.copyWithin(0, size, this.filled);
      this.filled -= size;
      this.size = 0;
    }
    return true;
  }

  private onFirstAnswer(): void {
    this.answeredAtMs = this.platform.nowMs();
    this.address.trust(this.socket!.host);
  }

  private takeRejection(): void {
    const rejection = readRejection(this.memory);
    if (rejection === null) {
      this.drop("sent an invalid message");
      return;
    }
    const text = printable(rejection.text).replace(/\.$/, "") || "it gave no reason";
    if (rejection.code === RejectionCode.request) {
      const marks = (call: number): boolean => isRejected(rejection, call);
      this.owner.rejected?.(this, { requestChecksum: rejection.requestChecksum, text, marks });
    } else {
      this.refuse(ErrorCodes.ERR_UNAUTHENTICATED, `refused this client: ${text}`);
    }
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
