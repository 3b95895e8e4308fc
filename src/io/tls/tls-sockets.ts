/**
 * `SocketIo` with TLS, over the `SocketIo` of a backend. Handles are the backend's, but only those that the owner was
 * given are open to it.
 *
 * While any TLS connection exists, a timer is in flight. It counts the deadlines of handshakes. Its cancellation is
 * also how this layer learns that the backend stops, and the backend cannot finish stopping before that callback.
 */
import { assert } from "../../core/assert.ts";
import { formatAddress } from "../../wire/addresses.ts";
import { Completion, Errno, type IoBuffer, type SocketHandle, type SocketIo } from "../io.ts";
import { CipherStream, type Shared } from "./cipher-stream.ts";
import { begin, end, endLater } from "./completions.ts";
import type { OpenSocket } from "./connection.ts";
import { type Contexts, Handshake } from "./handshake.ts";
import { Handshakes } from "./handshakes.ts";
import { sweepMs } from "./limits.ts";
import { Listener, type ListenerOwner } from "./listener.ts";
import type { SecurePeer, SecureServerOptions } from "./secure-sockets.ts";

const noMemory = -12;

/** A `connect` of the owner. */
interface Dial {
  /** The backend's `connect`. */
  readonly connect: Completion;
  handshake: Handshake | null;
  canceled: boolean;
}

type OnEnd = (outcome: OpenSocket | number) => void;

export class TlsSockets implements SocketIo, ListenerOwner {
  plainPort = -1;
  private readonly open = new Map<SocketHandle, OpenSocket>();
  private readonly closing = new Map<SocketHandle, OpenSocket>();
  private readonly listeners = new Map<SocketHandle, Listener>();
  private readonly dials = new Map<Completion, Dial>();
  private readonly handshakes: Handshakes;
  private readonly sweep = new Completion(({ result }) => this.onSweep(result));

  constructor(
    private readonly shared: Shared,
    private readonly plain: SecureServerOptions["plain"],
    contexts: Contexts,
  ) {
    this.handshakes = new Handshakes(shared, contexts);
  }

  /** The first listener also takes the plain address. @throws {Error} with `plain: true` if it concerns that one. */
  listen(host: string, port: number): { readonly listener: SocketHandle; readonly port: number } {
    const { sockets } = this.shared;
    const plain = this.listeners.size === 0 ? this.plain : null;
    const secure = sockets.listen(host, port);
    let other: typeof secure | null;
    try {
      other = plain === null ? null : sockets.listen(plain.host, plain.port);
    } catch (error) {
      sockets.closeSocket(new Completion(() => {}), secure.listener);
      throw Object.assign(error as Error, { plain: true });
    }
    if (other !== null) this.plainPort = other.port;
    const listener = new Listener(this.shared, this, secure.listener, other?.listener ?? null);
    this.listeners.set(secure.listener, listener);
    return secure;
  }

  accept(completion: Completion, handle: SocketHandle): void {
    const listener = this.listeners.get(handle);
    if (listener === undefined) {
      this.refuse(completion);
      return;
    }
    begin(completion);
    listener.accept(completion);
  }

  connect(completion: Completion, host: string, port: number): void {
    begin(completion);
    const onEnd: OnEnd = (outcome) => {
      this.dials.delete(completion);
      if (typeof outcome === "number") {
        endLater(this.shared.timers, completion, outcome);
        return;
      }
      this.adopt(outcome);
      end(completion, outcome.handle);
    };
    const connect = new Completion(({ result }) => {
      if (result < 0) {
        this.dials.delete(completion);
        end(completion, result);
        return;
      }
      dial.handshake = this.handshake(result, formatAddress(host, port), true, onEnd);
      if (dial.handshake === null) onEnd(noMemory);
      else if (dial.canceled) dial.handshake.abandon(Errno.canceled);
    });
    const dial: Dial = { connect, handshake: null, canceled: false };
    this.dials.set(completion, dial);
    this.shared.sockets.connect(connect, host, port);
  }

  cancelConnect(completion: Completion): void {
    const dial = this.dials.get(completion);
    if (dial === undefined) return;
    dial.canceled = true;
    if (dial.handshake === null) this.shared.sockets.cancelConnect(dial.connect);
    else dial.handshake.abandon(Errno.canceled);
  }

  receive(
    completion: Completion,
    handle: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    whole: boolean,
  ): void {
    const socket = this.open.get(handle);
    if (socket === undefined) this.refuse(completion);
    else socket.receive(completion, buffer, bufferAt, length, whole);
  }

  send(
    completion: Completion,
    handle: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
  ): void {
    const socket = this.open.get(handle);
    if (socket === undefined) this.refuse(completion);
    else socket.send(completion, buffer, bufferAt, length);
  }

  closeSocket(completion: Completion, handle: SocketHandle): void {
    const socket = this.open.get(handle);
    const closed = socket ?? this.listeners.get(handle);
    if (closed === undefined) {
      this.refuse(completion);
      return;
    }
    begin(completion);
    this.open.delete(handle);
    this.listeners.delete(handle);
    if (socket !== undefined) this.closing.set(handle, socket);
    closed.close((result) => {
      this.closing.delete(handle);
      end(completion, result);
    });
  }

  /** Until its close has completed. */
  peerOf(handle: SocketHandle): SecurePeer {
    const socket = this.open.get(handle) ?? this.closing.get(handle);
    assert(socket !== undefined, "only an open socket has a peer");
    return socket.peer;
  }

  peerAddress(handle: SocketHandle): string {
    return this.open.get(handle)?.peer.address ?? "";
  }

  /** No socket that the owner gets after this call was verified with the old ones. */
  setContexts(contexts: Contexts): void {
    this.handshakes.contexts = contexts;
    this.handshakes.abandonStarted(Errno.connectionReset);
    for (const listener of this.listeners.values()) listener.dropVerified();
  }

  secure(socket: SocketHandle, onEnd: OnEnd): Handshake | null {
    const address = this.shared.sockets.peerAddress?.(socket) ?? "";
    return this.handshake(socket, address, false, onEnd);
  }

  shed(): boolean {
    return this.handshakes.shed();
  }

  adopt(socket: OpenSocket): void {
    assert(!this.open.has(socket.handle), "a handle is given out once");
    assert(!this.closing.has(socket.handle), "a handle is reused only after its close");
    this.open.set(socket.handle, socket);
  }

  private handshake(
    socket: SocketHandle,
    address: string,
    dialled: boolean,
    onEnd: OnEnd,
  ): Handshake | null {
    const stream = CipherStream.create(this.shared, socket, address, dialled);
    if (stream === null) {
      this.shared.sockets.closeSocket(new Completion(() => {}), socket);
      return null;
    }
    this.keepSweeping();
    const handshake = new Handshake(this.handshakes, stream, onEnd);
    this.handshakes.add(handshake);
    return handshake;
  }

  private refuse(completion: Completion): void {
    begin(completion);
    endLater(this.shared.timers, completion, Errno.badHandle);
  }

  private keepSweeping(): void {
    if (!this.sweep.busy) this.shared.timers.timeout(this.sweep, sweepMs);
  }

  private onSweep(result: number): void {
    const { streams } = this.shared;
    if (result < 0) {
      for (const stream of streams) stream.user?.onStop();
      return;
    }
    this.handshakes.sweep();
    if (streams.size > 0) this.keepSweeping();
  }
}
