import { expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Cluster } from "../consensus/cluster.ts";
import { pass } from "../consensus/raising.ts";
import { holdLog } from "./state-query.ts";

test("a raise that commits while the state is compared is not executed", () => {
  const cluster = new Cluster(3);
  const held = cluster.nodes[2]!;
  holdLog(held);
  pass(cluster, 3);
  const levels = cluster.nodes.map(({ parts }) => parts!.storage.settings.level.number);
  expect(levels).toEqual([levelLatest.number, levelLatest.number, 1]);
  expect(held.replica.commitMax).toBeGreaterThan(0);
  expect(held.replica.commitMin).toBe(0);
});
