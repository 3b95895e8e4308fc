/**
 * A replica stops if a log lacks an op that it knows to be committed. These schedules have only correct files in the
 * cluster, so no replica may stop. A replica that stops fails the test by itself (cluster.ts).
 */
import { expect, test } from "vitest";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { viewHeader } from "../../src/wire/replica-headers.ts";
import { tinyFormat } from "../replica/harness.ts";
import { type Cluster, fromReplica, type Node } from "./cluster.ts";
import {
  acknowledged,
  begin,
  commandOf,
  expectKept,
  headOf,
  otherClient,
  reach,
  said,
  wait,
} from "./schedules.ts";

/** Five replicas, in the order in which they will lead. */
function beginFive(): [Cluster, Node, Node, Node, Node, Node] {
  const [cluster, first, second, third] = begin(5);
  const after = (steps: number): Node => cluster.nodes[(first.index + steps) % 5]!;
  return [cluster, first, second, third, after(3), after(4)];
}

/** From now on, messages pass only within each of these groups. */
function partition(cluster: Cluster, ...groups: Node[][]): void {
  cluster.cut.clear();
  for (const one of cluster.nodes) {
    for (const other of cluster.nodes) {
      if (groups.some((group) => group.includes(one) && group.includes(other))) continue;
      cluster.cutBetween(one.index, other.index);
    }
  }
}

test.each([
  ["offers its log as the primary", false],
  ["reports its log in an election", true],
])(
  "a replica that lost power before its new log was durable goes on when a lagging peer %s",
  (_, restarts) => {
    const [cluster, first, lagging, third, fourth, slow] = beginFive();
    const { view, superblock } = slow.replica;
    // A mark is in flight, so the update for the next view has to wait.
    slow.io.stalled.add(0);
    cluster.ask();
    reach(cluster, () => superblock.busy);
    first.restart();
    reach(cluster, () => cluster.primary === lagging);
    const rest = [first, third, fourth];
    partition(cluster, rest);
    reach(cluster, () => third.replica.isNormalPrimary);
    cluster.askTimes(2);
    const op = acknowledged(cluster);
    partition(cluster, [...rest, slow]);
    reach(cluster, () => slow.replica.commitMax >= op.op);
    wait(cluster, 0.1);
    // The power fails as soon as the waiting update is durable.
    slow.io.stalled.clear();
    while (superblock.view === view) slow.io.step();
    slow.crash(1);

    partition(cluster, rest, [lagging, slow]);
    slow.start();
    expect(slow.replica.superblock.logView).toBe(view);
    if (restarts) lagging.restart();
    wait(cluster, 5);
    expect(slow.replica.view).toBe(lagging.replica.view);
    cluster.cut.clear();
    expectKept(cluster, op);
  },
);

test("the superblock refuses to store an anchor from a log view that it lacks", () => {
  const [, { replica }] = begin();
  const { superblock } = replica;
  expect(superblock.anchorLogView).toBe(superblock.logView);
  superblock.anchorLogView += 1;
  expect(() => superblock.updatePeerFiles()).toThrow("an anchor is never stored before");
});

/** The checkpoint to which a replica moves below. */
const movedOp = 3 * tinyFormat.checkpointInterval;

/** Brings all replicas to the op before `movedOp`. One then stops, and its blocks rot. */
function rotBeforeCheckpoint(cluster: Cluster, damaged: Node): void {
  while (cluster.primary!.replica.op < movedOp - 1) cluster.ask();
  wait(cluster, 1);
  expect(damaged.replica.commitMin).toBe(movedOp - 1);
  damaged.stop();
  const { blockSize } = tinyFormat;
  const { gridAt } = new DataFileLayout(tinyFormat);
  for (const { at, length } of [...damaged.io.writeLog]) {
    if (at >= gridAt && length === blockSize) damaged.io.flip(at + blockSize / 2, 3);
  }
}

