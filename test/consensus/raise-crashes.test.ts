/** The power fails at every write around a raise. No release that lacks the new level may open what depends on it. */
import { expect, test } from "vitest";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { Command } from "../../src/wire/header.ts";
import { loadRelease } from "../releases/in-process.ts";
import { lastRelease } from "../releases/modules.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import { failOnFatal, openSuperblock } from "../wal/harness.ts";
import { Crash } from "../wal/memory-file-io.ts";
import { Cluster, type Node } from "./cluster.ts";
import { allow, expectRaised, heldAt, journalsLevelAbove, pass } from "./raising.ts";

const [served, latest] = [levelServed.number, levelLatest.number];
const refusal = `The data file has format version ${latest}, this program reads 1 to ${served}.`;

/** The members have just been started with today's code on a log of this level, with ops that they must replay. */
function upgraded(replicaCount: number, index: number, level: number): [Cluster, Node] {
  const cluster = new Cluster(replicaCount, heldAt(level));
  cluster.askTimes(2);
  pass(cluster, 1);
  cluster.askTimes(7);
  allow(...cluster.nodes);
  return [cluster, cluster.nodes[index]!];
}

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
  // The log itself must make the file ready.
  cluster.lost.add(Command.levels);
  const victim = cluster.nodes[0]!;
  victim.stop();
  victim.makeFile(true);
  victim.start();
  return [cluster, victim];
}

/** Its function returns a cluster whose victim has just started, and is about to reach the latest level. */
type Scene = [name: string, begin: () => [Cluster, Node]];

const oldLogs = [1, 2, 3, 4, 5, 6, 7, 8].flatMap((level): Scene[] => [
  [`a single server at level ${level}`, () => upgraded(1, 0, level)],
  [`a follower at level ${level}`, () => upgraded(3, 0, level)],
  [`the primary at level ${level}`, () => upgraded(3, 2, level)],
]);

const scenes: Scene[] = [
  ...everyNth(4, oldLogs),
  ["a follower of a new cluster", () => starting(0)],
  ["the primary of a new cluster", () => starting(1)],
  ["a replacement that syncs", () => replaced(36)],
  ["a replacement", () => replaced(1)],
];

/** Whether the victim holds anything of the latest level, or the cluster counts on its file. */
function dependsOnLatest({ nodes }: Cluster, victim: Node, isNewFile: boolean): boolean {
  if (!isNewFile) return nodes.some((node) => journalsLevelAbove(served, node));
  const { syncing, logView } = openSuperblock(victim.io.afterKill(1));
  return journalsLevelAbove(served, victim) || syncing || logView > 0;
}

test.each(scenes)("%s survives a power cut at every write of its raise", sweep, (name, begin) => {
  const { Superblock } = loadRelease(lastRelease);
  for (let seed = 1; seed <= sized(1, 2); seed += 1) {
    let crashAt = 0;
    for (let dependent = 0; dependent < sized(2, 4); crashAt += sized(3, 1)) {
      const [cluster, victim] = begin();
      victim.io.crashAtWrite = victim.io.writes + crashAt;
      expect(() => {
        pass(cluster, 3);
        cluster.askTimes(3);
      }).toThrow(Crash);
      victim.crash(100 * seed + crashAt);
      const copy = victim.io.afterKill(1);
      const { fileVersion } = openSuperblock(victim.io.afterKill(1));
      expect(journalsLevelAbove(fileVersion, victim)).toBe(false);
      if (dependsOnLatest(cluster, victim, name.includes("replacement"))) {
        dependent += 1;
        expect(() => openSuperblock(copy, failOnFatal, Superblock)).toThrow(refusal);
      }
      victim.start();
      if (cluster.client.inFlight !== null) cluster.askAgain();
      // The session of the old log goes on, so none of its ops is lost.
      expectRaised(cluster);
    }
    expect(crashAt).toBeGreaterThan(4);
  }
});
