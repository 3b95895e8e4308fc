// @module-tag quick
import { expect, test } from "vitest";
import { isInsecure } from "./insecure.ts";

test("The option opens, and so does the variable with the value 1.", () => {
  expect(isInsecure({ insecure: true }, {})).toBe(true);
  expect(isInsecure({ insecure: false }, { PACIOLI_INSECURE: "1" })).toBe(true);
});

test.each([undefined, "", "0", "false", "no", "true", "10", " 1"])(
  "The variable opens nothing with the value %j.",
  (value) => {
    expect(isInsecure({ insecure: false }, { PACIOLI_INSECURE: value })).toBe(false);
  },
);
