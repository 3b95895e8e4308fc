/**
 * Simulated byte streams under the real message bus: what a kernel's sockets do, from one thread.
 *
 *   send ─▶ [ring of the pipe: accepted, not yet arrived │ arrived, not yet read] ─▶ receive
 *
 * Bytes arrive in order or not at all, in pieces of any size, late, and now and then changed in a bit
 * (checksums of TCP miss some). Nothing is lost on a cut link, only late, until the sender gives
 * up. A dead process resets its connections; a machine without power says nothing, and its peers
 * have half of a connection until they send and it runs again.
 */

import type { BusIo } from "../../src/bus/message-bus.ts";
import type { Prng } from "../../src/core/prng.ts";
import { type Completion, Errno, type SocketHandle } from "../../src/io/io.ts";
import { type EventQueue, SimulatedEvent } from "./event-queue.ts";
import { HostSockets } from "./host-sockets.ts";
import type { Network } from "./network.ts";
import { Pipe } from "./pipe.ts";
import { callUs, type Listener, Side, type SocketHost, type Transfer } from "./socket-state.ts";

export interface SocketCounters {
  connections: number;
  refused: number;
  resets: number;
  damaged: number;
}

/** A segment on a cut link is sent again after this time, doubled each time. Microseconds. */
const retransmitUs = 200_000;
/** After this many retransmissions the sender gives up, and the connection fails. */
const retransmitsMax = 7;
/** An unanswered connection attempt is repeated after this time, doubled each time. Microseconds. */
const askAgainUs = 1_000_000;
/** After this many repetitions the connect fails: two minutes. */
const askAgainMax = 6;

const hostPrefix = "10.0.0.";

export function hostOf(end: number): string {
  return `${hostPrefix}${end + 1}`;
}

export function endOf(host: string): number {
  return host.startsWith(hostPrefix) ? Number(host.slice(hostPrefix.length)) - 1 : -1;
}

export function portOf(end: number): number {
  return 3000 + end;
}

class Later extends SimulatedEvent {
  action: (() => void) | null = null;

  constructor(private readonly free: Later[]) {
    super();
  }

  run(): void {
    const action = this.action!;
    this.action = null;
    this.free.push(this);
    action();
  }
}

export class Sockets {
  readonly counters: SocketCounters = { connections: 0, refused: 0, resets: 0, damaged: 0 };
  /** Where packets to an address go at present. Null if they vanish. */
  route = (host: string, port: number): { readonly end: number; readonly port: number } | null => ({
    end: endOf(host),
    port,
  });
  private readonly listeners: Listener[] = [];
  private readonly sides = new Set<Side>();
  private readonly free: Later[] = [];

  constructor(
    private readonly queue: EventQueue,
    private readonly network: Network,
    private readonly random: Prng,
  ) {}

  /** Sockets of one incarnation of a process. */
  open(host: SocketHost): BusIo {
    return new HostSockets(host, this);
  }

  after(delayUs: number, action: () => void): void {
    const later = this.free.pop() ?? new Later(this.free);
    later.action = action;
    this.queue.schedule(later, delayUs);
  }

  /** Ends an operation: soon, and only if its process still lives. */
  end(host: SocketHost, generation: number, completion: Completion, result: number): void {
    completion.result = result;
    this.after(callUs, () => {
      if (host.generation === generation) host.complete(completion);
    });
  }

  // ── Connecting ───────────────────────────────────────────────────────────────────────────────

  listen(host: SocketHost, port: number, keep: (side: Side) => SocketHandle): Listener {
    const listener: Listener = {
      host,
      generation: host.generation,
      port,
      waiting: [],
      accepting: null,
      keep,
    };
    this.listeners.push(listener);
    return listener;
  }

  connect(
    host: SocketHost,
    target: string,
    port: number,
    onDone: (result: Side | number) => void,
  ): void {
    const end = this.route(target, port)?.end ?? host.end;
    if (!(end >= 0 && end < this.network.ends)) {
      this.after(callUs, () => onDone(Errno.invalid));
      return;
    }
    const { generation } = host;
    this.handshake(host, target, port, 0, (result) => {
      if (host.generation === generation) onDone(result);
      else if (result instanceof Side) this.close(result);
    });
  }

