// @module-tag quick
/** How messages carry format levels. */
import { describe, expect, test } from "vitest";
import { changedPagesLimit, levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { readPongLevels, writePongLevels } from "../../src/wire/cluster-size.ts";
import { HeaderRule, headerRule } from "../../src/wire/frame-check.ts";
import { frame, prepareHeader } from "../../src/wire/header.ts";
import { levelsHeader, readLevelReport } from "../../src/wire/levels-message.ts";
import {
  prepareLevel,
  readUpgrade,
  upgradeBody,
  writePrepareLevel,
} from "../../src/wire/upgrade.ts";
import { type Frame, frameOf } from "./bytes.ts";
import { replicaRuleModel } from "./replica-rule-model.ts";
import * as make from "./replica-samples.ts";
import { holds } from "./rule-helpers.ts";

const atLevel = (op: number, level: number): Frame =>
  make.prepare(op, 0, ({ bytes }) => writePrepareLevel(bytes, level));

describe("levels", () => {
  test("its fields are where the specification says", () => {
    const range = { levelMin: 2, supported: 9, max: 7, level: 3, fileVersion: 5 };
    const { bytes, words } = make.levels({ ...range, answer: true, ready: 4 });
    expect(bytes[frame.at.command]).toBe(21);
    expect([...words.subarray(32, 37)]).toEqual([80, 81, 82, 83, 5]);
    expect([...bytes.subarray(148, 256)]).toEqual([2, 9, 7, 3, 1, 4, ...new Uint8Array(102)]);
    expect(readLevelReport(bytes, words)).toEqual(range);
  });

  test.each([
    { levelMin: 0 },
    { levelMin: 3 },
    { max: 0 },
    { max: 3 },
    { level: 0 },
    { level: 3 },
    { ready: 3 },
    { fileVersion: 0 },
  ])("%o is dropped", (fields) => {
    expect(holds(make.levels())).toBe(true);
    expect(holds(make.levels(fields))).toBe(false);
  });

  test("a later release may use the reserved bytes and a body", () => {
    const target = frameOf(512);
    target.bytes.set(make.levels().bytes);
    target.bytes.fill(0xa5, levelsHeader.at.reserved);
    target.words[frame.word.size] = 512;
    expect(holds(target)).toBe(true);
  });
});

describe("prepares", () => {
  test("level 1 is written as zero, and only so", () => {
    expect(atLevel(70, 1).bytes).toEqual(make.prepare(70).bytes);
    for (const level of [1, 2, 255]) {
      expect(prepareLevel(atLevel(70, level).words, 0)).toBe(level);
      expect(holds(atLevel(70, level))).toBe(true);
    }
    expect(holds(make.prepare(70, 0, ({ bytes }) => bytes.fill(1, 254, 255)))).toBe(false);
  });

  test("an upgrade carries its settings", () => {
    const { words } = make.upgrade(70);
    expect(holds(make.upgrade(70))).toBe(true);
    expect(readUpgrade(words, 0)).toEqual({ level: levelLatest, changedPagesMax: 77 });
  });

  const { word } = upgradeBody;
  test.each([
    ["another level than its header's", word.level, 2],
    ["no budget", word.changedPagesMax, 0],
    ["too large a budget", word.changedPagesMax, changedPagesLimit + 1],
    ["reserved bytes", word.reserved + 13, 1],
    ["another size", frame.word.size, 256],
  ])("an upgrade with %s is invalid", (_, at, value) => {
    const target = make.upgrade(70, ({ words }) => words.fill(value, at, at + 1));
    expect(holds(target)).toBe(false);
    expect(readUpgrade(target.words, 0)).toBe(null);
  });

  test("an upgrade has no client, and does not lead to level 1", () => {
    const { client } = prepareHeader.word;
    expect(holds(make.upgrade(70, ({ words }) => words.fill(1, client, client + 1)))).toBe(false);
    const toFirst = make.upgrade(70, ({ bytes, words }) => {
      writePrepareLevel(bytes, 1);
      words.set([1, 0], word.level);
    });
    expect(holds(toFirst)).toBe(false);
    expect(readUpgrade(toFirst.words, 0)).toBe(null);
  });

  test("an upgrade to an unknown level reaches the replica, but has no settings", () => {
    const target = make.upgrade(70, ({ bytes, words }) => {
      writePrepareLevel(bytes, levelLatest.number + 1);
      words[word.level] = levelLatest.number + 1;
    });
    expect(holds(target)).toBe(true);
    expect(readUpgrade(target.words, 0)).toBe(null);
  });
});

test("the rules agree with their model under random changes", () => {
  const random = new Prng(1);
  const verdicts = new Set<boolean>();
  for (let round = 0; round < 4000; round += 1) {
    const { bytes, words } = round % 2 === 0 ? make.levels() : make.upgrade(70);
    const at = random.range(128, bytes.length - 1);
    bytes[at] = random.chance(0.7) ? random.below(4) : random.below(256);
    const held = headerRule(bytes, words, 0) === HeaderRule.ok;
    expect(held, `byte ${at} of round ${round}`).toBe(replicaRuleModel(bytes));
    verdicts.add(held);
  }
  expect(verdicts.size).toBe(2);
});

test("a pong carries the levels, and zeros mean the first release", () => {
  const { words } = frameOf(256);
  expect(readPongLevels(words)).toEqual({ level: 1, levelMin: 1, supported: 1, max: 1 });
  const range = { level: 3, levelMin: 2, supported: 200, max: 199 };
  writePongLevels(words, range);
  expect(readPongLevels(words)).toEqual(range);
});
