/** The released code of feb387d next to this release, before, during and after a raise. */

import { afterAll, describe, expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { loadRelease } from "../releases/in-process.ts";
import { cleanUp } from "../support/processes/server.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import { failOnFatal, openSuperblock } from "../wal/harness.ts";
import { Crash } from "../wal/memory-file-io.ts";
import { Cluster, type Node, thisRelease } from "./cluster.ts";
import { allow, asksReady, expectRaised, journalsLaterLevel, pass, postponed } from "./raising.ts";

afterAll(cleanUp);

const latest = levelLatest.number;
const first = loadRelease("feb387d");
const refusal = `The data file has format version ${latest}, this program reads 1.`;

function upgrade(node: Node): void {
  node.release = thisRelease;
  allow(node);
}

test("as follower or primary it holds the raise back, and writes the same checkpoints", () => {
  const setUp = (node: Node): void => {
    if (node.index === 2) node.release = first;
  };
  const cluster = new Cluster(3, { setUp });
  const old = cluster.nodes[2]!;
  cluster.askTimes(8);
  pass(cluster, 3);
  cluster.primary!.restart();
  cluster.askTimes(12);
  pass(cluster, 3);
  expect(cluster.primary).toBe(old);
  for (const { replica } of cluster.nodes.slice(0, 2)) {
    expect([replica.headLevel, replica.superblock.fileVersion]).toEqual([1, 1]);
    expect(replica.superblock.checkpointOp).toBe(12);
    expect(replica.superblock.checkpointState).toEqual(old.replica.superblock.checkpointState);
  }
  upgrade(old);
  expectRaised(cluster);
});

test("put back just after its successor agreed to the raise, it takes full part at level 1", () => {
  const cluster = new Cluster(3);
  const returned = cluster.nodes[2]!;
  let agreed = false;
  cluster.loses = (_from, to, bytes) => {
    agreed ||= asksReady(bytes);
    return agreed && to === returned.index;
  };
  expect(cluster.until(() => agreed)).toBe(true);
  returned.release = first;
  returned.restart();
  cluster.loses = () => false;
  cluster.askTimes(3);
  cluster.primary!.restart();
  cluster.askTimes(3);
  pass(cluster, 3);
  expect(cluster.primary).toBe(returned);
  expect(cluster.level([0, 1, 2])).toBe(true);
  expect(cluster.nodes.some(journalsLaterLevel)).toBe(false);
  upgrade(returned);
  expectRaised(cluster);
});

describe("on a version 1 file in a raised cluster", () => {
  const cases = everyNth<[string, number]>(3, [
    ["its earlier file", 2],
    ["its earlier file", 40],
    ["a replacement", 2],
    ["a replacement", 40],
  ]);
  test.each(cases)("with %s, %i ops later, it never gets past the upgrade", sweep, (file, ops) => {
    const cluster = postponed();
    const old = cluster.nodes[2]!;
    allow(cluster.nodes[0]!, cluster.nodes[1]!);
    cluster.ask();
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    const lastOfLevel1 = old.replica.op;
    old.stop();
    const earlier = old.io.afterKill(1);
    allow(old);
    expect(cluster.until(() => old.replica.levels.level === latest)).toBe(true);
    cluster.askTimes(ops);
    old.stop();
    if (file === "a replacement") old.makeFile(true);
    else old.io = earlier;
    old.release = first;
    old.start();

    const sent = new Set<number>();
    cluster.loses = (from, _to, bytes) => {
      if (from === old.index) sent.add(bytes[frame.at.command]!);
      return false;
    };
    // Each restart of the primary passes the lead on, to the old release too.
    const { view } = cluster.primary!.replica;
    for (let round = 0; round < 3; round += 1) {
      cluster.askTimes(2);
      cluster.primary!.restart();
    }
    cluster.ask();
    expect(cluster.primary!.replica.view).toBeGreaterThan(view + 3);
    pass(cluster, 15);

    expect(sent).toContain(Command.getView);
    for (const command of [Command.prepareOk, Command.commit, Command.prepare, Command.view]) {
      expect(sent).not.toContain(command);
    }
    expect(old.replica.op).toBeLessThanOrEqual(lastOfLevel1);
    expect(old.replica.superblock.checkpointOp).toBe(0);
    expect(journalsLaterLevel(old)).toBe(false);
    expect(cluster.primary!.notes).toContain(
      `replica 2 runs a release that cannot follow format level ${latest}: start a newer release there`,
    );
    upgrade(old);
    expectRaised(cluster);
  });
});

describe("a power cut at every write around the raise", () => {
  /** Each returns a cluster whose victim has just started, and is about to reach the latest level. */
  const scenes: Record<string, () => [Cluster, Node]> = {
    "a single server": () => {
      const cluster = postponed(1);
      allow(...cluster.nodes);
      return [cluster, cluster.nodes[0]!];
    },
    "a follower": () => starting(0),
    "the primary": () => starting(1),
    "a replacement that syncs": () => replaced(36),
    "a replacement": () => replaced(1),
  };

  function starting(index: number): [Cluster, Node] {
    const cluster = new Cluster(3);
    cluster.lost.add(Command.levels);
    pass(cluster, 0.5);
    cluster.lost.clear();
    return [cluster, cluster.nodes[index]!];
  }

  function replaced(ops: number): [Cluster, Node] {
    const cluster = new Cluster(3);
    pass(cluster, 1);
    cluster.askTimes(ops);
    // So that the log itself makes the file ready.
    cluster.lost.add(Command.levels);
    const victim = cluster.nodes[0]!;
    victim.stop();
    victim.makeFile(true);
    victim.start();
    return [cluster, victim];
  }

  /** @returns Whether the victim holds anything of the latest level, or the cluster counts on its file. */
  function dependsOnLevel(cluster: Cluster, victim: Node, isNewFile: boolean): boolean {
    if (!isNewFile && cluster.nodes.some(journalsLaterLevel)) return true;
    const superblock = openSuperblock(victim.io.afterKill(1));
    return (
      journalsLaterLevel(victim) || superblock.syncing || (isNewFile && superblock.logView > 0)
    );
  }

  test.each(Object.keys(scenes))(
    "of %s: feb387d cannot open what depends on the latest level",
    sweep,
    (name) => {
      const isNewFile = name.includes("replacement");
      for (let seed = 1; seed <= sized(1, 2); seed += 1) {
        let dependent = 0;
        let crashAt = 0;
        for (; dependent < sized(2, 4); crashAt += sized(3, 1)) {
          const [cluster, victim] = scenes[name]!();
          victim.io.crashAtWrite = victim.io.writes + crashAt;
          expect(() => {
            pass(cluster, 2);
            cluster.askTimes(3);
          }).toThrow(Crash);
          victim.crash(100 * seed + crashAt);
          if (dependsOnLevel(cluster, victim, isNewFile)) {
            dependent += 1;
            const copy = victim.io.afterKill(1);
            expect(() => openSuperblock(copy, failOnFatal, first.Superblock)).toThrow(refusal);
          }
          victim.start();
          if (cluster.client.inFlight !== null) cluster.askAgain();
          expectRaised(cluster);
        }
        expect(crashAt).toBeGreaterThan(4);
      }
    },
  );
});
