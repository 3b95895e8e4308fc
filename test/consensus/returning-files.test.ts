/** Machines come back with replaced, copied or outdated files. Peers refuse those, and never a correct one. */
import { describe, expect, test } from "vitest";
import { writePromotion } from "../../src/tools/restore/promote.ts";
import { Refusal, refusalText } from "../../src/wal/refusal.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { pongHeader, Verdict } from "../../src/wire/replica-headers.ts";
import { openSuperblock } from "../wal/harness.ts";
import { type Cluster, fromReplica, type Node } from "./cluster.ts";
import { copyOf, newClient, restore } from "./copies.ts";
import {
  connect,
  contend,
  expectRefused,
  isRebuilt,
  machineWith,
  recovered,
  served,
  votesOf,
  wait,
  work,
} from "./machines.ts";
import { heldAt, upgrade } from "./raising.ts";

describe("a rebuild", () => {
  test.each(["paused", "rebooted"])("that was abandoned is refused when it returns %s", (how) => {
    const [cluster, primary, lost, other] = served();
    lost.stop();
    cluster.loses = (_from, to, bytes) =>
      to === lost.index && bytes[frame.at.command] === Command.prepare;
    const abandoned = connect(cluster, recovered(cluster, lost, 100));
    expect(cluster.until(() => abandoned.replica.isNormalFollower)).toBe(true);
    if (how === "rebooted") abandoned.crash(1);
    cluster.loses = () => false;
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);

    // The successor is out of reach for a while, so only the peers' memory protects it.
    successor.stop();
    wait(cluster, 4);
    expectRefused(cluster, connect(cluster, abandoned), Refusal.replaced);
    expect(other.replica.watch.refusalOf(lost.index)).toBe(Refusal.replaced);
    connect(cluster, successor);
    primary.stop();
    cluster.askTimes(2);
    expect(successor.ended).toBe(null);
  });

  test("that was abandoned does not get its successor refused by a peer without a memory", () => {
    const [cluster, informed, lost, other] = served();
    lost.stop();
    const abandoned = connect(cluster, recovered(cluster, lost, 100));
    expect(cluster.until(() => isRebuilt(abandoned))).toBe(true);
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);
    for (const node of [successor, informed, other]) node.stop();
    const blank = connect(cluster, recovered(cluster, other, 300));
    connect(cluster, abandoned);
    wait(cluster, 4);
    contend(cluster, successor, abandoned);
    expect(successor.ended).toBe(null);

    abandoned.stop();
    for (const node of [successor, informed]) connect(cluster, node);
    expect(cluster.until(() => isRebuilt(blank))).toBe(true);
  });

  test("that never began is refused even by a peer without a memory, so it cannot return later", () => {
    const [cluster, informed, lost, other] = served();
    lost.stop();
    const unused = recovered(cluster, lost, 100);
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);
    for (const node of [informed, other]) node.stop();
    const blank = connect(cluster, recovered(cluster, other, 300));
    wait(cluster, 4);
    contend(cluster, unused, successor);
    expect(unused.ended).toBe(refusalText(Refusal.inUse));

    unused.stop();
    for (const node of [successor, informed]) connect(cluster, node);
    expect(cluster.until(() => isRebuilt(blank))).toBe(true);
  });

  test("that never began does not displace a later one which is in use", () => {
    const [cluster, , lost] = served();
    lost.stop();
    const unused = recovered(cluster, lost, 100);
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);
    contend(cluster, unused, successor);
    expect([unused.ended, successor.ended]).toEqual([refusalText(Refusal.inUse), null]);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  });

  test("that has advanced its time needs a new answer from every peer", () => {
    const [cluster, primary, lost, other] = served();
    lost.stop();
    cluster.cutBetween(lost.index, primary.index);
    const paused = connect(cluster, recovered(cluster, lost, 100));
    wait(cluster, 1);
    cluster.cut.clear();
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);
    // The peer that answered before the pause now trusts the successor, and is out of reach.
    cluster.cutBetween(lost.index, other.index);
    connect(cluster, paused);
    wait(cluster, 10);
    expect(paused.replica.superblock.fileId[1]).toBeGreaterThan(200);
    expect(paused.replica.superblock.lostView).toBe(0);
  });

  test("refuses the file that it has replaced for good, if that boots and reaches both peers", () => {
    const [cluster, , old] = served();
    old.stop();
    const replacement = connect(cluster, recovered(cluster, old, 100));
    expect(cluster.until(() => isRebuilt(replacement))).toBe(true);
    old.mayEnd = true;
    expectRefused(cluster, connect(cluster, old), Refusal.replaced);
  });

  test("stops the file that it has replaced, even if that reaches only one peer", () => {
    const [cluster, , old, other] = served();
    const replacement = connect(cluster, recovered(cluster, old, 100));
    expect(cluster.until(() => isRebuilt(replacement))).toBe(true);
    cluster.cutBetween(old.index, other.index);
    old.mayEnd = true;
    expectRefused(cluster, connect(cluster, old), Refusal.replaced);
  });
});

