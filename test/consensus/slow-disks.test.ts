/** A cluster whose disks are fast enough to commit can also elect a primary, and keeps it. */
import { expect, test } from "vitest";
import { fromClient } from "./cluster.ts";
import { begin, otherClient, reach, wait } from "./schedules.ts";
import { slowDisk, viewsOf } from "./sick.ts";

test.each([
  [200, 200],
  [500, 500],
  [700, 700],
  [8000, 8000],
  [0, 8000],
])("one election is enough on disks that take %i and %i ms for each I/O", (nextMs, lastMs) => {
  const [cluster, primary, next, last] = begin();
  const { client, post } = otherClient(cluster);
  const { view } = primary.replica;
  wait(cluster, 0.2);
  slowDisk(cluster, next, nextMs);
  slowDisk(cluster, last, lastMs);
  primary.stop();
  const beganMs = cluster.time.monotonicMs();
  reach(cluster, () => next.replica.isNormalPrimary, 300);
  post(next);
  reach(cluster, () => client.inFlight === null, 300);
  expect([next.replica.view, last.replica.view]).toEqual([view + 1, view + 1]);
  // Three updates of five I/Os each, two for a probe that one of them meets, and two for the request.
  const tookMs = cluster.time.monotonicMs() - beganMs;
  expect(tookMs).toBeLessThan(1500 + 19 * Math.max(nextMs, lastMs));
});

test("a new primary whose disk takes 8 s for each I/O leaves the role to its fast follower", () => {
  const [cluster, primary, next, last] = begin();
  const { client, post } = otherClient(cluster);
  const { view } = primary.replica;
  wait(cluster, 0.2);
  slowDisk(cluster, next, 8000);
  primary.stop();
  reach(cluster, () => next.replica.isNormalPrimary, 300);
  post(next);
  reach(cluster, () => last.replica.isNormalPrimary, 300);
  if (client.inFlight !== null) last.receive(client.inFlight, fromClient);
  reach(cluster, () => client.inFlight === null, 300);
  expect(last.replica.view).toBe(view + 2);
});

test.each([150, 500, 8000])("the primary stays if all disks take %i ms for each I/O", (ms) => {
  const [cluster, primary] = begin();
  const { client, send } = otherClient(cluster);
  const views = viewsOf(cluster);
  for (const node of cluster.nodes) slowDisk(cluster, node, ms);
  for (let count = 0; count < 12; count += 1) {
    send(primary);
    reach(cluster, () => client.inFlight === null, 300);
  }
  expect(viewsOf(cluster)).toEqual(views);
  expect(cluster.nodes.map(({ replica }) => replica.fitness.ailment)).toEqual(
    Array(3).fill("slow_disk"),
  );
});

test("an election passes over a replica whose disk hangs, without waiting longer for it", () => {
  const [cluster, primary, next] = begin(5);
  const { view } = primary.replica;
  next.io.step = () => false;
  primary.stop();
  reach(cluster, () => cluster.primary !== null, 4);
  expect(cluster.primary!.replica.view).toBe(view + 2);
  cluster.ask();
});

test("a disk that hung once during an election does not lengthen the wait for a dead replica", () => {
  const [cluster, primary, next, last] = begin();
  next.stop();
  slowDisk(cluster, last, Number.POSITIVE_INFINITY);
  // The view of the dead replica comes next.
  primary.restart();
  wait(cluster, 30);
  expect(last.replica.view).toBe(primary.replica.view);
  slowDisk(cluster, last, 0);
  reach(cluster, () => cluster.primary !== null, 6);
});

test("after all disks have hung, a primary whose disk does not come back gives way", () => {
  const [cluster, primary, next, last] = begin();
  const { send } = otherClient(cluster);
  for (const node of cluster.nodes) slowDisk(cluster, node, Number.POSITIVE_INFINITY);
  send(primary);
  wait(cluster, 30);
  expect(cluster.primary).toBe(primary);
  for (const node of [next, last]) slowDisk(cluster, node, 0);
  reach(cluster, () => cluster.primary === next, 2);
});
