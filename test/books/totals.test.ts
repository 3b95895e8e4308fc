// @module-tag quick
/** Reports and balances cost what they return, whatever the number of wallets. */
import { expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { withoutSums } from "./shop.ts";

/** More wallets than one page of accounts has. */
const wallets = 4200;

async function openMarket() {
  const counter = { requests: 0 };
  const onRequest = (): void => {
    counter.requests += 1;
  };
  const clock = { ms: Date.parse("2024-04-01T10:00:00Z") };
  const ledger = await openLedger(":memory:", { onRequest, now: () => clock.ms });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define({
    zone: "UTC",
    currencies: { EUR: 2 },
    accounts: {
      bank: { type: "asset" },
      fees: { type: "income" },
      "wallets:*": { type: "liability" },
    },
  });
  const line = (credit: string) => ({ debit: "bank", credit, amount: "5.00 EUR" });
  await books.post("fee", { date: "2024-03-05", lines: [line("fees")] });
  const addWallets = async (): Promise<void> => {
    for (let first = 0; first < wallets; first += 200) {
      const lines = Array.from({ length: 200 }, (_, at) => line(`wallets:${first + at}`));
      await books.post(`top-ups-${first}`, { date: "2024-04-01", lines });
    }
  };
  const withCost = async <T>(read: () => Promise<T>): Promise<[T, number]> => {
    counter.requests = 0;
    return [await read(), counter.requests];
  };
  return { books, clock, addWallets, withCost };
}

test("an income statement reads no wallet, even without totals of groups", async () => {
  withoutSums();
  const { books, addWallets, withCost } = await openMarket();
  const march = () => books.report("income", "EUR", { from: "2024-03-01", through: "2024-03-31" });
  const [, few] = await withCost(march);
  await addWallets();
  expect(await withCost(march)).toMatchObject([{ netIncome: "5.00 EUR" }, few]);
});

test("the total of all wallets and a balance sheet at depth 1 read no wallet", async () => {
  const { books, clock, addWallets, withCost } = await openMarket();
  await addWallets();
  const { knownAt } = await books.report("income", "EUR");
  clock.ms += 2 * 86_400_000;
  const lines = [{ debit: "wallets:1", credit: "wallets:2", amount: "2.00 EUR" }];
  await books.post("held", { lines, hold: { seconds: 3600 } });
  expect(await withCost(() => books.balance("wallets", "EUR"))).toMatchObject([
    { posted: "21000.00 EUR", held: "2.00 EUR", available: "20998.00 EUR", incoming: "2.00 EUR" },
    1,
  ]);
  // A second request asks what was held at the end of that day.
  const past = () => books.balance("wallets", "EUR", { through: "2024-04-01" });
  expect(await withCost(past)).toMatchObject([{ posted: "21000.00 EUR", held: "0.00 EUR" }, 2]);
  const sheet = () =>
    books.report("balance-sheet", "EUR", { depth: 1, through: "2024-04-01", knownAt });
  const rows = [
    { account: "bank", closing: "21005.00 EUR" },
    { account: "wallets", closing: "21000.00 EUR" },
  ];
  expect(await withCost(sheet)).toMatchObject([{ rows, netIncome: "5.00 EUR" }, 1]);
});
