// @module-tag quick
import { expect, test } from "vitest";
import { frameOf } from "../../test/wire/bytes.ts";
import { Refusal } from "../wal/refusal.ts";
import { checkFrame, FrameVerdict, HeaderRule, headerRule } from "./frame-check.ts";
import { frame } from "./header.ts";
import { readStatusAnswer, statusHeader, writeStatusAnswer } from "./status-message.ts";

const cluster = Uint32Array.of(7, 0, 0, 0);
const report = {
  replica: 1,
  replicaCount: 3,
  role: "follower",
  condition: "behind",
  view: 5,
  op: Number.MAX_SAFE_INTEGER,
  commit: 2 ** 40,
  lag: 3,
  checkpoint: 2 ** 33,
  level: 8,
  version: "0.7.0",
  addon: true,
  reaches: [0, 2],
} as const;

function answerWith(at = 255, value = 0) {
  const message = frameOf(256);
  writeStatusAnswer(message, cluster, report);
  expect(checkFrame(message.bytes, message.words, 0, cluster)).toBe(FrameVerdict.ok);
  message.bytes[at] = value;
  return { ...message, rule: headerRule(message.bytes, message.words, 0) };
}

const { at } = statusHeader;

test("an answer is read as it was written, and what a later release adds is accepted", () => {
  expect(readStatusAnswer(answerWith())).toEqual(report);
  for (const field of [at.reserved, at.role, at.condition]) {
    expect(answerWith(field, 200).rule).toBe(HeaderRule.ok);
  }
  expect(readStatusAnswer(answerWith(at.condition, 200)).condition).toBe(null);
});

test("an answer says whether a copy is unfinished, unless its replica is still opening", () => {
  const read = [undefined, false, true].map((copyUnfinished) => {
    const message = frameOf(256);
    writeStatusAnswer(message, cluster, { ...report, copyUnfinished });
    return [message.bytes[at.copy], readStatusAnswer(message).copyUnfinished];
  });
  expect(read).toEqual([
    [0, undefined],
    [1, false],
    [2, true],
  ]);
});

test("an answer says what a raise waits for, up to the last standby", () => {
  const message = frameOf(256);
  const waitsFor = [{ replica: 11, cause: "just_started" }] as const;
  writeStatusAnswer(message, cluster, { ...report, raise: { level: 8, waitsFor } });
  message.bytes[at.raiseObstacles] = 200;
  expect(readStatusAnswer(message).raise).toEqual({
    level: 8,
    waitsFor: [{ replica: 0, cause: null }, ...waitsFor],
  });
});

test.each([
  [Refusal.replaced, "replaced"],
  [Refusal.oldCopy, "old_copy"],
  [Refusal.inUse, "in_use"],
  [200, null],
])("an answer names the refusal %i as %s", (refusal, cause) => {
  const { refusedFiles } = readStatusAnswer(answerWith(at.refusedFiles + 2, refusal));
  expect(refusedFiles).toEqual([{ replica: 2, cause }]);
});

test.each([0, 42, 100])("an answer says that a state sync is at %i percent", (syncPercent) => {
  const message = frameOf(256);
  writeStatusAnswer(message, cluster, { ...report, syncPercent });
  expect(readStatusAnswer(message).syncPercent).toBe(syncPercent);
});

test.each([true, false])("an answer says whether the addon is loaded: %s", (addon) => {
  const message = frameOf(256);
  writeStatusAnswer(message, cluster, { ...report, addon });
  expect(readStatusAnswer(message).addon).toBe(addon);
});

test.each([
  ["no kind", at.kind, 0],
  ["an unknown kind", at.kind, 4],
  ["a body", frame.at.size, 1],
  ["no replicas", at.replicaCount, 0],
  ["seven replicas", at.replicaCount, 7],
  ["a sender outside the cluster", frame.at.replica, 9],
  ["a peer outside the cluster", at.reaches, 8],
  ["an op of 54 bits", at.op + 6, 0x20],
  ["a checkpoint of 64 bits", at.checkpoint + 7, 0x80],
  ["level 0", at.level, 0],
])("a message with %s is dropped", (_, field, value) => {
  expect(answerWith(field, value).rule).toBe(HeaderRule.violated);
});
