// @module-tag quick
import { expect, test } from "vitest";
import { History } from "./history.ts";

function known(): History {
  const history = new History();
  history.onReply(70_000, 500, 0, "register");
  return history;
}

test.each([
  ["a mere eviction", 70_000, 501, 0],
  ["some elections", 70_009, 900, 0],
  ["a restore", 140_000, 900, 1],
  ["another restore of the same backup, with a higher view", 72_040, 900, 1],
  ["one with a lower view", 67_950, 900, 1],
  ["one with a slightly lower view", 69_999, 900, 1],
  ["an older copy of the file", 70_000, 500, 1],
])("a new session counts the restores after %s", (_, view, op, restores) => {
  const history = known();
  history.onEvicted();
  history.onReply(view, op, history.op, "register");
  expect(history).toMatchObject({ restores, firstEpoch: 1, epoch: 1 + restores });
});

test.each([
  ["an election", 70_001, 500, 0],
  ["a late reply of the old primary", 69_999, 500, 0],
  ["a restore", 140_000, 500, 1],
  ["an older copy of the file", 70_000, 499, 1],
])("a session that goes on counts the restores after %s", (_, view, op, restores) => {
  const history = known();
  for (let replies = 0; replies < 3; replies += 1) history.onReply(view, op, 500, "read");
  expect(history).toMatchObject({ restores, firstEpoch: 0, epoch: restores });
});

test.each([
  ["the same name, after very many elections", "a", 140_000, 900, "a", 0],
  ["another name", "a", 70_000, 900, "b", 1],
  ["the same name in an older copy of the file", "a", 70_000, 400, "a", 1],
  ["the first name, after an election", undefined, 70_001, 900, "a", 0],
  ["the first name, after a restore", undefined, 140_000, 900, "a", 1],
  ["no name, after a restore", "a", 140_000, 900, undefined, 1],
])("a reply with %s", (_, before, view, op, name, restores) => {
  const history = new History();
  history.onReply(70_000, 500, 0, "register", before);
  history.onReply(view, op, 500, "read", name);
  expect(history).toMatchObject({ restores, name });
});
