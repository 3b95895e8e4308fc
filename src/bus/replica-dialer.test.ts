// @module-tag quick
/** When a dialer tries, when it gives an attempt up, and when it tries again. */
import { describe, expect, test } from "vitest";
import { Prng } from "../core/prng.ts";
import { systemNames } from "../dial/names.ts";
import { PeerAddress } from "../dial/peer-address.ts";
import { type Completion, Errno, type SocketHandle, type SocketIo } from "../io/io.ts";
import { connectTicksMax, ReplicaDialer } from "./replica-dialer.ts";

/** Sockets that only count. */
class CountingIo implements SocketIo {
  connects: Completion[] = [];
  canceled = 0;
  closed: SocketHandle[] = [];

  connect(completion: Completion): void {
    completion.busy = true;
    this.connects.push(completion);
  }

  cancelConnect(completion: Completion): void {
    if (this.connects.includes(completion)) this.canceled += 1;
  }

  finish(result: number): void {
    const completion = this.connects.shift()!;
    completion.busy = false;
    completion.result = result;
    completion.onDone(completion);
  }

  closeSocket(_completion: Completion, socket: SocketHandle): void {
    this.closed.push(socket);
  }

  listen(): never {
    throw new Error("not used");
  }
  accept(): void {
    throw new Error("not used");
  }
  receive(): void {
    throw new Error("not used");
  }
  send(): void {
    throw new Error("not used");
  }
}

describe("the delay before each attempt", () => {
  const dialer = (seed: number): { io: CountingIo; dialer: ReplicaDialer; connected: number[] } => {
    const io = new CountingIo();
    const connected: number[] = [];
    const made = new ReplicaDialer(
      io,
      new Prng(seed),
      new PeerAddress({ host: "127.0.0.1", port: 3001 }, systemNames),
      (socket) => connected.push(socket),
      () => {},
    );
    return { io, dialer: made, connected };
  };

  /** Ticks until the next attempt begins. */
  const attempt = (io: CountingIo, made: ReplicaDialer, from: number): number => {
    for (let tick = from + 1; tick < from + 1000; tick += 1) {
      made.tick(tick);
      if (io.connects.length > 0) return tick;
    }
    throw new Error("no attempt");
  };

  test("starts at 50 to 100 ms and doubles its spread up to a second", () => {
    const most = [10, 15, 25, 45, 85, 100, 100, 100];
    const seen = most.map(() => ({ least: 1000, most: 0 }));
    for (let seed = 0; seed < 400; seed += 1) {
      const { io, dialer: made } = dialer(seed);
      let tick = 0;
      for (let n = 0; n < most.length; n += 1) {
        const at = attempt(io, made, tick);
        const delay = at - tick;
        expect(delay).toBeGreaterThanOrEqual(5);
        expect(delay).toBeLessThanOrEqual(most[n]!);
        seen[n]!.least = Math.min(seen[n]!.least, delay);
        seen[n]!.most = Math.max(seen[n]!.most, delay);
        tick = at;
        io.finish(Errno.connectionRefused);
      }
    }
    seen.forEach((range, n) => {
      expect(range.least).toBeLessThanOrEqual(7);
      expect(range.most).toBeGreaterThan(most[n]! * 0.9);
    });
  });

  test("is short again once the replica has answered, not merely for a connection", () => {
    const { io, dialer: made, connected } = dialer(3);
    let tick = 0;
    let longest = 0;
    for (let round = 0; round < 40; round += 1) {
      const at = attempt(io, made, tick);
      longest = Math.max(longest, at - tick);
      tick = at;
      io.finish(40 + round);
    }
    expect(connected.length).toBe(40);
    expect(longest).toBeGreaterThan(60);
    for (let round = 0; round < 40; round += 1) {
      tick = attempt(io, made, tick);
      io.finish(1);
      made.onAnswered();
      const next = attempt(io, made, tick);
      expect(next - tick).toBeLessThanOrEqual(10);
      tick = next;
      io.finish(1);
    }
  });

  test("an attempt without an answer is given up once, and followed by another", () => {
    const { io, dialer: made, connected } = dialer(5);
    let tick = attempt(io, made, 0);
    for (let round = 1; round <= 3; round += 1) {
      const from = tick;
      for (; tick < from + connectTicksMax - 1; tick += 1) made.tick(tick + 1);
      expect(io.canceled).toBe(round - 1);
      for (; tick < from + 2 * connectTicksMax; tick += 1) made.tick(tick + 1);
      expect(io.canceled).toBe(round);
      expect(io.connects.length).toBe(1);
      io.finish(Errno.canceled);
      tick = attempt(io, made, tick);
    }
    io.finish(44);
    made.rest();
    expect(io.canceled).toBe(3);
    expect(connected).toEqual([44]);
  });

  test("a dial that succeeds after the stop is closed", () => {
    const { io, dialer: made, connected } = dialer(4);
    attempt(io, made, 0);
    made.rest();
    expect(io.canceled).toBe(1);
    io.finish(77);
    expect(io.closed).toEqual([77]);
    expect(connected).toEqual([]);
  });
});
