// @module-tag quick
import { expect, test } from "vitest";
import { Operation } from "../../protocol/operations.ts";
import type { JournalSummary, SuperblockContent } from "../../wal/inspect.ts";
import { fileLevels } from "./levels.ts";

test("after several raises in one journal, inspect names the op that has set the last level", () => {
  // The op 9 only changes the memory for accounts.
  const levelOfOp = { 1: 6, 5: 8, 7: 9, 9: 9 };
  const slots = Object.entries(levelOfOp).map(([op, level]) => ({
    prepare: { op: Number(op), operation: Operation.upgrade, level },
  }));
  const superblock = { checkpointLevel: 1, fileVersion: 9, storageRoot: new Uint32Array(64) };
  const journal = { level: 9, checkpointOp: 0, opHead: 10, slots };
  expect(
    fileLevels(superblock as SuperblockContent, journal as unknown as JournalSummary),
  ).toMatchObject({ level: 9, raiseOp: 7 });
});
