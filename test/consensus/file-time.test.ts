/** A file made by `recover` takes the place of the lost one, whatever the clocks said when the two were made. */
import { expect, test } from "vitest";
import { memoryFileSize } from "../replica/harness.ts";
import { formatInto } from "../wal/harness.ts";
import { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Cluster, type Node } from "./cluster.ts";

/** @param madeAt - Seconds, by the clock of the machine. */
function makeFile(node: Node, recovering: boolean, madeAt: number): void {
  node.io = new MemoryFileIo(memoryFileSize, node.index, undefined, { ordered: true });
  formatInto(node.io, node.format, recovering, madeAt);
}

const today = 1_800_000_000;
const years = 365 * 86_400;

test.each([
  ["its clock has stopped at the epoch", today, 3],
  ["its clock is behind by a minute", today, today - 60],
  ["the lost one was made when the clock was ahead by years", today + 3 * years, today],
])("%s", (_, lostMadeAt, madeAt) => {
  const cluster = new Cluster(3);
  const [lost, witness, away] = cluster.nodes as [Node, Node, Node];
  for (const node of cluster.nodes) {
    node.stop();
    makeFile(node, false, node === lost ? lostMadeAt : today);
  }
  for (const node of cluster.nodes) node.start();
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  lost.stop();
  makeFile(lost, true, madeAt);
  lost.start();
  const rebuilt = (): boolean => lost.opened && !lost.replica.superblock.recovering;
  expect(cluster.until(rebuilt, 90)).toBe(true);
  cluster.askTimes(2);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  // The time that they agreed upon is in the files.
  for (const node of [lost, witness, away]) node.restart();
  cluster.askTimes(2);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  expect(lost.replica.superblock.fileId[1]).toBeGreaterThanOrEqual(lostMadeAt);
});
