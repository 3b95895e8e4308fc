/** The socket calls of one simulated process: maps its handles to the streams of sockets.ts. */
import type { BusIo } from "../../src/bus/message-bus.ts";
import { assert } from "../../src/core/assert.ts";
import { type Completion, Errno, type IoBuffer, type SocketHandle } from "../../src/io/io.ts";
import { callUs, type Listener, Side, type SocketHost, type Transfer } from "./socket-state.ts";
import type { Sockets } from "./sockets.ts";

/** From a close to its completion. Microseconds. */
const closeUs = 10;

type Socket = Side | Listener;

export class HostSockets implements BusIo {
  readonly files = this;
  readonly sockets = this;
  readonly timers = this;
  private readonly handles: (Socket | null)[] = [];
  private readonly generation: number;
  /** The callback of each connect in flight. */
  private readonly connecting = new Map<Completion, (result: Side | number) => void>();

  constructor(
    private readonly host: SocketHost,
    private readonly all: Sockets,
  ) {
    this.generation = host.generation;
  }

  keep(socket: Socket): SocketHandle {
    const free = this.handles.indexOf(null);
    const handle = free === -1 ? this.handles.length : free;
    this.handles[handle] = socket;
    return handle;
  }

  private side(handle: SocketHandle): Side {
    const socket = this.handles[handle];
    assert(socket instanceof Side, "a connected socket");
    return socket;
  }

  allocate(sizeBytes: number): IoBuffer {
    return this.host.allocate(sizeBytes);
  }

  listen(_host: string, port: number): { listener: SocketHandle; port: number } {
    const listener = this.all.listen(this.host, port, (side) => this.keep(side));
    return { listener: this.keep(listener), port };
  }

  accept(completion: Completion, handle: SocketHandle): void {
    const listener = this.handles[handle];
    assert(listener !== null && !(listener instanceof Side), "a listener accepts");
    assert(listener !== undefined, "a listener accepts");
    assert(listener.accepting === null, "one accept at a time");
    begin(completion);
    listener.accepting = completion;
    this.all.serveAccept(listener);
  }

  connect(completion: Completion, host: string, port: number): void {
    begin(completion);
    const onDone = (result: Side | number): void => {
      if (this.connecting.get(completion) !== onDone) {
        if (result instanceof Side) this.all.close(result);
        return;
      }
      this.connecting.delete(completion);
      let value: number;
      if (result instanceof Side) {
        result.handle = this.keep(result);
        value = result.handle;
      } else {
        value = result;
      }
      completion.result = value;
      this.host.complete(completion);
    };
    this.connecting.set(completion, onDone);
    this.all.connect(this.host, host, port, onDone);
  }

  cancelConnect(completion: Completion): void {
    if (!this.connecting.delete(completion)) return;
    this.all.end(this.host, this.generation, completion, Errno.canceled);
  }

  receive(
    completion: Completion,
    socket: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    whole: boolean,
  ): void {
    const side = this.side(socket);
    assert(side.receiving.completion === null, "one receive at a time");
    begin(completion);
    setTransfer(side.receiving, completion, buffer, bufferAt, length, whole);
    this.all.pumpReceive(side);
  }

  send(
    completion: Completion,
    socket: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
  ): void {
    const side = this.side(socket);
    assert(side.sending.completion === null, "one send at a time");
    begin(completion);
    setTransfer(side.sending, completion, buffer, bufferAt, length, true);
    this.all.pumpSend(side);
  }

  closeSocket(completion: Completion, handle: SocketHandle): void {
    const socket = this.handles[handle];
    assert(socket !== null && socket !== undefined, "an open socket is closed");
    begin(completion);
    if (socket instanceof Side) {
      this.all.close(socket);
    } else {
      this.all.removeListener(socket);
      const { accepting } = socket;
      socket.accepting = null;
      if (accepting !== null) this.all.end(this.host, this.generation, accepting, Errno.canceled);
    }
    // After what was in flight, since events of one instant keep their order.
    this.all.after(closeUs, () => {
      if (this.host.generation !== this.generation) return;
      this.handles[handle] = null;
      completion.result = 0;
      this.host.complete(completion);
    });
  }

  timeout(completion: Completion, milliseconds: number): void {
    begin(completion);
    completion.result = 0;
    const { host, generation } = this;
    this.all.after(Math.max(callUs, milliseconds * 1000), () => {
      if (host.generation === generation) host.complete(completion);
    });
  }
}

function begin(completion: Completion): void {
  assert(!completion.busy, "a completion is used once at a time");
  completion.busy = true;
}

function setTransfer(
  transfer: Transfer,
  completion: Completion,
  buffer: IoBuffer,
  at: number,
  length: number,
  whole: boolean,
): void {
  assert(length > 0, "something moves");
  assert(at + length <= buffer.sizeBytes, "the buffer holds the range");
  transfer.completion = completion;
  transfer.buffer = buffer;
  transfer.at = at;
  transfer.length = length;
  transfer.done = 0;
  transfer.whole = whole;
}
