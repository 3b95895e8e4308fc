/** A machine from a drill, or from a second cluster with the same id, reaches the real replicas. They go on, and it stops. */
import { describe, expect, test } from "vitest";
import { Refusal } from "../../src/wal/refusal.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { Operation } from "../reference/operations.ts";
import { memoryFileSize } from "../replica/harness.ts";
import { formatInto } from "../wal/harness.ts";
import { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Cluster, fromMember, type Node } from "./cluster.ts";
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

const outvoted = expect.stringMatching(/^most replicas have gone on with another copy/);

/** A second cluster has served with these files, in a network of its own. */
function apart(real: Cluster, fileOf: (node: Node) => MemoryFileIo, absent?: Node): Cluster {
  const other = Object.assign(new Cluster(real.nodes.length, { ...real.options, stopped: true }), {
    time: real.time,
  });
  for (const node of other.nodes) {
    node.io = fileOf(real.nodes[node.index]!);
    if (node.index !== absent?.index) node.start();
  }
  newClient(other);
  work(other, 2);
  return other;
}

const drillOf = (real: Cluster, absent?: Node): Cluster =>
  apart(real, ({ io }) => copyOf(io), absent);

const secondOf = (real: Cluster): Cluster =>
  apart(real, ({ index, format }) => {
    const io = new MemoryFileIo(memoryFileSize, index, undefined, { ordered: true });
    formatInto(io, format, false, 50 + index);
    return io;
  });

function rebuild(cluster: Cluster, index: number): void {
  cluster.nodes[index]!.stop();
  const node = connect(cluster, recovered(cluster, cluster.nodes[index]!, 500));
  expect(cluster.until(() => isRebuilt(node))).toBe(true);
  work(cluster, 1);
}

/** That machine is in the real network from now on. It is not connected yet. */
function strayOf(other: Cluster, real: Cluster, index: number, how = "boots"): Node {
  const node = other.nodes[index]!;
  if (how === "boots") node.stop();
  return Object.assign(node, { cluster: real, mayEnd: true });
}

/** The original takes its place again. Any real replica that had ended would have thrown. */
function expectWhole(cluster: Cluster, original: Node): void {
  connect(cluster, original);
  cluster.askTimes(2);
  expect(cluster.until(() => cluster.level([...cluster.nodes.keys()]))).toBe(true);
}

describe.each(["boots", "keeps running"])("a machine of a drill that %s", (how) => {
  test.each([
    ["lags behind its original", false, true],
    ["has got further than its original", false, false],
    ["was rebuilt in the drill", true, true],
  ])("and %s stops no real replica", (_, isRebuiltThere, realGoesOn) => {
    const [cluster, , original] = served();
    const drill = drillOf(cluster);
    if (isRebuiltThere) rebuild(drill, original.index);
    if (realGoesOn) for (let round = 0; round < 3; round += 1) work(cluster, 1);
    original.stop();
    wait(cluster, 4);
    const stray = connect(cluster, strayOf(drill, cluster, original.index, how));
    expect(cluster.until(() => stray.ended !== null)).toBe(true);
    expect(stray.ended).toEqual(outvoted);
    stray.stop();
    cluster.askTimes(2);
    expectWhole(cluster, original);
  });

  test("does not displace its running original", () => {
    const [cluster, , original] = served();
    const drill = drillOf(cluster);
    rebuild(drill, original.index);
    // After these starts, the stray has nothing against the real files.
    for (let round = 0; round < 4; round += 1) {
      for (const node of cluster.nodes) node.restart();
      work(cluster, 1);
    }
    connect(cluster, original);
    const stray = strayOf(drill, cluster, original.index, how);
    contend(cluster, stray, original);
    expect(stray.ended).not.toBe(null);
    expectWhole(cluster, original);
  });
});

test.each(["boots", "keeps running"])(
  "a real replica that starts beside a stray that %s is not refused",
  (how) => {
    const [cluster, , original, restarted] = served();
    original.stop();
    const drill = drillOf(cluster);
    wait(cluster, 4);
    restarted.stop();
    const stray = connect(cluster, strayOf(drill, cluster, original.index, how));
    wait(cluster, 0.1);
    connect(cluster, restarted);
    expect(cluster.until(() => stray.ended !== null)).toBe(true);
    stray.stop();
    cluster.askTimes(2);
    expectWhole(cluster, original);
  },
);

