/** A primary that is much worse than its followers gives way soon, and only then. All times are simulated. */
import { expect, test } from "vitest";
import { ColdPrimary, warmBytes } from "../../src/consensus/fitness/cold-primary.ts";
import { restTicks } from "../../src/consensus/timeouts.ts";
import { Prng } from "../../src/core/prng.ts";
import { Completion } from "../../src/io/io.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import type { Cluster, Node } from "./cluster.ts";
import { begin, otherClient, reach, said, wait } from "./schedules.ts";
import { codesOf, hangOne, slowDisk, starve, viewsOf, writeFor } from "./sick.ts";
import { grow } from "./volume.ts";

const restS = restTicks / 100;

function deafen(cluster: Cluster, { index }: Node): void {
  for (const other of cluster.nodes) cluster.cut.add(`${other.index} ${index}`);
}

type Fault = (cluster: Cluster, primary: Node, next: Node, last: Node) => void;

const faults: [name: string, code: string, strike: Fault][] = [
  ["a slow disk", "primary_gave_way", (cluster, primary) => slowDisk(cluster, primary, 200)],
  ["a hung disk", "primary_gave_way", (cluster, primary) => slowDisk(cluster, primary, 1e9)],
  [
    "a tenth of a processor",
    "primary_gave_way",
    (cluster, primary) => starve(cluster, primary, 10),
  ],
  ["no incoming messages", "primary_cut_off", deafen],
  [
    "one link open in each direction",
    "primary_cut_off",
    (cluster, { index }, next, last) => {
      cluster.cut.add(`${index} ${next.index}`).add(`${last.index} ${index}`);
    },
  ],
];

test.each(faults)("a primary with %s is replaced once, within 2 s", (_name, code, strike) => {
  const [cluster, primary, next, last] = begin();
  const { view } = primary.replica;
  strike(cluster, primary, next, last);
  expect(writeFor(cluster, 2)).toBeLessThanOrEqual(2000);
  expect([cluster.primary, next.replica.view]).toEqual([next, view + 1]);
  expect(codesOf(primary)).toContain(code);
  writeFor(cluster, 4);
  wait(cluster, 40);
  expect([next.replica.view, last.replica.view]).toEqual([view + 1, view + 1]);
});

test.each([50, 120, 190])(
  "a primary whose checkpoints make many I/Os of %i ms in a row gives way",
  (ms) => {
    const [cluster, primary, next] = begin();
    const { gridAt, headerRingAt } = new DataFileLayout(primary.format);
    slowDisk(cluster, primary, ms, ({ fileAt }) => fileAt < headerRingAt || fileAt >= gridAt);
    for (let count = 0; count < 60; count += 1) cluster.ask();
    expect([cluster.primary!.index, codesOf(primary).at(-1)]).toEqual([
      next.index,
      "primary_gave_way",
    ]);
  },
);

test("a primary whose lookups make many I/Os in a row does not give way to idle equals", () => {
  const [cluster, primary] = begin();
  grow(cluster, 10);
  cluster.askTimes(13);
  const { gridAt } = new DataFileLayout(primary.format);
  for (const node of cluster.nodes) slowDisk(cluster, node, 100, ({ fileAt }) => fileAt >= gridAt);
  const [views, prng] = [viewsOf(cluster), new Prng(1)];
  for (let count = 0; count < 40; count += 1) {
    // Random ids of those accounts.
    const ids = new Uint32Array(4 * 300);
    for (let at = 0; at < ids.length; at += 4)
      ids.set([32 * prng.below(4000), prng.range(3, 11)], at);
    const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(ids.buffer)]);
    cluster.answer(cluster.client.request(Operation.lookupAccounts, body));
  }
  expect(viewsOf(cluster)).toEqual(views);
});

