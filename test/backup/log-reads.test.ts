/** What a replica's journal gives to a backup, in a cluster in memory. */
import { expect, test } from "vitest";
import { PrepareSplitter, positionOf } from "../../src/backup/prepares.ts";
import { headerSize } from "../../src/core/limits.ts";
import { LogReads, logGone } from "../../src/server/backup-source/log-reads.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Cluster, fromClient, type Node } from "../consensus/cluster.ts";
import { TestClient } from "../replica/test-client.ts";

/** The ops that the node hands out from `op` on, in answers of `size` bytes; null if the first is gone. */
function opsFrom(node: Node, op: number, size = 2 ** 20, replica = node.replica): number[] | null {
  const { format, io } = node;
  const reads = new LogReads(io, 0, new DataFileLayout(format), replica, () => null);
  const splitter = new PrepareSplitter(format.cluster);
  const ops: number[] = [];
  for (let length = 1; length > 0;) {
    const target = new Uint8Array(size);
    reads.read(op + ops.length, splitter.filled, target, (read) => {
      length = read;
    });
    io.run();
    if (length === logGone) return ops.length === 0 ? null : ops;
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

test("never an op that did not commit, also when the replica has moved past its slot", () => {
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

  // The others commit another op in its place, and one more.
  expect(cluster.until(() => cluster.primary !== null && cluster.primary !== old)).toBe(true);
  cluster.askTimes(2);
  const theirs = cluster.primary!.replica.journal;
  /** The old primary as a state sync to that op leaves it: its own prepare is still in the slot. */
  const syncedTo = (last: number) => {
    const at = theirs.headerAt(last);
    const executedChecksum = theirs.headers.slice(at, at + 4);
    return { journal, commitMin: last, executedChecksum } as typeof old.replica;
  };
  expect(opsFrom(old, op, 2 ** 20, syncedTo(op))).toBe(null);
  journal.installHeader(theirs.headers, theirs.headerAt(op + 1));
  expect(journal.hasPrepare(op)).toBe(true);
  expect(opsFrom(old, op, 2 ** 20, syncedTo(op + 1))).toBe(null);
});
