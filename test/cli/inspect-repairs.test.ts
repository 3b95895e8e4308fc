/** `inspect` promises a repair only if a start makes it, and otherwise says what the start does. */
import { afterAll, expect, test } from "vitest";
import { closeLog } from "../../src/consensus/close-log.ts";
import { headerSize } from "../../src/core/limits.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Cluster, type Node } from "../consensus/cluster.ts";
import { restore } from "../restore/restoring.ts";
import { save } from "../restore/saved-files.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";

afterAll(cleanUp);

const promise = /repaired at the next start|repaired from the other replicas/;

function stopped(replicaCount: number, how: "cleanly" | "killed", requests = 3) {
  const cluster = new Cluster(replicaCount);
  cluster.askTimes(requests);
  cluster.until(() => false, 0.3);
  const node = cluster.primary!;
  const { op } = node.replica;
  if (how === "cleanly") {
    node.replica.stop();
    closeLog(node.parts!, () => {});
  }
  node.stop();
  const layout = new DataFileLayout(node.format);
  const headerAt = (at: number) => layout.headerRingAt + layout.slotOf(at) * headerSize;
  const prepareAt = (at: number) => layout.prepareAt(layout.slotOf(at));
  return { node, op, headerAt, prepareAt };
}

async function integrity(node: Node, places: readonly number[]): Promise<string> {
  for (const place of places) node.io.flip(place + 9, 1);
  const { status, stdout, stderr } = await pacioliHere(["inspect", "integrity", save(node)]);
  expect(status, stderr).toBe(1);
  return stdout;
}

test("a single server that would refuse to start repairs nothing", async () => {
  const { node, op, headerAt, prepareAt } = stopped(1, "cleanly");
  const said = await integrity(node, [headerAt(op), prepareAt(op), headerAt(op + 5)]);
  expect(said).toMatch(`would refuse: Op ${op} is lost`);
  expect(said).not.toMatch(promise);
});

test("a single server that would drop an op which it may have acknowledged", async () => {
  const { node, op, headerAt, prepareAt } = stopped(1, "killed");
  const said = await integrity(node, [headerAt(op), prepareAt(op)]);
  expect(said).toMatch(`would end the log at op ${op - 1}: op ${op} may have been acknowledged`);
  expect(said).not.toMatch(promise);
  expect((await restore([save(node)])).stderr).toContain(`has lost op ${op}`);
});

test("a single server's torn write is dropped, not repaired", async () => {
  const { node, op, prepareAt } = stopped(1, "killed");
  expect(await integrity(node, [prepareAt(op + 1)])).toMatch(/dropped at the next start/);
});

test("a cluster member whose head is uncertain would not vote", async () => {
  const { node, op, headerAt, prepareAt } = stopped(3, "cleanly");
  const said = await integrity(node, [headerAt(op + 9), prepareAt(op + 9)]);
  expect(said).toMatch(/^start +would not vote until .*'pacioli restore'/m);
  expect(said).not.toMatch(promise);
});

test("a header whose prepare is damaged too waits for the other replicas", async () => {
  const { node, op, headerAt, prepareAt } = stopped(3, "cleanly");
  const said = await integrity(node, [headerAt(op - 1), prepareAt(op - 1)]);
  expect(said.match(/repaired from the other replicas/g)).toHaveLength(2);
});

test("a start does not read the body of an op that the checkpoint covers", async () => {
  const { node, headerAt, prepareAt } = stopped(3, "cleanly", 16);
  const said = await integrity(node, [headerAt(5), prepareAt(5) + headerSize]);
  expect(said).toMatch(/\(prepare\).* not needed; a later op overwrites it/);
  expect(said).not.toMatch(/would not vote|repaired from/);
});
