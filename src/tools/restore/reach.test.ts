// @module-tag quick
import { expect, test } from "vitest";
import { committed, type Mark } from "../../server/known-log.ts";
import { agreedLog, coverageOf, type JournalLog, joinedLog } from "./reach.ts";

/**
 * @param text - Ops from 1 on: a letter for the content, then the view that prepared it. A capital is known to be
 *   committed, and `_` is a gap. After a gap, `<` names the parent.
 */
function log(text: string, logView: number | null, voter: number | null = null): JournalLog {
  const ops = text.split(" ");
  const op = ops.includes("_") ? ops.indexOf("_") : ops.length;
  const root = { op: 0, checksum: "root", parent: "", view: 0, commit: 0, standing: committed };
  const marks = new Map<number, Mark>([[0, root]]);
  let opCommitted = 0;
  for (const [index, word] of ops.entries()) {
    if (word === "_") continue;
    const [name = "", parent = marks.get(index)!.checksum] = word.split("<");
    const checksum = name.toLowerCase();
    const standing = name === checksum ? logView! : committed;
    const view = Number(name[1]);
    marks.set(index + 1, { op: index + 1, checksum, parent, view, commit: 0, standing });
    if (standing === committed && index < op) opCommitted = index + 1;
  }
  const hasPrepare: JournalLog["hasPrepare"] = (link) =>
    marks.get(link.op)?.checksum === link.checksum;
  const ends = { checkpointOp: 0, op, opCommitted, opKnown: ops.length };
  return { path: text, ...ends, logView, replica: voter, voter, marks, hasPrepare };
}

test.each([
  ["the longer log of one view", [log("A1", 1), log("A1 b1 c1", 1)], "a1 b1 c1", 3],
  ["a file beyond the backup", [log("A1 b1", 1), log("A1", null)], "a1 b1", 2],
  ["a later view has replaced ops", [log("A1 b1 c1", 1), log("A1 x2", 2)], "a1 x2", 2],
  ["a later view has dropped ops", [log("A1 b1 c1", 1), log("A1 b1", 2)], "a1 b1", 2],
  ["only the backup knows that view", [log("A1 b1 c1", 1), log("A1 X2", null)], "a1", 2],
  ["a third view took the older op", [log("A1 x2", 2), log("A1 b1", 3)], "a1 b1", 2],
  ["a view that failed", [log("A1 b1 c1", 1), log("A1", 2), log("A1 B1", null)], "a1 b1 c1", 2],
  [
    "each fills the other's gap",
    [log("A1 _ c1<b1 d1", 1), log("A1 b1 _ d1<c1", 1)],
    "a1 b1 c1 d1",
    4,
  ],
  ["a later view has a gap at an older op", [log("A1 b1 c1", 1), log("A1 _ x2<y2", 2)], "a1", 3],
  ["the chain does not connect", [log("A1 b1", 1), log("A1 _ X2<y2", 1)], "a1 b1", 3],
])("%s", (_, logs, expected, opKnown) => {
  const files = logs.filter(({ logView }) => logView !== null);
  for (const file of files) {
    const joined = joinedLog(file, files, agreedLog(logs));
    expect(joined.map(({ checksum }) => checksum).join(" ")).toBe(expected);
    for (const prepare of joined) expect(prepare.holder === file).toBe(file.hasPrepare(prepare));
  }
  expect(coverageOf(logs, 3).opKnown).toBe(opKnown);
});

test.each([
  ["committed ops", log("A1 B1", 1), log("A1 X2", 2)],
  ["prepares of one view", log("A1 b1", 1), log("A1 X1", null)],
])("different %s are two histories", (_, a, b) => {
  expect(() => agreedLog([a, b])).toThrow("they differ at op 2");
});

test("each voting replica counts once", () => {
  const logs = [log("A1", 1, 0), log("A1", 1, 0), log("A1", 1), log("A1", null)];
  expect(coverageOf(logs, 3)).toMatchObject({ voters: 1, votersNeeded: 2 });
  expect(coverageOf(logs, 5).votersNeeded).toBe(3);
});

test.each([
  [1, 2],
  [2, 1],
  [3, 1],
])(
  "beside a damaged file of view %i, its replica's file of view 2 leaves %i voters",
  (view, voters) => {
    const damaged = { ...log("A1", view), replica: 0 };
    expect(coverageOf([log("A1", 2, 0), damaged, log("A1", 2, 1)], 3).voters).toBe(voters);
  },
);
