/**
 * The table of sockets and listeners: handles are indexes into it. A handle is reused only after its `closeSocket` has
 * completed, and the handle that has been free the longest is reused first. A handle that is not open ends every
 * operation with −EBADF.
 */
import * as net from "node:net";
import { assert } from "../../core/assert.ts";
import { RingQueue } from "../../core/ring-queue.ts";
import type { Completion, IoBuffer, IoStats, SocketHandle, SocketIo } from "../io.ts";
import { Errno } from "../io.ts";
import type { Completions } from "./completions.ts";
import { Connection, connectionOptions } from "./connection.ts";
import { badHandle, tooManyHandles } from "./errno.ts";
import { type Arrivals, Listener } from "./listener.ts";

/** Maximum open sockets and listeners. */
const socketsMax = 16_384;

export class Sockets implements SocketIo, Arrivals {
  private readonly entries: (Connection | Listener | null)[] = [];
  /** Per handle: the `closeSocket` in flight. */
  private readonly closes: (Completion | null)[] = [];
  private readonly free = new RingQueue<SocketHandle>(socketsMax);

  constructor(
    private readonly completions: Completions,
    private readonly stats: IoStats,
  ) {}

  listen(host: string, port: number): { readonly listener: SocketHandle; readonly port: number } {
    assert(!this.completions.stopping, "a stopped backend does not listen");
    const listener = new Listener(host, port, this.completions, this.stats, this);
    const handle = this.give(listener);
    return { listener: handle, port: listener.port };
  }

  accept(completion: Completion, handle: SocketHandle): void {
    if (!this.completions.begin(completion)) return;
    const listener = this.entries[handle];
    if (listener instanceof Listener) listener.accept(completion);
    else this.completions.end(completion, badHandle);
  }

  connect(completion: Completion, host: string, port: number): void {
    if (!this.completions.begin(completion)) return;
    assert(port > 0 && port < 65_536, "a port is a port");
    if (net.isIP(host) === 0) {
      this.completions.end(completion, Errno.invalid);
      return;
    }
    if (this.full) {
      this.completions.end(completion, tooManyHandles);
      return;
    }
    this.stats.systemCalls += 2;
    const connection = this.adopt(net.connect({ host, port, ...connectionOptions }));
    connection.handle = this.give(connection);
    completion.slot = connection.handle;
    connection.awaitConnect(completion);
  }

  cancelConnect(completion: Completion): void {
    // The handle may belong to another connection by now.
    const entry = this.entries[completion.slot];
    if (entry instanceof Connection && entry.awaits(completion)) entry.close();
  }

  receive(
    completion: Completion,
    handle: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    whole: boolean,
  ): void {
    if (!this.completions.begin(completion)) return;
    const connection = this.find(handle);
    if (connection === null) this.completions.end(completion, badHandle);
    else connection.receive(completion, buffer, bufferAt, length, whole);
  }

  send(
    completion: Completion,
    handle: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
  ): void {
    if (!this.completions.begin(completion)) return;
    const connection = this.find(handle);
    if (connection === null) this.completions.end(completion, badHandle);
    else connection.send(completion, buffer, bufferAt, length);
  }

  closeSocket(completion: Completion, handle: SocketHandle): void {
    if (!this.completions.begin(completion)) return;
    const entry = this.entries[handle];
    if (entry instanceof Listener) {
      entry.close(Errno.canceled);
      this.take(handle);
      this.completions.end(completion, 0);
      return;
    }
    const connection = this.find(handle);
    if (connection === null) {
      this.completions.end(completion, badHandle);
      return;
    }
    this.closes[handle] = completion;
    connection.close();
  }

  peerAddress(handle: SocketHandle): string {
    return this.find(handle)?.peerAddress ?? "";
  }

  /** Ends all operations in flight. The backend has stopped once all connections have closed. */
  closeAll(): void {
    for (let handle = 0; handle < this.entries.length; handle += 1) {
      const entry = this.entries[handle];
      if (entry instanceof Listener) {
        entry.close(Errno.canceled);
        this.take(handle);
      } else if (entry instanceof Connection && !entry.closing) {
        entry.close();
      }
    }
  }

  adopt(socket: net.Socket): Connection {
    this.completions.hold();
    return new Connection(socket, this.completions, this.stats, this.onClosed);
  }

  accepted(accept: Completion, connection: Connection): void {
    if (this.full) {
      connection.close();
      this.completions.end(accept, tooManyHandles);
      return;
    }
    this.stats.accepts += 1;
    connection.handle = this.give(connection);
    this.completions.end(accept, connection.handle);
  }

  private readonly onClosed = (connection: Connection): void => {
    this.completions.release();
    const handle = connection.handle;
    if (handle < 0) return;
    this.take(handle);
    const completion = this.closes[handle] ?? null;
    this.closes[handle] = null;
    if (completion !== null) this.completions.end(completion, 0);
  };

  private get full(): boolean {
    return this.free.length === 0 && this.entries.length === socketsMax;
  }

  private give(entry: Connection | Listener): SocketHandle {
    assert(!this.full, "a handle is free");
    const handle = this.free.shift() ?? this.entries.length;
    this.entries[handle] = entry;
    return handle;
  }

  private take(handle: SocketHandle): void {
    this.entries[handle] = null;
    this.free.push(handle);
  }

  /** The open connection, or null if the owner may not use this handle. */
  private find(handle: SocketHandle): Connection | null {
    const entry = this.entries[handle];
    if (!(entry instanceof Connection)) return null;
    return entry.closing || entry.isConnecting ? null : entry;
  }
}