/** The damaged replica opens with the checkpoint of these peers, and hears of neither their view nor their log. */
function moveWithoutLog(cluster: Cluster, damaged: Node, rest: Node[]): void {
  while (rest.some(({ replica }) => replica.superblock.checkpointOp < movedOp)) cluster.ask();
  partition(cluster, [...rest, damaged]);
  cluster.lost.add(Command.getBlocks);
  cluster.loses = (_from, to, bytes) =>
    to === damaged.index &&
    commandOf(bytes) === Command.view &&
    bytes[viewHeader.at.checkpointOnly] !== 1;
  damaged.start();
  reach(cluster, () => said(damaged, "moving to"));
  cluster.lost.clear();
  reach(cluster, () => damaged.opened);
  expect(damaged.replica.commitMin).toBe(movedOp);
  cluster.loses = () => false;
}

test("a replica goes on when an outdated log has dropped the op of a checkpoint that it moved to", () => {
  const [cluster, first, lagging, third, fourth, damaged] = beginFive();
  const other = otherClient(cluster);
  rotBeforeCheckpoint(cluster, damaged);
  // Only the primary has the op. The next primary drops it, but no other replica gets that log.
  partition(cluster, [lagging, third, fourth]);
  other.send(first);
  const op = headOf(first);
  cluster.lost.add(Command.view);
  reach(cluster, () => lagging.replica.isNormalPrimary);
  const rest = [first, third, fourth];
  partition(cluster, rest);
  cluster.lost.clear();
  reach(cluster, () => third.replica.isNormalPrimary);
  expect([op.op, headOf(third), lagging.replica.op]).toEqual([movedOp, op, movedOp - 1]);
  moveWithoutLog(cluster, damaged, rest);

  partition(cluster, rest, [lagging, damaged]);
  wait(cluster, 5);
  cluster.cut.clear();
  expectKept(cluster, acknowledged(cluster));
});

test("an outdated election does not take a later view's checkpoint for the commit of its own op", () => {
  const [cluster, first, lagging, third, fourth, damaged] = beginFive();
  const others = [otherClient(cluster), otherClient(cluster)];
  rotBeforeCheckpoint(cluster, damaged);
  // One follower gets two ops. The primary loses power before it has written them.
  partition(cluster, [first, lagging]);
  const unwritten = first.io.afterCrash(1);
  for (const other of others) other.send(first);
  expect(lagging.replica.op).toBe(movedOp + 1);
  first.stop();
  first.io = unwritten;
  // That follower should lead next, but only one report reaches it in time.
  const late: Uint8Array[] = [];
  cluster.loses = (from, to, bytes) => {
    if (from === first.index && to === lagging.index && commandOf(bytes) === Command.joinView)
      late.push(bytes);
    return false;
  };
  first.start();
  reach(cluster, () => late.length > 0);
  const rest = [first, third, fourth];
  partition(cluster, rest);
  reach(cluster, () => third.replica.isNormalPrimary);
  moveWithoutLog(cluster, damaged, rest);

  partition(cluster, rest, [lagging, damaged]);
  reach(cluster, () => damaged.replica.view === lagging.replica.view);
  wait(cluster, 0.5);
  lagging.receive(late[0]!, fromReplica);
  wait(cluster, 1);
  expect(lagging.replica.commitMin).toBe(movedOp - 1);
  cluster.cut.clear();
  expectKept(cluster, acknowledged(cluster));
});

test.each([
  ["has not pinged yet", false],
  ["is refused as an old copy", true],
])("a follower takes no prepare from a clone of its primary that %s", (_, pings) => {
  // Both clusters have the same files so far. The clones go on by themselves, in the same view.
  const [cluster, primary, follower, third] = begin();
  const [drill] = begin();
  const sent = new Map<number, Uint8Array>();
  drill.loses = (from, to, bytes) => {
    if (from === primary.index && to === follower.index) sent.set(commandOf(bytes), bytes);
    return false;
  };
  otherClient(drill);
  drill.askTimes(6);
  reach(drill, () => sent.has(Command.ping));
  for (let round = 0; round < 3; round += 1) {
    cluster.ask();
    wait(cluster, 3);
  }
  const op = headOf(follower);

  cluster.cutBetween(primary.index, follower.index);
  follower.replica.onPeerConnected(primary.index);
  if (pings) follower.receive(sent.get(Command.ping)!, fromReplica);
  expect(follower.replica.watch.isForeign(primary.index)).toBe(true);
  follower.receive(sent.get(Command.prepare)!, fromReplica);
  expect([headOf(follower), follower.replica.commitMax]).toEqual([op, op.op]);
  primary.stop();
  expectKept(cluster, acknowledged(cluster), [follower, third]);
});
