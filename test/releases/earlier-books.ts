/**
 * What the programs of earlier releases were asked to store in `earlier-programs.tar.xz`.
 *
 * Never change an entry or a limit: the stored data depends on them.
 */
import type { NewEntry } from "../../src/books/index.ts";
import { line } from "../books/shop.ts";

/** Each seller owes a fee of 30 USD and has earned 100 USD. The fee came first, so the branch counts on the debit side. */
export const payout = (seller: string, sum: number, side?: "credit"): NewEntry => ({
  lines: [line(`sellers:${seller}:earnings`, "bank", sum)],
  expect: [{ account: `sellers:${seller}`, min: "0.00 USD", ...(side && { side }) }],
});
export const authorization: NewEntry = {
  hold: {},
  lines: [line("cards:acme:ada", "bank", 900)],
  expect: [{ account: "cards:acme", max: "1000.00 USD" }],
};

export const unbound = {
  "paid out": payout("ada", 100),
  first: authorization,
  second: authorization,
};
export const sided: Record<string, NewEntry> = {
  guard: payout("bob", 50, "credit"),
  exact: {
    lines: [line("bank", "cards:eve", 1)],
    expect: [{ account: "cards:eve", max: "5.00 USD", exact: true, side: "credit" }],
  },
  rest: {
    lines: [
      { ...line("sellers:bob:earnings", "bank", "all USD"), upTo: "sellers:bob", side: "credit" },
    ],
  },
};

export const shared = {
  "credit:*": { side: "debit", max: "1000" },
  "wallets:*": { side: "credit", min: "0" },
} as const;
export const spend = (card: string, amount: number | string) => ({
  lines: [line(`credit:${card}`, "network", amount)],
});
