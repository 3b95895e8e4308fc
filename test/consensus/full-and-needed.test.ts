/** A replica has a full disk, and then the cluster needs it. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { tinyFormat } from "../replica/harness.ts";
import { TestClient } from "../replica/test-client.ts";
import { stayOutWhileAbandoning } from "../simulator/canaries/room.ts";
import { firstInCi } from "../support/sweeps.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";
import { commandOf, otherClient, reach, replaceFile, votes, wait } from "./schedules.ts";
import { writeFor } from "./sick.ts";
import { gridAt, grow, mebibyte, Volume, withSmallDisk } from "./volume.ts";

const { checkpointInterval, slotCount } = tinyFormat;

/** Replica 0 is full, and its state sync turns to a newer checkpoint. */
function withAbandonedFetch(): [Cluster, Node] {
  const cluster = withSmallDisk(0, gridAt + 2 * mebibyte);
  const full = cluster.nodes[0]!;
  full.stop();
  grow(cluster, 8);
  cluster.askTimes(slotCount);
  // Some blocks arrive and find no room. The next ones are late, and the others reach a newer checkpoint meanwhile.
  const waitsForRoom = () => full.replica.fetching !== null && full.replica.lacksRoom;
  let blocks = 0;
  cluster.loses = (_from, _to, bytes) =>
    commandOf(bytes) === Command.block && (waitsForRoom() || ++blocks % 4 === 0);
  full.start();
  reach(cluster, waitsForRoom);
  cluster.askTimes(2 * checkpointInterval);
  wait(cluster, 2);
  cluster.loses = () => false;
  wait(cluster, 5);
  expect(full.replica.fetching!["abandoning"]).toBe(true);
  return [cluster, full];
}

test("a full follower whose state sync turns to a newer checkpoint still votes, so a lost file is rebuilt", () => {
  const [cluster, full] = withAbandonedFetch();
  const lost = cluster.nodes[2]!;
  replaceFile(lost);
  reach(cluster, () => votes(lost), 20);
  // The move was called off, so the fetch goes on once there is room.
  full.disk!.limitBytes = Number.POSITIVE_INFINITY;
  reach(cluster, () => cluster.level([0, 1, 2]));
});

test("with the canary abandoning-has-no-vote, that file is not rebuilt", () => {
  const [cluster, full] = withAbandonedFetch();
  stayOutWhileAbandoning(full.parts!);
  const lost = cluster.nodes[2]!;
  replaceFile(lost);
  expect(cluster.until(() => votes(lost), 20)).toBe(false);
});

/** Replica 0 has been full for so long that it acknowledges few more ops, or none. */
function withFullFollower(): Cluster {
  const cluster = withSmallDisk(0);
  grow(cluster, 24);
  cluster.askTimes(slotCount + checkpointInterval);
  wait(cluster, 6);
  return cluster;
}

test("with one follower long full and the other down, new clients do not end the reads of an old one", () => {
  const cluster = withFullFollower();
  cluster.nodes[2]!.stop();
  wait(cluster, 7);
  let visitors = 0;
  for (; visitors <= 2 * checkpointInterval; visitors += 1) {
    cluster.lookUp();
    const visitor = new TestClient(2 + visitors);
    cluster.others.push(visitor);
    cluster.primary!.receive(visitor.register(), fromClient);
    if (!cluster.until(() => visitor.inFlight === null, 1)) break;
  }
  expect(visitors).toBeLessThanOrEqual(2 * checkpointInterval);
  // The last session was refused, so a new primary has no op to wait for.
  const { op, commitMax } = cluster.primary!.replica;
  expect(op).toBe(commitMax);
  cluster.lookUp();
});

test.each(firstInCi(1, [5, 0, 1, 2, 3, 4]))(
  "a new client gets a session beside a long full follower, if the primary fails at op %i of an interval",
  (place) => {
    const cluster = withFullFollower();
    const primary = cluster.primary!;
    cluster.askTimes(checkpointInterval);
    while (primary.replica.op % checkpointInterval !== place) cluster.ask();
    const { op } = primary.replica;
    wait(cluster, 4);
    expect(primary.replica.op - op).toBe([1, 0, 0, 0, 0, 2][place]);
    primary.stop();
    wait(cluster, 4);
    const visitor = new TestClient(2);
    cluster.others.push(visitor);
    cluster.primary!.receive(visitor.register(), fromClient);
    reach(cluster, () => visitor.inFlight === null, 1);
    expect(cluster.nodes[0]!.replica.superblock.syncing).toBe(true);
  },
);