/** The primary takes a request of a megabyte, and is then not heard. */
function fallSilentAfterBurst(cluster: Cluster, primary: Node): void {
  const body = encodeRequest(Operation.createAccounts, [new Uint8Array(8000 * 128)]);
  cluster.answer(cluster.client.request(Operation.createAccounts, body));
  starve(cluster, primary, 1e9);
}

test("a primary gets a second more for its first large op, and no longer", () => {
  const [cluster, primary, next] = begin();
  fallSilentAfterBurst(cluster, primary);
  wait(cluster, 1.2);
  expect(cluster.primary!.index).toBe(primary.index);
  reach(cluster, () => next.replica.isNormalPrimary, 0.5);
});

test("only a burst at the start of a view earns a primary more time", () => {
  const cold = new ColdPrimary();
  const earns = (view: number, sizeBytes: number): boolean => {
    cold.onPrepare(view, sizeBytes);
    return cold.tick();
  };
  for (let bytes = 0; bytes < warmBytes; bytes += 8192) expect(earns(1, 8192)).toBe(false);
  expect([earns(1, 1e6), earns(2, 1e6)]).toEqual([false, true]);
});

test("a primary that is killed in its first large op gets no more time", () => {
  const [cluster, primary, next, last] = begin();
  fallSilentAfterBurst(cluster, primary);
  for (const { replica } of [next, last]) replica.onPeerLost(primary.index);
  reach(cluster, () => next.replica.isNormalPrimary, 0.3);
});

test("an idle primary that hears nobody is replaced too", () => {
  const [cluster, primary, next] = begin();
  deafen(cluster, primary);
  reach(cluster, () => next.replica.isNormalPrimary, 1.5);
});

test("a primary whose followers' reports get lost is not cut off", () => {
  const [cluster, primary] = begin();
  const views = viewsOf(cluster);
  cluster.lost.add(Command.fitness);
  wait(cluster, 20);
  expect([viewsOf(cluster), codesOf(primary)]).toEqual([views, []]);
});

test("a primary stays if its followers answer again before they miss it", () => {
  const [cluster, primary] = begin();
  const views = viewsOf(cluster);
  deafen(cluster, primary);
  reach(cluster, () => primary.replica.progress.isCutOff, 1);
  cluster.cut.clear();
  writeFor(cluster, 2);
  expect(viewsOf(cluster)).toEqual(views);
  expect(said(primary, "enough followers answer again")).toBe(true);
});

test("a primary whose execution hangs on the grid tries the followers' disks, and gives way", () => {
  const [cluster, primary, next] = begin();
  const { replica, storage } = primary.parts!;
  const { op } = replica;
  hangOne(primary, 0);
  storage.grid.io.sync(new Completion(() => {}), 0);
  Object.defineProperty(replica.execution, "idle", { value: false });
  replica.execution.drain = () => {};
  reach(cluster, () => next.replica.isNormalPrimary, 1.5);
  expect(next.replica.op).toBe(op + 1);
});

test("an I/O that no work waits for moves the primary only if it hangs for seconds", () => {
  const [cluster, primary, next] = begin();
  hangOne(primary, 0);
  primary.parts!.io.sync(new Completion(() => {}), 0);
  writeFor(cluster, 2);
  expect(cluster.primary).toBe(primary);
  reach(cluster, () => cluster.primary === next, 1);
});

test("hiccups of the primary's disk or process move nothing", () => {
  const [cluster, primary] = begin();
  const { post } = otherClient(cluster);
  const views = viewsOf(cluster);
  for (let count = 0; count < 3; count += 1) {
    slowDisk(cluster, primary, 1e9);
    post(primary);
    wait(cluster, 0.8);
    slowDisk(cluster, primary, 0);
    starve(cluster, primary, 30);
    writeFor(cluster, 0.3);
    starve(cluster, primary, 1);
    writeFor(cluster, 3);
  }
  expect([viewsOf(cluster), codesOf(primary)]).toEqual([views, []]);
});

