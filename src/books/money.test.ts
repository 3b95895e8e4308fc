// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../core/prng.ts";
import { moneyText } from "../protocol/books/texts.ts";
import { amountOf, smallUnitsOf } from "./money.ts";

test.each([
  [0n, 2, "0.00 X"],
  [-5n, 3, "-0.005 X"],
  [2n ** 53n - 1n, 2, "90071992547409.91 X"],
  [2n ** 53n + 1n, 2, "90071992547409.93 X"],
  [-12n, 4, "-0.0012 X"],
])("%s units with %s decimals are %s", (units, decimals, text) => {
  expect(moneyText(units, { code: "X", decimals })).toBe(text);
});

test("the short way to read an amount takes only what the long way reads alike", () => {
  const random = new Prng(2);
  const pieces = ["0", "7", "99", "9007199254", "740993", ".", ".", "-", " ", "e", "/", ":"];
  let taken = 0;
  for (let round = 0; round < 20_000; round += 1) {
    const currency = { code: "X1", decimals: random.below(19), number: 0 };
    const number = Array.from({ length: random.below(5) }, () => pieces[random.below(12)]).join("");
    const money = number + [" X1", " X1", "X1", " X2", " XX1"][random.below(5)];
    const units = smallUnitsOf(money, currency);
    if (units === -1) continue;
    taken += 1;
    expect(money).toMatch(/ X1$/);
    expect(amountOf("it", money, { currency: () => currency }).units, money).toBe(BigInt(units));
  }
  expect(taken).toBeGreaterThan(500);
});

test.each([
  ["9999999999999.99 X", 999_999_999_999_999],
  ["90071992547409.93 X", -1],
])("the short way ends before a number would round: %s", (money, units) => {
  expect(smallUnitsOf(money, { code: "X", decimals: 2, number: 0 })).toBe(units);
});
