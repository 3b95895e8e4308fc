// @module-tag quick
import { expect, onTestFinished, test, vi } from "vitest";
import { Disturbed, repeatIfDisturbed } from "./repeat.ts";

const view = new Disturbed("a new view");
const wrong = new Error("a wrong answer");

test.each([
  ["an undisturbed run is the only one", [], 0, 0],
  ["a run may be disturbed three times", [view, view, view], 3, 3],
  ["a fourth disturbance fails", [view, view, view, view], view, 3],
  ["any other error fails at once", [view, wrong], wrong, 1],
])("%s", async (_, errors, outcome, repeats) => {
  const log = vi.spyOn(console, "log").mockImplementation(() => {});
  onTestFinished(() => log.mockRestore());
  const run = async (before: number) => (errors[before] ? Promise.reject(errors[before]) : before);
  expect(await repeatIfDisturbed(run).catch((error) => error)).toBe(outcome);
  expect(log.mock.calls).toEqual(Array(repeats).fill([expect.stringContaining("a new view")]));
});
