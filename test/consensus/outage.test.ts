/**
 * All replicas lose their power at once, with two prepares on their way to the disks: the later one has landed
 * everywhere, of the earlier one only a part, or nothing. Nobody has the earlier op and nobody has acknowledged it,
 * so a view must be able to begin without it.
 */
import { expect, test } from "vitest";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";

/** What becomes of the earlier prepare: nothing of it has landed, its first sector, or all of it. */
type Fate = "nothing" | "torn" | "landed";

/** 60 accounts: a prepare of two sectors. */
function manyAccounts(first: number): Uint8Array {
  const words = new Uint32Array((60 * 128) / 4);
  for (let index = 0; index < 60; index += 1) {
    words[index * 32] = first + index;
    words[index * 32 + 28] = 1;
    words[index * 32 + 29] = 1;
  }
  return encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
}

function started(replicaCount: number): Cluster {
  const cluster = new Cluster(replicaCount);
  cluster.askTimes(3);
  const all = cluster.nodes.map(({ index }) => index);
  expect(cluster.until(() => cluster.level(all))).toBe(true);
  return cluster;
}

let clients = 1;

/**
 * Two clients ask at the same time, and then the power fails. The processes are gone.
 * @returns The earlier op.
 */
function cutPower(cluster: Cluster, fates: readonly Fate[]): number {
  const primary = cluster.primary!;
  const earlier = primary.replica.op + 1;
  const layout = new DataFileLayout(primary.format);
  const slot = earlier % primary.format.slotCount;
  const at = layout.prepareAt(slot);
  cluster.nodes.forEach(({ io }, index) => {
    if (fates[index] !== "landed") io.stalled.add(at);
  });
  clients += 1;
  const writesBefore = cluster.nodes.map(({ io }) => io.writeLog.length);
  const request = cluster.client.request(Operation.createAccounts, manyAccounts(clients * 1000));
  primary.receive(request, fromClient);
  primary.receive(new TestClient(clients).register(), fromClient);
  cluster.tick();
  expect(primary.replica.op).toBe(earlier + 1);
  for (const { io, replica, index } of cluster.nodes) {
    const written = io.writeLog.slice(writesBefore[index]).map((write) => write.at);
    expect(written).toContain(layout.prepareAt(layout.slotOf(earlier + 1)));
    expect(replica.commitMax).toBe(earlier - 1);
    if (fates[index] === "landed") continue;
    // A cut now could tear this slot's header along with its prepare.
    expect(written).not.toContain(layout.headerSectorAt(slot));
    const content = io.withdraw(at);
    expect(content.length).toBe(2 * 4096);
    if (fates[index] === "torn") io.poke(at, content.subarray(0, 4096));
  }
  for (const node of cluster.nodes) {
    node.stop();
    node.notes.length = 0;
  }
  return earlier;
}

/** The cluster serves, and the client whose request was cut off is answered. */
function expectService(cluster: Cluster, nodes: readonly Node[] = cluster.nodes): void {
  for (const node of nodes) node.start();
  cluster.askAgain();
  cluster.ask();
}

test.each([
  [2, ["torn", "torn"]],
  [3, ["torn", "nothing", "torn"]],
  [3, ["torn", "torn", "torn"]],
  [4, ["torn", "torn", "landed", "torn"]],
  [5, ["nothing", "torn", "torn", "torn", "nothing"]],
] as const)("%i replicas, of which the earlier prepare has %j", (count, fates) => {
  const cluster = started(count);
  const earlier = cutPower(cluster, fates);
  expectService(cluster);
  for (const { index, notes } of cluster.nodes) {
    const torn = notes.some((note) => note.startsWith(`op ${earlier} was torn: journal slot`));
    expect(torn, `replica ${index}`).toBe(fates[index] === "torn");
  }
});

test("the sector of headers that was being written is noise everywhere", () => {
  const cluster = started(3);
  const { replica, format } = cluster.primary!;
  const at = new DataFileLayout(format).headerSectorAt((replica.op + 1) % format.slotCount);
  for (const { io } of cluster.nodes) io.stalled.add(at);
  cluster.primary!.receive(
    cluster.client.request(Operation.createAccounts, manyAccounts(100)),
    fromClient,
  );
  cluster.tick();
  expect(replica.commitMax).toBe(replica.op - 1);
  for (const node of cluster.nodes) {
    node.io.poke(at, node.io.withdraw(at).fill(0xa5));
    node.stop();
  }
  expectService(cluster, cluster.nodes.slice(0, 2));
});

test("one machine does not come back, another one has torn the earlier prepare", () => {
  const cluster = started(3);
  cutPower(cluster, ["torn", "nothing", "nothing"]);
  expectService(cluster, cluster.nodes.slice(0, 2));
});

test("what a view change cut off lay in the slot of the torn prepare", () => {
  const cluster = started(3);
  const earlier = cutPower(cluster, ["landed", "nothing", "nothing"]);
  for (const node of cluster.nodes.slice(1)) node.start();
  expect(cluster.until(() => cluster.level([1, 2]))).toBe(true);
  cluster.nodes[0]!.start();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  // Two have denied the op, so it is not in the log any more: another one takes its number.
  expect(cluster.primary!.replica.op).toBe(earlier - 1);
  // Before their clocks agree nothing is asked of them.
  cluster.until(() => false, 5);
  expect(cutPower(cluster, ["torn", "nothing", "nothing"])).toBe(earlier);
  expectService(cluster, cluster.nodes.slice(0, 2));
});
