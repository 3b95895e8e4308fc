/** A primary ends a checkpoint interval early once it holds enough work, so that a crash leaves little to replay. */
import { describe, expect, test } from "vitest";
import { headerSize } from "../../src/core/limits.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { emptyRequest } from "../books/empty-request.ts";
import { encodeBundle } from "../reference/books/bundles.ts";
import { type Cluster, fromClient } from "./cluster.ts";
import { heldAt, upgrade } from "./raising.ts";
import { acknowledged, begin, expectKept, otherClient, reach, wait } from "./schedules.ts";
import { slowDisk } from "./sick.ts";

const interval = 54;
const format = { checkpointInterval: interval, slotCount: 128 };
/** About ten of the requests below. */
const replayBytesMax = 5000;

const checkpoints = ({ nodes }: Cluster) =>
  nodes.map(({ parts }) => parts?.superblock.checkpointOp);

function askUntilFilling(cluster: Cluster): void {
  while (cluster.primary!.replica.replayLimit.bytesAbove(0) < replayBytesMax) cluster.ask();
}

test("below the limit, the log holds only requests", () => {
  const [cluster, primary] = begin(3, { format, replayBytesMax });
  const { op } = primary.replica;
  cluster.askTimes(5);
  wait(cluster, 2);
  expect([primary.replica.op, checkpoints(cluster)]).toEqual([op + 5, [0, 0, 0]]);
});

test("from the limit on, every replica gets a checkpoint that covers all requests", () => {
  const [cluster] = begin(3, { format, replayBytesMax });
  askUntilFilling(cluster);
  expect(cluster.lastReply!.op).toBeLessThan(interval / 2);
  wait(cluster, 1);
  // Then the pulses end, and ordinary ops pace the checkpoint's writes.
  const { op } = cluster.primary!.replica;
  expect(op).toBeGreaterThan(interval);
  cluster.askTimes(8);
  wait(cluster, 1);
  expect(cluster.primary!.replica.op).toBe(op + 8);
  expect(checkpoints(cluster)).toEqual([interval, interval, interval]);
});

test("the queries in an old log are no work", () => {
  const [cluster] = begin(3, { format, replayBytesMax, ...heldAt(3) });
  for (let count = 0; count < 40; count += 1) cluster.lookUp();
  upgrade(...cluster.nodes);
  cluster.ask();
  wait(cluster, 1);
  expect(cluster.primary!.replica.op).toBeGreaterThan(40);
  expect(checkpoints(cluster)).toEqual([0, 0, 0]);
});

describe.each([
  ["requests to a book", Operation.postEntries, emptyRequest()],
  [
    "bundles",
    Operation.writeBundle,
    encodeBundle([{ operation: Operation.postEntries, body: emptyRequest() }]),
  ],
])("a group of %s", (_, operation, body) => {
  const work = 3 * 128 * (headerSize + body.length);

  /** Three clients send their requests in one loop turn. Returns the op before their group. */
  function sendGroup(cluster: Cluster): number {
    const clients = [1, 2, 3].map(() => otherClient(cluster).client);
    const primary = cluster.primary!;
    const { op } = primary.replica;
    for (const client of clients) primary.receive(client.request(operation, body), fromClient);
    reach(cluster, () => clients.every((client) => client.inFlight === null));
    expect(cluster.lastReply!.op).toBe(op + 1);
    return op;
  }

  test("weighs as much as its requests, also on followers and after a replay", () => {
    const [cluster, , next] = begin(3, { format, grouping: true });
    const op = sendGroup(cluster);
    next.restart();
    reach(cluster, () => cluster.level([0, 1, 2]));
    const weights = cluster.nodes.map(({ replica }) => replica.replayLimit.bytesAbove(op));
    expect(weights).toEqual([work, work, work]);
  });

  test("reaches the limit, although it executes after the last tick that saw the log grow", () => {
    const [cluster, primary] = begin(3, { format, grouping: true, replayBytesMax: work });
    for (const node of cluster.nodes) slowDisk(cluster, node, 5);
    sendGroup(cluster);
    reach(cluster, () => primary.replica.op > interval, 5);
  });
});

test("on slow disks, a request gets its turn between the pulses", () => {
  const [cluster, primary] = begin(3, { format, replayBytesMax });
  const { client, post } = otherClient(cluster);
  askUntilFilling(cluster);
  for (const node of cluster.nodes) slowDisk(cluster, node, 30);
  cluster.tick();
  post(primary);
  reach(cluster, () => client.inFlight === null);
  expect(cluster.lastReply!.op).toBeLessThan(interval);
  expect(primary.replica.counters.waitTicks.replay_limit).toBeGreaterThan(0);
  reach(cluster, () => primary.replica.op > interval);
});

test("after slow pulses, the limit rests before it fills another interval", () => {
  const [cluster, primary] = begin(3, { format, replayBytesMax });
  askUntilFilling(cluster);
  for (const node of cluster.nodes) slowDisk(cluster, node, 10);
  wait(cluster, 2);
  const { op } = primary.replica;
  while (primary.replica.replayLimit.bytesAbove(op) < replayBytesMax) cluster.ask();
  wait(cluster, 0.2);
  expect(primary.replica.op).toBe(cluster.lastReply!.op);
  wait(cluster, 30);
  cluster.ask();
  reach(cluster, () => primary.replica.op > 2 * interval);
});

test("no pulses use up the journal that an absent follower would catch up from", () => {
  const [cluster, primary, next] = begin(3, { format, replayBytesMax: 4 * replayBytesMax });
  next.stop();
  while (primary.replica.replayLimit.bytesAbove(0) < 4 * replayBytesMax) cluster.ask();
  wait(cluster, 1);
  expect(primary.replica.op).toBe(cluster.lastReply!.op);
  expect(primary.replica.op).toBeLessThan(interval);
});

test("a handover in the middle of the pulses loses nothing", () => {
  const [cluster, primary, next] = begin(3, { format, replayBytesMax });
  askUntilFilling(cluster);
  for (const node of cluster.nodes) slowDisk(cluster, node, 10);
  const { op } = primary.replica;
  reach(cluster, () => primary.replica.op > op);
  primary.replica.handover.begin(next.index);
  reach(cluster, () => cluster.primary === next);
  expect(next.replica.op).toBeLessThan(interval);
  reach(cluster, () => next.replica.op > interval);
  wait(cluster, 1);
  expectKept(cluster, acknowledged(cluster));
});
