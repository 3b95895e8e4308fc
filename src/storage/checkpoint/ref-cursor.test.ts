// @module-tag quick
import { expect, test } from "vitest";
import { BlockRequest } from "../grid/block-reader.ts";
import { IndexesState } from "../runs/index-state.ts";
import { runConstantsDefault } from "../runs/options.ts";
import { CheckpointState } from "./checkpoint-state.ts";
import { RefCursor, Visit } from "./ref-cursor.ts";

test("a chain that a freeze makes shorter behind the cursor ends there", () => {
  const state = new CheckpointState(new IndexesState(runConstantsDefault));
  for (const address of [11, 12, 13]) state.freeSet.addBlock(address);
  state.manifest.addBlock(21);
  const cursor = new RefCursor(state, Visit.chains);
  const request = new BlockRequest();
  const next = (): number => (cursor.next(request) ? request.ref[0]! : -1);
  expect([next(), next(), next()]).toEqual([11, 12, 13]);
  state.freeSet.blocks = 0;
  state.freeSet.addBlock(14);
  expect([next(), next()]).toEqual([21, -1]);
});
