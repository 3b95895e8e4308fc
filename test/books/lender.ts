/** The books of a lender, for tests of reports by dimension. Loan 1 is for a car, and all others are for homes. */
import type { Books } from "../../src/books/index.ts";
import { line } from "./shop.ts";

export const march = { from: "2024-03-01", through: "2024-03-31" };

export async function fillLender(books: Books): Promise<void> {
  await books.define({
    zone: "UTC",
    currencies: { USD: 2, EUR: 2 },
    accounts: {
      bank: { type: "asset" },
      fees: { type: "income" },
      "loans:*:principal": { type: "asset" },
      "loans:*:interest": { type: "income" },
    },
  });
  await books.update("loans", { tags: { product: "home" } });
  await books.update("loans:1", { tags: { product: "car" } });
  const post = (key: string, date: string, sides: Parameters<typeof line>, more = {}) =>
    books.post(key, { date, lines: [line(...sides)], ...more });
  await post("loan-1", "2024-02-01", ["loans:1:principal", "bank", 1000]);
  await post("loan-2", "2024-03-01", ["loans:2:principal", "bank", 5000]);
  await post("repaid", "2024-03-05", ["bank", "loans:1:principal", 100]);
  await post("interest-1", "2024-03-05", ["bank", "loans:1:interest", 10], {
    tags: { branch: "=north" },
  });
  await post("waived", "2024-03-06", ["loans:1:interest", "bank", 2], { reverses: "interest-1" });
  await post("interest-2", "2024-03-07", ["bank", "loans:2:interest", 20]);
  await post("fee", "2024-03-08", ["bank", "fees", 3]);
}
