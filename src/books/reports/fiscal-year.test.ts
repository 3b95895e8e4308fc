// @module-tag quick
import { expect, test } from "vitest";
import { type Interval, labelOf, partsOf, yearBefore, yearStartOf } from "./fiscal-year.ts";

const labels = (from: string, through: string, interval: Interval, start?: string): string =>
  Array.from(partsOf({ from, through }, interval, start), labelOf).join(" ");

test("a fiscal year begins on its day", () => {
  expect(yearStartOf("2024-12-31")).toBe("2024-01-01");
  expect(yearStartOf("2024-04-05", "04-06")).toBe("2023-04-06");
  expect(yearStartOf("2024-04-06", "04-06")).toBe("2024-04-06");
});

test("quarters and years are fiscal, and only whole parts of the calendar have short labels", () => {
  expect(labels("2024-01-31", "2024-03-01", "month", "04-06")).toBe(
    "2024-01-31..2024-01-31 2024-02 2024-03-01..2024-03-01",
  );
  expect(labels("2023-10-01", "2024-03-31", "quarter", "04-01")).toBe("2023-Q4 2024-Q1");
  expect(labels("2024-01-01", "2024-04-30", "quarter", "02-01")).toBe(
    "2024-01 2024-02-01..2024-04-30",
  );
  expect(labels("2023-01-01", "2024-12-31", "year")).toBe("2023 2024");
  expect(labels("2023-04-06", "2024-04-06", "year", "04-06")).toBe(
    "2023-04-06..2024-04-05 2024-04-06..2024-04-06",
  );
});

test.each([
  ["2025-02-01", "2025-02-28", "2024-02"],
  ["2024-02-01", "2024-02-29", "2023-02"],
  ["2024-02-01", "2024-02-28", "2023-02"],
  ["2024-02-29", "2024-02-29", "2023-02-28..2023-02-28"],
  ["2024-01-01", "2024-12-31", "2023"],
])("the year before %s through %s is %s", (from, through, label) => {
  expect(labelOf(yearBefore({ from, through }))).toBe(label);
});
