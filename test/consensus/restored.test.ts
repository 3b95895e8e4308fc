/**
 * Clusters all of whose files were made of a copy of one. Every copy is lost by a power cut unless it was durable by the
 * time at which it was said to be ready.
 */
import { expect, test } from "vitest";
import { headerSize, sectorSize } from "../../src/core/limits.ts";
import { Completion } from "../../src/io/io.ts";
import type { AdoptedLog } from "../../src/server/adopt-copy.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { headerOp, headerView, writeReservedHeader } from "../../src/wal/headers.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { openSuperblock } from "../wal/harness.ts";
import { type MemoryFileIo, memoryBuffer } from "../wal/memory-file-io.ts";
import { Cluster, type Node } from "./cluster.ts";
import { copyOf, newClient, restore } from "./copies.ts";
import { heldAt } from "./raising.ts";

/** Every file is lost; all are made of this one, and a client that is new goes on. */
function restoreAll(cluster: Cluster, source: MemoryFileIo): AdoptedLog {
  for (const node of cluster.nodes) if (node.up) node.stop();
  const logs = cluster.nodes.map((node) => restore(node, source));
  for (const log of logs) expect(log).toEqual(logs[0]);
  for (const node of cluster.nodes) node.start();
  newClient(cluster);
  return logs[0]!;
}

const everybody = ({ nodes }: Cluster): number[] => nodes.map(({ index }) => index);

/** All serve, and each that they can do without is done without once. */
function expectServing(cluster: Cluster, op: number): void {
  cluster.ask();
  expect(cluster.until(() => cluster.level(everybody(cluster)))).toBe(true);
  expect(cluster.primary!.replica.commitMin).toBeGreaterThan(op);
  // Over the next checkpoint, whose ids every replica compares.
  cluster.askTimes(15);
  if (cluster.nodes.length > 2) {
    for (const node of cluster.nodes) {
      node.stop();
      cluster.askTimes(2);
      node.start();
      expect(cluster.until(() => cluster.level(everybody(cluster)))).toBe(true);
    }
  }
  for (const node of cluster.nodes) expect(node.notes.join("\n")).not.toMatch(/ignored|ignoring/);
}

test.each([1, 2, 3, 5])("%i come back from the file of any of them", (replicaCount) => {
  const cluster = new Cluster(replicaCount);
  for (const index of new Set([0, 1 % replicaCount, replicaCount - 1])) {
    // Checkpoints come every 6 ops.
    cluster.askTimes(7);
    expect(cluster.until(() => cluster.level([index]))).toBe(true);
    const source = cluster.nodes[index]!;
    const executed = source.replica.commitMin;
    source.stop();
    const log = restoreAll(cluster, source.io);
    expect(log.op).toBeGreaterThanOrEqual(executed);
    expect(log).toEqual({ op: log.op, opKnown: log.op, damaged: false });
    expectServing(cluster, log.op);
  }
});

/** All are stopped, and this one's log has everything. */
function stopped(cluster: Cluster, index: number): { node: Node; head: number } {
  expect(cluster.until(() => cluster.level(everybody(cluster)))).toBe(true);
  const node = cluster.nodes[index]!;
  const head = node.replica.op;
  for (const one of cluster.nodes) one.stop();
  return { node, head };
}

type Sector = { readonly bytes: Uint8Array; readonly words: Uint32Array };

function change(io: MemoryFileIo, at: number, edit: (sector: Sector) => void): void {
  const buffer = memoryBuffer(sectorSize);
  const done = new Completion(() => {});
  io.read(done, 0, buffer, 0, sectorSize, at);
  io.run();
  edit(buffer);
  io.write(done, 0, buffer, 0, sectorSize, at, true);
  io.run();
}

/** The prepare of this op never came. */
function leaveOut(io: MemoryFileIo, op: number): void {
  const format = openSuperblock(io).formatOptions;
  const layout = new DataFileLayout(format);
  const slot = layout.slotOf(op);
  change(io, layout.headerSectorAt(slot), (sector) => {
    writeReservedHeader(sector, (slot * headerSize) % sectorSize, format.cluster, slot);
  });
  change(io, layout.prepareAt(slot), (sector) => {
    writeReservedHeader(sector, 0, format.cluster, slot);
  });
}

