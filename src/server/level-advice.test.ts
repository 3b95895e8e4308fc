// @module-tag quick
import { expect, test } from "vitest";
import { levelLatest, levelServed } from "../core/format-level.ts";
import { levelAdvice } from "./level-advice.ts";

const [held, latest] = [levelServed.number, levelLatest.number];

test.each([
  { level: 1, max: latest, asked: undefined, said: [] },
  { level: 1, max: held, asked: held, said: ["level_held"] },
  { level: held, max: held, asked: undefined, said: ["level_held"] },
  { level: held, max: latest, asked: latest, said: [] },
  { level: latest, max: held, asked: undefined, said: [] },
  { level: latest, max: held, asked: held, said: ["option_ignored"] },
])("a start says only what is so: %j", ({ said, ...levels }) => {
  for (const runs of ["embedded", "alone", "in a cluster"] as const) {
    const codes: unknown[] = [];
    levelAdvice({ ...levels, runs }, (...line: unknown[]) => void codes.push(line[2]));
    expect(codes).toEqual(said);
  }
});