test("an unused replacement waits for all verdicts, even if its network comes late", () => {
  const [cluster, primary, lost, other] = served();
  lost.stop();
  const unused = recovered(cluster, lost, 100);
  unused.start();
  cluster.loses = () => true;
  for (let tick = 0; tick < 200; tick += 1) {
    unused.tick();
    unused.io.run();
  }
  cluster.loses = () => false;
  const successor = connect(cluster, recovered(cluster, lost, 200));
  expect(cluster.until(() => isRebuilt(successor))).toBe(true);
  // The first peer that it meets has just restarted, and has not heard the successor since.
  other.restart();
  (cluster.nodes as Node[])[lost.index] = unused;
  cluster.cutBetween(lost.index, primary.index);
  wait(cluster, 0.3);
  cluster.cut.clear();
  contend(cluster, unused, successor);
  expect([unused.ended, successor.ended]).toEqual([refusalText(Refusal.inUse), null]);
});

describe("a standby", () => {
  function withStandby(): [Cluster, Node, Node, Node, Node] {
    const parts = served(3, { standbyCount: 1 });
    return [...parts, parts[0].nodes[3]!];
  }

  function promoted(cluster: Cluster, lost: Node, standby: Node, madeAt: number): Node {
    standby.stop();
    const io = copyOf(standby.io);
    const fileId = Uint32Array.of(777, madeAt);
    openSuperblock(io).rewrite(
      (words) => writePromotion(words, lost.index, fileId),
      () => {},
    );
    io.run();
    return machineWith(cluster, lost, io);
  }

  test("that was promoted and left unused does not displace a later replacement", () => {
    const [cluster, , lost, , standby] = withStandby();
    lost.stop();
    const unused = promoted(cluster, lost, standby, 100);
    const successor = connect(cluster, recovered(cluster, lost, 200));
    expect(cluster.until(() => isRebuilt(successor))).toBe(true);
    contend(cluster, unused, successor);
    expect([unused.ended, successor.ended]).toEqual([refusalText(Refusal.inUse), null]);
  });

  test("still knows its committed ops once it is promoted", () => {
    const [cluster, primary, copied, ignorant, standby] = withStandby();
    const snapshot = machineWith(cluster, copied, copyOf(copied.io));
    ignorant.stop();
    work(cluster, 4);
    primary.stop();
    copied.stop();
    const replacement = promoted(cluster, primary, standby, 300);
    ignorant.start();
    connect(cluster, snapshot);
    newClient(cluster);
    cluster.askTimes(150);
    expectRefused(cluster, connect(cluster, replacement), Refusal.contradicted);
  });

  test("cannot refuse a replacement that the voters accept", () => {
    const [cluster, primary, lost, other] = withStandby();
    cluster.askTimes(150);
    lost.stop();
    // A later attempt reaches only the standby.
    for (const { index } of [primary, other]) cluster.cutBetween(lost.index, index);
    const attempt = connect(cluster, recovered(cluster, lost, 200));
    wait(cluster, 2);
    attempt.stop();
    cluster.cut.clear();
    cluster.lost.add(Command.block);
    const used = connect(cluster, recovered(cluster, lost, 100));
    wait(cluster, 2.5);
    cluster.lost.clear();
    expect(cluster.until(() => isRebuilt(used))).toBe(true);
    expect(used.ended).toBe(null);
  });
});