  private handshake(
    host: SocketHost,
    target: string,
    port: number,
    attempt: number,
    onDone: (result: Side | number) => void,
  ): void {
    const to = this.route(target, port);
    const end = to?.end ?? host.end;
    const delay = this.network.streamDelayUs(host.end, end) + callUs;
    this.after(delay, () => {
      if (to === null || this.network.isCut(host.end, end) || this.network.isCut(end, host.end)) {
        const again = (): void => {
          if (attempt === askAgainMax) onDone(Errno.timedOut);
          else this.handshake(host, target, port, attempt + 1, onDone);
        };
        this.after(askAgainUs * (1 << attempt), again);
        return;
      }
      const listener = this.listeners.find(
        (candidate) => candidate.host.end === end && candidate.port === to.port,
      );
      if (listener === undefined) {
        this.counters.refused += 1;
        onDone(Errno.connectionRefused);
        return;
      }
      onDone(this.join(host, listener));
    });
  }

  private join(host: SocketHost, listener: Listener): Side {
    this.counters.connections += 1;
    const near = new Side(host, host.generation);
    const far = new Side(listener.host, listener.generation);
    near.peer = far;
    far.peer = near;
    near.out = new Pipe(near, far, this.capacity());
    far.out = new Pipe(far, near, this.capacity());
    near.in = far.out;
    far.in = near.out;
    this.sides.add(near);
    this.sides.add(far);
    listener.waiting.push(far);
    this.serveAccept(listener);
    return near;
  }

  private capacity(): number {
    return 1 << this.random.range(12, 18);
  }

  serveAccept(listener: Listener): void {
    const { accepting, host } = listener;
    if (accepting === null) return;
    const side = listener.waiting.shift();
    if (side === undefined) return;
    listener.accepting = null;
    side.handle = listener.keep(side);
    this.end(host, listener.generation, accepting, side.handle);
  }

  // ── Moving bytes ─────────────────────────────────────────────────────────────────────────────

  /** Lets a sender go on: takes what there is room for, and sends it on its way. */
  pumpSend(side: Side): void {
    const { sending } = side;
    if (sending.completion !== null && !side.closed) {
      if (side.error !== 0) {
        this.finish(side, sending, side.error);
      } else {
        const { buffer, at, done, length } = sending;
        if (side.out.hasRoomFor(length - done)) {
          sending.done += side.out.accept(buffer!.bytes, at + done, length - done);
        }
        if (sending.done === length) this.finish(side, sending, length);
      }
    }
    this.sendSegments(side.out);
    if (side.peer.gone || side.peer.closed) this.probe(side);
  }

  /**
   * A sender that waits for room has no segment in flight that could discover a dead peer. So it probes repeatedly, as
   * TCP does. Called only when the peer can no longer make room.
   */
  private probe(side: Side): void {
    const { out, sending } = side;
    if (sending.completion === null || out.sent > out.arrived) return;
    this.after(retransmitUs, () => this.arrive(out, out.sent, false, 0));
  }

  private sendSegments(pipe: Pipe<Side>): void {
    while (pipe.sent < pipe.accepted) {
      const rest = pipe.accepted - pipe.sent;
      // Mostly as it was given; sometimes cut anywhere.
      const size = this.random.chance(0.3) ? 1 + this.random.below(rest) : rest;
      pipe.sent += size;
      this.sendSegment(pipe, pipe.sent, false);
    }
    if (pipe.closed && !pipe.endSent && pipe.sent === pipe.accepted) {
      pipe.endSent = true;
      this.sendSegment(pipe, pipe.sent, true);
    }
  }

  private sendSegment(pipe: Pipe<Side>, position: number, last: boolean): void {
    const delay = this.network.streamDelayUs(pipe.from.host.end, pipe.to.host.end);
    const atUs = Math.max(this.queue.nowUs + delay, pipe.lastArrivalUs);
    pipe.lastArrivalUs = atUs;
    this.after(atUs - this.queue.nowUs, () => this.arrive(pipe, position, last, 0));
  }

  private arrive(pipe: Pipe<Side>, position: number, last: boolean, attempt: number): void {
    const { from, to } = pipe;
    if (from.error !== 0 || from.gone) return;
    const cut = from.forgotten || this.network.isCut(from.host.end, to.host.end);
    if (cut || to.gone) {
      if (!cut && this.listeners.some(({ host }) => host.end === to.host.end)) {
        // The machine runs again, and knows nothing of this connection.
        this.reset(from);
        return;
      }
      if (attempt === retransmitsMax) {
        this.failSide(from, Errno.timedOut);
        return;
      }
      const delay = retransmitUs * (1 << attempt);
      pipe.lastArrivalUs = Math.max(pipe.lastArrivalUs, this.queue.nowUs + delay);
      this.after(delay, () => this.arrive(pipe, position, last, attempt + 1));
      return;
    }
    if (to.closed || to.error !== 0) {
      this.reset(from);
      return;
    }
    if (position > pipe.arrived) {
      if (this.network.damagesSegment()) {
        pipe.damage(pipe.arrived, position, this.random);
        this.counters.damaged += 1;
      }
      pipe.arrived = position;
    }
    if (last) pipe.ended = true;
    this.pumpReceive(to);
  }

