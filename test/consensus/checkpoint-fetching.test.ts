/** When a replica moves to a peer's checkpoint, and how it gets there while the cluster goes on. */
import { describe, expect, test } from "vitest";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { tinyFormat, tinyRuns } from "../replica/harness.ts";
import { Cluster, type Node } from "./cluster.ts";
import { begin, damageBlocks, isPrepare, reach, wait, writeUntil } from "./schedules.ts";

const { checkpointInterval: interval, slotCount, blockSize } = tinyFormat;

function moves(notes: readonly string[]): number {
  return notes.filter((note) => note.startsWith("moving to")).length;
}

test.each([
  ["was away", false],
  ["replaces a lost file", true],
])("one that %s goes on to newer checkpoints without opening anew", (_, lost) => {
  const cluster = new Cluster(3);
  cluster.askTimes(interval + 3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const away = cluster.nodes[(cluster.primary!.index + 1) % 3]!;
  const others = [0, 1, 2].filter((index) => index !== away.index);
  away.stop();
  cluster.askTimes(slotCount + interval);
  if (lost) away.makeFile(true);

  // It moves to a checkpoint, and gets nothing of it for as long as others have it.
  cluster.lost.add(Command.block);
  away.start();
  expect(cluster.until(() => moves(away.notes) === 1)).toBe(true);
  const first = away.parts!.superblock.checkpointOp;
  cluster.askTimes(3 * interval);
  cluster.lost.delete(Command.block);
  expect(
    cluster.until(() => cluster.level([0, 1, 2]), 60),
    away.notes.join("\n"),
  ).toBe(true);

  expect(moves(away.notes)).toBe(1);
  expect(away.notes.join("\n")).toMatch(
    /the checkpoint at op \d+ is complete, after \d+ older one/,
  );
  expect(away.parts!.superblock.checkpointOp).toBeGreaterThan(first);
  expect(away.parts!.superblock.syncing).toBe(false);
  // It is needed now, and has all that was acknowledged.
  cluster.nodes[others[0]!]!.stop();
  cluster.askTimes(interval);
  expect(cluster.until(() => cluster.level([away.index, others[1]!]))).toBe(true);
});

test.each([
  ["holds back for it", true],
  ["does not hold back", false],
])(
  "one whose checkpoints are old as soon as they are whole opens one all the same: the primary %s",
  (_, holds) => {
    const cluster = new Cluster(3);
    cluster.askTimes(interval + 3);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    const away = cluster.nodes[(cluster.primary!.index + 1) % 3]!;
    away.stop();
    cluster.askTimes(slotCount + interval);
    if (!holds) cluster.primary!.replica.primary.syncPace.fetched = () => {};

    cluster.lost.add(Command.block);
    away.start();
    expect(cluster.until(() => moves(away.notes) === 1)).toBe(true);
    // It believes nobody whom it does not know yet: all have pinged each other by then.
    cluster.until(() => false, 2);
    expect(away.replica.fetching).not.toBe(null);
    for (let round = 0; round < 6 && away.replica.fetching !== null; round += 1) {
      const { fetching } = away.replica;
      const before = fetching.moves;
      // It hears of the next checkpoint when it has all of its own.
      cluster.lost.add(Command.block).add(Command.view);
      const { checkpointOp } = away.parts!.superblock;
      while (cluster.primary!.parts!.superblock.checkpointOp <= checkpointOp) cluster.ask();
      cluster.lost.delete(Command.block);
      expect(
        cluster.until(() => fetching.whole),
        away.notes.join("\n"),
      ).toBe(true);
      // What the next one has does not come at once.
      cluster.lost.delete(Command.view);
      cluster.lost.add(Command.block);
      const isOn = (): boolean => away.replica.fetching === null || fetching.moves > before;
      expect(cluster.until(isOn), away.notes.join("\n")).toBe(true);
    }
    expect(away.replica.fetching, away.notes.join("\n")).toBe(null);
    expect(away.notes.join("\n")).toMatch(/ is complete, after [1-9]\d* older one/);
    cluster.lost.clear();
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    expect(moves(away.notes)).toBe(1);
  },
);

describe("a stuck follower of an idle cluster has executed the op of its peers' checkpoint", () => {
  const checkpointOf = (node: Node) => node.parts!.superblock.checkpointOp;

  /** Later prepares name the follower's checkpoints, so it would stop if its state differed. */
  function expectSound(cluster: Cluster): void {
    const all = cluster.nodes.map(({ index }) => index);
    reach(cluster, () => cluster.level(all));
    cluster.askTimes(4 * interval);
    reach(cluster, () => cluster.level(all));
  }

  test("it moves there if the merge before its own freeze needs a block that no peer sends", () => {
    const [cluster, primary, follower] = begin(3, { runs: tinyRuns });
    writeUntil(cluster, 39, 40);
    damageBlocks(follower, 1, 200);
    cluster.lost.add(Command.block);
    writeUntil(cluster, 46, 40);
    expect([follower.replica.commitMin, checkpointOf(primary)]).toEqual([42, 42]);
    reach(cluster, () => moves(follower.notes) === 1);
    cluster.lost.clear();
    expectSound(cluster);
  });

  test("it moves there if its own freeze relocates pages from a block that peers have reused", () => {
    const [cluster, primary, follower] = begin();
    writeUntil(cluster, 119, 6);
    damageBlocks(follower, 1);
    cluster.lost.add(Command.getBlocks);
    writeUntil(cluster, 129, 6);
    expect(follower.replica.commitMin).toBeGreaterThan(120);
    expect([follower, primary].map(checkpointOf)).toEqual([114, 120]);
    cluster.lost.clear();
    expectSound(cluster);
    expect(moves(follower.notes)).toBe(1);
  });

  test.each(["follower", "primary"])(
    "a cluster of two does not reuse such a block while the %s waits for it",
    (role) => {
      const [cluster, primary, follower] = begin(2);
      const node = role === "primary" ? primary : follower;
      writeUntil(cluster, 119, 6);
      damageBlocks(node, 1);
      cluster.lost.add(Command.getBlocks);
      writeUntil(cluster, 125, 6);
      expect(() => cluster.ask()).toThrow("the client is answered");
      expect(checkpointOf(node)).toBe(114);
      cluster.lost.clear();
      cluster.askAgain();
      expectSound(cluster);
      expect(moves(node.notes)).toBe(0);
    },
  );

  test("it moves there if it waits for such a block after the last committed op, with the third replica silent", () => {
    const [cluster, , follower, third] = begin();
    writeUntil(cluster, 119, 6);
    damageBlocks(follower, 1);
    cluster.lost.add(Command.getBlocks);
    writeUntil(cluster, 126, 6);
    const { commitMin, commitMax } = follower.replica;
    expect([commitMin, commitMax, checkpointOf(follower)]).toEqual([126, 126, 114]);
    cluster.loses = (from, to) => from === third.index || to === third.index;
    cluster.lost.clear();
    // It cannot acknowledge this op before it has a newer checkpoint.
    cluster.ask();
    expect(moves(follower.notes)).toBe(1);
    cluster.loses = () => false;
    expectSound(cluster);
  });

  test("it keeps its own checkpoint if it waits only for its disk", () => {
    const [cluster, primary, follower] = begin();
    writeUntil(cluster, 17, 1);
    const { gridAt } = new DataFileLayout(tinyFormat);
    for (let block = 0; block < 200; block += 1)
      follower.io.stalled.add(gridAt + block * blockSize);
    writeUntil(cluster, 24, 1);
    wait(cluster, 1);
    const { execution, stateSync } = follower.replica;
    expect([execution.idle, stateSync.ticksStuck]).toEqual([false, 0]);
    writeUntil(cluster, 29, 1);
    wait(cluster, 20);
    const { commitMin } = follower.replica;
    expect([commitMin, checkpointOf(primary), moves(follower.notes)]).toEqual([24, 24, 0]);
  });

  test("it keeps its own checkpoint, from which alone a block of the newer one can be made again", () => {
    const [cluster, primary, follower] = begin(2, { runs: tinyRuns });
    // An op between the two checkpoints writes this block of a run, and a merge reads it in op 26.
    const address = 45;
    writeUntil(cluster, 24, 40);
    damageBlocks(follower, address);
    cluster.lost.add(Command.block);
    writeUntil(cluster, 29, 40);
    damageBlocks(primary, address);
    cluster.lost.clear();
    wait(cluster, 20);
    expect([follower.replica.commitMin, follower.replica.lacksBlocks]).toEqual([26, true]);
    expect([follower, primary].map(checkpointOf)).toEqual([18, 24]);
    follower.restart();
    expectSound(cluster);
  });

  test("it keeps its own checkpoint if it lacks only a later op", () => {
    const [cluster, primary, follower, other] = begin();
    cluster.loses = (_from, to, bytes) => to === follower.index && isPrepare(bytes, 27);
    writeUntil(cluster, 31, 1);
    wait(cluster, 20);
    expect([follower, primary, other].map(checkpointOf)).toEqual([18, 24, 24]);
    expect([follower.replica.commitMin, moves(follower.notes)]).toEqual([26, 0]);
  });
});