test("reads resume within five seconds if the other follower fails, although the full one moves first", () => {
  const cluster = withFullFollower();
  const [full, primary, other] = cluster.nodes as [Node, Node, Node];
  const reader = otherClient(cluster).client;
  cluster.askTimes(2 * checkpointInterval);
  wait(cluster, 4);
  const { checkpointOp } = full.replica.superblock;
  other.stop();
  wait(cluster, 4.8);
  const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  primary.receive(reader.request(Operation.lookupAccounts, body), fromClient);
  reach(cluster, () => reader.inFlight === null, 0.2);
  expect(full.replica.superblock.checkpointOp).toBeGreaterThan(checkpointOp);
});

test("the log stays at the end of an interval while the followers are open or down", () => {
  const cluster = new Cluster(3);
  cluster.ask();
  wait(cluster, 2);
  cluster.nodes[0]!.stop();
  wait(cluster, 4);
  const { replica } = cluster.primary!;
  while (replica.op % checkpointInterval !== 0) cluster.ask();
  const { op } = replica;
  wait(cluster, 3);
  expect(replica.op).toBe(op);
});

test("a write and a pulse that lose their quorum to a full follower hold up no read", () => {
  const cluster = withFullFollower();
  const { replica } = cluster.primary!;
  const { view } = replica;
  const writer = otherClient(cluster);
  while (replica.op % checkpointInterval !== 0) cluster.ask();
  cluster.nodes[2]!.stop();
  writer.post(cluster.primary!);
  wait(cluster, 0.05);
  replica.pulses.fillTo(replica.op + 1);
  // Its round begins before the primary knows that the pulse cannot commit.
  cluster.lookUp();
  wait(cluster, 13);
  expect([replica.view, replica.op]).toEqual([view, replica.commitMax + 2]);
  cluster.lookUp();
});

test("neither does a new budget of changed pages", () => {
  const cluster = withFullFollower();
  const { replica, storage } = cluster.primary!.parts!;
  while (replica.op % checkpointInterval !== 0) cluster.ask();
  cluster.nodes[2]!.stop();
  replica.primary["prepareOwn"]({ ...storage.settings, changedPagesMax: 7 });
  cluster.lookUp();
  expect(replica.op).toBe(replica.commitMax + 1);
});

test("reads wait for an answered write that a new primary cannot commit with a full follower", () => {
  const cluster = withFullFollower();
  const [full, primary, next] = cluster.nodes as [Node, Node, Node];
  const reader = otherClient(cluster).client;
  cluster.lost.add(Command.commit);
  do cluster.ask();
  while (primary.replica.op % checkpointInterval !== 0);
  primary.stop();
  cluster.lost.clear();
  wait(cluster, 3);
  expect([cluster.primary!.index, next.replica.commitMax]).toEqual([2, cluster.lastReply!.op - 1]);
  const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
  next.receive(reader.request(Operation.lookupAccounts, body), fromClient);
  wait(cluster, 1);
  expect(reader.inFlight).not.toBe(null);
  full.disk!.limitBytes = Number.POSITIVE_INFINITY;
  reach(cluster, () => reader.inFlight === null, 5);
});

test("a full primary that reaches only one follower lets the two with room take writes", () => {
  const cluster = withSmallDisk(1);
  cluster.cutBetween(1, 0);
  grow(cluster, 20);
  expect(cluster.primary!.index).toBe(2);
});

/** Replica 1 leads. */
function fiveWithFull(...full: number[]): Cluster {
  const setUp = (node: Node): void => {
    const volume = new Volume(node);
    if (full.includes(node.index)) volume.limitBytes = gridAt + 2 * mebibyte;
  };
  const cluster = new Cluster(5, { setUp });
  cluster.ask();
  wait(cluster, 1.5);
  return cluster;
}

test("a primary whose quorum needs a full disk gives way to a follower that reaches those with room", () => {
  const cluster = fiveWithFull(3);
  cluster.cutBetween(1, 0);
  cluster.cutBetween(1, 4);
  wait(cluster, 1);
  expect(writeFor(cluster, 0.01)).toBeLessThanOrEqual(4000);
  expect(cluster.primary!.index).toBe(2);
});

test("the role does not go back and forth if the replicas that a primary cannot hear are full too", () => {
  const cluster = fiveWithFull(0, 3, 4);
  cluster.cutBetween(1, 0);
  cluster.cutBetween(2, 4);
  wait(cluster, 15);
  expect(cluster.primary!.replica.view).toBe(2);
  cluster.lookUp();
});
