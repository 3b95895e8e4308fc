import { expect, test } from "vitest";
import { limitUnits, typedAmount } from "../../console/amounts.ts";
import { spanText, usualPeriods } from "../../console/days.ts";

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