test("a primary that is late because it computes stays", () => {
  const [cluster, primary] = begin();
  const views = viewsOf(cluster);
  starve(cluster, primary, 4);
  Object.assign(cluster.time, { computedMs: () => cluster.time.monotonicMs() });
  writeFor(cluster, 6);
  expect([viewsOf(cluster), primary.replica.fitness.ailment]).toEqual([views, null]);
});

test("a primary stays if all replicas are starved alike", () => {
  const [cluster, primary] = begin();
  const views = viewsOf(cluster);
  for (const node of cluster.nodes) starve(cluster, node, 10);
  writeFor(cluster, 6);
  expect([viewsOf(cluster), primary.replica.fitness.ailment]).toEqual([views, "starved"]);
});

test("a starved primary does not trust reports from before its trouble began", () => {
  const [cluster, primary] = begin();
  const views = viewsOf(cluster);
  // Starved followers may take seconds for their next report.
  cluster.lost.add(Command.fitness);
  for (const node of cluster.nodes) starve(cluster, node, 10);
  writeFor(cluster, 2);
  expect([viewsOf(cluster), primary.replica.fitness.ailment]).toEqual([views, "starved"]);
});

test("a primary gives up if its followers acknowledge only what a peer has relayed", () => {
  const [cluster, primary] = begin(4);
  const [first, second, relay] = cluster.nodes.filter((node) => node !== primary);
  for (const node of [first!, second!]) cluster.cut.add(`${primary.index} ${node.index}`);
  cluster.cut.add(`${relay!.index} ${primary.index}`);
  wait(cluster, 0.65);
  // Each write that a follower gets from the relay is acknowledged as this one is.
  const { followers } = primary.replica;
  for (let step = 0; step < 15; step += 1) {
    followers.onAcknowledgement(first!.index);
    wait(cluster, 0.1);
  }
  expect(codesOf(primary)).toContain("primary_cut_off");
  expect(primary.replica.isNormalPrimary).toBe(false);
});

test("a slow primary stays if its followers are only a little faster", () => {
  const [cluster, primary, next, last] = begin();
  const views = viewsOf(cluster);
  slowDisk(cluster, primary, 150);
  for (const node of [next, last]) slowDisk(cluster, node, 100);
  writeFor(cluster, 8);
  expect([viewsOf(cluster), primary.replica.fitness.ailment]).toEqual([views, "slow_disk"]);
});

test("a slow primary stays if the others would need its disk anyway", () => {
  const [cluster, primary, next, last] = begin();
  const { view } = primary.replica;
  last.stop();
  slowDisk(cluster, primary, 300);
  writeFor(cluster, 15);
  expect([primary.replica.view, next.replica.view]).toEqual([view, view]);
});

test("a sick primary passes over a sick follower", () => {
  const [cluster, primary, next, last] = begin(5);
  slowDisk(cluster, next, 300);
  writeFor(cluster, 2);
  slowDisk(cluster, primary, 300);
  writeFor(cluster, 2);
  expect(cluster.primary).toBe(last);
  expect(codesOf(next)).not.toContain("primary_gave_way");
});

test("the ailment is named while it lasts, and for 30 s more", () => {
  const [cluster, , follower] = begin();
  slowDisk(cluster, follower, 300);
  writeFor(cluster, 3);
  slowDisk(cluster, follower, 0);
  wait(cluster, restS - 1);
  expect([follower.replica.fitness.ailment, codesOf(follower)]).toEqual([
    "slow_disk",
    ["replica_slow"],
  ]);
  wait(cluster, 2);
  expect(follower.replica.fitness.ailment).toBeNull();
});

