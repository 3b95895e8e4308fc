/**
 * Accepts connections up to a limit. At the limit, a new connection replaces one that can be spared (giving-way.ts), or
 * is closed at once.
 *
 *     accept ──room, or made──▶ open ──▶ accept …
 *        │  └──none──▶ refused, closed ──▶ accept …
 *        └──failed──▶ a pause ──▶ accept …
 *
 * Invariant: one accept is in flight, or one refused socket is closing, or the acceptor is paused.
 */
import { assert } from "../core/assert.ts";
import type { BusCounters } from "../core/counters.ts";
import { Completion, type SocketHandle, type SocketIo } from "../io/io.ts";
import type { LogLevel } from "./rate-limited-log.ts";
import { errorWithRemedy } from "./shortage-remedy.ts";

/** Connections beyond the limit, while those that give way to them are being closed. */
export const closingMax = 8;
/** Pause after a failed accept. Ticks. */
const retryTicks = 10;
/** Minimum interval between identical log lines. Ticks. */
const silenceTicks = 6000;

export interface AcceptorOwner {
  readonly sockets: SocketIo;
  /** Ticks since start. */
  readonly ticks: number;
  readonly counters: BusCounters;
  /** Begins to use a connected socket. */
  onAccepted(socket: SocketHandle): void;
  /** Ends a connection that can be spared, one of a client if so asked; false when there is none. */
  endAnother(client: boolean): boolean;
  /** After `close`: something has ended that was under way. */
  onQuiet(): void;
}

export class Acceptor {
  /** Accepted connections that are not free, and those of them that are open. */
  private used = 0;
  private open = 0;
  private listener: SocketHandle = -1;
  private refused: SocketHandle = -1;
  private retryTick = -1;
  private closing = false;
  private readonly acceptCompletion: Completion;
  private readonly refuseCompletion: Completion;
  private readonly listenerCompletion: Completion;
  /** When each sentence was told last. */
  private readonly told = new Map<string, number>();

  /** @param openMax - Accepted connections that may be open. */
  constructor(
    private readonly owner: AcceptorOwner,
    private readonly openMax: number,
    private readonly log: (level: LogLevel, text: string) => void,
  ) {
    this.acceptCompletion = new Completion(({ result }) => this.onAccepted(result));
    this.refuseCompletion = new Completion(() => this.onRefused());
    this.listenerCompletion = new Completion(() => this.onListenerClosed());
  }

  /** @returns The port. @throws {Error} with an errno `code` such as EADDRINUSE. */
  listen(host: string, port: number): number {
    assert(this.listener === -1, "a bus listens once");
    assert(!this.closing, "a closed bus does not listen");
    const listening = this.owner.sockets.listen(host, port);
    this.listener = listening.listener;
    this.accept();
    return listening.port;
  }

  tick(): void {
    if (this.retryTick === -1 || this.owner.ticks < this.retryTick) return;
    this.retryTick = -1;
    this.accept();
  }

  /** An accepted connection stops; it is in use until `onFree`. */
  onClosing(): void {
    this.open -= 1;
  }

  onFree(): void {
    this.used -= 1;
  }

  /** All connections are taken: ends another one. @param client - One of a client; otherwise any. */
  makeRoom(client: boolean): boolean {
    if (!this.owner.endAnother(client)) return false;
    this.tell(
      "warn",
      `all ${this.openMax} connections are taken: closing idle connections that have no session`,
    );
    return true;
  }

  /** True when nothing of its own is open or under way. */
  get quiet(): boolean {
    return this.listener === -1 && this.refused === -1;
  }

  close(): void {
    this.closing = true;
    if (this.listener !== -1)
      this.owner.sockets.closeSocket(this.listenerCompletion, this.listener);
  }

  private accept(): void {
    assert(this.listener !== -1, "a listening bus accepts");
    this.owner.sockets.accept(this.acceptCompletion, this.listener);
  }

  private onAccepted(result: number): void {
    if (result < 0) {
      if (!this.closing) this.onFailed(result);
      return;
    }
    if (this.closing || !this.hasRoom()) {
      this.refuse(result);
      return;
    }
    this.used += 1;
    this.open += 1;
    this.owner.counters.accepted += 1;
    this.owner.onAccepted(result);
    this.accept();
  }

  /** Out of descriptors, most likely: tries again when some may have come free. */
  private onFailed(error: number): void {
    const { owner } = this;
    owner.counters.acceptErrors += 1;
    const why = errorWithRemedy(error);
    this.tell("error", `accept failed with errno ${-error}, so new connections must wait: ${why}`);
    this.retryTick = owner.ticks + retryTicks;
    owner.endAnother(false); // Its descriptor may be what is missing.
  }

  /** Room for one more, if need be in the place of another. */
  private hasRoom(): boolean {
    if (this.used >= this.openMax + closingMax) return false;
    return this.open < this.openMax || this.makeRoom(false);
  }

  /** Closes a socket that there is no room for; the next is accepted when that is done. */
  private refuse(socket: SocketHandle): void {
    assert(this.refused === -1, "one connection is refused at a time");
    this.refused = socket;
    this.owner.sockets.closeSocket(this.refuseCompletion, socket);
    if (this.closing) return;
    this.owner.counters.refused += 1;
    this.tell("warn", `refused a connection: all ${this.openMax} connections are taken`);
  }

  private onRefused(): void {
    this.refused = -1;
    if (this.closing) this.owner.onQuiet();
    else this.accept();
  }

  private onListenerClosed(): void {
    assert(!this.acceptCompletion.busy, "the accept was reaped before the close");
    this.listener = -1;
    this.owner.onQuiet();
  }

  /** There are as many sentences as causes. */
  private tell(level: LogLevel, text: string): void {
    const { ticks } = this.owner;
    const last = this.told.get(text);
    if (last !== undefined && ticks - last < silenceTicks) return;
    this.told.set(text, ticks);
    this.log(level, text);
  }
}