test("a state sync beside a dead peer does not wait for that peer again", () => {
  const [cluster, , lagging, other] = served();
  lagging.stop();
  cluster.askTimes(150);
  other.stop();
  lagging.start();
  cluster.lost.add(Command.block);
  expect(cluster.until(() => lagging.replica.superblock.syncing)).toBe(true);
  expect(lagging.replica.watch.isVetted).toBe(true);
  cluster.lost.clear();
  cluster.askTimes(2);
});

describe("an old copy", () => {
  test.each(["running", "stopped"])("of a %s file never votes, and can be restored", (state) => {
    const [cluster, primary, copied, other] = served();
    if (state === "stopped") copied.stop();
    const snapshot = machineWith(cluster, copied, copyOf(copied.io));
    if (state === "stopped") copied.start();
    const { commitMin } = primary.replica;
    work(cluster, 3);
    for (const node of cluster.nodes) node.stop();

    // However often it starts while no peer runs, it does not look newer.
    for (let start = 0; start < 3; start += 1) {
      connect(cluster, snapshot);
      wait(cluster, 3);
      snapshot.stop();
    }
    const votes = votesOf(cluster, snapshot);
    other.start();
    expectRefused(cluster, connect(cluster, snapshot), Refusal.oldCopy);
    expect(votes).toEqual([]);
    expect(other.replica.watch.refusalOf(copied.index)).toBe(Refusal.oldCopy);
    expect(other.problems.map(({ code }) => code)).toContain("peer_wrong_file");

    other.stop();
    for (const node of cluster.nodes) {
      if (node !== snapshot)
        expect(restore(node, snapshot.io).op).toBeGreaterThanOrEqual(commitMin);
    }
    for (const node of [primary, other]) node.start();
    newClient(cluster);
    cluster.askTimes(2);
  });

  test("waits for the peer that knows better, and its original is still accepted", () => {
    const [cluster, primary, copied, ignorant] = served();
    const snapshot = machineWith(cluster, copied, copyOf(copied.io));
    ignorant.stop();
    work(cluster, 3);
    copied.stop();
    primary.stop();
    ignorant.start();
    const votes = votesOf(cluster, snapshot);
    connect(cluster, snapshot);
    wait(cluster, 1.2);
    primary.start();
    expectRefused(cluster, snapshot, Refusal.oldCopy);
    expect(votes).toEqual([]);
    connect(cluster, copied);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  });

  test("from before the raise to level 8 is refused", () => {
    const [cluster, , copied] = served(3, heldAt(7));
    const snapshot = machineWith(cluster, copied, copyOf(copied.io));
    upgrade(...cluster.nodes);
    work(cluster, 3);
    copied.stop();
    snapshot.levels = {};
    expectRefused(cluster, connect(cluster, snapshot), Refusal.oldCopy);
  });

  test("of an idle replica does not evict its running original", () => {
    const [cluster, primary, original] = served();
    connect(cluster, original);
    wait(cluster, 3);
    const clone = machineWith(cluster, original, copyOf(original.io));
    contend(cluster, clone, original);
    expect(clone.ended).toBe(refusalText(Refusal.inUse));
    expect(primary.replica.watch.refusalOf(original.index)).toBe(Refusal.inUse);
    cluster.askTimes(2);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  });

  test("that has taken over from a paused original gets that refused", () => {
    const [cluster, , original] = served();
    connect(cluster, machineWith(cluster, original, copyOf(original.io)));
    work(cluster, 2);
    expect(cluster.level([0, 1, 2])).toBe(true);
    original.mayEnd = true;
    expectRefused(cluster, connect(cluster, original), Refusal.oldCopy);
  });
});

test("a new connection counts for nothing until a ping shows whose it is", () => {
  const [cluster, primary, follower] = served();
  cluster.lost.add(Command.ping);
  expect(primary.replica.watch.isForeign(follower.index)).toBe(false);
  primary.replica.onPeerConnected(follower.index);
  wait(cluster, 2);
  expect(primary.replica.watch.isForeign(follower.index)).toBe(true);
});

