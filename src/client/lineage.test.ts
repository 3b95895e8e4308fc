// @module-tag quick
import { expect, test } from "vitest";
import { Lineage } from "./lineage.ts";

test.each([
  ["a mere eviction", 70_000, 501, 0],
  ["some elections", 70_009, 900, 0],
  ["a restore", 140_000, 900, 1],
  ["another restore of the same backup, with a higher view", 72_040, 900, 1],
  ["with a lower view", 67_950, 900, 1],
  ["an older copy of the file", 70_000, 500, 1],
])("%s", (_, replyView, replyOp, number) => {
  const lineage = new Lineage();
  lineage.onEvicted({ replyView: 70_000, replyOp: 500 }, true);
  lineage.onRegistered({ replyView, replyOp });
  expect(lineage.number).toBe(number);
});
