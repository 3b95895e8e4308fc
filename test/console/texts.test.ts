import { expect, test } from "vitest";
import { amountAmongWords, soughtAmount, typedAmount } from "../../console/amounts.ts";
import { spanText, usualPeriods } from "../../console/days.ts";
import { limitUnits } from "../../src/books/reads/matchers.ts";

test("an amount can be typed or pasted as statements print it", () => {
  const read = (text: string) => typedAmount(text, ["USD"]);
  for (const text of [
    "1250.50",
    "−1,250.50",
    "($1,250.50)",
    "1.250,50 €",
    "1\u202f250,50-",
    "1'250.50",
  ])
    expect(read(text), text).toBe("1250.50");
  expect(["1,250", "0,125", "usd 5", "5 USD"].map(read)).toEqual([
    "1250",
    "0.125",
    "5 USD",
    "5 USD",
  ]);
  for (const text of ["", "USD", "2024-01-10", "1.2.3", "invoice 7", "5 EUR"])
    expect(read(text), text).toBeUndefined();
});

test.each([
  ["533.41", "533.41"],
  ["533.00 usd", "533.00 USD"],
  ["533", "532.50..533.999999999999999999"],
  ["0", "0"],
  ["~533", "506.35..559.65"],
  ["~ 1,000.5 USD", "950.475..1050.525 USD"],
  ["530-540", "530..540"],
  ["$1,200 – $1,300.50", "1200..1300.50"],
  ["USD 5 to 7", "5..7 USD"],
  ["5..7 EUR", "5..7 EUR"],
  ["5 USD-7 EUR", undefined],
  ["2024-01", undefined],
  ["2024-01-10", undefined],
  ["~", undefined],
])("a search for %s asks for %s", (text, amount) => {
  expect(soughtAmount(text, ["USD", "EUR"])?.amount).toBe(amount);
});

test("an amount may stand anywhere among the words", () => {
  const read = (text: string) => {
    const found = amountAmongWords(text, ["USD"]);
    return [found?.text, found?.sought.amount];
  };
  expect(read("office 1 250,50 USD rent")).toEqual(["office rent", "1250.50 USD"]);
  expect(read("order 1042 9.90")).toEqual(["order 1042", "9.90"]);
  expect(read("5 to 7")).toEqual([undefined, "5..7"]);
  expect(read("order-1042")).toEqual([undefined, undefined]);
});

test.each([
  ["2024-01-01", "2024-12-31", "2024"],
  ["2024-02-01", "2024-02-29", "Feb 2024"],
  ["2024-02-01", "2024-02-28", "1 – 28 Feb 2024"],
  ["2024-01-01", "2024-03-31", "Jan – Mar 2024"],
  ["2023-03-01", "2024-03-31", "Mar 2023 – Mar 2024"],
  ["2024-02-05", "2024-02-05", "5 Feb 2024"],
])("%s through %s is called %s", (from, through, text) => {
  expect(spanText(from, through)).toBe(text);
});

test("the usual quarters and years are fiscal", () => {
  expect(usualPeriods("2024-04-05", "2024-04-01", "04-06")).toEqual([
    ["This month", "2024-04-01", "2024-04-30"],
    ["Last month", "2024-03-01", "2024-03-31"],
    ["This quarter", "2024-01-06", "2024-04-05"],
    ["Last quarter", "2023-10-06", "2024-01-05"],
    ["This year", "2023-04-06", "2024-04-05"],
    ["Last year", "2022-04-06", "2023-04-05"],
  ]);
});

test("a limit with too many decimals rounds to the stricter side, as in the ledger", () => {
  const both = (limit: string) => [limitUnits(limit, 1, "min"), limitUnits(limit, 1, "max")];
  expect(["2", "2.55", "-0.05"].flatMap(both)).toEqual([20n, 20n, 26n, 25n, 0n, -1n]);
});
