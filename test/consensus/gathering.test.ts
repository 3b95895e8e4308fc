// @module-tag quick
/** Small requests gather behind prepares in flight, but do not wait for a distant quorum. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";

/** Seven clients send a request each, and no acknowledgement arrives. */
function gathering(ticksApart = 0) {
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
  cluster.lost.add(Command.prepareOk);
  const before = primary.replica.op;
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(128)]);
  for (const client of cluster.others) {
    primary.receive(client.request(Operation.createAccounts, body), fromClient);
    primary.replica.flush();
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
  const { primary, prepares } = gathering();
  primary.replica.tick();
  primary.replica.flush();
  expect(prepares()).toBe(2);
});
