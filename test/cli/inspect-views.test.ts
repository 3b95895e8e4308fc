import { expect, test } from "vitest";
import type { IntegrityReport } from "../../src/storage/checkpoint/integrity-check.ts";
import { raiseFacts } from "../../src/tools/inspect/levels.ts";
import { integrityView, superblockView } from "../../src/tools/inspect/views.ts";
import type { SuperblockContent } from "../../src/wal/inspect.ts";
import { tinyFormat } from "../replica/harness.ts";

const superblock: SuperblockContent = {
  sequence: 1,
  fileVersion: 1,
  retirement: null,
  refusal: 0,
  levelMax: 0,
  checkpointLevel: 1,
  format: tinyFormat,
  cluster: "7",
  release: 1,
  view: 0,
  logView: 0,
  commitMax: 6,
  checkpointOp: 6,
  syncOpMin: 0,
  syncOpMax: 0,
  recovering: false,
  restoredOp: 0,
  history: null,
  checkpointId: "",
  parentCheckpointId: "",
  grandparentCheckpointId: "",
  checkpointHeader: new Uint32Array(64),
  storageRoot: new Uint32Array(128),
};

function resultOf(blocksInUse: number): string {
  const problems = ["the manifest is another version's."];
  const report: IntegrityReport = {
    checkpointOp: 6,
    blocksRead: blocksInUse,
    blocksInUse,
    damaged: [],
    problems,
  };
  const { text, intact } = integrityView(superblock, null, report, [], []);
  expect(intact).toBe(false);
  expect(text).toContain(problems[0]);
  return /^result +(.*)$/m.exec(text)![1]!;
}

test("a checkpoint that this release cannot read is not called damaged", () => {
  expect(resultOf(0)).toBe("nothing is known to be damaged, but the checkpoint cannot be checked");
  expect(resultOf(3)).toBe("1 place is damaged");
});

test("a file without a checkpoint says that it has no ids or balances to check", () => {
  const report = { checkpointOp: 0, blocksRead: 0, blocksInUse: 0, damaged: [], problems: [] };
  const shown = (storageRoot: Uint32Array): string =>
    integrityView({ ...superblock, storageRoot }, null, report, [], []).text;
  expect(shown(new Uint32Array(128))).toMatch(/^balances +none are stored yet, nor are ids/m);
  expect(shown(new Uint32Array(128).fill(1))).not.toContain("none are stored");
});

test("a history is shown only if the cluster was restored", () => {
  const shown = (history: string | null): string =>
    superblockView({ copies: [], error: null, damaged: [], current: { ...superblock, history } })
      .text;
  expect(shown("00000000000000ab")).toMatch(/^history +00000000000000ab, from a restore$/m);
  expect(shown(null)).not.toContain("history");
});

test.each([
  [1, 3, null, "to level 9 at the next start"],
  [1, 3, 8, "to level 8 at the next start"],
  [1, 8, 8, undefined],
  [1, 9, null, undefined],
  [3, 3, null, "to level 8 once the cluster has a primary, and to level 9 once all members agree"],
  [3, 3, 8, "to level 8 once the cluster has a primary"],
  [3, 8, null, "to level 9 once all members agree"],
])(
  "a file of %i replicas at level %i, held at %s, names its next raise",
  (replicaCount, level, levelMaxDefault, text) => {
    const levels = {
      level,
      checkpointLevel: level,
      levelNeeded: level,
      levelMaxDefault,
      raiseOp: null,
      changedAccountsBytes: null,
    };
    const file = { ...superblock, format: { ...tinyFormat, replicaCount } };
    expect(raiseFacts(levels, file)[0]?.[1]).toBe(text);
    expect(raiseFacts(levels, { ...file, refusal: 1 })).toEqual([]);
  },
);
