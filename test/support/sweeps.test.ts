// @module-tag quick
import { expect, test } from "vitest";
import { everyNth, everyNthSeed, firstInCi, nightlyTest, sized, sweep } from "./sweeps.ts";

test("a sweep is tried in part, or in full where it is asked for", sweep, () => {
  const all = process.env["PACIOLI_WHOLE_SWEEPS"] === "1";
  expect(sized(3, 50)).toBe(all ? 50 : 3);
  expect(everyNth(3, [0, 1, 2, 3, 4, 5, 6])).toEqual(all ? [0, 1, 2, 3, 4, 5, 6] : [0, 3, 6]);
  expect(everyNth(3, [0, 1, 2, 3, 4, 5, 6], 4)).toEqual(all ? [0, 1, 2, 3, 4, 5, 6] : [1, 4]);
  expect(everyNthSeed(2, 3)).toEqual(all ? [1, 2, 3] : [1, 3]);
});

const ran: string[] = [];
nightlyTest("a nightly test runs", () => ran.push("alone"));
nightlyTest.each(["each"])("and so does one for %s case", (name) => void ran.push(name));

test("nightly and release runs add tests and cases", () => {
  const all = [process.env["PACIOLI_NIGHTLY"], process.env["PACIOLI_WHOLE_SWEEPS"]].includes("1");
  expect(ran).toEqual(all ? ["alone", "each"] : []);
  expect(firstInCi(2, [1, 2, 3])).toEqual(all ? [1, 2, 3] : [1, 2]);
});
