/** A stop may come while the replica opens: what it has begun to read then ends, and nothing follows. */
import { expect, test } from "vitest";
import { Status } from "../../src/consensus/replica-state.ts";
import { Cluster } from "./cluster.ts";

test.each([
  [1, 0],
  [3, 0],
  [1, 1],
  [3, 1],
])("a replica of %d with %d checkpoints opens no further after a stop", (replicas, checkpoints) => {
  const cluster = new Cluster(replicas);
  const node = cluster.nodes[0]!;
  cluster.askTimes(3);
  while (checkpoints > 0 && node.parts!.superblock.checkpointOp === 0) cluster.ask();
  for (let steps = 0, opens = true; opens; steps += 1) {
    node.restart();
    for (let step = 0; step < steps && opens; step += 1) opens = node.io.step();
    const { opened } = node;
    const { replica, replies, stateMachine, journal } = node.parts!;
    replica.stop();
    // The cause of the stop may be a failed disk, and the storage then refuses to read.
    replies.read = () => expect.unreachable("a stopped replica reads a reply");
    stateMachine.open = () => expect.unreachable("a stopped replica opens its ledger");
    journal.open = () => expect.unreachable("a stopped replica opens its journal");
    node.io.run();
    expect([replica.status, node.opened]).toEqual([Status.stopped, opened]);
  }
  expect(node.opened).toBe(true);
});
