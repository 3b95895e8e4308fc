// @module-tag quick
/** A tick notices inconsistent state in repair, state sync and the cluster clock. */
import { beforeAll, describe, expect, test } from "vitest";
import { InvariantError } from "../../src/core/assert.ts";
import { Command } from "../../src/wire/header.ts";
import { tinyFormat } from "../replica/harness.ts";
import { Cluster, type Node } from "./cluster.ts";

/** The rule, the object to damage, and the wrong values of its fields. */
type Damage = [rule: string, part: () => object, fields: Record<string, unknown>];

let cluster: Cluster;
let node: Node;

/** Undoes the damage afterwards, so that the cases can share a cluster. */
function expectBroken(...[rule, part, fields]: Damage): void {
  const target = part();
  const before = Object.keys(fields).map((key) => [key, Reflect.get(target, key)]);
  expect(node.replica.invariants()).toBeNull();
  Object.assign(target, fields);
  try {
    expect(() => node.replica.tick()).toThrow(InvariantError);
    expect(() => node.replica.tick()).toThrow(rule);
  } finally {
    Object.assign(target, Object.fromEntries(before));
  }
}

describe("at a follower", () => {
  beforeAll(() => {
    cluster = new Cluster(3);
    cluster.askTimes(2);
    node = cluster.nodes[(cluster.primary!.index + 1) % 3]!;
    expect(cluster.until(() => node.replica.clock.synchronized)).toBe(true);
  });

  test.each<Damage>([
    ["a request for headers expires", () => node.replica.repair, { headersUntil: 1e9 }],
    ["inside the session table", () => node.replica["blocks"]!.replies, { nextSlot: 1e9 }],
    ["execution never goes back", () => node.replica.stateSync, { executedThen: 1e9 }],
    ["cluster time has an interval", () => node.replica.clock, { epochLower: 1, epochUpper: 0 }],
  ])("%s", expectBroken);

  test("only the primary holds the logs of peers", () => {
    const ends = node.replica.viewChange["ends"];
    const list = ends.list.map((end) => ({ ...end, known: true }));
    expectBroken("only the primary holds the logs of peers", () => ends, { list });
  });

  test("prepares are requested only for the current log", () => {
    const { replica } = node;
    replica.viewChange.enter(replica.view + 1, "of a test");
    const wantedOps = new Float64Array(8).fill(1);
    expectBroken("prepares are requested only", () => replica.repair, { wantedOps });
  });
});

describe("during a state sync", () => {
  const serving = () =>
    cluster.nodes
      .map((peer) => peer.replica["blocks"]!["serving"][node.index] ?? null)
      .findIndex((entry) => entry !== null);

  beforeAll(() => {
    cluster = new Cluster(3);
    cluster.askTimes(1);
    node = cluster.nodes[(cluster.primary!.index + 1) % 3]!;
    node.stop();
    cluster.askTimes(tinyFormat.slotCount + tinyFormat.checkpointInterval);
    cluster.lost.add(Command.block);
    node.start();
    expect(cluster.until(() => serving() !== -1)).toBe(true);
  });

  test.each<Damage>([
    ["no block of a complete checkpoint", () => node.replica.fetching!, { ticksWhole: 0 }],
    ["only a few complete checkpoints", () => node.replica.fetching!, { wholeMoves: 5 }],
  ])("%s", expectBroken);

  test("a queued block request waits for a lane or a message", () => {
    const { replica } = cluster.nodes[serving()]!;
    replica["blocks"]!["serving"][node.index]!["lineLength"] = 1;
    expect(() => replica.tick()).toThrow("waits for a lane or a message");
  });
});
