/** A dry run of `define` names the branches whose guards would need a side. */
import { expect, test } from "vitest";
import { type Books, type ChartPart, openBooks } from "../../src/books/index.ts";

type Accounts = NonNullable<ChartPart["accounts"]>;

const asset = { type: "asset" } as const;
const liability = { type: "liability" } as const;
const earnings = { "sellers:*:earnings": liability };

test.each<[Accounts, Accounts, string[] | undefined]>([
  [earnings, { "sellers:*:owes": asset }, ["sellers", "sellers:*"]],
  [earnings, { "sellers:ada:owes": asset }, ["sellers", "sellers:ada"]],
  [{ "sellers:ada:earnings": liability }, { "sellers:*:owes": asset }, ["sellers", "sellers:ada"]],
  [{ ...earnings, "sellers:bob:owes": asset }, { "sellers:*:owes": asset }, ["sellers:*"]],
  [{ ...earnings, sellers: liability }, { "sellers:*:owes": asset }, ["sellers:*"]],
  [earnings, { "sellers:*:tips": { type: "income" } }, undefined],
  [earnings, { "new:owes": asset, "new:earnings": liability }, undefined],
  [{ ...earnings, "sellers:*:owes": asset }, { "sellers:*:loan": asset }, undefined],
])(
  "a dry run on %j with %j names the branches that need a side",
  async (old, accounts, needSide) => {
    const chart = { zone: "UTC", currencies: { USD: 2 }, accounts: old };
    const books: Books = await openBooks(":memory:", { chart });
    expect((await books.define({ accounts }, { dryRun: true })).needSide).toEqual(needSide);
    expect(await books.define({ accounts })).not.toHaveProperty("needSide");
    await books.close();
  },
);
