/** A restored cluster has a history of its own: who may join it, and what becomes of the old cluster's clients. */
import { expect, test, vi } from "vitest";
import { EvictionReason } from "../../src/protocol/status.ts";
import { isOriginal } from "../../src/wal/history.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { openSuperblock } from "../wal/harness.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Cluster, type ClusterOptions, fromReplica, type Node } from "./cluster.ts";
import { copyOf, newClient, restore } from "./copies.ts";

const everybody = ({ nodes }: Cluster): number[] => nodes.map(({ index }) => index);

function copyNow(cluster: Cluster): MemoryFileIo {
  expect(cluster.until(() => cluster.level(everybody(cluster)))).toBe(true);
  const node = cluster.nodes.find((one) => one !== cluster.primary) ?? cluster.nodes[0]!;
  node.stop();
  const copy = copyOf(node.io);
  node.start();
  return copy;
}

/** A cluster that has gone on after a copy was taken, and is stopped now. */
function outlived(replicaCount: number, opsLater: number, options: ClusterOptions = {}) {
  const cluster = new Cluster(replicaCount, options);
  cluster.askTimes(9);
  const copy = copyNow(cluster);
  cluster.askTimes(opsLater);
  const later = copyNow(cluster);
  for (const node of cluster.nodes) node.stop();
  return { cluster, copy, later };
}

test("an old file cannot join, whether it was the primary's or not", () => {
  for (const old of [0, 1]) {
    const { cluster, copy } = outlived(3, 4);
    const restored = cluster.nodes.filter(({ index }) => index !== old);
    const [log] = restored.map((node) => restore(node, copy));
    cluster.nodes[old]!.mayEnd = true;
    for (const node of cluster.nodes) node.start();
    expect(cluster.until(() => cluster.nodes[old]!.ended !== null)).toBe(true);
    expect(cluster.nodes[old]!.ended).toMatch(/^the other replicas were restored/);
    cluster.nodes[old]!.stop();
    newClient(cluster);
    cluster.ask();
    expect(cluster.client.session).toBe(log!.op + 1);
  }
});

test("a prepare of the old primary does not enter a restored log", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(9);
  const copy = copyNow(cluster);
  const prepares: Uint8Array[] = [];
  cluster.loses = (_from, _to, bytes) => {
    if (bytes[frame.at.command] === Command.prepare) prepares.push(bytes);
    return false;
  };
  cluster.askTimes(2);
  expect(prepares.length).toBeGreaterThan(1);
  for (const node of cluster.nodes) node.stop();
  for (const node of cluster.nodes) {
    const log = restore(node, copy);
    node.start();
    expect(cluster.until(() => node.opened)).toBe(true);
    for (const prepare of prepares) node.receive(prepare, fromReplica);
    expect(node.replica.op).toBe(log.op);
    node.stop();
  }
});

test("a file that was restored to another op is refused", () => {
  const { cluster, copy, later } = outlived(3, 4);
  for (const node of cluster.nodes) restore(node, node.index === 1 ? later : copy);
  cluster.nodes[1]!.mayEnd = true;
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => cluster.nodes[1]!.ended !== null)).toBe(true);
  expect(cluster.nodes[1]!.ended).toMatch(/^this data file was restored, but the other replicas/);
});

/** Replicas 1 and 2 serve after a restore, and replica 0 has not started. */
function firstAttempt() {
  const { cluster, copy } = outlived(3, 0);
  const [late, other, leftOver] = cluster.nodes as [Node, Node, Node];
  for (const node of cluster.nodes) restore(node, copy, true, 100 + node.index);
  for (const node of [other, leftOver]) node.start();
  newClient(cluster);
  cluster.ask();
  return { cluster, copy, late, other, leftOver };
}

test("a file of an earlier attempt does not serve with the successor of a replica that started late", () => {
  const { cluster, copy, late, leftOver } = firstAttempt();
  expect(cluster.until(() => cluster.level([1, 2]))).toBe(true);
  cluster.until(() => false, 1);
  late.start();
  cluster.until(() => false, 3);
  for (const node of cluster.nodes) node.crash(node.index);
  const { op } = restore(late, copy, true);
  for (const node of [late, leftOver]) node.start();
  expect(cluster.until(() => cluster.primary !== null, 10)).toBe(false);
  expect(late.replica.op).toBe(op);
});

/** All three have served after a restore, and are stopped. All but the last primary are then restored again. */
function secondAttempt() {
  const attempt = firstAttempt();
  const { cluster, copy, late, other, leftOver } = attempt;
  late.start();
  // As the last primary, the old file opens with an election, in which it sends its log to the restored ones.
  while (cluster.primary !== leftOver) {
    const primary = cluster.primary!;
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    primary.stop();
    cluster.ask();
    primary.start();
  }
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  cluster.until(() => false, 3);
  for (const node of cluster.nodes) node.stop();
  const [log] = [late, other].map((node) => restore(node, copy, true, 200 + node.index));
  leftOver.mayEnd = true;
  return { ...attempt, log };
}

