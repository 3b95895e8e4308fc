/** A planned handover moves the primary in one view change, and no client has to repeat a request. */
import { expect, test } from "vitest";
import { WindDown } from "../../src/server/wind-down.ts";
import { Command } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { type Cluster, fromClient, type Node } from "./cluster.ts";
import {
  acknowledged,
  begin,
  commandOf,
  expectKept,
  otherClient,
  reach,
  replaceFile,
  wait,
} from "./schedules.ts";
import { slowDisk, viewsOf, writeFor } from "./sick.ts";

test.each([
  [2, 1],
  [3, 1],
  [3, 2],
  [5, 4],
])("of %i replicas, the one %i places on takes over within a tick or two", (count, steps) => {
  const [cluster, primary] = begin(count);
  const op = acknowledged(cluster);
  const { view } = primary.replica;
  const successor = cluster.nodes[(primary.index + steps) % count]!;
  expect(primary.replica.handover.begin(successor.index)).toBe(true);
  reach(cluster, () => cluster.primary === successor, 0.02);
  expect(viewsOf(cluster)).toEqual(Array(count).fill(view + steps));
  expectKept(cluster, op);
  cluster.ask();
});

test("requests before and during a handover are all answered without a retry", () => {
  const [cluster, primary, next] = begin(3, { format: { clientsMax: 32 } });
  const clients = Array.from({ length: 24 }, () => otherClient(cluster));
  for (const node of cluster.nodes) slowDisk(cluster, node, 30);
  const { op } = primary.replica;
  for (const [index, { post }] of clients.entries()) {
    if (index === 4) expect(primary.replica.handover.begin()).toBe(true);
    post(primary);
  }
  reach(cluster, () => clients.every(({ client }) => client.inFlight === null));
  expect([cluster.primary, next.replica.op]).toEqual([next, op + clients.length]);
});

test("followers fetch the prepares that came while they adopted the log, before the primary repeats them", () => {
  const [cluster, primary, next] = begin();
  const { client, post } = otherClient(cluster);
  wait(cluster, 0.2);
  for (const node of cluster.nodes) slowDisk(cluster, node, 10);
  primary.replica.handover.begin();
  cluster.tick();
  post(next);
  reach(cluster, () => client.inFlight === null);
  expect([cluster.primary, next.replica.counters.primary.prepareRepeats]).toEqual([next, 0]);
});

test("a read at the new primary is answered as soon as a follower has adopted the log", () => {
  const [cluster, primary, next, last] = begin();
  for (const node of cluster.nodes) slowDisk(cluster, node, 30);
  primary.replica.handover.begin();
  reach(cluster, () => next.replica.isNormalPrimary);
  const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  next.receive(cluster.client.request(Operation.lookupAccounts, body), fromClient);
  reach(cluster, () => last.replica.isNormalFollower);
  expect(cluster.client.inFlight).toBeNull();
});

test("a handover goes ahead although a request under way does not finish", () => {
  const [cluster, primary, next] = begin();
  const { client, send } = otherClient(cluster);
  cluster.loses = (_from, to, bytes) =>
    to === primary.index && commandOf(bytes) === Command.prepareOk;
  send(primary);
  primary.replica.handover.begin();
  reach(cluster, () => cluster.primary === next && client.inFlight === null, 1);
});

test("a handover does not wait for pulses", () => {
  const [cluster, primary, next] = begin();
  for (const node of cluster.nodes) slowDisk(cluster, node, 10);
  primary.replica.stateMachine.transferDue = () => true;
  wait(cluster, 0.2);
  primary.replica.handover.begin();
  reach(cluster, () => next.replica.view > next.replica.logView, 0.02);
});

test("a primary that has inherited a pulse hands over at once", () => {
  const [cluster, primary, next, last] = begin();
  cluster.lost.add(Command.prepareOk);
  expect(primary.replica.primary.pad()).toBe(true);
  cluster.tick();
  primary.replica.handover.begin(next.index);
  reach(cluster, () => next.replica.isNormalPrimary);
  expect(next.replica.op).toBe(next.replica.commitMin + 1);
  cluster.lost.clear();
  wait(cluster, 0.6);
  expect(next.replica.invariants()).toBeNull();
  expect(next.replica.handover.begin(last.index)).toBe(true);
  reach(cluster, () => cluster.primary === last, 0.02);
});