test("a stray that boots refuses no replica that runs alone", () => {
  const [cluster, alone, original, other] = served();
  for (const node of [original, other]) node.stop();
  const drill = drillOf(cluster);
  wait(cluster, 4);
  const stray = connect(cluster, strayOf(drill, cluster, original.index));
  wait(cluster, 10);
  expect(alone.problems.map(({ code }) => code)).toContain("peer_wrong_file");
  connect(cluster, other);
  expect(cluster.until(() => stray.ended !== null)).toBe(true);
  stray.stop();
  cluster.askTimes(2);
  expectWhole(cluster, original);
});

test("a stray that was rejected cannot refuse a file with its next start", () => {
  const [cluster, primary, original, other] = served();
  const drill = drillOf(cluster);
  for (let round = 0; round < 4; round += 1) work(drill, 1);
  work(cluster, 1);
  for (const node of [original, other]) node.stop();
  const stray = connect(cluster, strayOf(drill, cluster, original.index, "keeps running"));
  wait(cluster, 5);
  stray.stop();
  connect(cluster, stray);
  wait(cluster, 5);
  expect(primary.replica.watch.isStranger(stray.index)).toBe(true);
  stray.stop();
  connect(cluster, other);
  expectWhole(cluster, original);
  expect(primary.replica.watch.isStranger(original.index)).toBe(false);
});

test.each([2, 3])("a clone that contends with its original stops none of %i replicas", (count) => {
  const [cluster, , original] = served(count);
  const drill = drillOf(cluster);
  connect(cluster, original);
  wait(cluster, 1);
  const stray = strayOf(drill, cluster, original.index);
  contend(cluster, stray, original);
  expectWhole(cluster, original);
});

test("two strays do not outvote a replica that its real peers still reach", () => {
  const [cluster, , ...originals] = served();
  const second = secondOf(cluster);
  const strays = originals.map(({ index }) => strayOf(second, cluster, index));
  for (let round = 0; round < 10; round += 1) {
    for (const machines of [strays, originals]) {
      for (const machine of machines) connect(cluster, machine);
      wait(cluster, 0.5);
    }
  }
  expectWhole(cluster, originals[0]!);
});

test.each([2, 3])("a rebuilt file of a second cluster replaces none of %i real ones", (count) => {
  const [cluster, , original] = served(count);
  const second = secondOf(cluster);
  for (const { index } of second.nodes) rebuild(second, index);
  original.stop();
  wait(cluster, 4);
  const stray = connect(cluster, strayOf(second, cluster, original.index));
  // One of two is no majority, so nothing outvotes that stray.
  expect(cluster.until(() => stray.ended !== null, 10)).toBe(count === 3);
  stray.stop();
  expectWhole(cluster, original);
});

test("a follower takes no prepare from a stray, although its real primary is the author's namesake", () => {
  const [cluster, primary, follower, other] = served();
  const second = secondOf(cluster);
  const prepares: Uint8Array[] = [];
  second.loses = (_from, _to, bytes) => {
    if (bytes[frame.at.command] === Command.prepare) prepares.push(bytes);
    return false;
  };
  second.askTimes(8);
  expect(second.primary!.replica.view).toBe(primary.replica.view);
  expect(second.primary!.replica.op).toBeGreaterThan(follower.replica.op + 1);
  other.stop();
  connect(cluster, strayOf(second, cluster, other.index, "keeps running"));
  wait(cluster, 1);
  const { op, commitMax } = follower.replica;
  for (const sender of [other.index, -1])
    for (const prepare of prepares) follower.receive(prepare, fromMember(sender));
  expect(follower.replica).toMatchObject({ op, commitMax });
});

test("a primary takes no request that a stray forwards", () => {
  const [cluster, primary, follower, other] = served();
  const second = secondOf(cluster);
  other.stop();
  connect(cluster, strayOf(second, cluster, other.index));
  wait(cluster, 1);
  const request = cluster.client.request(Operation.noop, new Uint8Array(0));
  const opAfter = ({ index }: Node): number => {
    primary.receive(request, fromMember(index));
    wait(cluster, 0.1);
    return primary.replica.op;
  };
  const { op } = primary.replica;
  expect([opAfter(other), opAfter(follower)]).toEqual([op, op + 1]);
});