test("trouble that follows the primary moves it ever more rarely", () => {
  const [cluster] = begin();
  const movedS: number[] = [];
  let sick: Node | null = null;
  const beganMs = cluster.time.monotonicMs();
  for (let step = 0; step < 2000; step += 1) {
    const { primary } = cluster;
    if (primary !== null && primary !== sick) {
      for (const node of cluster.nodes) starve(cluster, node, node === primary ? 4 : 1);
      if (sick !== null) movedS.push((cluster.time.monotonicMs() - beganMs) / 1000);
      sick = primary;
    }
    // Under load, prepares tell the followers that it is alive.
    primary?.replica.peers.heartbeat();
    wait(cluster, 0.2);
  }
  const gaps = movedS.slice(1).map((at, index) => at - movedS[index]!);
  expect(Math.min(...gaps)).toBeGreaterThanOrEqual(restS);
  expect(gaps.at(-1)).toBeGreaterThanOrEqual(2 * restS);
});

test("a very slow disk that follows the primary moves it once around, and no further", () => {
  const [cluster, first] = begin();
  const { view } = first.replica;
  for (let step = 0; step < 25; step += 1) {
    const { primary } = cluster;
    for (const node of cluster.nodes) slowDisk(cluster, node, node === primary ? 550 : 0);
    writeFor(cluster, 0.01);
    wait(cluster, 1.2);
  }
  expect(cluster.primary!.replica.view).toBe(view + 3);
});

test("a follower's hiccup of long ago does not keep a hung primary in place", () => {
  const [cluster, primary, next, last] = begin();
  slowDisk(cluster, last, 450);
  writeFor(cluster, 0.01);
  wait(cluster, 2);
  slowDisk(cluster, last, 0);
  wait(cluster, 3);
  slowDisk(cluster, primary, Number.POSITIVE_INFINITY);
  writeFor(cluster, 0.01);
  reach(cluster, () => cluster.primary === next, 1.2);
});

test("a hung primary gives way even to a replica that was slow a moment ago", () => {
  const [cluster, primary, next] = begin();
  slowDisk(cluster, primary, 200);
  writeFor(cluster, 2);
  slowDisk(cluster, primary, 0);
  writeFor(cluster, 3);
  expect(cluster.primary).toBe(next);
  slowDisk(cluster, next, 1e9);
  expect(writeFor(cluster, 2)).toBeLessThanOrEqual(2000);
  expect(cluster.primary!.index).toBe((next.index + 1) % 3);
});

test("of four replicas, two with room are enough for a full primary to give way", () => {
  const [cluster, primary, next, last] = begin(4);
  next.stop();
  primary.replica.lacksRoom = true;
  reach(cluster, () => cluster.primary === last, 2);
  cluster.ask();
});

test("a primary without room stays if one follower is full and the other dies", () => {
  const [cluster, primary, next, last] = begin();
  const { view } = primary.replica;
  next.replica.lacksRoom = true;
  last.stop();
  primary.replica.lacksRoom = true;
  wait(cluster, 5);
  expect(primary.replica.view).toBe(view);
});

test("a primary without room gives way only to a quorum that has some", () => {
  const [cluster, primary, next, last] = begin();
  last.replica.lacksRoom = true;
  wait(cluster, 0.5);
  primary.replica.lacksRoom = true;
  wait(cluster, 3);
  expect(cluster.primary).toBe(primary);
  last.replica.lacksRoom = false;
  // Its own next look may find room too.
  wait(cluster, 1);
  expect(cluster.primary).toBe(primary);
  reach(cluster, () => cluster.primary === next, 0.5);
});

test("a new primary asks all peers at once for an op that it lacks", () => {
  const [cluster, primary, next] = begin(5);
  cluster.cut.add(`${primary.index} ${next.index}`);
  cluster.ask();
  primary.stop();
  const asked = new Set<number>();
  cluster.loses = (from, to, bytes) => {
    const asks = from === next.index && bytes[frame.at.command] === Command.getPrepare;
    if (asks && next.replica.isPrimary) asked.add(to);
    return asks && !next.replica.isPrimary;
  };
  reach(cluster, () => next.replica.isNormalPrimary, 2);
  const peers = cluster.nodes.filter((node) => node !== next && node !== primary);
  expect([...asked]).toEqual(expect.arrayContaining(peers.map(({ index }) => index)));
});
