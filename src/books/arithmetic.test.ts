// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../core/prng.ts";
import { add, compare, fromUnits, split, subtract, toUnits } from "./arithmetic.ts";

const nines = "9".repeat(40);

test.each([
  ["0.1 USD", "0.2 USD", "0.3 USD", "-0.1 USD", -1],
  ["1.5 USD", "1.500 USD", "3.000 USD", "0.000 USD", 0],
  ["-0.05 USD", "-1 USD", "-1.05 USD", "0.95 USD", 1],
  ["-0.00 USD", "-0 USD", "0.00 USD", "0.00 USD", 0],
  ["10 JPY", "009 JPY", "19 JPY", "1 JPY", 1],
  ["9007199254740993 X", "0.01 X", "9007199254740993.01 X", "9007199254740992.99 X", 1],
  [`${nines}.${nines} X`, "0 X", `${nines}.${nines} X`, `${nines}.${nines} X`, 1],
])("%s and %s", (a, b, total, difference, order) => {
  expect([add(a, b), subtract(a, b), compare(a, b)]).toEqual([total, difference, order]);
});

test("amounts calculate as their units do", () => {
  const random = new Prng(3);
  const draw = () => {
    const units = BigInt(random.below(2001) - 1000) ** BigInt(1 + random.below(9));
    const decimals = random.below(19);
    return { text: fromUnits(units, "X", decimals), fine: units * 10n ** BigInt(18 - decimals) };
  };
  for (let round = 0; round < 500; round += 1) {
    const [a, b, c] = [draw(), draw(), draw()];
    expect(toUnits(add(a.text, b.text, c.text), 18)).toBe(a.fine + b.fine + c.fine);
    expect(toUnits(subtract(a.text, b.text), 18)).toBe(a.fine - b.fine);
    expect(compare(a.text, b.text)).toBe(Math.sign(Number(a.fine - b.fine)));
  }
});

test("units become an amount, and an amount units", () => {
  expect(fromUnits(1250n, "USD", 2)).toBe("12.50 USD");
  expect(fromUnits(-5, "USD", 2)).toBe("-0.05 USD");
  expect([fromUnits(-0, "USD", 2), fromUnits(-0, "JPY", 0)]).toEqual(["0.00 USD", "0 JPY"]);
  expect(["12.5 USD", "-12.5000 USD"].map((text) => toUnits(text, 2))).toEqual([1250n, -1250n]);
});

test.each<[() => unknown, string]>([
  [() => add(), 'begin with one such as "0 USD"'],
  [() => add("1 USD", "0 EUR"), "one currency, got USD and EUR"],
  [() => subtract("1 USD", "1 usd"), "one currency"],
  [() => compare("0 USD", "0 EUR"), "one currency"],
  [() => add("12.50"), 'a string such as "12.50 USD"'],
  [() => add("1 USD", 1 as never), 'a string such as "12.50 USD"'],
  [() => add(`1${nines} X`), 'a string such as "12.50 USD"'],
  [() => add(`${nines} X`, "1 X"), "at most 40 digits"],
  [() => subtract(`-${nines} X`, "1 X"), "at most 40 digits"],
  [() => fromUnits(1n << 10_000_000n, "X", 2), "at most 40 digits"],
  [() => fromUnits(2 ** 53, "USD", 2), "the units must be"],
  [() => fromUnits(12.5, "USD", 2), "the units must be"],
  [() => fromUnits("" as never, "USD", 2), "the units must be"],
  [() => fromUnits(1, "US D", 2), "the currency must be"],
  [() => fromUnits(1, undefined as never, 2), "the currency must be"],
  [() => fromUnits(1, "USD", undefined as never), "decimals must be"],
  [() => fromUnits(1, "USD", -1), "decimals must be"],
  [() => toUnits("1 USD", 1e9), "decimals must be"],
  [() => toUnits("12.505 USD", 2), "would have to be rounded"],
  [() => toUnits("-0.001 USD", 2), "would have to be rounded"],
])("%s is refused", (call, message) => {
  expect(call).toThrow(message);
});

test.each([
  ["10.00 USD", [1, 1, 1], "3.34 USD,3.33 USD,3.33 USD"],
  ["-0.05 USD", [1, 2], "-0.02 USD,-0.03 USD"],
  ["15 USD", [97, 3], "14.55 USD,0.45 USD"],
  ["15.0 HUF", [97, 3], "14.55 HUF,0.45 HUF"],
  ["1 IQD", [1, 2], "0.333 IQD,0.667 IQD"],
  ["1.0000 USD", [1, 2], "0.3333 USD,0.6667 USD"],
  ["100 points", [97, 3], "97 points,3 points"],
  ["1.00000000 BTC", [1, 2], "0.33333333 BTC,0.66666667 BTC"],
  ["1 JPY", [0, 1, 1], "0 JPY,1 JPY,0 JPY"],
  ["4.000000000000000000 ETH", [0.1, 0.3], "1.000000000000000000 ETH,3.000000000000000000 ETH"],
  ["7 JPY", [Number.MIN_VALUE, Number.MAX_VALUE, -0], "0 JPY,7 JPY,0 JPY"],
])("%s is split by %j", (amount, weights, parts) => {
  expect(split(amount, weights).join()).toBe(parts);
});

test("a split does not guess the decimals of a code that ISO 4217 lacks", () => {
  for (const amount of ["15 USDC", "1.5 BTC", "15 XAU", "15 usd", "15 US"])
    expect(() => split(amount, [97, 3]), amount).toThrow("split(amount, weights, 2)");
});

test("a split uses the decimals that it is given, and never rounds the whole", () => {
  expect(split("10 points", [1, 2], 0)).toEqual(["3 points", "7 points"]);
  expect(split("10 HUF", [1, 2], 0)).toEqual(["3 HUF", "7 HUF"]);
  expect(split("1.0000 USD", [1, 2], 2)).toEqual(["0.33 USD", "0.67 USD"]);
  expect(() => split("1.50 USD", [1, 2], 0)).toThrow("would have to be rounded");
  expect(() => split("1 USD", [1, 2], null as never)).toThrow("decimals must be");
});

test("the parts add up, and each is less than a unit from its share", () => {
  const random = new Prng(1);
  const sum = (values: number[]) => values.reduce((a, b) => a + b);
  for (let units = -100; units < 100; units += 1) {
    const weights = [1, ...Array.from({ length: random.below(6) }, () => random.below(120))];
    const parts = split(`${units} X`, weights, 0).map(Number.parseFloat);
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
