// @module-tag quick
/** Small requests gather behind prepares in flight, but do not wait for a distant quorum. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";

function withSevenClients() {
  const cluster = new Cluster(3, { grouping: true, format: { clientsMax: 8 } });
  cluster.askTimes(2);
  const primary = cluster.primary!;
  for (let id = 2; id < 9; id += 1) {
    const client = new TestClient(id);
    cluster.others.push(client);
    primary.receive(client.register(), fromClient);
    expect(cluster.until(() => client.inFlight === null)).toBe(true);
  }
  cluster.until(() => false, 3);
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(128)]);
  /** The next client without a request sends one. No time passes. */
  const send = (): void => {
    const client = cluster.others.find(({ inFlight }) => inFlight === null)!;
    primary.receive(client.request(Operation.createAccounts, body), fromClient);
    primary.replica.flush();
  };
  return { cluster, primary, send };
}

/** Seven clients send a request each, and no acknowledgement arrives. */
function gathering(ticksApart = 0) {
  const { cluster, primary, send } = withSevenClients();
  cluster.lost.add(Command.prepareOk);
  const before = primary.replica.op;
  for (const _ of cluster.others) {
    send();
    for (let tick = 0; tick < ticksApart; tick += 1) cluster.tick();
  }
  return { cluster, primary, prepares: () => primary.replica.op - before };
}

test("requests that wait only for the network share a prepare at the next tick", () => {
  const { cluster, primary, prepares } = gathering();
  primary.io.run();
  primary.replica.flush();
  expect(prepares()).toBe(2);
  cluster.tick();
  expect(prepares()).toBe(3);

  cluster.lost.clear();
  expect(cluster.until(() => cluster.others.every(({ inFlight }) => inFlight === null))).toBe(true);
  expect(prepares()).toBe(3);
});

test("each tick counts why the queue waits, until the queue is empty", () => {
  const { cluster, primary } = gathering();
  const { replica } = primary;
  const before = { ...replica.counters.waitTicks };
  replica.tick();
  replica.pulses.fillTo(replica.op + 8);
  replica.flush();
  replica.tick();
  replica.tick();
  const counted = { ...before, gathering: before.gathering + 1, pipeline: before.pipeline + 2 };
  expect(replica.counters.waitTicks).toEqual(counted);

  cluster.lost.clear();
  expect(cluster.until(() => replica.primary.isIdle)).toBe(true);
  const atRest = { ...replica.counters.waitTicks };
  cluster.until(() => false, 5);
  expect(replica.counters.waitTicks).toEqual(atRest);
});

test("small requests leave two places of the pipeline free", () => {
  expect(gathering(1).prepares()).toBe(6);
});

test("requests keep gathering while the primary's own disk is busy", () => {
  const { cluster, primary, prepares } = gathering();
  cluster.time.now += 10_000_000n;
  primary.replica.tick();
  primary.replica.flush();
  expect(prepares()).toBe(2);
});

test("requests gather while the journal writes a header, and start right after it", () => {
  const { cluster, primary, send } = withSevenClients();
  const { replica, io } = primary;
  const { op } = replica;
  send();
  io.step();
  expect(replica.journal.wouldHold(op + 2)).toBe(true);
  send();
  send();
  expect(replica.op).toBe(op + 1);
  io.run();
  replica.flush();
  expect(replica.op).toBe(op + 2);
  cluster.tick();
  expect([replica.op, replica.primary.isIdle]).toEqual([op + 2, true]);
});

test.each([
  { commitUs: 2000, prepares: 3 },
  { commitUs: 300, prepares: 2 },
])(
  "where commits take $commitUs µs, $prepares prepares start in 1.1 ms",
  ({ commitUs, prepares }) => {
    const { cluster, primary, send } = withSevenClients();
    const { replica, io } = primary;
    for (let count = 0; count < 20; count += 1) {
      send();
      // The tick adds 10 ms before any message arrives.
      cluster.time.now += 1000n * BigInt(commitUs - 10_000);
      cluster.tick();
    }
    const { op } = replica;
    for (let count = 0; count < 5; count += 1) send();
    io.run();
    replica.flush();
    expect(replica.op - op).toBe(2);
    cluster.time.now += 1_100_000n;
    replica.flush();
    expect(replica.op - op).toBe(prepares);
  },
);
