/** A primary that cannot get on, though nothing tells it so, must not keep the others from it. */
import { expect, test } from "vitest";
import { Command, frame } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";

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
