/** Power cuts on one replica must not count as damage: with damage to another disk, that would stop the cluster. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import type { Cluster, Node } from "./cluster.ts";
import {
  begin,
  commandOf,
  damage,
  opOf,
  otherClient,
  type Part,
  placeOf,
  reach,
  wait,
} from "./schedules.ts";

/** The power fails, and the stalled write to this place leaves garbage. Nothing else changes. */
function tear(node: Node, op: number, part: Part): void {
  node.io.withdraw(placeOf(node, op, part)[0]);
  const disk = node.io.afterCrash(1);
  node.stop();
  node.io = disk;
  damage(node, op, part);
}

function isolate(cluster: Cluster, node: Node): void {
  cluster.cut.clear();
  for (const { index } of cluster.nodes) cluster.cutBetween(node.index, index);
}

function expectServing(cluster: Cluster): void {
  const served = cluster.until(() => cluster.primary !== null, 60);
  const states = cluster.nodes.map(
    ({ replica, notes }) => `${replica.status}: ${notes.slice(-4).join(" | ")}`,
  );
  expect(served, states.join("\n")).toBe(true);
  cluster.ask();
}

test.each([{ torn: false }, { torn: true }])(
  "an op that comes back while its slot is overwritten is not taken for damaged (torn: $torn)",
  ({ torn }) => {
    const [cluster, first, second, third] = begin();
    const [payer, hasty] = [otherClient(cluster), otherClient(cluster)];
    reach(cluster, () => cluster.level([0, 1, 2]));
    const op = first.replica.op + 1;
    const [at] = placeOf(second, op, "prepare");
    // The second is still writing the op when it is elected, so its log ends before it.
    cluster.loses = (_, to, bytes) => to === third.index && commandOf(bytes) === Command.prepare;
    second.io.stalled.add(at);
    payer.send(first);
    isolate(cluster, first);
    cluster.lost.add(Command.prepare).add(Command.view);
    reach(cluster, () => second.replica.isNormalPrimary);
    second.io.stalled.clear();
    wait(cluster, 0.05);
    // It begins to write another op there. Meanwhile the others elect a log with the first op.
    second.io.stalled.add(at);
    hasty.send(second);
    expect([second.replica.op, second.replica.journal.isWriting(op)]).toEqual([op, true]);
    isolate(cluster, second);
    cluster.lost.delete(Command.view);
    reach(cluster, () => first.replica.isNormalPrimary && first.replica.view > second.replica.view);
    cluster.cut.clear();
    wait(cluster, 2);
    if (torn) tear(second, op, "prepare");
    else {
      second.io.stalled.clear();
      second.stop();
    }
    first.stop();
    third.stop();
    damage(first, op, "prepare");
    cluster.lost.clear();
    cluster.loses = () => false;
    for (const node of cluster.nodes) node.start();
    expectServing(cluster);
  },
);

test.each([{ cuts: 1 }, { cuts: 2 }])(
  "a deposed primary keeps its vote if it loses power $cuts times while it replaces a discarded op",
  ({ cuts }) => {
    const [cluster, first, second] = begin();
    const hasty = otherClient(cluster);
    cluster.lost.add(Command.prepare);
    hasty.send(first);
    const { op } = first.replica;
    first.stop();
    cluster.lost.clear();
    cluster.askTimes(12);
    first.io.stalled.add(placeOf(first, op, "prepare")[0]);
    // Its repair has only begun, so it reaches no checkpoint.
    cluster.loses = (_, __, bytes) => commandOf(bytes) === Command.prepare && opOf(bytes) > op + 1;
    first.start();
    reach(cluster, () => first.opened && first.replica.journal.isWriting(op));
    tear(first, op, "prepare");
    if (cuts === 2) {
      // Repair writes the headers of the neighbours, but has not replaced the op yet.
      cluster.loses = (_, __, bytes) => commandOf(bytes) === Command.prepare && opOf(bytes) === op;
      first.io.stalled.add(placeOf(first, op, "header sector")[0]);
      first.start();
      wait(cluster, 1.5);
      tear(first, op, "header sector");
    }
    cluster.loses = () => false;
    cluster.askTimes(36);
    // The only damage: the primary's disk, while the first fetches its checkpoint.
    expect(cluster.primary).toBe(second);
    cluster.lost.add(Command.block);
    first.start();
    reach(cluster, () => first.parts!.superblock.syncing);
    const head = second.replica.op;
    second.stop();
    damage(second, head, "prepare", "header");
    second.start();
    cluster.lost.clear();
    expectServing(cluster);
  },
);
