/** What a replica's journal gives to a backup, in a cluster in memory. */
import { expect, test } from "vitest";
import { PrepareSplitter, positionOf } from "../../src/backup/prepares.ts";
import { headerSize } from "../../src/core/limits.ts";
import { LogReads, logGone } from "../../src/server/backup-source/log-reads.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { Cluster, fromClient, type Node } from "../consensus/cluster.ts";
import { TestClient } from "../replica/test-client.ts";

/** The ops that the node hands out from `op` on, in answers of `size` bytes; null if the first is gone. */
function opsFrom(node: Node, op: number, size = 2 ** 20): number[] | null {
  const { format, io, replica } = node;
  const reads = new LogReads(io, 0, new DataFileLayout(format), replica, () => null);
  const splitter = new PrepareSplitter(format.cluster);
  const ops: number[] = [];
  for (let length = 1; length > 0; ) {
    const target = new Uint8Array(size);
    reads.read(op + ops.length, splitter.filled, target, (read) => {
      length = read;
    });
    io.run();
    if (length === logGone) return null;
    for (const { words } of splitter.split(target.subarray(0, length)))
      ops.push(positionOf(words).op);
  }
  return ops;
}

const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

test("the executed ops that the journal still has, in pieces of any size", () => {
  const cluster = new Cluster(1);
  const node = cluster.nodes[0]!;
  cluster.askTimes(node.format.slotCount + 5);
  const { commitMin } = node.replica;
  const first = commitMin - node.format.slotCount + 1;
  for (const size of [100, headerSize, 1000, 2 ** 20]) {
    expect(opsFrom(node, first, size)).toEqual(range(first, commitMin));
  }
  expect(opsFrom(node, first - 1)).toBe(null);
  expect(opsFrom(node, commitMin + 1)).toEqual([]);
});

test("never an op that did not commit, also after a state sync has left it in its slot", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const old = cluster.primary!;
  const others = cluster.nodes.filter((node) => node !== old);
  for (const other of others) cluster.cutBetween(old.index, other.index);
  old.receive(new TestClient(77).register(), fromClient);
  cluster.until(() => false, 0.2);
  const { op, commitMin, journal } = old.replica;
  expect([op, journal.hasPrepare(op)]).toEqual([commitMin + 1, true]);
  expect(opsFrom(old, commitMin)).toEqual([commitMin]);

  // The others go on until the slot's next op is just below their checkpoint, and the old primary must sync.
  expect(cluster.until(() => cluster.primary !== null && cluster.primary !== old)).toBe(true);
  cluster.askTimes(2 * old.format.slotCount);
  cluster.cut.clear();
  cluster.loses = (_from, to, bytes) =>
    to === old.index && bytes[frame.at.command] === Command.prepare;
  expect(cluster.until(() => old.opened && old.replica.commitMin > op + old.format.slotCount)).toBe(
    true,
  );
  expect(opsFrom(old, op)).toBe(null);
});
