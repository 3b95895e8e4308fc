import { expect, test } from "vitest";
import { sameCut } from "./cut-position.ts";

test("cuts differ by orphaned ids alone, and by transfers alone", () => {
  const cut = { transfers: 3, orphanedIds: 5, accounts: 0 };
  expect(sameCut(cut, { transfers: 3, orphanedIds: 5, accounts: 0 })).toBe(true);
  expect(sameCut(cut, { transfers: 3, orphanedIds: 6, accounts: 0 })).toBe(false);
  expect(sameCut(cut, { transfers: 4, orphanedIds: 5, accounts: 0 })).toBe(false);
});
