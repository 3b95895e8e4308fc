/**
 * A healthy quorum serves within five seconds, whatever happened before and whatever the other replicas do. All times
 * are simulated.
 */
import { expect, test } from "vitest";
import { sectorSize } from "../../src/core/limits.ts";
import { superblockCopies, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { tinyFormat } from "../replica/harness.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import type { Operation } from "../wal/memory-file-io.ts";
import { type Cluster, fromReplica, type Node } from "./cluster.ts";
import { begin, reach, said, wait } from "./schedules.ts";
import { hangOne, slowDisk, viewsOf, writeFor } from "./sick.ts";

const hung = Number.POSITIVE_INFINITY;
const longJournal = { format: { slotCount: 128, checkpointInterval: 52, barOps: 4 } };

function expectService(cluster: Cluster, withinMs = 5000): void {
  expect(writeFor(cluster, 0.01)).toBeLessThanOrEqual(withinMs);
}

test.each([
  ["is down", (_cluster: Cluster, node: Node) => node.stop()],
  ["has a hung disk", (cluster: Cluster, node: Node) => slowDisk(cluster, node, hung)],
])("a stall that is over does not lengthen the wait for a primary that %s", (_name, spoil) => {
  const [cluster, primary, next, last] = begin();
  spoil(cluster, next);
  slowDisk(cluster, last, 10_000);
  primary.restart();
  // The stall outlasts the update, so the replica has seen no fast step.
  reach(cluster, () => last.replica.superblock.view > last.replica.logView, 60);
  slowDisk(cluster, last, 0);
  expectService(cluster);
});

test("a new primary that cannot begin votes as soon as its own stall is over", () => {
  const [cluster, primary, next] = begin();
  next.stop();
  cluster.askTimes(2 * tinyFormat.slotCount);
  cluster.lost.add(Command.block);
  next.start();
  reach(cluster, () => next.replica.fetching !== null);
  wait(cluster, 1);
  const { view } = primary.replica;
  slowDisk(cluster, next, 1000);
  primary.stop();
  reach(cluster, () => next.replica.superblock.view > view);
  slowDisk(cluster, next, 0);
  reach(cluster, () => cluster.primary !== null, 5);
});

test("a replica with a bad copy of its superblock also notices that its stall is over", () => {
  const [cluster, primary, next, last] = begin();
  last.io.deaf.add(superblockCopySpacing / sectorSize);
  slowDisk(cluster, next, hung);
  slowDisk(cluster, last, 1000);
  primary.restart();
  reach(cluster, () => last.replica.superblock.view > last.replica.logView);
  expect(last.replica.superblock.copiesGood).toBe(superblockCopies - 1);
  slowDisk(cluster, last, 0);
  expectService(cluster);
});

test("elections that have failed do not lengthen the wait for a sick primary", () => {
  const [cluster, primary] = begin();
  cluster.lost.add(Command.joinView);
  primary.restart();
  wait(cluster, 200);
  const { view } = primary.replica;
  reach(cluster, () => cluster.nodes.every(({ replica }) => replica.superblock.view > view));
  slowDisk(cluster, cluster.nodes[(view + 1) % 3]!, hung);
  cluster.lost.clear();
  expectService(cluster);
});

test("an election passes over replicas that are down without waiting for each", () => {
  const [cluster, primary, next, last] = begin(5);
  next.stop();
  last.stop();
  wait(cluster, 4);
  primary.replica.viewChange.enter(primary.replica.view + 1, "of a test");
  expectService(cluster, 1100);
});

test("links that are slower than the usual timeout get the time that an election needs", () => {
  const [cluster, primary, next] = begin();
  const late: { at: number; to: number; bytes: Uint8Array }[] = [];
  let delayMs = 0;
  cluster.loses = (_from, to, bytes) => {
    late.push({ at: cluster.time.monotonicMs() + delayMs, to, bytes });
    return true;
  };
  const deliver = (): false => {
    // Heartbeats stay regular while the delay grows.
    delayMs = Math.min(delayMs + 2, 1200);
    while (late.length > 0 && late[0]!.at <= cluster.time.monotonicMs()) {
      const { to, bytes } = late.shift()!;
      cluster.nodes[to]!.receive(bytes, fromReplica);
    }
    return false;
  };
  cluster.until(deliver, 12);
  const { view } = primary.replica;
  primary.stop();
  reach(cluster, () => deliver() || next.replica.isNormalPrimary);
  cluster.until(deliver, 5);
  expect([cluster.primary, next.replica.view]).toEqual([next, view + 1]);
});

/** The follower journals these ops, and executes none of them. */
function leaveBehind(cluster: Cluster, { replica }: Node, ops: number): () => void {
  const { execution } = replica;
  execution.drain = () => {};
  cluster.askTimes(ops);
  return () => Reflect.deleteProperty(execution, "drain");
}

test("a slow replica that is far behind leaves the election to one that is not", () => {
  const [cluster, primary, next, last] = begin(3, longJournal);
  const resume = leaveBehind(cluster, next, 100);
  slowDisk(cluster, next, 150);
  resume();
  primary.restart();
  expectService(cluster, 3000);
  expect([cluster.primary, said(next, "this new primary gives way")]).toEqual([last, true]);
});

test("it does so too if the fast replicas are even further behind", () => {
  const [cluster, primary, next, last] = begin(3, longJournal);
  cluster.askTimes(2);
  const resume = leaveBehind(cluster, next, 48);
  slowDisk(cluster, next, 150);
  for (const node of [primary, last]) node.restart();
  resume();
  expectService(cluster, 3000);
  expect(cluster.primary).toBe(last);
});

const reads = ({ kind }: Operation): boolean => kind === FileOperation.read;
const sparesSuperblock = ({ fileAt }: Operation): boolean =>
  fileAt >= superblockCopies * superblockCopySpacing;

test.each([
  ["always", undefined],
  ["to read", reads],
  ["only under load", sparesSuperblock],
])("replicas that are all behind and slow %s let the first one replay", (_name, isSlow) => {
  const [cluster, primary, next] = begin(3, longJournal);
  const { view } = primary.replica;
  cluster.askTimes(48);
  for (const node of cluster.nodes) node.stop();
  for (const node of cluster.nodes) slowDisk(cluster, node, 100, isSlow);
  for (const node of cluster.nodes) node.start();
  reach(cluster, () => cluster.primary !== null, 60);
  expect([cluster.primary, next.replica.view]).toEqual([next, view + 1]);
});

test.each([0, 1, 2, 3, 4, 5, 6, 7])("a primary gives way if its I/O number %i hangs", (spared) => {
  const [cluster, primary, next] = begin();
  hangOne(primary, spared);
  expect(writeFor(cluster, 4)).toBeLessThanOrEqual(2000);
  expect(cluster.primary).toBe(next);
});

test.each([
  [
    "is full",
    (_cluster: Cluster, { replica }: Node) => Object.assign(replica, { lacksRoom: true }),
  ],
  ["has a hung disk", (cluster: Cluster, node: Node) => slowDisk(cluster, node, hung)],
])("a primary that %s gives way although it reaches only one follower", (_name, spoil) => {
  const [cluster, primary, next, last] = begin();
  cluster.cutBetween(primary.index, next.index);
  wait(cluster, 4);
  spoil(cluster, primary);
  expect(writeFor(cluster, 3)).toBeLessThanOrEqual(2000);
  expect(cluster.primary).toBe(last);
});

test("a primary whose quorum needs a hung disk gives way to a follower that reaches the healthy ones", () => {
  const [cluster, primary, next, last] = begin(5);
  for (const { index } of cluster.nodes) {
    if (index !== next.index && index !== last.index) cluster.cutBetween(primary.index, index);
  }
  slowDisk(cluster, next, hung);
  expectService(cluster);
  expect(cluster.primary).toBe(last);
});

test("a handover to a full follower is refused, unless no other replica would do better", () => {
  const [cluster, primary, next, last] = begin();
  next.replica.lacksRoom = true;
  wait(cluster, 0.3);
  const views = viewsOf(cluster);
  expect(primary.replica.handover.begin(next.index)).toBe(false);
  last.replica.lacksRoom = true;
  wait(cluster, 0.3);
  expect(viewsOf(cluster)).toEqual(views);
  expect(primary.replica.handover.begin(next.index)).toBe(true);
  wait(cluster, 5);
  expect(cluster.primary).toBe(next);
});
