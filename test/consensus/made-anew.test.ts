/** A replica whose file was lost, and what the others make of the file in its place. */
import { expect, test } from "vitest";
import { Cluster, type Node } from "./cluster.ts";

/**
 * An op is on the primary and on one follower; the other one is behind. Then the primary is down and the file of the
 * follower is another one.
 */
function lostFile(recovering: boolean): { cluster: Cluster; left: readonly Node[]; op: number } {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const primary = cluster.primary!;
  const [lost, behind] = cluster.nodes.filter((node) => node !== primary) as [Node, Node];
  for (const { index } of [primary, lost]) cluster.cutBetween(behind.index, index);
  cluster.askTimes(2);
  const op = primary.replica.commitMin;
  lost.stop();
  lost.makeFile(recovering);
  lost.mayEnd = !recovering;
  primary.stop();
  cluster.cut.clear();
  lost.start();
  return { cluster, left: [lost, behind], op };
}

test.each([
  ["format", false],
  ["recover", true],
])("one made with '%s' does not make the others forget what was acknowledged", (_, recovering) => {
  const { cluster, left, op } = lostFile(recovering);
  // Nobody who is left has the op: nobody may lead.
  const leads = (): boolean => left.some(({ replica }) => replica.isNormalPrimary);
  expect(cluster.until(leads, 60)).toBe(false);
  // With the old primary there is a quorum that remembers.
  for (const node of cluster.nodes) if (!node.up) node.start();
  cluster.askTimes(2);
  expect(cluster.primary!.replica.commitMin).toBeGreaterThanOrEqual(op + 2);
  const ignored = left[1]!.notes.filter((note) => note.includes("now uses another data file"));
  expect(ignored).toHaveLength(recovering ? 0 : 1);
  // It stops, so that nobody who has not heard of the lost one believes it either.
  expect(left[0]!.ended).toEqual(recovering ? null : expect.stringContaining("'pacioli recover'"));
});

test("a blank file is noticed by replicas that were all started after it had been made", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const blank = cluster.nodes[1]!;
  for (const node of cluster.nodes) node.stop();
  blank.makeFile(false);
  blank.mayEnd = true;
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => blank.ended !== null)).toBe(true);
  expect(blank.replica.commitMin).toBe(0);
  cluster.askTimes(2);
});
