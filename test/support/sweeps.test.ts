import { expect, test } from "vitest";
import { divided, everyNth, sized, sweep } from "./sweeps.ts";

test("a sweep is tried in part, or in full where it is asked for", sweep, () => {
  const all = process.env["PACIOLI_WHOLE_SWEEPS"] === "1";
  expect(sized(3, 50)).toBe(all ? 50 : 3);
  expect(everyNth(3, [0, 1, 2, 3, 4, 5, 6])).toEqual(all ? [0, 1, 2, 3, 4, 5, 6] : [0, 3, 6]);
  expect(everyNth(3, [0, 1, 2, 3, 4, 5, 6], 4)).toEqual(all ? [0, 1, 2, 3, 4, 5, 6] : [1, 4]);
  expect(divided(3, [0, 1, 2, 3, 4, 5, 6], 4)).toEqual(all ? [0, 2, 3, 5, 6] : [1, 4]);
});

test("what is not marked has no place among the whole sweeps", () => {
  expect(process.env["PACIOLI_WHOLE_SWEEPS"]).not.toBe("1");
});