test("a restored file takes no log from a file of an earlier attempt that rejects it", () => {
  const { cluster, late, other, leftOver, log } = secondAttempt();
  for (const node of [leftOver, late]) node.start();
  cluster.until(() => false, 5);
  expect(late.replica.op).toBe(log!.op);
  other.start();
  expect(cluster.until(() => leftOver.ended !== null)).toBe(true);
  leftOver.stop();
  newClient(cluster);
  cluster.ask();
  expect(cluster.client.session).toBe(log!.op + 1);
});

test.each([0, 2, 3])(
  "nor does it while the rejection is under way, after %i requests to the restored cluster",
  (requests) => {
    const { cluster, late, other, leftOver } = secondAttempt();
    for (const node of [late, other]) node.start();
    newClient(cluster);
    cluster.askTimes(requests);
    cluster.cutBetween(late.index, leftOver.index);
    leftOver.start();
    cluster.until(() => false, 5);
    const { op, view } = late.replica;

    // The old file has been vetted by now, so its ping passes at once.
    const delayed: Uint8Array[] = [];
    cluster.cut.clear();
    cluster.loses = (from, to, bytes) =>
      from === late.index && to === leftOver.index && delayed.push(bytes) > 0;
    leftOver.replica.onPeerConnected(late.index);
    late.replica.onPeerConnected(leftOver.index);
    cluster.until(() => false, 1);
    cluster.loses = () => false;
    for (const bytes of delayed) leftOver.receive(bytes, fromReplica);
    expect(cluster.until(() => leftOver.ended !== null)).toBe(true);

    expect(late.replica).toMatchObject({ op, view });
    leftOver.stop();
    cluster.ask();
  },
);

test.each(["primary", "follower"])(
  "nothing commits until the %s has stored its peer's id",
  (role) => {
    const cluster = new Cluster(2);
    cluster.askTimes(2);
    const primary = cluster.primary!;
    const slow = cluster.nodes.find((node) => (node === primary) === (role === "primary"))!;
    const stored = vi.spyOn(slow.replica.superblock, "hasPeerFile").mockReturnValue(false);
    const { commitMax } = primary.replica;
    primary.receive(cluster.client.request(Operation.noop, new Uint8Array(0)), fromReplica);
    const committed = (): boolean => primary.replica.commitMax > commitMax;
    expect(cluster.until(committed, 1)).toBe(false);
    stored.mockRestore();
    expect(cluster.until(committed)).toBe(true);
  },
);

test("a file of an earlier attempt stops, although it never met one of the replicas", () => {
  const { cluster, copy, late, other, leftOver } = firstAttempt();
  cluster.askTimes(5);
  for (const node of [other, leftOver]) node.stop();
  const [log] = [late, other].map((node) => restore(node, copy, true, 200 + node.index));
  leftOver.mayEnd = true;
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => leftOver.ended !== null)).toBe(true);
  expect(leftOver.ended).toMatch(/from an earlier attempt/);
  leftOver.stop();
  newClient(cluster);
  cluster.ask();
  expect(cluster.client.session).toBe(log!.op + 1);
});

/** The restore was repeated without one follower, which has now met the new primary, and has not yet stopped. */
function withLeftOverFollower() {
  const { cluster, copy, late, other, leftOver } = firstAttempt();
  late.start();
  cluster.askTimes(5);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  cluster.until(() => false, 3);
  expect(cluster.primary?.index).toBe(other.index);
  const discardedWrite = cluster.client.lastRequest!;
  // A restarted follower executes only what later ops show to be committed.
  newClient(cluster);
  cluster.askTimes(2);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const repeatTo = (node: Node): number => {
    const onReply = vi.spyOn(cluster, "onReply").mockClear();
    node.receive(discardedWrite, fromReplica);
    return onReply.mock.calls.length;
  };
  expect(repeatTo(leftOver)).toBe(1);
  for (const node of cluster.nodes) node.stop();
  for (const node of [late, other]) restore(node, copy, true, 200 + node.index);
  for (const node of [late, other]) node.start();
  newClient(cluster);
  cluster.ask();
  leftOver.mayEnd = true;
  leftOver.start();
  cluster.until(() => false, 2);
  expect(leftOver.ended).toBe(null);
  expect(leftOver.replica.isNormalFollower).toBe(true);
  return { cluster, leftOver, repeatTo };
}

test("a follower of an earlier attempt evicts no client of the restored cluster before it stops", () => {
  const { cluster, leftOver } = withLeftOverFollower();
  // Its own history has the op of the client's `register`, but not the session.
  expect(leftOver.replica.commitMin).toBeGreaterThanOrEqual(cluster.client.session);
  leftOver.receive(cluster.client.request(Operation.lookupAccounts, lookUp), fromReplica);
  expect(cluster.evictions).toEqual([]);
});

test("a follower of an earlier attempt confirms no write that the restore has discarded", () => {
  const { leftOver, repeatTo } = withLeftOverFollower();
  expect(repeatTo(leftOver)).toBe(0);
});

