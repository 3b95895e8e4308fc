/**
 * One listener as the owner sees it: the TLS port, and perhaps a plain one. From the owner's first `accept` on, it
 * accepts by itself, because many handshakes must overlap. The owner's accepts get the connections that are ready.
 *
 * Invariants:
 * - At most one accept is in flight per port, so a loop turn admits at most one handshake.
 * - While the owner has an accept in flight, so has the backend, or a turn is requested. `io.stop` therefore ends it.
 */
import { assert } from "../../core/assert.ts";
import { Completion, Errno, type SocketHandle } from "../io.ts";
import type { Shared } from "./cipher-stream.ts";
import { end, NextTurn } from "./completions.ts";
import type { OpenSocket } from "./connection.ts";
import type { Handshake } from "./handshake.ts";
import { readyMax } from "./limits.ts";
import { PlainSocket } from "./plain-socket.ts";

const acceptsMax = 64;
/** −EMFILE and −ENFILE. */
const noDescriptors = [-24, -23];

export interface ListenerOwner {
  /** Starts a handshake, or returns null after closing the socket. */
  secure(socket: SocketHandle, onEnd: (outcome: OpenSocket | number) => void): Handshake | null;
  /** Closes a handshake to free its descriptor. Returns false if it does not. */
  shed(): boolean;
  /** The socket becomes the owner's. */
  adopt(socket: OpenSocket): void;
}

interface Port {
  readonly handle: SocketHandle;
  readonly accept: Completion;
}

export class Listener {
  /** The TLS port first. */
  private readonly ports: Port[];
  private readonly accepts: Completion[] = [];
  private ready: OpenSocket[] = [];
  private readonly handshakes = new Set<Handshake>();
  private readonly nextTurn: NextTurn;
  private closing = false;

  constructor(
    private readonly shared: Shared,
    private readonly owner: ListenerOwner,
    handle: SocketHandle,
    plain: SocketHandle | null,
  ) {
    this.ports = (plain === null ? [handle] : [handle, plain]).map((port) => ({
      handle: port,
      accept: new Completion(({ result }) => this.onAccepted(result, port === plain)),
    }));
    this.nextTurn = new NextTurn(shared.timers, () => this.advance());
  }

  accept(completion: Completion): void {
    assert(this.accepts.length < acceptsMax, "accepts are within the limit");
    this.accepts.push(completion);
    if (this.ready.length > 0) this.nextTurn.request();
    else this.acceptMore();
  }

  /** Closes the TLS connections that the owner has not got yet. */
  dropVerified(): void {
    const { ready } = this;
    this.ready = ready.filter(({ peer }) => peer.channel === "plain");
    for (const socket of ready) if (socket.peer.channel !== "plain") socket.close(() => {});
    if (ready.length > 0) this.nextTurn.request();
  }

  close(onClosed: (result: number) => void): void {
    this.closing = true;
    for (const handshake of this.handshakes) handshake.abandon(Errno.canceled);
    for (const socket of this.ready.splice(0)) socket.close(() => {});
    // The TLS port's handle is the owner's, so it is freed last.
    const closeLast = (result: number): void => {
      const port = this.ports.pop();
      if (port !== undefined) {
        const completion = new Completion((closed) => closeLast(closed.result));
        this.shared.sockets.closeSocket(completion, port.handle);
        return;
      }
      this.failAccepts(Errno.canceled);
      onClosed(result);
    };
    closeLast(0);
  }

  private acceptMore(): void {
    if (this.closing || this.ready.length >= readyMax) return;
    for (const { accept, handle } of this.ports) {
      if (!accept.busy) this.shared.sockets.accept(accept, handle);
    }
  }

  private onAccepted(result: number, plain: boolean): void {
    if (this.closing) {
      if (result >= 0) this.shared.sockets.closeSocket(new Completion(() => {}), result);
    } else if (result < 0) {
      this.onFailed(result);
    } else {
      if (plain) this.ready.push(new PlainSocket(this.shared.sockets, result));
      else this.secure(result);
      this.advance();
    }
  }

  /** The owner decides when to try again, so an error that lasts causes no busy loop. */
  private onFailed(error: number): void {
    if (noDescriptors.includes(error) && this.owner.shed()) this.nextTurn.request();
    else this.failAccepts(error);
  }

  private secure(socket: SocketHandle): void {
    const handshake = this.owner.secure(socket, (outcome) => {
      this.handshakes.delete(handshake!);
      if (typeof outcome === "number") return;
      this.ready.push(outcome);
      this.handOver();
    });
    if (handshake !== null) this.handshakes.add(handshake);
  }

  private advance(): void {
    this.handOver();
    this.acceptMore();
  }

  private handOver(): void {
    // Accepts that a callback starts wait for the next turn.
    for (let left = this.accepts.length; left > 0 && this.ready.length > 0; left -= 1) {
      const socket = this.ready.shift()!;
      this.owner.adopt(socket);
      end(this.accepts.shift()!, socket.handle);
    }
  }

  private failAccepts(error: number): void {
    for (const accept of this.accepts.splice(0)) end(accept, error);
  }
}
