import { expect, test } from "vitest";
import { type Holding, hasLastCheckpoint, isLastCopy } from "./last-copy.ts";

const nothing: Holding = { checkpointOp: 4, syncing: false, intact: false };
const prepare = { ...nothing, intact: true };
const checkpoint = { ...nothing, checkpointOp: 8 };
const fetching = { ...checkpoint, syncing: true };

test.each([
  ["only one checkpoint covers the op", true, [checkpoint, nothing]],
  ["a second checkpoint is incomplete", true, [checkpoint, fetching]],
  [
    "the journal of a syncing replica has the op",
    false,
    [checkpoint, { ...fetching, intact: true }],
  ],
  ["two different checkpoints cover the op", true, [checkpoint, { ...nothing, checkpointOp: 12 }]],
  ["a quorum has the checkpoint", false, [checkpoint, checkpoint]],
  ["another journal has the op", false, [checkpoint, prepare]],
  ["no checkpoint covers the op, so the atlas decides", false, [nothing, nothing]],
])("%s: the prepare is kept: %s", (_, kept, others) => {
  expect(isLastCopy(8, [prepare, ...others], 0, 2)).toBe(kept);
});

test.each([
  ["the other's own checkpoint is damaged", { checkpointOp: 140, intact: false }, true],
  ["the other is syncing", { syncing: true }, true],
  ["the other's own checkpoint is whole", { checkpointOp: 140 }, false],
  ["the other has the same checkpoint", { intact: false }, false],
])("blocks of one of two voters: %s", (_, other, needed) => {
  const victim = { checkpointOp: 160, syncing: false, intact: true };
  expect(hasLastCheckpoint([victim, { ...victim, ...other }], 0, 2)).toBe(needed);
});