test("one file that is restored again does not stop the cluster", () => {
  const { cluster, copy, late, other } = firstAttempt();
  // Its restore was slow, so by its time alone it would belong to the second attempt.
  restore(late, copy, true, 160);
  late.start();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  cluster.until(() => false, 3);
  other.stop();
  restore(other, copy, true, 200);
  other.mayEnd = true;
  other.start();
  expect(cluster.until(() => other.ended !== null)).toBe(true);
  other.stop();
  cluster.askTimes(2);
});

test("a replacement and a new standby adopt the history, and keep it", () => {
  const { cluster, copy } = outlived(3, 4, { standbyCount: 1 });
  const [first, second, lost, standby] = cluster.nodes;
  for (const node of [first!, second!]) restore(node, copy, true);
  lost!.makeFile(true);
  standby!.makeFile(false);
  for (const node of cluster.nodes) node.start();
  newClient(cluster);
  cluster.askTimes(8);
  const joined = (): boolean => cluster.level([0, 1, 2, 3]) && !lost!.replica.superblock.recovering;
  expect(cluster.until(joined, 60)).toBe(true);
  const { history } = first!.replica.superblock;
  expect(isOriginal(history)).toBe(false);
  for (const node of cluster.nodes) {
    expect(node.notes.join("\n")).not.toMatch(/another history/);
    node.crash(node.index);
    expect(openSuperblock(node.io).history).toEqual(history);
  }
});

test("a standby with the old ledger does not adopt it", () => {
  const { cluster, copy } = outlived(3, 4, { standbyCount: 1 });
  const standby = cluster.nodes[3]!;
  for (const node of cluster.nodes.slice(0, 3)) restore(node, copy);
  standby.mayEnd = true;
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => standby.ended !== null)).toBe(true);
  expect(isOriginal(standby.replica.superblock.history)).toBe(true);
});

const lookUp = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);

test.each([
  { replicaCount: 1, opsLater: 3, fromBackup: false, evicted: true },
  { replicaCount: 3, opsLater: 1, fromBackup: false, evicted: true },
  { replicaCount: 3, opsLater: 0, fromBackup: false, evicted: false },
  { replicaCount: 3, opsLater: 0, fromBackup: true, evicted: true },
  { replicaCount: 1, opsLater: 0, fromBackup: true, evicted: true },
])("an old client: %j", ({ replicaCount, opsLater, fromBackup, evicted }) => {
  const { cluster, copy } = outlived(replicaCount, opsLater);
  for (const node of cluster.nodes) restore(node, copy, fromBackup);
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => cluster.primary !== null && cluster.level(everybody(cluster)))).toBe(
    true,
  );
  const { client } = cluster;
  const { view } = client;
  // As if a follower had forwarded it: the cluster of this test records only those evictions.
  cluster.primary!.receive(client.request(Operation.lookupAccounts, lookUp), fromReplica);
  expect(cluster.until(() => client.inFlight === null || cluster.evictions.length > 0)).toBe(true);
  expect(cluster.evictions.map(({ reason }) => reason)).toEqual(
    evicted ? [EvictionReason.noSession] : [],
  );
  // A client ignores an eviction from an older view.
  for (const eviction of cluster.evictions) expect(eviction.view).toBeGreaterThan(view);
});

test.each([2000, 2 ** 21])(
  "a client of another restore, %i views ahead, loses the session that both have",
  (viewsAhead) => {
    const { cluster, copy } = outlived(3, 2);
    for (const node of cluster.nodes) restore(node, copy);
    for (const node of cluster.nodes) node.start();
    expect(cluster.until(() => cluster.primary !== null)).toBe(true);
    const { client } = cluster;
    client.view = cluster.primary!.replica.view + viewsAhead;
    cluster.primary!.receive(client.request(Operation.lookupAccounts, lookUp), fromReplica);
    // It may have learned of an election there since, and would ignore an eviction from an older view.
    const view = client.view + 1024;
    expect(cluster.evictions).toMatchObject([{ reason: EvictionReason.noSession, view }]);
  },
);

test("a client of one restore is evicted by another, whichever has the higher view", () => {
  const { cluster, copy, later } = outlived(3, 4);
  const restoreAll = (source: MemoryFileIo): void => {
    for (const node of cluster.nodes) if (node.up) node.stop();
    for (const node of cluster.nodes) restore(node, source, true);
    for (const node of cluster.nodes) node.start();
    expect(cluster.until(() => cluster.primary !== null)).toBe(true);
  };
  restoreAll(later);
  const views = [cluster.primary!.replica.view];
  for (const source of [copy, later]) {
    newClient(cluster);
    // The session must begin at an op that the next cluster has not reached.
    cluster.askTimes(6);
    newClient(cluster);
    cluster.ask();
    restoreAll(source);
    views.push(cluster.primary!.replica.view);
    cluster.evictions.length = 0;
    cluster.primary!.receive(cluster.client.request(Operation.lookupAccounts, lookUp), fromReplica);
    const [before, now] = views.slice(-2) as [number, number];
    expect(cluster.evictions).toMatchObject([{ view: Math.max(before + 1024, now) }]);
  }
  expect(views[1]).not.toBe(views[0]);
});
