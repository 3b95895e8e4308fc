// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../core/prng.ts";
import {
  add,
  compare,
  fromUnits,
  type MultiplyOptions,
  multiply,
  type Rounding,
  split,
  subtract,
  toUnits,
} from "./arithmetic.ts";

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

const rounding = "half-even";

test.each<[string, string, Partial<MultiplyOptions>, string]>([
  ["49.99 USD", "0.19", {}, "9.50 USD"],
  ["15 USD", "0.03", {}, "0.45 USD"],
  ["1.0000 USD", "1/3", {}, "0.3333 USD"],
  ["1.0000 USD", "1/3", { currency: "USD" }, "0.3333 USD"],
  ["1.0000 USD", "1/3", { decimals: 2 }, "0.33 USD"],
  ["1.005 USD", "1", { decimals: 2, rounding: "half-up" }, "1.01 USD"],
  ["119 EUR", "0.19/1.19", {}, "19.00 EUR"],
  ["1000 USD", "-0.05/365", {}, "-0.14 USD"],
  ["-0.01 USD", "0.1", {}, "0.00 USD"],
  ["10.00 USD", "151.237", { currency: "JPY" }, "1512 JPY"],
  ["1512 JPY", "1/151.237", { currency: "USD" }, "10.00 USD"],
  ["0.12345678 BTC", "60000", { currency: "USD" }, "7407.41 USD"],
  ["10 USD", "1/60000", { currency: "BTC", decimals: 8 }, "0.00016667 BTC"],
  ["1.00000000 BTC", "1/3", {}, "0.33333333 BTC"],
  ["100 points", "0.03", {}, "3 points"],
  [`${nines}.${nines} X`, `${nines}.${nines}/${nines}.${nines}`, {}, `${nines}.${nines} X`],
])("%s times %s with %j is %s", (amount, rate, options, product) => {
  expect(multiply(amount, rate, { rounding, ...options })).toBe(product);
});

test("a product is what a long division gives when Intl rounds it", () => {
  const modes: Record<Rounding, Intl.NumberFormatOptions["roundingMode"]> = {
    "half-even": "halfEven",
    "half-up": "halfExpand",
    "half-down": "halfTrunc",
    up: "expand",
    down: "trunc",
    ceiling: "ceil",
    floor: "floor",
  };
  const formats = Array.from({ length: 5 }, (_, decimals) => {
    const style = {
      minimumFractionDigits: decimals,
      maximumFractionDigits: decimals,
      useGrouping: false,
      signDisplay: "negative",
    } as const;
    return new Map(
      Object.entries(modes).map(([name, roundingMode]) => [
        name,
        new Intl.NumberFormat("en", { ...style, roundingMode }),
      ]),
    );
  });
  const random = new Prng(5);
  /** Short numbers make exact halves frequent, and long ones exceed a float. */
  const draw = (isSigned: boolean) => {
    const length = random.below(4) === 0 ? 1 + random.below(17) : 1;
    const digits = Array.from({ length }, () => 1 + random.below(9)).join("");
    const places = random.below(4);
    const sign = isSigned && random.below(2) === 0 ? "-" : "";
    const padded = digits.padStart(places + 1, "0");
    const text = places === 0 ? padded : `${padded.slice(0, -places)}.${padded.slice(-places)}`;
    return { text: sign + text, sign, digits: BigInt(digits), places };
  };
  const one = { digits: 1n, places: 0 };
  let halves = 0;
  for (let round = 0; round < 2000; round += 1) {
    const [amount, upper] = [draw(true), draw(true)];
    const lower = random.below(2) === 0 ? draw(false) : undefined;
    const { digits, places } = lower ?? one;
    // No divisor here is long enough to hide a remainder behind 60 decimals.
    const quotient = (amount.digits * upper.digits * 10n ** 60n) / digits;
    const exponent = places - amount.places - upper.places - 60;
    const exact = `${amount.sign === upper.sign ? "" : "-"}${quotient}e${exponent}`;
    const rate = lower ? `${upper.text}/${lower.text}` : upper.text;
    const decimals = random.below(formats.length);
    const products = new Map<string, string>();
    for (const name of Object.keys(modes)) {
      const expected = formats[decimals]!.get(name)!.format(exact as `${number}`);
      const options = { rounding: name as Rounding, decimals, currency: "Y" };
      products.set(name, multiply(`${amount.text} X`, rate, options));
      expect(products.get(name), `${amount.text} * ${rate}, ${name}`).toBe(`${expected} Y`);
    }
    if (products.get("half-up") !== products.get("half-down")) halves += 1;
  }
  expect(halves).toBeGreaterThan(20);
});

test.each<[string, unknown, unknown, string]>([
  ["1 USD", "2", undefined, 'add { rounding: "half-even" }'],
  ["1 USD", "2", "half-even", "must be an object"],
  ["1 USD", "2", {}, 'rounding must be one of "half-even", '],
  ["1 USD", "2", { rounding: "toString" }, "rounding must be"],
  ["1 USD", "2", { rounding, decimal: 2 }, "did you mean decimals?"],
  ["1 USD", "2", { rounding, decimals: null }, "decimals must be"],
  ["1 USD", "2", { rounding, decimals: 1e9 }, "decimals must be"],
  ["1 USD", "2", { rounding, currency: null }, "the currency must be"],
  ["1 USD", "1/0.0", { rounding }, "divisor is not zero"],
  ["1", "2", { rounding }, "the amount must be"],
  [`${nines} X`, "10", { rounding }, "at most 40 digits"],
  [
    "1.5 BTC",
    "0.5",
    { rounding },
    'for BTC; give those of your chart, as in { rounding: "half-even", dec',
  ],
  ["1.000000 USD", "0.5", { rounding, currency: "BTC" }, "no decimals for BTC"],
])("%s times %j with %j is refused", (amount, rate, options, message) => {
  expect(() => multiply(amount, rate as string, options as MultiplyOptions)).toThrow(message);
});

test("a rate that is not exact text is refused", () => {
  for (const rate of [0.19, 2n, null, "", "19%", "1,5", "1e3", ".5", "1/-2", "1/2/3", `1${nines}`])
    expect(() => multiply("1 USD", rate as string, { rounding })).toThrow("the rate must be");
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
