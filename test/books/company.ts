/** The books of a company whose fiscal year begins in April, for tests of reports. */
import { onTestFinished } from "vitest";
import type { Books } from "../../src/books/index.ts";
import { windowBudgets } from "../../src/books/reports/row-window.ts";
import { line } from "./shop.ts";

export const [rail, hotel] = ["costs:travel:rail", "costs:travel:hotel"];
/** It has sales of 700 less 30, and costs of 80. The year before has a profit of 4,900. */
export const secondYear = { from: "2024-04-01", through: "2025-03-31" };

export async function fillCompany(books: Books): Promise<void> {
  await books.define({
    zone: "UTC",
    fiscalYearStart: "04-01",
    currencies: { USD: 2, JPY: 0, EUR: 2 },
    accounts: {
      bank: { type: "asset" },
      capital: { type: "equity" },
      sales: { type: "income" },
      "costs:*": { type: "expense" },
      "members:*": { type: "liability" },
    },
  });
  await books.update("sales", { title: "=Sales, net" });
  await books.update(rail, { title: "Trains" });
  const post = (key: string, date: string, sides: Parameters<typeof line>, more = {}) =>
    books.post(key, { date, lines: [line(...sides)], ...more });
  await post("old", "2023-05-01", ["bank", "sales", 5000]);
  await post("rent", "2024-03-31", ["costs:rent", "bank", 100]);
  await post("sale", "2024-04-01", ["bank", "sales", 700], { memo: "@Ada", tags: { order: "7" } });
  await post("ticket", "2024-05-02", [rail, "bank", 80]);
  await post("moved", "2024-06-03", [hotel, rail, 20]);
  await post("held", "2024-06-04", [hotel, "bank", 9], { hold: {} });
  await post("refund", "2024-07-01", ["sales", "bank", 30], { reverses: "sale" });
  await post("yen", "2024-07-02", ["bank", "sales", "900 JPY"]);
}

/** Opens accounts in pairs, not in the order of their names. */
export async function addMembers(books: Books, count: number): Promise<void> {
  for (let first = 0; first < count; first += 1000) {
    const lines = Array.from({ length: Math.min(1000, count - first) / 2 }, (_, at) =>
      line(`members:north-${at}-${first}`, `members:south-${at}-${first}`, 1.25),
    );
    await books.post(`members-${first}`, { date: "2024-08-01", lines });
  }
}

/** For the rest of the test, a report of a few rows takes several passes. */
export function shrinkWindows(bytes = 300): void {
  const before = { ...windowBudgets };
  Object.assign(windowBudgets, { runAmounts: 7, blockCharacters: 40, bytes });
  onTestFinished(() => void Object.assign(windowBudgets, before));
}
