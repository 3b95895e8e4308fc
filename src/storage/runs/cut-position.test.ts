// @module-tag quick
import { expect, test } from "vitest";
import { positionZero, sameCut } from "./cut-position.ts";

test("cuts differ by used-up ids alone, and by transfers alone", () => {
  const cut = { ...positionZero, transfers: 3, usedUpIds: 5, accounts: 0 };
  expect(sameCut(cut, { ...positionZero, transfers: 3, usedUpIds: 5, accounts: 0 })).toBe(true);
  expect(sameCut(cut, { ...positionZero, transfers: 3, usedUpIds: 6, accounts: 0 })).toBe(false);
  expect(sameCut(cut, { ...positionZero, transfers: 4, usedUpIds: 5, accounts: 0 })).toBe(false);
});
