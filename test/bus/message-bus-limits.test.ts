// @module-tag quick
/** The bus at its limits: too many connections, and an exhausted message pool. */
import { describe, expect, test } from "vitest";
import { CloseCause } from "../../src/bus/causes.ts";
import { settledTicks } from "../../src/bus/giving-way.ts";
import { receiveTimeoutTicks } from "../../src/bus/message-bus.ts";
import { Command } from "../../src/wire/header.ts";
import { hex } from "../wire/bytes.ts";
import { BusHarness, internal, ping, request } from "./bus-harness.ts";

describe("more connections than the limit", () => {
  test("are accepted and closed at once; room is made by those that leave", () => {
    const harness = new BusHarness({ bus: { connectionsMax: 3 } });
    const peers = [1n, 2n, 3n].map((client) => {
      const peer = harness.dial();
      harness.pingPong(peer, client);
      return peer;
    });
    for (let count = 0; count < 5; count += 1) {
      const extra = harness.dial();
      harness.until(() => extra.ended, "refused");
    }
    expect(harness.bus.counters.refused).toBe(5);
    expect(harness.bus.counters.accepted).toBe(3);
    peers.forEach((peer, index) => {
      harness.pingPong(peer, BigInt(index + 1));
    });
    peers[1]!.end();
    harness.until(() => harness.bus.connectionsUsed === 2, "one left");
    const late = harness.dial();
    harness.pingPong(late, 4n);
    harness.finish();
  });

  test("one that never said anything gives way, after a while", () => {
    const harness = new BusHarness({ bus: { connectionsMax: 2 } });
    const good = harness.dial();
    harness.pingPong(good, 1n);
    harness.ticks(10);
    const silent = harness.dial();
    harness.turns();
    const early = harness.dial();
    harness.until(() => early.ended, "refused");
    expect(silent.ended).toBe(false);
    harness.ticks(settledTicks);
    const second = harness.dial();
    harness.until(() => silent.ended, "given up");
    expect(harness.bus.counters.closes[CloseCause.silent]).toBe(1);
    harness.pingPong(second, 2n);
    harness.pingPong(good, 1n);
    // The one that takes its place is given as much time, whatever its predecessor did.
    second.end();
    harness.turns();
    const another = harness.dial();
    harness.turns();
    const fourth = harness.dial();
    harness.until(() => fourth.ended, "refused");
    harness.turns();
    expect(another.ended).toBe(false);
    harness.ticks(settledTicks);
    const fifth = harness.dial();
    harness.until(() => another.ended, "given up");
    harness.pingPong(fifth, 5n);
    harness.finish();
  });

  test("a failing accept is tried again", () => {
    const harness = new BusHarness();
    harness.io.acceptFailures = 3;
    const peer = harness.dial();
    harness.turns();
    expect(harness.bus.counters.acceptErrors).toBe(1);
    harness.ticks(100);
    expect(harness.bus.counters.acceptErrors).toBe(3);
    harness.pingPong(peer, 1n);
    // Told once, with what to do, however often it was tried.
    expect(harness.lines).toHaveLength(1);
    expect(harness.lines[0]).toMatch(/^error accept failed with errno 24, .*EMFILE.*ulimit -n/);
    harness.finish();
  });

  test("a failing accept does not hold up closing", () => {
    const harness = new BusHarness();
    harness.io.acceptFailures = 1;
    harness.dial();
    harness.turns();
    expect(harness.bus.counters.acceptErrors).toBe(1);
    harness.finish();
  });
});

