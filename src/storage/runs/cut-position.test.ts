import { expect, test } from "vitest";
import { sameCut } from "./cut-position.ts";

test("cuts differ by used-up ids alone, and by transfers alone", () => {
  const cut = { transfers: 3, usedUpIds: 5, accounts: 0 };
  expect(sameCut(cut, { transfers: 3, usedUpIds: 5, accounts: 0 })).toBe(true);
  expect(sameCut(cut, { transfers: 3, usedUpIds: 6, accounts: 0 })).toBe(false);
  expect(sameCut(cut, { transfers: 4, usedUpIds: 5, accounts: 0 })).toBe(false);
});
