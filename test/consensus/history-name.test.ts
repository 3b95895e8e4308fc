/** The name by which clients notice a restore (docs/protocol/wire.md §7.7). */
import { expect, test, vi } from "vitest";
import { allocateMemory } from "../../src/client/fields.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { headerSize } from "../../src/core/limits.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { writeHistory } from "../../src/wal/history.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { rejectionsMark } from "../../src/wire/access-messages.ts";
import { writePingClient } from "../../src/wire/build.ts";
import { historyNameIn } from "../../src/wire/history-notice.ts";
import { tinyFormat } from "../replica/harness.ts";
import { openSuperblock } from "../wal/harness.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";
import { copyOf, newClient, restore } from "./copies.ts";
import { reach } from "./schedules.ts";

function nameAt(node: Node, mark = rejectionsMark): string | undefined {
  const names: (string | undefined)[] = [];
  const spy = vi.spyOn(node.replica.port["options"].bus, "sendOn").mockImplementation((_, pong) => {
    names.push(historyNameIn(pong.words));
    return true;
  });
  const { bytes, words } = allocateMemory(headerSize);
  const client = Uint32Array.of(9, 0, 0, 0);
  writePingClient(bytes, words, 0, client, tinyFormat.cluster, ownRelease, 0, mark, mark);
  node.receive(bytes, fromClient);
  spy.mockRestore();
  expect(names.pop(), "the ordinary pong comes last").toBeUndefined();
  return names[0];
}

/** Waits until all voting replicas serve at the latest level, and returns the name that they share. */
function nameOf(cluster: Cluster): string | undefined {
  const voters = cluster.nodes.filter(({ replica }) => !replica.isStandby);
  const serves = ({ replica }: Node): boolean =>
    replica.levels.level === levelLatest.number && !replica.superblock.recovering;
  const indexes = voters.map(({ index }) => index);
  expect(cluster.until(() => cluster.level(indexes) && voters.every(serves), 60)).toBe(true);
  const names = new Set(voters.map((node) => nameAt(node)));
  expect(names.size).toBe(1);
  return [...names][0];
}

function stopAndCopy({ nodes }: Cluster) {
  for (const node of nodes) node.stop();
  return copyOf(nodes[0]!.io);
}

test("a restore changes the name, and neither an election nor a rebuild does", () => {
  const cluster = new Cluster(3);
  const original = nameOf(cluster);
  const copy = stopAndCopy(cluster);
  for (const node of cluster.nodes) restore(node, copy, true);
  for (const node of cluster.nodes) node.start();
  const name = nameOf(cluster);
  expect(new Set([undefined, original, name]).size).toBe(3);

  const lost = cluster.primary!;
  lost.stop();
  newClient(cluster);
  cluster.askTimes(2 * tinyFormat.slotCount);
  lost.makeFile(true);
  lost.start();
  reach(cluster, () => {
    expect([undefined, name]).toContain(lost.opened ? nameAt(lost) : undefined);
    return lost.replica.commitMin > 0;
  });
  expect(nameOf(cluster)).toBe(name);
  for (const node of cluster.nodes) node.restart();
  expect(nameOf(cluster)).toBe(name);
});

test("a single server that is formatted anew has another name", () => {
  const cluster = new Cluster(1);
  const node = cluster.nodes[0]!;
  const name = nameOf(cluster);
  node.restart();
  expect(nameOf(cluster)).toBe(name);
  node.stop();
  node.makeFile(false);
  node.start();
  expect([undefined, name]).not.toContain(nameOf(cluster));
});

/** The copy is of a file that has never run, so its log was not raised. */
function restoredAtFirstLevel(): Cluster {
  const cluster = new Cluster(3, { stopped: true });
  const copy = copyOf(cluster.nodes[0]!.io);
  for (const node of cluster.nodes) restore(node, copy, true, 0, Uint32Array.of(1));
  return cluster;
}

test("a cluster that was restored at level 1 has a name of its own", () => {
  const cluster = restoredAtFirstLevel();
  for (const node of cluster.nodes) node.start();
  expect([undefined, nameOf(new Cluster(3))]).not.toContain(nameOf(cluster));
});

test("a cluster that an earlier release restored without a history does not take the name of the original", () => {
  const cluster = restoredAtFirstLevel();
  const { history } = superblockLayout.word;
  for (const node of cluster.nodes) {
    openSuperblock(node.io).rewrite(
      (words) => writeHistory(words, history, { id: [0, 0], sessionsEndedOp: 0 }),
      () => {},
    );
    node.io.run();
    node.start();
  }
  expect(nameOf(cluster)).toBeUndefined();
});

test("only our client gets a name, and only from a voting replica", () => {
  const cluster = new Cluster(2, { standbyCount: 1 });
  const [server, , standby] = cluster.nodes as [Node, Node, Node];
  expect(nameOf(cluster)).toBeDefined();
  reach(cluster, () => standby.replica.levels.level === levelLatest.number);
  expect([nameAt(server, 7), nameAt(standby)]).toEqual([undefined, undefined]);
});