describe("an exhausted pool", () => {
  test("stops reading and resumes in the order of waiting (small)", () => {
    const harness = new BusHarness({ small: 4 });
    harness.answer = false;
    harness.keep = true;
    const peers = Array.from({ length: 6 }, () => harness.dial());
    const order: string[] = [];
    peers.forEach((peer, index) => {
      const frame = ping(BigInt(index + 1));
      order.push(hex(frame.bytes));
      harness.feed(peer, frame.bytes);
      harness.turns(30);
    });
    expect(harness.delivered).toEqual(order.slice(0, 4));
    expect(harness.pool.waiters(false)).toBe(2);
    expect(harness.bus.counters.receiveWaits).toBe(2);
    // Nobody is blamed for waiting.
    harness.ticks(2 * receiveTimeoutTicks);
    expect(harness.bus.connectionsUsed).toBe(6);
    harness.pool.unref(harness.kept.shift()!);
    harness.turns();
    expect(harness.delivered).toEqual(order.slice(0, 5));
    harness.pool.unref(harness.kept.shift()!);
    harness.turns();
    expect(harness.delivered).toEqual(order);
    harness.finish();
  });

  test("stops reading and resumes in the order of waiting (large)", () => {
    const harness = new BusHarness({ large: 2, bus: { largeReceivesMax: 6 } });
    harness.answer = false;
    harness.keep = true;
    const peers = Array.from({ length: 5 }, () => harness.dial());
    const order: string[] = [];
    peers.forEach((peer, index) => {
      const frame = request(BigInt(index + 1), 1, 40_000);
      order.push(hex(frame.bytes));
      harness.feed(peer, frame.bytes);
      harness.turns(60);
    });
    expect(harness.delivered).toEqual(order.slice(0, 2));
    // Small frames of others are not held up.
    harness.keep = false;
    const small = harness.dial();
    harness.feed(small, ping(77n).bytes);
    harness.until(() => harness.delivered.length === 3, "small");
    harness.delivered.pop();
    harness.keep = true;
    for (let count = 3; count <= 5; count += 1) {
      harness.pool.unref(harness.kept.shift()!);
      harness.until(() => harness.delivered.length === count, "next");
      harness.turns();
      expect(harness.delivered).toEqual(order.slice(0, count));
    }
    harness.finish();
  });

  test("a frame behind the one that waits stays behind it", () => {
    const harness = new BusHarness({ small: 2 });
    harness.answer = false;
    harness.keep = true;
    const peer = harness.dial();
    const frames = [1, 2, 3, 4, 5].map((number) => ping(7n, number).bytes);
    harness.feed(peer, Buffer.concat(frames));
    harness.turns();
    expect(harness.delivered.length).toBe(2);
    while (harness.kept.length > 0) {
      harness.pool.unref(harness.kept.shift()!);
      harness.turns();
    }
    expect(harness.delivered).toEqual(frames.map(hex));
    harness.finish();
  });

  test.each([
    ["small", 0],
    ["large", 40_000],
  ])("a newcomer does not overtake those in line (%s)", (_, bodySize) => {
    for (let seed = 1; seed <= 40; seed += 1) {
      const harness = new BusHarness({ seed, small: 1, large: 1 });
      harness.answer = false;
      harness.keep = true;
      const frames = [1n, 2n, 3n].map((client) => request(client, 1, bodySize).bytes);
      const [first, second, third] = frames.map(() => harness.dial());
      harness.feed(first!, frames[0]!);
      harness.until(() => harness.delivered.length === 1, "the first");
      harness.feed(second!, frames[1]!);
      harness.until(() => harness.pool.waiters(bodySize > 0) === 1, "the second waits");
      // The message comes free just as the third frame arrives.
      harness.turns(20);
      harness.feed(third!, frames[2]!);
      harness.pool.unref(harness.kept.shift()!);
      harness.until(() => harness.delivered.length === 2, "the second");
      expect(harness.delivered).toEqual(frames.slice(0, 2).map(hex));
      harness.turns(20);
      harness.pool.unref(harness.kept.shift()!);
      harness.until(() => harness.delivered.length === 3, "the third");
      harness.finish();
    }
  });

  test("at most so many large frames are received at once", () => {
    const harness = new BusHarness({ large: 8, bus: { largeReceivesMax: 2 } });
    harness.answer = false;
    const halves = [1n, 2n, 3n, 4n].map((client) => {
      const frame = request(client, 1, 100_000);
      const peer = harness.dial();
      harness.feed(peer, frame.bytes.subarray(0, 60_000));
      harness.turns();
      return { peer, rest: frame.bytes.subarray(60_000) };
    });
    expect(harness.pool.free(true)).toBe(6);
    expect(harness.pool.waiters(true)).toBe(2);
    // Those waiting have sent everything; they are served when a permit comes free.
    harness.feed(halves[2]!.peer, halves[2]!.rest);
    harness.feed(halves[3]!.peer, halves[3]!.rest);
    harness.turns();
    expect(harness.delivered.length).toBe(0);
    halves[0]!.peer.end();
    harness.until(() => harness.delivered.length === 2, "both");
    expect(harness.delivered).toEqual([
      hex(request(3n, 1, 100_000).bytes),
      hex(request(4n, 1, 100_000).bytes),
    ]);
    harness.feed(halves[1]!.peer, halves[1]!.rest);
    harness.until(() => harness.delivered.length === 3, "the slow one");
    harness.finish();
  });

  test("clients leave messages to the replica and its peers", () => {
    const harness = new BusHarness({
      small: 3,
      large: 3,
      bus: { smallReserve: 1, largeReserve: 2, replica: 1, replicaCount: 2 },
    });
    harness.answer = false;
    harness.keep = true;
    const client = harness.dial();
    harness.feed(client, Buffer.concat([1, 2, 3].map((number) => ping(7n, number).bytes)));
    harness.turns();
    expect(harness.delivered.length).toBe(2);
    expect(harness.pool.free(false)).toBe(1);
    const other = harness.dial();
    harness.feed(other, request(8n, 1, 50_000).bytes);
    const another = harness.dial();
    harness.feed(another, request(9n, 1, 50_000).bytes);
    harness.turns(60);
    expect(harness.pool.free(true)).toBe(2);
    expect(harness.pool.waiters(true)).toBe(1);
    // Replica 0 first has to say who it is. Its frames pass the clients in line.
    harness.delivered.length = 0;
    const replica = harness.dial();
    harness.feed(replica, internal(Command.ping, 0).bytes);
    harness.turns();
    expect(harness.delivered.length).toBe(0);
    harness.pool.unref(harness.kept.shift()!);
    harness.pool.unref(harness.kept.shift()!);
    harness.turns();
    expect(harness.delivered.length).toBe(2);
    expect(harness.pool.free(false)).toBe(1);
    harness.feed(replica, internal(Command.commit, 0).bytes);
    harness.feed(replica, internal(Command.prepare, 0, 60_000).bytes);
    harness.until(() => harness.delivered.length === 4, "the replica's");
    expect(harness.pool.free(false)).toBe(0);
    expect(harness.pool.free(true)).toBe(1);
    harness.finish();
  });

  test("a permit is free again when its frame is complete, even if the message is kept", () => {
    const harness = new BusHarness({ large: 4, bus: { largeReceivesMax: 1 } });
    harness.answer = false;
    harness.keep = true;
    const [first, second] = [harness.dial(), harness.dial()];
    const frame = request(7n, 1, 50_000).bytes;
    harness.feed(first, frame.subarray(0, 30_000));
    harness.turns();
    harness.feed(second, request(8n, 1, 50_000).bytes);
    harness.turns();
    expect(harness.pool.waiters(true)).toBe(1);
    harness.feed(first, frame.subarray(30_000));
    harness.until(() => harness.kept.length === 2, "both");
    harness.finish();
  });

  test("replicas need no permit for a large frame", () => {
    const harness = new BusHarness({
      large: 4,
      bus: { largeReceivesMax: 1, replica: 1, replicaCount: 2 },
    });
    harness.answer = false;
    const [slow, waiting, replica] = [harness.dial(), harness.dial(), harness.dial()];
    harness.feed(slow, request(7n, 1, 50_000).bytes.subarray(0, 30_000));
    harness.turns();
    harness.feed(waiting, request(8n, 1, 50_000).bytes);
    harness.feed(replica, internal(Command.ping, 0).bytes);
    harness.feed(replica, internal(Command.prepare, 0, 50_000).bytes);
    harness.until(() => harness.delivered.length === 2, "the replica's");
    expect(harness.pool.waiters(true)).toBe(1);
    harness.finish();
  });

  test("one that closes while it waits leaves the line", () => {
    const harness = new BusHarness({ small: 1 });
    harness.answer = false;
    harness.keep = true;
    const first = harness.dial();
    harness.feed(first, ping(1n).bytes);
    harness.turns();
    const second = harness.dial();
    harness.feed(second, ping(2n).bytes);
    harness.turns();
    const third = harness.dial();
    harness.feed(third, ping(3n).bytes);
    harness.turns();
    expect(harness.pool.waiters(false)).toBe(2);
    harness.onDelivered = null;
    harness.finish();
    expect(harness.delivered.length).toBe(1);
  });
});
