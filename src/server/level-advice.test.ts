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
    levelAdvice({ ...levels, recorded: 0, runs }, (...line: unknown[]) => void codes.push(line[2]));
    expect(codes).toEqual(said);
  }
});

test.each([
  ["embedded", "levelMax"],
  ["alone", "--level-max"],
  ["in a cluster", "--level-max"],
] as const)("a ledger that runs %s is warned if only %s holds it back", (runs, option) => {
  const said = (asked: number | undefined, recorded: number): string => {
    const texts: string[] = [];
    const levels = { level: held, max: held, asked, recorded, runs };
    levelAdvice(levels, (_, text) => void texts.push(text));
    return texts.join();
  };
  for (const recorded of [0, latest])
    expect(said(held, recorded)).toContain(`; omitting ${option} can raise it too, `);
  for (const asked of [held, undefined]) expect(said(asked, held)).not.toContain("omitting");
});
