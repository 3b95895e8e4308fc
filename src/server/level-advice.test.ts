// @module-tag quick
import { expect, test } from "vitest";
import { levelFirst, levelLatest } from "../core/format-level.ts";
import { gridLimitAdvice, levelAdvice } from "./level-advice.ts";

const latest = levelLatest.number;

test.each([
  { level: 1, max: 1, asked: undefined, alone: true, said: ["info"] },
  { level: 1, max: latest, asked: latest, alone: true, said: [] },
  { level: latest, max: 1, asked: undefined, alone: true, said: [] },
  { level: 1, max: 1, asked: 1, alone: false, said: ["info"] },
  { level: latest, max: 1, asked: 1, alone: false, said: ["warn"] },
  { level: 2, max: 2, asked: undefined, alone: true, said: ["info"] },
  { level: 4, max: 4, asked: undefined, alone: true, said: ["info"] },
  { level: latest - 1, max: latest - 1, asked: undefined, alone: true, said: ["info"] },
])("a start with %j", ({ said, ...levels }) => {
  const severities: string[] = [];
  levelAdvice(levels, (severity) => severities.push(severity));
  expect(severities).toEqual(said);
});

test("a grid near the limit of its level is reported if a raise would help", () => {
  expect(gridLimitAdvice(levelFirst, 0.89 * levelFirst.gridBlocksMax)).toBe(null);
  expect(gridLimitAdvice(levelFirst, 0.955 * levelFirst.gridBlocksMax)).toContain(
    "95% of the size that format level 1 allows",
  );
  expect(gridLimitAdvice(levelLatest, levelLatest.gridBlocksMax)).toBe(null);
});
