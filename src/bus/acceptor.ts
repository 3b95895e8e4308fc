/**
 * Accepts connections up to a limit. At the limit, a new connection replaces one that can be spared (giving-way.ts), or
 * is closed at once. A few spare places let it first show whether it is `pacioli status` (peer-directory.ts).
 *
 *     accept ──room, or made──▶ open ──▶ accept …
 *        │  └──none──▶ refused, closed ──▶ accept …
 *        └──failed──▶ a pause ──▶ accept …
 *
 * Invariant: at each address, one accept is in flight, or one refused socket is closing, or accepting is paused.
 */
import { assert } from "../core/assert.ts";
import type { BusCounters } from "../core/counters.ts";
import type { Log, LogCode, LogLevel } from "../core/log.ts";
import { Completion, type SocketHandle, type SocketIo } from "../io/io.ts";
import { errorWithRemedy } from "./shortage-remedy.ts";

/** Connections allowed beyond the limit while the connections that they replace are closing. */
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
  /** Closes a connection that can be spared, only a client's if `client` is set. Returns false if there is none. */
  endAnother(client: boolean): boolean;
  /** Called after `close`, when one of the acceptor's operations has ended. */
  onQuiet(): void;
}

/** One address at which the bus listens. */
interface Port {
  listener: SocketHandle;
  retryTick: number;
  readonly accept: Completion;
  readonly refuse: Completion;
}

export class Acceptor {
  /** Accepted connections that are in use, and how many of them are open. */
  private used = 0;
  private open = 0;
  private readonly ports: Port[] = [];
  private closing = false;
  /** The tick at which each line was last logged. */
  private readonly told = new Map<string, number>();

  /** @param openMax - Maximum number of open accepted connections, without the `spare` ones. */
  constructor(
    private readonly owner: AcceptorOwner,
    private readonly openMax: number,
    private readonly spare: number,
    private readonly log: Log,
  ) {}

  /** @returns The port. @throws {Error} with an errno `code` such as EADDRINUSE. */
  listen(host: string, number: number): number {
    assert(!this.closing, "a closed bus does not listen");
    const listening = this.owner.sockets.listen(host, number);
    const port: Port = {
      listener: listening.listener,
      retryTick: -1,
      accept: new Completion(({ result }) => this.onAccepted(port, result)),
      refuse: new Completion(() => (this.closing ? this.owner.onQuiet() : this.accept(port))),
    };
    this.ports.push(port);
    this.accept(port);
    return listening.port;
  }

  tick(): void {
    for (let at = 0; at < this.ports.length; at += 1) {
      const port = this.ports[at]!;
      if (port.retryTick === -1 || this.owner.ticks < port.retryTick) continue;
      port.retryTick = -1;
      this.accept(port);
    }
  }

  /** An accepted connection starts to close. It stays in use until `onFree`. */
  onClosing(): void {
    this.open -= 1;
  }

  onFree(): void {
    this.used -= 1;
  }

  /** Closes a connection because all are taken. @param client - Choose only among clients' connections. */
  private makeRoom(client: boolean): boolean {
    if (!this.owner.endAnother(client)) return false;
    this.tell(
      "warn",
      `all ${this.openMax} connections are taken: closing idle connections that have no session`,
      "connections_full",
    );
    return true;
  }

  /** True when the acceptor has no open socket and no operation in flight. */
  get quiet(): boolean {
    return this.ports.every(({ listener, refuse }) => listener === -1 && !refuse.busy);
  }

  close(): void {
    this.closing = true;
    for (const port of this.ports) {
      const closed = new Completion(() => this.onListenerClosed(port));
      this.owner.sockets.closeSocket(closed, port.listener);
    }
  }

  private accept({ accept, listener }: Port): void {
    assert(listener !== -1, "a listening bus accepts");
    this.owner.sockets.accept(accept, listener);
  }

  private onAccepted(port: Port, result: number): void {
    if (result < 0) {
      if (!this.closing) this.onFailed(port, result);
      return;
    }
    if (this.closing || !this.hasRoom()) {
      this.refuse(port, result);
      return;
    }
    this.used += 1;
    this.open += 1;
    this.owner.counters.accepted += 1;
    this.owner.onAccepted(result);
    this.accept(port);
  }

  /** The likely cause is a lack of descriptors, so retry after a pause in which some may be freed. */
  private onFailed(port: Port, error: number): void {
    const { owner } = this;
    owner.counters.acceptErrors += 1;
    const why = errorWithRemedy(error);
    this.tell(
      "error",
      `accept failed with errno ${-error}, so new connections must wait: ${why}`,
      "accept_failed",
    );
    port.retryTick = owner.ticks + retryTicks;
    owner.endAnother(false); // This frees a descriptor.
  }

  /** Whether there is room for one more connection. Closes another one if necessary. */
  private hasRoom(): boolean {
    if (this.used >= this.openMax + this.spare + closingMax) return false;
    return (
      this.open < this.openMax || this.makeRoom(false) || this.open < this.openMax + this.spare
    );
  }

  /** Closes a socket for which there is no room. The next accept starts when it is closed. */
  private refuse(port: Port, socket: SocketHandle): void {
    assert(!port.refuse.busy, "an address refuses one connection at a time");
    this.owner.sockets.closeSocket(port.refuse, socket);
    if (!this.closing) this.countRefusal();
  }

  /** Closes a client's connection for that of one client too many. Returns false if the new one is refused instead. */
  admitClient(): boolean {
    if (this.makeRoom(true)) return true;
    this.countRefusal();
    return false;
  }

  private countRefusal(): void {
    this.owner.counters.refused += 1;
    this.tell(
      "warn",
      `refused a connection: all ${this.openMax} connections are taken`,
      "connections_full",
    );
  }

  private onListenerClosed(port: Port): void {
    assert(!port.accept.busy, "the accept was reaped before the close");
    port.listener = -1;
    this.owner.onQuiet();
  }

  /** Logs a line unless it was logged recently. The map stays small: there is one line per cause. */
  private tell(level: LogLevel, text: string, code: LogCode): void {
    const { ticks } = this.owner;
    const last = this.told.get(text);
    if (last !== undefined && ticks - last < silenceTicks) return;
    this.told.set(text, ticks);
    this.log(level, text, code);
  }
}