/** The prepare of this op has rotted. */
function rot(io: MemoryFileIo, op: number): void {
  const layout = new DataFileLayout(openSuperblock(io).formatOptions);
  change(io, layout.prepareAt(layout.slotOf(op)), ({ bytes }) => {
    bytes[100]! ^= 1;
  });
}

test("a log with a gap, which the others would have filled, ends before it", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(10);
  // With a new view the superblocks tell of the log's end, and of what is committed.
  const old = cluster.primary!;
  old.stop();
  expect(cluster.until(() => cluster.primary !== null)).toBe(true);
  old.start();
  const { node, head } = stopped(cluster, cluster.primary!.index);
  const { commitMax, viewHeaders } = openSuperblock(node.io);
  expect([commitMax, headerOp(viewHeaders, 0)]).toEqual([head - 1, head]);
  leaveOut(node.io, head - 2);
  const log = restoreAll(cluster, node.io);
  expect(log).toEqual({ op: head - 3, opKnown: head, damaged: false });
  expectServing(cluster, log.op);
});

test.each([1, 3])("a log that is damaged ends before the damage, with %i", (replicaCount) => {
  const cluster = new Cluster(replicaCount);
  cluster.askTimes(10);
  // One alone notes at its start that all of its log is committed.
  for (const one of cluster.nodes) one.restart();
  const { node, head } = stopped(cluster, replicaCount - 1);
  rot(node.io, head - 1);
  const log = restoreAll(cluster, node.io);
  expect(log).toEqual({ op: head - 2, opKnown: head, damaged: true });
  expectServing(cluster, log.op);
});

const atFirstLevel = heldAt(1);

/** Releases before 0.7.0 gave files of the first version no history and no new view. */
const restoreWithoutHistory = (node: Node, source: MemoryFileIo): AdoptedLog =>
  restore(node, source, false, 0, undefined, true);

test("no view begins that is older than the checkpoint", () => {
  const cluster = new Cluster(3, atFirstLevel);
  // The checkpoint must be from a later view than the first.
  cluster.ask();
  cluster.primary!.restart();
  cluster.askTimes(10);
  const { node } = stopped(cluster, 1);
  const superblock = openSuperblock(node.io);
  const view = headerView(superblock.checkpointHeader, 0);
  expect(view).toBeGreaterThan(0);
  // As of a replica that has moved to this checkpoint while it opened.
  const { word } = superblockLayout;
  superblock.rewrite(
    (words) => words.fill(0, word.view, word.logView + 1),
    () => {},
  );
  node.io.run();
  restoreWithoutHistory(node, node.io);
  const restored = openSuperblock(node.io);
  expect([restored.view, restored.logView]).toEqual([view, view]);
});

test.each([
  [atFirstLevel, "now uses another data file", restoreWithoutHistory],
  [atFirstLevel, "has another history", restore],
  [{}, "has another history", restore],
])(
  "a restored file among replicas of the old cluster is ignored, and its replica stops: %j, %s",
  (options, why, restoreFile) => {
    const cluster = new Cluster(3, options);
    cluster.askTimes(3);
    const lost = cluster.nodes[2]!;
    // It was made to replace a lost one, and may be replaced in its turn.
    lost.stop();
    lost.makeFile(true);
    lost.start();
    const rebuilt = (): boolean => lost.opened && !lost.replica.superblock.recovering;
    expect(cluster.until(rebuilt, 60)).toBe(true);
    cluster.askTimes(2);
    lost.stop();
    const backup = copyOf(lost.io);
    lost.start();
    cluster.askTimes(5);
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    lost.stop();
    restoreFile(lost, backup);
    lost.mayEnd = true;
    lost.start();
    const ignored = ({ notes }: Node): boolean => notes.some((note) => note.includes(why));
    expect(cluster.until(() => ignored(cluster.nodes[0]!) && ignored(cluster.nodes[1]!))).toBe(
      true,
    );
    expect(cluster.until(() => lost.ended !== null)).toBe(true);
  },
);
