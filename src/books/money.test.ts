import { expect, test } from "vitest";
import { Prng } from "../core/prng.ts";
import { moneyText } from "../protocol/books/texts.ts";
import { amountOf, smallUnitsOf, split } from "./money.ts";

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
  ["10.00 USD", [1, 1, 1], "3.34 USD,3.33 USD,3.33 USD"],
  ["-0.05 USD", [1, 2], "-0.02 USD,-0.03 USD"],
  ["1 JPY", [0, 1, 1], "0 JPY,1 JPY,0 JPY"],
  ["4.000000000000000000 ETH", [0.1, 0.3], "1.000000000000000000 ETH,3.000000000000000000 ETH"],
  ["7 JPY", [Number.MIN_VALUE, Number.MAX_VALUE, -0], "0 JPY,7 JPY,0 JPY"],
])("%s is split by %j", (amount, weights, parts) => {
  expect(split(amount, weights).join()).toBe(parts);
});

test("the parts add up, and each is less than a unit from its share", () => {
  const random = new Prng(1);
  const sum = (values: number[]) => values.reduce((a, b) => a + b);
  for (let units = -100; units < 100; units += 1) {
    const weights = [1, ...Array.from({ length: random.below(6) }, () => random.below(120))];
    const parts = split(`${units} X`, weights).map(Number.parseFloat);
    expect(sum(parts)).toBe(units);
    expect(
      parts.filter((part, at) => Math.abs(part - (units * weights[at]!) / sum(weights)) >= 1),
    ).toEqual([]);
  }
});

test("weights that give no proportion are refused", () => {
  for (const weights of [
    [],
    [0],
    [2, -1],
    [1, Number.NaN],
    [Number.POSITIVE_INFINITY],
    ["1"],
    null,
  ]) {
    expect(() => split("1 X", weights as number[])).toThrow("the weights must be");
  }
});
