// @module-tag quick
/** Which connections end when there are too many, and that those of clients at work and of replicas do not. */
import { expect, test } from "vitest";
import { CloseCause } from "../../src/bus/causes.ts";
import { settledTicks } from "../../src/bus/giving-way.ts";
import { endedSessionTicks } from "../../src/bus/message-bus.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { writePingClient } from "../../src/wire/build.ts";
import { clusterSizeQuestion } from "../../src/wire/cluster-size.ts";
import { Command } from "../../src/wire/header.ts";
import {
  BusHarness,
  cluster,
  type HarnessOptions,
  internal,
  ping,
  request,
} from "./bus-harness.ts";
import type { FakePeer } from "./fake-io.ts";

/** A bus on which the clients below 100 have sessions, and a way to connect a client that asks for something. */
function world(bus: NonNullable<HarnessOptions["bus"]>): {
  harness: BusHarness;
  join(id: bigint): FakePeer;
} {
  const harness = new BusHarness({ bus });
  harness.hasSession = (words, at) => words[at]! < 100;
  const join = (id: bigint): FakePeer => {
    const peer = harness.dial();
    harness.pingPong(peer, id);
    harness.feed(peer, request(id, 1, 16).bytes);
    harness.until(() => peer.read().length > 0, "an answer");
    return peer;
  };
  return { harness, join };
}

test("a newcomer is served at once: the longest idle client without a session ends", () => {
  const { harness, join } = world({ connectionsMax: 4 });
  const working = join(1n);
  const oldest = join(101n);
  harness.ticks(10);
  const middle = join(102n);
  harness.ticks(10);
  const youngest = join(103n);
  harness.ticks(settledTicks);
  for (const next of [oldest, middle, youngest]) {
    expect([oldest, middle, youngest].filter(({ ended }) => !ended)).toContain(next);
    join(next === oldest ? 2n : next === middle ? 3n : 4n);
    harness.until(() => next.ended, "made room");
  }
  expect(harness.bus.counters.closes[CloseCause.idle]).toBe(3);
  expect(harness.bus.counters.refused).toBe(0);

  // Now all have sessions, however long they are idle, and there is no room.
  harness.ticks(2 * endedSessionTicks);
  for (let count = 0; count < 20; count += 1) {
    const late = harness.dial();
    harness.until(() => late.ended, "refused");
    harness.ticks(10);
  }
  harness.pingPong(working, 1n);
  // Each is told once a minute, however many clients try.
  expect(harness.lines).toHaveLength(2);
  expect(harness.lines[0]).toContain("closing idle connections");
  expect(harness.lines[1]).toContain("refused a connection: all 4 connections are taken");
  harness.finish();
});

test("spare places serve `status`, and no further client", () => {
  const { harness, join } = world({ connectionsMax: 1, connectionsSpare: 1 });
  const working = join(1n);
  const late = harness.dial();
  harness.turns();
  const { bytes, words } = ping(101n);
  harness.feed(late, bytes.slice());
  harness.until(() => late.ended, "refused");
  const status = harness.dial();
  harness.turns();
  writePingClient(
    bytes,
    words,
    0,
    Uint32Array.of(102, 0, 0, 0),
    cluster,
    ownRelease,
    clusterSizeQuestion,
    0,
    0,
  );
  harness.feed(status, bytes);
  harness.until(() => status.read().length > 0, "an answer");
  const beyond = harness.dial();
  harness.until(() => beyond.ended, "refused");
  harness.pingPong(working, 1n);
  expect([harness.bus.counters.refused, harness.lines.length]).toEqual([2, 1]);
  harness.finish();
});

test("clients that come back and want nothing take turns, and disturb no other one", () => {
  const { harness, join } = world({ connectionsMax: 3 });
  const others = [join(101n), join(102n)];
  harness.ticks(10 * settledTicks);
  let last = harness.dial();
  for (let id = 200n; id < 210n; id += 1n) {
    harness.pingPong(last, id);
    harness.ticks(settledTicks);
    const next = harness.dial();
    harness.until(() => last.ended, "took its turn");
    last = next;
  }
  expect(others.map(({ ended }) => ended)).toEqual([false, false]);
  harness.finish();
});

test("a flood of connections ends neither clients at work, nor replicas, nor those that have just come", () => {
  const { harness, join } = world({ connectionsMax: 6, replica: 2, replicaCount: 3 });
  const replicas = [0, 1].map((index) => {
    const replica = harness.dial();
    harness.feed(replica, internal(Command.ping, index).bytes);
    harness.until(() => harness.bus.isReplicaConnected(index), "a replica");
    return replica;
  });
  const working = [join(1n), join(2n)];
  const beside: FakePeer[] = [];
  for (let second = 0; second < 5; second += 1) {
    for (let count = 0; count < 40; count += 1) beside.push(harness.dial());
    harness.turns(200);
    const open = beside.filter(({ ended }) => !ended);
    expect(open).toHaveLength(4);
    // So long a newcomer has to say who it is.
    harness.ticks(settledTicks - 1);
    for (const index of [0, 1]) {
      harness.feed(replicas[index]!, internal(Command.ping, index).bytes);
    }
    expect(open.filter(({ ended }) => ended)).toEqual([]);
    harness.ticks(1);
  }
  join(3n);
  for (const [index, peer] of working.entries()) harness.pingPong(peer, BigInt(index + 1));
  expect([0, 1].map((index) => harness.bus.isReplicaConnected(index))).toEqual([true, true]);
  harness.finish();
});

test("where connections remain for replicas, an idle client makes room for another", () => {
  const { harness, join } = world({ connectionsMax: 2, replica: 2, replicaCount: 3 });
  const working = join(1n);
  const idle = join(101n);
  harness.ticks(settledTicks);
  join(2n);
  harness.until(() => idle.ended, "made room");
  expect(working.ended).toBe(false);
  harness.finish();
});

test("where descriptors run out before connections do, an idle client makes room as well", () => {
  const { harness, join } = world({ connectionsMax: 8 });
  const [working, idle] = [join(1n), join(101n)];
  harness.ticks(settledTicks);
  harness.io.acceptFailures = 1;
  const late = harness.dial();
  harness.until(() => idle.ended, "made room");
  harness.ticks(20);
  harness.pingPong(late, 102n);
  expect(working.ended).toBe(false);
  expect(harness.lines).toHaveLength(1); // About the descriptors.
  harness.finish();
});

test("the connection of an ended session is closed after a while, though there is room", () => {
  const { harness, join } = world({ connectionsMax: 8 });
  const [working, evicted] = [join(1n), join(101n)];
  const looking = harness.dial();
  harness.pingPong(looking, 102n);
  harness.ticks(endedSessionTicks - 1);
  expect(evicted.ended).toBe(false);
  harness.ticks(100);
  expect(evicted.ended).toBe(true);
  expect(harness.bus.counters.closes[CloseCause.sessionEnded]).toBe(1);
  expect([working.ended, looking.ended]).toEqual([false, false]);
  harness.finish();
});