test.each([2, 3])("no crash or move gets a file of %i replicas refused", (count) => {
  const [cluster] = served(count);
  for (let round = 0; round < 14; round += 1) {
    const node = cluster.nodes[round % count]!;
    // Stop within the superblock update that counts a start or stores a mark.
    if (round % 2 === 0) node.restart();
    else cluster.askTimes(1);
    for (let tick = 0; tick < 300 && !node.replica.superblock.busy; tick += 1) {
      node.tick();
      if (!node.replica.superblock.busy) cluster.tick();
    }
    for (let step = 0; step < round % 7; step += 1) node.io.step();
    node.crash(round);
    if (round % 3 === 0) node.io = copyOf(node.io);
    node.start();
    cluster.askTimes(1);
  }
  expect(cluster.until(() => cluster.level(cluster.nodes.map(({ index }) => index)))).toBe(true);
  for (const { replica } of cluster.nodes) expect(replica.counters.replica.filesRefused).toBe(0);
});

describe("a replica whose dead process has left its connections open", () => {
  function restarted(): [Cluster, Node, Node] {
    const [cluster, , node, peer] = served();
    connect(cluster, node);
    wait(cluster, 3);
    node.crash(1);
    node.mayEnd = true;
    return [cluster, connect(cluster, node), peer];
  }

  test("is not refused by a peer whose ticks are slow", () => {
    const [cluster, node, peer] = restarted();
    const tick = peer.tick.bind(peer);
    let calls = 0;
    peer.tick = () => {
      calls += 1;
      if (calls % 10 === 0) tick();
    };
    wait(cluster, 10);
    expect(node.ended).toBe(null);
    expect(peer.replica.watch.isForeign(node.index)).toBe(false);
  });

  test("is not refused by answers that arrive later and later", () => {
    const [cluster, node, peer] = restarted();
    const pongs: Uint8Array[] = [];
    cluster.loses = (from, to, bytes) => {
      if (from !== peer.index || to !== node.index) return false;
      return bytes[frame.at.command] === Command.pong && pongs.push(bytes) > 0;
    };
    for (let second = 0; second < 8; second += 1) {
      wait(cluster, 1);
      const pong = pongs.shift()!;
      expect(new Uint32Array(pong.buffer)[pongHeader.word.verdict]).toBe(Verdict.inUse);
      node.receive(pong, fromReplica);
    }
    expect(node.ended).toBe(null);
    cluster.loses = () => false;
    cluster.askTimes(2);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  });
});

test("an idle cluster writes no marks", () => {
  const [cluster] = served();
  const sequences = () => cluster.nodes.map(({ replica }) => replica.superblock.sequence);
  const before = sequences();
  wait(cluster, 20);
  expect(sequences()).toEqual(before);
});

test.each([
  ["is shorter", 0],
  ["has other ops in their place", 4],
  ["has gone on for a while", 16],
  ["has gone on beyond the journal", 150],
])("a replica keeps its committed ops and stops, if the new log %s", (_, laterOps) => {
  const [cluster, primary, copied, ignorant] = served();
  const snapshot = machineWith(cluster, copied, copyOf(copied.io));
  ignorant.stop();
  cluster.askTimes(4);
  const known = primary.replica.commitMin - 1;
  primary.stop();
  copied.stop();
  // No peer that runs knows the snapshot to be old.
  ignorant.start();
  connect(cluster, snapshot);
  newClient(cluster);
  if (laterOps > 0) cluster.askTimes(laterOps);
  expect(cluster.until(() => cluster.level([copied.index, ignorant.index]))).toBe(true);

  cluster.cutBetween(primary.index, copied.index);
  primary.mayEnd = true;
  const { checkpointOp } = openSuperblock(primary.io);
  primary.start();
  expectRefused(cluster, primary, Refusal.contradicted);
  expect(openSuperblock(primary.io).checkpointOp).toBe(checkpointOp);
  expect(restore(ignorant, primary.io).op).toBeGreaterThanOrEqual(known);
});

test("a replica stops if a peer's later log lacks its committed ops, although no view can begin", () => {
  const [cluster, primary, copied, ignorant] = served();
  const snapshot = machineWith(cluster, copied, copyOf(copied.io));
  ignorant.stop();
  cluster.askTimes(4);
  primary.stop();
  copied.stop();
  ignorant.start();
  connect(cluster, snapshot);
  expect(cluster.until(() => cluster.level([copied.index, ignorant.index]))).toBe(true);
  snapshot.stop();
  ignorant.restart();
  cluster.lost.add(Command.view);
  primary.mayEnd = true;
  primary.start();
  expectRefused(cluster, primary, Refusal.contradicted);
});
