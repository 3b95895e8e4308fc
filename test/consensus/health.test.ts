/** What replicas report about their health in the situations that an operator meets. */

import { expect, test, vi } from "vitest";
import { type Condition, healthOf, type Surroundings } from "../../src/consensus/health.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { Command } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";

/** Connections stay open, as they do when packets vanish. */
const around: Surroundings = {
  diskFull: false,
  isConnected: () => true,
  lagOf: () => null,
  conditionOf: () => null,
};

const health = (node: Node, other: Partial<Surroundings> = {}) =>
  healthOf(node.replica, { ...around, ...other });

function settled(replicaCount = 3, standbyCount = 0) {
  const cluster = new Cluster(replicaCount, { standbyCount });
  cluster.askTimes(3);
  const isReady = (node: Node): boolean => health(node).condition === "ready";
  expect(cluster.until(() => cluster.nodes.every(isReady))).toBe(true);
  const primary = cluster.primary!;
  const [first, second] = cluster.nodes.filter((node) => node !== primary) as [Node, Node];
  /** Waits for the condition, and reports the one that holds instead if it never comes. */
  const reaches = (node: Node, condition: Condition, seconds = 30): void => {
    cluster.until(() => health(node).condition === condition, seconds);
    expect(health(node).condition).toBe(condition);
  };
  return { cluster, primary, first, second, reaches };
}

test("every member of a working cluster is ready, and stays so under requests", () => {
  const { cluster, primary } = settled(3, 1);
  for (let request = 0; request < 30; request += 1) {
    cluster.ask();
    expect(cluster.nodes.map((node) => health(node).condition)).toEqual(Array(4).fill("ready"));
  }
  const roles = cluster.nodes.map((node) => health(node).role);
  expect(roles.sort()).toEqual(["follower", "follower", "primary", "standby"]);
  const { op, view, commitMin } = primary.replica;
  expect(health(primary)).toMatchObject({
    op,
    view,
    commit: commitMin,
    lag: 0,
    level: levelLatest.number,
  });
  expect(health(primary, { diskFull: true }).condition).toBe("disk_full");
});

test("a primary that is cut off has no quorum, and the others are ready without it", () => {
  const { cluster, primary, first, second, reaches } = settled();
  for (const { index } of [first, second]) cluster.cutBetween(primary.index, index);
  // Otherwise an election could begin in the very tick in which the follower notices.
  cluster.lost.add(Command.exitView);
  reaches(first, "no_primary");
  cluster.lost.clear();
  reaches(primary, "no_quorum");
  reaches(first, "ready");
  // A peer counts as reachable for 3 s after its last answer.
  cluster.until(() => false, 3);
  expect(health(primary).peers.map(({ reachable }) => reachable)).toEqual([false, false]);
  const reached = health(first).peers.filter(({ reachable }) => reachable);
  expect(reached.map(({ replica }) => replica)).toEqual([second.index]);
});

test("a closed connection, and a primary's own report, count at once", () => {
  const { primary, first } = settled();
  expect(health(primary, { isConnected: () => false }).condition).toBe("no_quorum");
  expect(health(first, { isConnected: () => false }).condition).toBe("no_quorum");
  const others = (peer: number): boolean => peer !== primary.index;
  expect(health(first, { isConnected: others }).condition).toBe("no_primary");
  expect(health(first, { conditionOf: () => "no_clock" }).condition).toBe("no_primary");
  vi.spyOn(primary.replica.clock, "synchronized", "get").mockReturnValue(false);
  expect(health(primary).condition).toBe("no_clock");
  // A full disk hides nothing that stops reads too.
  expect(health(primary, { diskFull: true }).condition).toBe("no_clock");
});

test("a primary that commits nothing is stalled, and an election without end says so", () => {
  const { cluster, primary, first, reaches } = settled();
  cluster.lost.add(Command.prepareOk).add(Command.joinView);
  primary.receive(new TestClient(2).register(), fromClient);
  reaches(primary, "stalled");
  reaches(first, "view_change");
  expect(health(first).role).toBe("none");
  expect(primary.notes.join()).toContain(`on the disk of replica ${primary.index}, and the rest`);
  // The follower whose timer ends first completes the quorum of votes.
  const voter = cluster.nodes.find(({ notes }) => notes.join().includes("stopped sending"));
  expect(voter?.notes.join()).toMatch(/stopped sending heartbeats.*changing from view/);
});

test("a follower that gets no ops is behind, and shows by how many", () => {
  const { cluster, primary, first, reaches } = settled();
  const ops: readonly number[] = [Command.prepare, Command.view];
  cluster.loses = (_, to, bytes) => to === first.index && ops.includes(bytes[114]!);
  cluster.askTimes(first.format.slotCount);
  cluster.until(() => first.replica.commitMax === primary.replica.commitMin);
  expect(health(first).condition).toBe("behind");
  expect(health(first).lag).toBe(primary.replica.commitMin - first.replica.commitMin);
  cluster.loses = () => false;
  reaches(first, "ready");
});

test("a follower that is stuck a few ops behind is stalled", () => {
  const { cluster, first, reaches } = settled();
  const ops: readonly number[] = [Command.prepare, Command.view];
  cluster.loses = (_, to, bytes) => to === first.index && ops.includes(bytes[114]!);
  cluster.askTimes(3);
  expect(health(first).condition).toBe("ready");
  reaches(first, "stalled");
  cluster.loses = () => false;
  reaches(first, "ready");
});

test("a replacement is not ready before it votes again", () => {
  const { cluster, first } = settled();
  cluster.askTimes(2 * first.format.slotCount);
  first.stop();
  first.makeFile(true);
  first.start();
  const seen = new Set<Condition>();
  cluster.until(() => seen.add(health(first).condition).has("ready"));
  expect([...seen]).toEqual(expect.arrayContaining(["opening", "rebuilding", "ready"]));
  expect(first.replica.superblock.recovering).toBe(false);
  first.replica.stop();
  expect(health(first).condition).toBe("stopping");
});
