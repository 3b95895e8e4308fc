import { expect, test } from "vitest";
import { committed, coverageOf, reachOf, type SourceLog } from "./reach.ts";

/**
 * @param text - Ops from 1 on: a letter for the content, then the view that prepared it. A capital is known to be
 *   committed, and `_` is a gap.
 */
function log(text: string, logView: number | null, voter: number | null = null): SourceLog {
  const ops = text.split(" ");
  const op = ops.includes("_") ? ops.indexOf("_") : ops.length;
  const marks: SourceLog["marks"] = new Map();
  let opCommitted = 0;
  for (const [index, name] of ops.entries()) {
    if (name === "_") continue;
    const checksum = name.toLowerCase();
    const standing = name === checksum ? logView! : committed;
    marks.set(index + 1, { checksum, view: Number(name[1]), standing });
    if (standing === committed && index < op) opCommitted = index + 1;
  }
  return { path: text, op, opCommitted, opKnown: ops.length, logView, voter, marks };
}

test.each([
  ["the longer log of one view", [log("A1 b1 c1", 1), log("A1", 1)], [3, 1], 3],
  ["a file beyond the backup", [log("A1 b1", 1), log("A1", null)], [2, 1], 2],
  ["a later view has replaced ops", [log("A1 b1 c1", 1), log("A1 x2", 2)], [1, 2], 2],
  ["a later view has dropped ops", [log("A1 b1 c1", 1), log("A1 b1", 2)], [2, 2], 2],
  ["only the backup knows that view", [log("A1 b1 c1", 1), log("A1 X2", null)], [1, 2], 2],
  ["a third view took the older op", [log("A1 b1", 3), log("A1 x2", 2)], [2, 1], 2],
  ["a view that failed", [log("A1 b1 c1", 1), log("A1", 2), log("A1 B1", null)], [3, 1, 2], 2],
  ["an older file spans the gap", [log("A1 b1 c1", 1), log("A1 _ c1", 2)], [3, 1], 3],
  ["a head beyond a gap overrules", [log("A1 b1 c1", 1), log("A1 _ x2", 2)], [2, 1], 3],
])("%s", (_, logs, reaches, opKnown) => {
  expect(logs.map((one) => reachOf(one, logs))).toEqual(reaches);
  expect(coverageOf(logs, 3).opKnown).toBe(opKnown);
});

test.each([
  ["committed ops", log("A1 B1", 1), log("A1 X2", 2)],
  ["prepares of one view", log("A1 b1", 1), log("A1 X1", null)],
])("different %s are two histories", (_, a, b) => {
  expect(() => reachOf(a, [a, b])).toThrow("they differ at op 2");
});

test("each voting replica counts once", () => {
  const logs = [log("A1", 1, 0), log("A1", 1, 0), log("A1", 1), log("A1", null)];
  expect(coverageOf(logs, 3)).toMatchObject({ voters: 1, votersNeeded: 2 });
  expect(coverageOf(logs, 5).votersNeeded).toBe(3);
});
