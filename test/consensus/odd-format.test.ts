/** Replicas that were formatted with different options: who stops, and who goes on. */
import { expect, test } from "vitest";
import { memoryFileSize } from "../replica/harness.ts";
import { formatInto } from "../wal/harness.ts";
import { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Cluster, type Node } from "./cluster.ts";

function makeOdd(node: Node, recovering: boolean): void {
  node.stop();
  node.io = new MemoryFileIo(memoryFileSize, node.index, undefined, { ordered: true });
  const { clientsMax } = node.format;
  formatInto(node.io, { ...node.format, clientsMax: clientsMax - 1 }, recovering, 99);
}

/** Indexes of the replicas that have stopped after a while. */
function stopped(cluster: Cluster): number[] {
  cluster.until(() => false, 6);
  return cluster.nodes.filter(({ ended }) => ended !== null).map(({ index }) => index);
}

test.each([
  ["of two new replicas nobody knows which one is odd", 2, [1], []],
  ["of three new ones the odd one stops", 3, [0], [0]],
  ["of three new ones the odd one stops, when it is right", 3, [1, 2], [0]],
])("%s", (_, count, odd, expected) => {
  const cluster = new Cluster(count);
  for (const node of cluster.nodes) node.mayEnd = true;
  for (const index of odd) makeOdd(cluster.nodes[index]!, false);
  for (const node of cluster.nodes) if (!node.up) node.start();
  expect(stopped(cluster)).toEqual(expected);
  for (const { notes, ended } of cluster.nodes) {
    const said = ended ?? notes.join("\n");
    expect(said).toMatch(
      / formatted with (different options from this one|--replica-count|options that)/,
    );
  }
});

test.each([2, 3])(
  "in the place of a lost file of %i, it yields to those who have books",
  (count) => {
    const cluster = new Cluster(count);
    cluster.askTimes(3);
    expect(cluster.until(() => cluster.level([...cluster.nodes.keys()]))).toBe(true);
    for (const node of cluster.nodes) node.mayEnd = true;
    makeOdd(cluster.nodes[0]!, true);
    cluster.nodes[0]!.start();
    expect(stopped(cluster)).toEqual([0]);
  },
);