  pumpReceive(side: Side): void {
    const { receiving } = side;
    if (receiving.completion === null || side.closed) return;
    if (side.error !== 0) {
      this.finish(side, receiving, side.error);
      return;
    }
    const pipe = side.in;
    const { buffer, at, length, whole, done } = receiving;
    let most = length - done;
    const arrived = pipe.arrived - pipe.read;
    // As if the rest came a moment later.
    if (!whole && arrived > 1 && this.random.chance(0.1)) {
      most = Math.min(most, 1 + this.random.below(arrived));
    }
    receiving.done += pipe.take(buffer!.bytes, at + done, most);
    const ended = pipe.ended && pipe.read === pipe.arrived && pipe.arrived === pipe.accepted;
    if (receiving.done === length || (!whole && receiving.done > 0) || ended) {
      this.finish(side, receiving, receiving.done);
    }
    this.pumpSend(pipe.from);
  }

  private finish(side: Side, transfer: Transfer, result: number): void {
    const completion = transfer.completion!;
    transfer.completion = null;
    transfer.buffer = null;
    this.end(side.host, side.generation, completion, result);
  }

  // ── Ends of connections ──────────────────────────────────────────────────────────────────────

  /** The side's owner closes it; `onClosed` after what was in flight. */
  close(side: Side): void {
    this.cancel(side);
    side.closed = true;
    this.sides.delete(side);
    this.probe(side.peer);
    const unread = side.in.arrived > side.in.read;
    if (unread && this.random.chance(0.5)) {
      // As kernels do when what came was not read.
      this.notifyReset(side);
      return;
    }
    side.out.closed = true;
    this.sendSegments(side.out);
  }

  cancel(side: Side): void {
    if (side.receiving.completion !== null) {
      const partly = side.receiving.done > 0;
      this.finish(side, side.receiving, partly ? side.receiving.done : Errno.canceled);
    }
    if (side.sending.completion !== null) this.finish(side, side.sending, Errno.canceled);
  }

  private notifyReset(side: Side): void {
    const { peer } = side;
    const delay = this.network.streamDelayUs(side.host.end, peer.host.end);
    this.after(delay, () => {
      if (!side.forgotten && !this.network.isCut(side.host.end, peer.host.end)) this.reset(peer);
    });
  }

  private reset(side: Side): void {
    if (side.closed || side.gone || side.error !== 0) return;
    this.counters.resets += 1;
    this.failSide(side, Errno.connectionReset);
  }

  private failSide(side: Side, error: number): void {
    if (side.closed || side.gone || side.error !== 0) return;
    side.error = error;
    this.pumpReceive(side);
    this.pumpSend(side);
  }

  /** Resets a random open connection, as a middlebox does. */
  resetSome(): void {
    const open = [...this.sides].filter((side) => side.error === 0 && !side.gone);
    if (open.length === 0) return;
    const side = open[this.random.below(open.length)]!;
    this.reset(side);
    this.reset(side.peer);
  }

  /** The present connections of this end fall silent without closing. New ones work. */
  forget(end: number): void {
    for (const side of this.sides) {
      if (side.host.end !== end) continue;
      side.forgotten = true;
      side.peer.forgotten = true;
    }
  }

  /** The process on this end has died; with `power`, its machine is silent. */
  hostDown(end: number, power: boolean): void {
    for (let index = this.listeners.length - 1; index >= 0; index -= 1) {
      const listener = this.listeners[index]!;
      if (listener.host.end === end) this.listeners.splice(index, 1);
    }
    for (const side of [...this.sides]) {
      if (side.host.end !== end) continue;
      this.sides.delete(side);
      side.gone = power;
      side.closed = !power;
      side.receiving.completion = null;
      side.sending.completion = null;
      if (!power) this.notifyReset(side);
      this.probe(side.peer);
    }
  }

  removeListener(listener: Listener): void {
    const index = this.listeners.indexOf(listener);
    if (index !== -1) this.listeners.splice(index, 1);
    for (const side of listener.waiting) this.close(side);
    listener.waiting.length = 0;
  }
}
