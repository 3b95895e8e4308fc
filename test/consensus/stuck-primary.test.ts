/** A primary that cannot get on, though nothing tells it so, must not keep the others from it. */
import { expect, test } from "vitest";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";

test("a cluster goes on when the disk of its primary neither ends a write nor fails", () => {
  // As many ops as the journal writes at a time fit between two checkpoints.
  const cluster = new Cluster(3, {
    format: { slotCount: 64, checkpointInterval: 20, barOps: 4 },
  });
  while ((cluster.primary?.replica.commitMin ?? 0) < 21) cluster.ask();
  const primary = cluster.primary!;
  const { view } = primary.replica;
  primary.io.step = () => false;
  cluster.askTimes(40);
  expect(cluster.primary!.replica.view).toBeGreaterThan(view);
});

/** What the node says that it waits for. */
function reasonOf(cluster: Cluster, node: Node): string | undefined {
  const line = () => node.notes.find((note) => note.includes("no progress for 10 s"));
  cluster.until(() => line() !== undefined);
  return line();
}

test.each(["is down", "joins after the stall"])(
  "a primary with a stalled disk blames its own storage when a follower %s",
  (follower) => {
    const cluster = new Cluster(3);
    cluster.nodes[2]!.stop();
    cluster.askTimes(3);
    const primary = cluster.primary!;
    primary.io.step = () => false;
    cluster.lost.add(Command.fitness);
    if (follower !== "is down") cluster.nodes[2]!.start();
    primary.receive(new TestClient(2).register(), fromClient);
    expect(reasonOf(cluster, primary)).toContain("waits for its own storage");
  },
);

test("a primary that has stored the op, but not its follower's file id, blames its own storage", () => {
  const cluster = new Cluster(3);
  cluster.nodes[2]!.stop();
  cluster.askTimes(3);
  const primary = cluster.primary!;
  cluster.nodes[1 - primary.index]!.stop();
  primary.receive(new TestClient(2).register(), fromClient);
  const op = primary.replica.commitMax + 1;
  expect(cluster.until(() => primary.replica.journal.hasPrepare(op))).toBe(true);
  primary.io.step = () => false;
  cluster.nodes[2]!.start();
  expect(reasonOf(cluster, primary)).toContain("waits for its own storage");
});

test("a primary whose checkpoint holds up its commits blames its own storage", () => {
  const cluster = new Cluster(3, { format: { slotCount: 32, checkpointInterval: 6 } });
  cluster.askTimes(3);
  const primary = cluster.primary!;
  // Without reports, it cannot hand over.
  cluster.lost.add(Command.fitness);
  const { gridAt, options } = new DataFileLayout(primary.format);
  for (let block = 0; block < 200; block += 1)
    primary.io.stalled.add(gridAt + block * options.blockSize);
  cluster.askTimes(30);
  expect(reasonOf(cluster, primary)).toContain("waits for its own storage");
});

test("a primary with a healthy disk blames the missing acknowledgements", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const primary = cluster.primary!;
  cluster.lost.add(Command.prepareOk);
  primary.receive(new TestClient(2).register(), fromClient);
  expect(reasonOf(cluster, primary)).toContain(
    `on the disk of replica ${primary.index}, and the rest have not acknowledged it`,
  );
});

test("a primary that gets on again takes back its vote to leave the view", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const primary = cluster.primary!;
  const { view, commitMin } = primary.replica;
  let votes = 0;
  const send = cluster.send.bind(cluster);
  cluster.send = (from, to, message) => {
    const { command } = frame.at;
    if (from === primary.index && message.bytes[command] === Command.exitView) votes += 1;
    return send(from, to, message);
  };
  // What the followers acknowledge does not arrive; nor do votes, so that the view stays.
  cluster.lost.add(Command.prepareOk).add(Command.exitView);
  primary.receive(new TestClient(2).register(), fromClient);
  expect(cluster.until(() => votes > 0)).toBe(true);
  cluster.lost.delete(Command.prepareOk);
  expect(cluster.until(() => primary.replica.commitMin > commitMin)).toBe(true);
  for (let tick = 0; tick < 100; tick += 1) cluster.tick();
  cluster.lost.clear();
  votes = 0;
  cluster.askTimes(10);
  for (let tick = 0; tick < 500; tick += 1) cluster.tick();
  expect([votes, primary.replica.isNormalPrimary, primary.replica.view]).toEqual([0, true, view]);
});

test("a primary that has lost its followers before a request came does not blame its storage", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const primary = cluster.primary!;
  for (const node of cluster.nodes) if (node !== primary) node.stop();
  cluster.until(() => primary.replica.progress.isCutOff);
  primary.receive(new TestClient(2).register(), fromClient);
  expect(reasonOf(cluster, primary)).toMatch(/: no quorum answers$/);
});