test("without a name, the handover passes over a follower that was slow", () => {
  const [cluster, primary, next, last] = begin();
  slowDisk(cluster, next, 300);
  writeFor(cluster, 2);
  slowDisk(cluster, next, 0);
  writeFor(cluster, 1);
  primary.replica.handover.begin();
  reach(cluster, () => cluster.primary === last, 0.1);
});

const unfit: [string, (cluster: Cluster, node: Node) => void][] = [
  ["is down", (_cluster, node) => node.stop()],
  ["sends no reports", (cluster) => cluster.lost.add(Command.fitness)],
  [
    "has no vote",
    (cluster, node) => {
      // It follows the view, but the prepares that it needs for a vote do not reach it.
      cluster.lost.add(Command.getPrepare);
      replaceFile(node);
      reach(cluster, () => node.replica.isNormalFollower && node.replica.follower.hasCaughtUp);
    },
  ],
  [
    "is far behind",
    (cluster, node) => {
      cluster.loses = (_from, to, bytes) =>
        to === node.index && commandOf(bytes) === Command.prepare;
      cluster.askTimes(18);
    },
  ],
];

test.each(unfit)("a follower that %s is refused as the successor", (_name, spoil) => {
  const [cluster, primary, , last] = begin(3, { format: { slotCount: 64, checkpointInterval: 8 } });
  spoil(cluster, last);
  wait(cluster, 0.6);
  expect(primary.replica.isNormalPrimary).toBe(true);
  expect(primary.replica.handover.begin(last.index)).toBe(false);
});

test("only a primary hands over, and only to another voting replica", () => {
  const [, primary, next] = begin(3, { standbyCount: 1 });
  const { handover } = primary.replica;
  const begun = [primary.index, 3, 200].map((to) => handover.begin(to));
  expect([...begun, next.replica.handover.begin()]).toEqual([false, false, false, false]);
});

test("if the successor goes away first, the primary serves what it kept aside", () => {
  const [cluster, primary, next, last] = begin();
  const { client, post } = otherClient(cluster);
  const { view } = primary.replica;
  primary.replica.handover.begin(next.index);
  post(primary);
  next.stop();
  primary.replica.onPeerLost(next.index);
  reach(cluster, () => client.inFlight === null, 0.1);
  expect([primary.replica.view, last.replica.view]).toEqual([view, view]);
});

test("if the successor dies after the summons, another replica is elected", () => {
  const [cluster, primary, , last] = begin();
  const op = acknowledged(cluster);
  const { view } = primary.replica;
  expect(primary.replica.handover.begin(last.index)).toBe(true);
  last.stop();
  cluster.ask();
  expect(cluster.primary!.replica.view).toBe(view + 3);
  expectKept(
    cluster,
    op,
    cluster.nodes.filter(({ up }) => up),
  );
});

function windDownOf(cluster: Cluster, { parts }: Node): WindDown | null {
  return WindDown.begin({
    parts: parts!,
    nowMs: () => cluster.time.monotonicMs(),
    roomBytes: () => Number.POSITIVE_INFINITY,
    copiedOp: () => Number.POSITIVE_INFINITY,
    expectsBackup: false,
    log: () => {},
  });
}

test("a primary that is told to stop hands over first, and passes on what arrives meanwhile", () => {
  const [cluster, primary, next] = begin();
  const { client, post } = otherClient(cluster);
  const windDown = windDownOf(cluster, primary)!;
  post(primary);
  reach(cluster, () => windDown.tick(), 0.2);
  expect([cluster.primary, client.inFlight]).toEqual([next, null]);
});

test("a follower stops at once, and so does a primary that the cluster cannot do without", () => {
  const [cluster, primary, next, last] = begin();
  expect(windDownOf(cluster, next)).toBeNull();
  last.stop();
  wait(cluster, 0.6);
  expect(windDownOf(cluster, primary)).toBeNull();
});

test("a primary does not wait for followers that stop with it", () => {
  const [cluster, primary, next, last] = begin();
  const windDown = windDownOf(cluster, primary)!;
  for (const node of [next, last]) node.stop();
  cluster.tick();
  expect(windDown.tick()).toBe(false);
  primary.replica.onPeerLost(next.index);
  expect(windDown.tick()).toBe(true);
});
