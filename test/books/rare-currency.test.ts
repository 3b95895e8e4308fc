/** The statement of a group in a currency that few of its entries have. */
import { expect, test, vi } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import type { KeyedEntry, StatementOptions, StatementRow } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { all, line, openShop } from "./shop.ts";

test("it has the rows of the entries in that currency, and lists only a sample of the others", async () => {
  const { books } = await openShop();
  const random = new Prng(3);
  // One account has most postings, and a line may stay within the group.
  const wallet = () => `wallets:w${random.chance(0.5) ? 0 : random.below(9)}`;
  const yen = (from: string) =>
    line(from, wallet(), `${random.below(from === "bank" ? 99 : 2)} JPY`);
  const entries = Array.from({ length: 1200 }, (_, at): KeyedEntry => {
    const rare = [
      yen("bank"),
      line("bank", wallet(), 1),
      yen(random.chance(0.5) ? "bank" : wallet()),
    ];
    const lines = at % 10 === 0 ? rare : [line("bank", wallet(), 1)];
    const hold = at % 70 === 0 ? {} : undefined;
    return { key: `e${at}`, entry: { date: `2024-02-1${random.below(4)}`, lines, hold } };
  });
  await books.postMany(entries);
  const change = (amount: string) => Number.parseInt(amount, 10);
  let balance = 0;
  const expected: Partial<StatementRow>[] = [];
  for (const { key, date, lines, hold } of await all(books.entries())) {
    const own = lines.filter(({ amount }) => amount.endsWith("JPY"));
    if (hold || own.length === 0) continue;
    for (const { debit, amount } of own) if (debit === "bank") balance += change(amount);
    expected.push({ key, date, balance: `${balance} JPY` });
  }
  expect(expected.length).toBeGreaterThan(70);

  const { knownAt } = (await books.statement("wallets", "JPY").page({ limit: 1 })).summary!;
  await books.post("later", { date: "2024-02-11", lines: [yen("bank")] });
  const reads = vi.spyOn(channelOf(books), "read");
  const middle = expected.filter(({ date }) => date === "2024-02-11" || date === "2024-02-12");
  const cases: [StatementOptions, number, typeof expected][] = [
    [{}, 1000, expected],
    [{}, 7, expected],
    [{ order: "newest" }, 11, expected.toReversed()],
    [{ from: "2024-02-11", through: "2024-02-12", order: "newest" }, 1, middle.toReversed()],
  ];
  for (const [options, limit, rows] of cases) {
    reads.mockClear();
    const statement = books.statement("wallets", "JPY", { ...options, knownAt });
    const pages = [await statement.page({ limit })];
    while (pages.at(-1)!.next)
      pages.push(await statement.page({ limit, after: pages.at(-1)!.next }));
    expect(pages.flatMap(({ items }) => items)).toMatchObject(rows);
    const lists = reads.mock.calls.filter(([{ kind }]) => kind === ItemKind.listEntries);
    expect(lists.map(([query]) => query.limit)).toEqual([64, 64]);
  }
  reads.mockClear();
  await all(books.statement("wallets", "USD"));
  expect(reads.mock.calls.filter(([{ kind }]) => kind === ItemKind.readEntry)).toEqual([]);
});