test("a copy that already runs with a majority does not vote while a peer knows better", () => {
  const [cluster, informed, copied, ignorant] = served();
  const snapshot = machineWith(cluster, copied, copyOf(copied.io));
  ignorant.stop();
  // Only the marks go on, so no write is lost.
  copied.restart();
  wait(cluster, 7);
  copied.stop();
  for (const { index } of [copied, ignorant]) cluster.cutBetween(informed.index, index);
  ignorant.start();
  connect(cluster, snapshot);
  expect(cluster.until(() => cluster.level([copied.index, ignorant.index]))).toBe(true);

  cluster.cut.clear();
  connect(cluster, informed);
  wait(cluster, 0.1);
  const votes = votesOf(cluster, snapshot);
  for (let round = 0; round < 5; round += 1) {
    cluster.ask();
    wait(cluster, 2.2);
  }
  expect(votes).toEqual([]);
  expect(snapshot.problems.map(({ code }) => code)).toContain("peer_wrong_file");
  // Without the peer that backs it, it is refused.
  ignorant.stop();
  expectRefused(cluster, snapshot, Refusal.oldCopy);
});

test("two snapshots that start together are refused by the one replica that knows better", () => {
  const [cluster, , ...originals] = served();
  const snapshots = originals.map((node) => machineWith(cluster, node, copyOf(node.io)));
  work(cluster, 3);
  for (const node of cluster.nodes) node.stop();
  for (const node of [cluster.nodes.find((each) => !originals.includes(each))!, ...snapshots])
    connect(cluster, node);
  wait(cluster, 10);
  for (const snapshot of snapshots) expectRefused(cluster, snapshot, Refusal.oldCopy);
});

test("a snapshot cannot wait out the objection of a peer that is starting itself", () => {
  const [cluster, informed, copied, ignorant] = served();
  const snapshot = machineWith(cluster, copied, copyOf(copied.io));
  for (const { index } of [informed, copied]) cluster.cutBetween(ignorant.index, index);
  work(cluster, 3);
  work(cluster, 3);
  for (const node of [informed, copied]) node.stop();
  cluster.cut.clear();
  cluster.cutBetween(informed.index, ignorant.index);
  const votes = votesOf(cluster, snapshot);
  for (const node of [informed, snapshot]) connect(cluster, node);
  wait(cluster, 0.5);
  informed.stop();
  expectRefused(cluster, snapshot, Refusal.oldCopy);
  expect(votes).toEqual([]);
});

test.each(["boots", "keeps running"])(
  "a replica that was away forms no quorum with a stray that %s, if a real peer rejects that",
  (how) => {
    const [cluster, informed, original, ignorant] = served();
    ignorant.stop();
    const drill = drillOf(cluster, ignorant);
    for (let round = 0; round < 4; round += 1) work(cluster, 3);
    const { commitMin, view } = informed.replica;
    for (const node of [informed, original]) node.stop();
    connect(cluster, ignorant);
    const stray = connect(cluster, strayOf(drill, cluster, original.index, how));
    connect(cluster, informed);
    wait(cluster, 30);
    expect(ignorant.problems.map(({ text }) => text)).toContainEqual(
      expect.stringContaining("reject each other's data files"),
    );
    expect(ignorant.replica.logView).toBeLessThanOrEqual(view);
    stray.stop();
    cluster.askTimes(2);
    expect(cluster.lastReply!.op).toBeGreaterThan(commitMin);
  },
);

test.each([
  ["boots", "runs"],
  ["boots", "has restarted"],
  ["keeps running", "runs"],
  ["keeps running", "has restarted"],
])(
  "a stray that %s forms no quorum with a replica that was away, while a real peer that %s objects",
  (how, peer) => {
    const [cluster, informed, original, ignorant] = served();
    ignorant.stop();
    const drill = drillOf(cluster, ignorant);
    for (let round = 0; round < 4; round += 1) work(cluster, 3);
    const { commitMin, view } = informed.replica;
    original.stop();
    wait(cluster, 4);
    cluster.cutBetween(informed.index, ignorant.index);
    if (peer === "has restarted") {
      informed.stop();
      connect(cluster, informed);
    }
    const stray = connect(cluster, strayOf(drill, cluster, original.index, how));
    wait(cluster, 3);
    const votes = votesOf(cluster, stray);
    connect(cluster, ignorant);
    wait(cluster, 30);
    expect(votes).toEqual([]);
    // Peers remember a start once it is vetted, so a stray that has booted must not get that far.
    expect(stray.replica.state.superblock.process.isVetted).toBe(how !== "boots");
    expect(ignorant.replica.logView).toBeLessThanOrEqual(view);
    stray.stop();
    cluster.cut.clear();
    cluster.askTimes(2);
    expect(cluster.lastReply!.op).toBeGreaterThan(commitMin);
  },
);

