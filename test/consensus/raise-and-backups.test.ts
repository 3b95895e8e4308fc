/** The automatic raise waits for a backup that could not read the new level, and only while that backup is there. */
import { expect, test } from "vitest";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import {
  BackupLevels,
  goneTicks,
  returnTicks,
} from "../../src/server/backup-source/backup-levels.ts";
import { Cluster, type Node } from "./cluster.ts";
import { allow, expectRaised, levelsOf } from "./raising.ts";
import { reach, said, wait } from "./schedules.ts";

const latest = levelLatest.number;
const before = levelServed.number;

/** A cluster with a standby, whose members have just been restarted without `--level-max`. */
function upgraded() {
  const cluster = new Cluster(3, { standbyCount: 1, levels: { max: before } });
  cluster.askTimes(2);
  reach(cluster, () => cluster.nodes.every(({ replica }) => replica.levels.level === before));
  /** The level that a backup states to each member that it reaches. */
  const asking = new Map<Node, number>();
  const restart = (node: Node): void => {
    allow(node);
    const backups = new BackupLevels(() => {});
    backups.expectReturn();
    node.replica.levels.backups = backups;
    node.tick = () => {
      backups.tick();
      if (asking.has(node)) backups.onQuestion(asking.get(node)!, node.replica.levels.level);
      node.driver.tick();
    };
  };
  cluster.nodes.forEach(restart);
  const expectLevel = (level: number): void =>
    expect(levelsOf(cluster)).toBe(Array(4).fill(`${level}/${level}`).join(" "));
  return { cluster, asking, restart, expectLevel };
}

test.each(["the primary", "a follower", "a standby"])(
  "a backup of 0.6.0 holds the raise at %s, until it has gone",
  (where) => {
    const { cluster, asking, expectLevel } = upgraded();
    wait(cluster, returnTicks / 100 - 0.5);
    const primary = cluster.primary!;
    const index =
      { "the primary": primary.index, "a follower": (primary.index + 1) % 3 }[where] ?? 3;
    asking.set(cluster.nodes[index]!, before);
    wait(cluster, 8);
    expect(primary.replica.levels.waitingRaise).toEqual({
      level: latest,
      waitsFor: [{ replica: index, cause: "backup" }],
    });
    expect(said(primary, `waits for replica ${index} (a backup of an earlier release`)).toBe(true);
    asking.clear();
    wait(cluster, goneTicks / 100 - 1);
    expectLevel(before);
    wait(cluster, 3);
    expectLevel(latest);
    expect(primary.replica.levels.waitingRaise).toBe(null);
  },
);

test("the raise also waits while the backup reconnects to its only member, and through a failover", () => {
  const { cluster, asking, restart, expectLevel } = upgraded();
  reach(cluster, () => cluster.primary !== null);
  const first = cluster.primary!;
  asking.set(first, before);
  wait(cluster, 5);
  asking.clear();
  first.stop();
  reach(cluster, () => cluster.primary !== null);
  restart(first);
  wait(cluster, 2);
  expect(cluster.primary!.replica.levels.waitingRaise?.waitsFor).toEqual([
    { replica: first.index, cause: "just_started" },
  ]);
  asking.set(first, before);
  wait(cluster, 5);
  expectLevel(before);
});

test("the level rises as far as a backup states that it reads", () => {
  const { cluster, asking } = upgraded();
  asking.set(cluster.nodes[1]!, latest - 1).set(cluster.nodes[2]!, latest + 1);
  expectRaised(cluster, latest - 1);
  asking.set(cluster.nodes[1]!, latest);
  expectRaised(cluster);
});

test("no raise waits for a backup before 0.6.0, which states no level", () => {
  const { cluster, asking } = upgraded();
  asking.set(cluster.nodes[1]!, 0);
  expectRaised(cluster);
});

test("a backup that comes too late is named once, and counts until it has gone", () => {
  const warnings: string[] = [];
  const backups = new BackupLevels((text) => warnings.push(text));
  backups.onQuestion(8, 7);
  backups.onQuestion(8, 8);
  expect([backups.hasLateOne, warnings]).toEqual([false, []]);
  for (let asked = 0; asked < 2; asked += 1) backups.onQuestion(8, 9);
  expect([backups.hasLateOne, warnings]).toEqual([
    true,
    [expect.stringMatching(/level 8 .* level 9/)],
  ]);
  for (let tick = 0; tick < goneTicks; tick += 1) backups.tick();
  expect(backups.hasLateOne).toBe(false);
});
