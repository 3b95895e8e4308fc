/**
 * Implements `src/client/platform.ts` in simulated time and over simulated byte streams. The client below its promises
 * is callbacks alone, so nothing here waits for a microtask: one seed runs one way.
 *
 * Sockets behave as those of Node.js: what is written before the connection is made, or while the other end reads slowly, waits; it is
 * not copied; an error comes before the close, which always comes, and neither from inside a call.
 */

import type { BusIo } from "../../../src/bus/message-bus.ts";
import type {
  ClientPlatform,
  ClientSocket,
  ClientSocketOwner,
  Timer,
} from "../../../src/client/platform.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { type Names, systemNames } from "../../../src/dial/names.ts";
import { Completion, type SocketHandle } from "../../../src/io/io.ts";
import { memoryBuffer } from "../../wal/memory-file-io.ts";
import type { World } from "../interfaces.ts";

/** Timers of Node.js come a little late. Microseconds. */
const lateUsMax = 1000;

/** A turn of the event loop, in which everything that has arrived is read. Microseconds. */
const turnUs = 50;

/** Read at a time. */
const chunkSize = 64 * 1024;

const codes: Readonly<Record<number, string>> = {
  [-104]: "ECONNRESET",
  [-110]: "ETIMEDOUT",
  [-111]: "ECONNREFUSED",
};

class SimulatedTimer implements Timer {
  constructor(public callback: (() => void) | null) {}

  ref(): void {}

  unref(): void {}
}

export class SimulatedPlatform implements ClientPlatform {
  /** @param onWrite - Told of every message that is sent. */
  constructor(
    private readonly world: Pick<World, "nowUs" | "after">,
    private readonly io: BusIo,
    private readonly randomness: Prng,
    private readonly onWrite: (message: Uint8Array) => void,
    readonly names: Names = systemNames,
  ) {}

  nowMs(): number {
    return this.world.nowUs / 1000;
  }

  setTimer(callback: () => void, waitMs: number): Timer {
    const timer = new SimulatedTimer(callback);
    const delayUs = 1000 * Math.max(1, Math.trunc(waitMs)) + this.randomness.below(lateUsMax);
    this.world.after(delayUs, () => timer.callback?.());
    return timer;
  }

  clearTimer(timer: Timer): void {
    (timer as SimulatedTimer).callback = null;
  }

  afterReading(callback: () => void): void {
    this.world.after(turnUs, callback);
  }

  fillRandom(words: Uint32Array): void {
    for (let index = 0; index < words.length; index += 1) words[index] = this.randomness.u32();
  }

  random(): number {
    return this.randomness.u32() / 0x1_0000_0000;
  }

  connect(host: string, port: number, withinMs: number, owner: ClientSocketOwner): ClientSocket {
    const socket = new SimulatedSocket(this.io, owner, this.onWrite);
    socket.connect(host, port);
    this.world.after(withinMs * 1000, () => socket.giveUp());
    return socket;
  }
}

class SimulatedSocket implements ClientSocket {
  destroyed = false;
  private handle: SocketHandle = -1;
  private failure: NodeJS.ErrnoException | null = null;
  private readonly waiting: Uint8Array[] = [];
  private readonly buffer = memoryBuffer(chunkSize);
  private readonly connecting = new Completion(({ result }) => this.onConnected(result));
  private readonly receiving = new Completion(({ result }) => this.onReceived(result));
  private readonly sending = new Completion(({ result }) => this.onSent(result));
  private readonly closing = new Completion(() => this.onClosed());

  constructor(
    private readonly io: BusIo,
    private readonly owner: ClientSocketOwner,
    private readonly onWrite: (message: Uint8Array) => void,
  ) {}

  connect(host: string, port: number): void {
    this.io.sockets.connect(this.connecting, host, port);
  }

  giveUp(): void {
    if (this.handle === -1) this.destroy(new Error("it did not answer"));
  }

  ref(): void {}

  unref(): void {}

  write(bytes: Uint8Array): void {
    if (this.destroyed) return;
    this.onWrite(bytes);
    this.waiting.push(bytes);
    if (this.handle !== -1 && !this.sending.busy) this.sendNext();
  }

  destroy(error?: NodeJS.ErrnoException): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.failure = error ?? null;
    if (this.handle === -1) {
      // Its end comes by the completion, unless that was what ended it.
      if (this.connecting.busy) this.io.sockets.cancelConnect(this.connecting);
      else this.onClosed();
    } else {
      this.io.sockets.closeSocket(this.closing, this.handle);
    }
  }

  private fail(result: number): void {
    const code = codes[result] ?? `E${-result}`;
    this.destroy(Object.assign(new Error(code), { code }));
  }

  private onConnected(result: number): void {
    if (this.destroyed) {
      this.onClosed();
    } else if (result < 0) {
      this.fail(result);
    } else {
      this.handle = result;
      this.receive();
      if (this.waiting.length > 0) this.sendNext();
      this.owner.connected();
    }
  }

  private receive(): void {
    this.io.sockets.receive(this.receiving, this.handle, this.buffer, 0, chunkSize, false);
  }

  private onReceived(result: number): void {
    if (this.destroyed) return;
    if (result < 0) {
      this.fail(result);
    } else if (result === 0) {
      this.destroy();
    } else {
      const chunk = this.buffer.bytes.slice(0, result);
      this.receive();
      this.owner.received(chunk);
    }
  }

  private sendNext(): void {
    const bytes = this.waiting.shift()!;
    // Read from where it stands, whenever there is room for it.
    const buffer = { sizeBytes: bytes.length, bytes, words: noWords, id: -1 };
    this.io.sockets.send(this.sending, this.handle, buffer, 0, bytes.length);
  }

  private onSent(result: number): void {
    if (this.destroyed) return;
    if (result < 0) this.fail(result);
    else if (this.waiting.length > 0) this.sendNext();
  }

  private onClosed(): void {
    if (this.failure !== null) this.owner.failed(this.failure);
    this.owner.closed();
  }
}

const noWords = new Uint32Array(0);