// This is the schedule above with "real" and "drill" swapped. No process can see which way round it is, so a stray
// holds up this correct quorum too.
test.each(["boots", "keeps running"])(
  "a real peer that alone meets a stray that %s waits",
  (how) => {
    const [cluster, original, informed, ignorant] = served();
    ignorant.stop();
    const drill = drillOf(cluster, ignorant);
    for (let round = 0; round < 4; round += 1) work(cluster, 3);
    const { op } = cluster.lastReply!;
    for (const node of [informed, original]) node.stop();
    cluster.cutBetween(original.index, ignorant.index);
    const stray = connect(cluster, strayOf(drill, cluster, original.index, how));
    for (const node of [informed, ignorant]) connect(cluster, node);
    wait(cluster, 10);
    expect(informed.replica.watch.isStranger(stray.index)).toBe(true);
    expect(stray.replica.watch.isStranger(informed.index)).toBe(true);
    expect(informed.replica.watch.isVetted).toBe(false);
    expect(informed.problems.map(({ text }) => text)).toContainEqual(
      expect.stringContaining("stop whichever of the two runs on a copy"),
    );
    stray.stop();
    wait(cluster, 10);
    // The harness would follow the stray's view.
    const primary = [informed, ignorant].find(({ replica }) => replica.isNormalPrimary);
    Object.defineProperty(cluster, "primary", { value: primary });
    cluster.askTimes(2);
    expect(cluster.lastReply!.op).toBeGreaterThan(op);
  },
);

// A stricter test of starts would make this stray reject the informed replica, and then ignore its objection.
test("a stray that admits the informed replica is refused, although that is cut off from the one that was away", () => {
  const [cluster, informed, original, ignorant] = served();
  ignorant.stop();
  const drill = drillOf(cluster, ignorant);
  for (let round = 0; round < 2; round += 1) {
    informed.restart();
    work(cluster, 1);
    work(cluster, 1);
  }
  original.stop();
  cluster.cutBetween(informed.index, ignorant.index);
  const stray = connect(cluster, strayOf(drill, cluster, original.index));
  const votes = votesOf(cluster, stray);
  connect(cluster, ignorant);
  expectRefused(cluster, stray, Refusal.oldCopy);
  expect(votes).toEqual([]);
});

test("a stray that reaches one of five replicas does not refuse it", () => {
  const [cluster, primary, original, reached] = served(5);
  const drill = drillOf(cluster);
  original.stop();
  wait(cluster, 4);
  for (const node of cluster.nodes)
    if (node !== reached && node !== original) cluster.cutBetween(original.index, node.index);
  const stray = connect(cluster, strayOf(drill, cluster, original.index, "keeps running"));
  // The harness would follow the stray's view.
  Object.defineProperty(cluster, "primary", { value: primary });
  for (let round = 0; round < 15; round += 1) {
    cluster.ask();
    wait(cluster, 2.2);
  }
  expect(reached.replica.watch.isVetted).toBe(false);
  stray.stop();
  cluster.cut.clear();
  expectWhole(cluster, original);
});

test.each(["boots", "keeps running"])(
  "a stray that %s and reaches both peers does not hold up the restart of one",
  (how) => {
    const [cluster, , original, restarted] = served();
    const drill = drillOf(cluster);
    for (let round = 0; round < 3; round += 1) work(cluster, 1);
    original.stop();
    connect(cluster, strayOf(drill, cluster, original.index, how));
    restarted.stop();
    connect(cluster, restarted);
    expect(cluster.until(() => restarted.replica.watch.isVetted, 2)).toBe(true);
  },
);

test.each([8, 9])("at level %i, a stray that boots again and again pauses no majority", (level) => {
  const [cluster, primary, original, follower] = served(3, { levels: { max: level } });
  const drill = drillOf(cluster);
  for (let round = 0; round < 3; round += 1) work(cluster, 1);
  original.stop();
  wait(cluster, 4);
  expect(primary.replica.state.headLevel).toBe(level);
  const stray = strayOf(drill, cluster, original.index);
  const isPaused = () => [primary, follower].some(({ replica }) => !replica.watch.isVetted);
  for (let round = 0; round < 3; round += 1) {
    connect(cluster, stray);
    // The majority needs a moment to learn that the stray objects to all of it.
    wait(cluster, 0.2);
    expect(cluster.until(isPaused, 8)).toBe(false);
    expect(stray.ended).toEqual(outvoted);
    stray.crash(1);
    stray.ended = null;
  }
  expectWhole(cluster, original);
});

test("a replica that a running stray has paused goes on when the original returns", () => {
  const [cluster, primary, original, reached] = served();
  const drill = drillOf(cluster);
  for (let round = 0; round < 3; round += 1) work(cluster, 1);
  original.stop();
  wait(cluster, 4);
  cluster.cutBetween(original.index, primary.index);
  connect(cluster, strayOf(drill, cluster, original.index, "keeps running"));
  wait(cluster, 10);
  expect(reached.replica.watch.isVetted).toBe(false);
  cluster.cut.clear();
  expectWhole(cluster, original);
});

test("two strays of a later restore do not stop a replica that its real peers still reach", () => {
  const [source, { io }] = served();
  const restored = (madeAt: number): Cluster => {
    const cluster = Object.assign(new Cluster(3, { stopped: true }), { time: source.time });
    for (const node of cluster.nodes) restore(node, io, false, madeAt);
    for (const node of cluster.nodes) node.start();
    newClient(cluster);
    work(cluster, 2);
    return cluster;
  };
  const [cluster, drill] = [restored(1000), restored(9000)];
  const originals = cluster.nodes.slice(1);
  for (const { index } of originals)
    connect(cluster, strayOf(drill, cluster, index, "keeps running"));
  wait(cluster, 1);
  for (const original of originals) connect(cluster, original);
  expectWhole(cluster, originals[0]!);
});

test("a replacement with an early time is rebuilt from a peer that nobody else can vet", () => {
  const [cluster, peer, lost] = served(2);
  rebuild(cluster, lost.index);
  for (const node of cluster.nodes) node.stop();
  connect(cluster, peer);
  const replacement = connect(cluster, recovered(cluster, lost, 400));
  expect(cluster.until(() => isRebuilt(replacement))).toBe(true);
});

test("a machine that resumes from memory cannot wait out a peer that is starting", () => {
  const [cluster, informed, frozen, ignorant] = served();
  ignorant.stop();
  // The frozen machine gets no ticks while its file goes on elsewhere.
  const original = connect(cluster, machineWith(cluster, frozen, copyOf(frozen.io)));
  wait(cluster, 8);
  for (let round = 0; round < 3; round += 1) work(cluster, 3);
  for (const node of [original, informed]) node.stop();
  for (const node of [informed, frozen]) connect(cluster, node);
  wait(cluster, 10);
  informed.stop();
  const votes = votesOf(cluster, frozen);
  connect(cluster, ignorant);
  wait(cluster, 15);
  expect(votes).toEqual([]);
});

test("a file that hears a stray a moment before its majority is not refused", () => {
  const [cluster, , original, late] = served(5);
  const drill = drillOf(cluster);
  original.stop();
  for (const node of cluster.nodes)
    if (node !== late && node !== original) cluster.cutBetween(late.index, node.index);
  wait(cluster, 4);
  const stray = connect(cluster, strayOf(drill, cluster, original.index, "keeps running"));
  wait(cluster, 0.5);
  cluster.cut.clear();
  connect(cluster, late);
  expect(cluster.until(() => stray.ended !== null)).toBe(true);
  stray.stop();
  expectWhole(cluster, original);
});

test("old pings that the network repeats do not outvote a replica", () => {
  const [cluster, primary] = served();
  const pings = new Map<number, Uint8Array>();
  cluster.loses = (from, to, bytes) => {
    if (to === primary.index && bytes[frame.at.command] === Command.ping && !pings.has(from))
      pings.set(from, bytes.slice());
    return false;
  };
  for (let round = 0; round < 3; round += 1) work(cluster, 1);
  cluster.loses = () => true;
  for (let round = 0; round < 20; round += 1) {
    for (const [from, ping] of pings) primary.receive(ping, fromMember(from));
    wait(cluster, 0.5);
  }
  expect([...pings.keys()].map((from) => primary.replica.watch.isStranger(from))).toEqual([
    true,
    true,
  ]);
  cluster.loses = () => false;
  cluster.askTimes(2);
});
