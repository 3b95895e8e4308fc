import { expect, test } from "vitest";
import type { Books, EntrySearch, Scan, ScanPage } from "../../src/books/index.ts";
import { ada, all, bob, codeOf, fees, line, openShop } from "./shop.ts";

const keysOf = async (books: Books, search: EntrySearch) =>
  (await all(books.findEntries(search))).map(({ key }) => key).join(" ");

async function pagesOf<T>(scan: Scan<T>, limit?: number): Promise<ScanPage<T>[]> {
  const pages = [await scan.page({ limit })];
  while (pages.at(-1)!.next) pages.push(await scan.page({ limit, after: pages.at(-1)!.next }));
  return pages;
}

/** A hundred entries a day from 2024-02-01 on, each with its own wallet. */
async function openBusyShop(count: number, memoOf: (at: number) => string) {
  const { books } = await openShop();
  await books.postMany(
    Array.from({ length: count }, (_, at) => ({
      key: `k${at}`,
      entry: {
        date: new Date(Date.UTC(2024, 1, 1 + at / 100)).toISOString().slice(0, 10),
        memo: memoOf(at),
        lines: [line("bank", `wallets:w${at}`, 1)],
      },
    })),
  );
  return books;
}

test("words match parts of memos, and words of keys and tags, in any order, case and accent", async () => {
  const { books } = await openShop();
  await books.post("a", {
    date: "2024-02-01",
    memo: "Café Müller, Hauptstraße (50% off)",
    lines: [{ ...line(ada, bob, 1), memo: "O’Brien's ΟΔΟΣ" }],
  });
  const tags = { invoice: "INV/7" };
  await books.post("b", { date: "2024-03-01", memo: "cafe", tags, lines: [line(ada, fees, 1)] });
  const cases: [EntrySearch, string][] = [
    [{ text: "CAFE" }, "a b"],
    [{ text: "cafe\u0301", order: "newest" }, "b a"],
    [{ text: " strasse\u00a0mull " }, "a"],
    [{ text: "o'brien οδοσ (50%" }, "a"],
    [{ text: "inv/7" }, "b"],
    [{ text: "top" }, "top-up"],
    [{ text: "müller inv" }, ""],
    [{ text: "op-up" }, ""],
    [{ text: "c.f" }, ""],
    [{ text: "undefined" }, ""],
    [{ text: "cafe", from: "2024-02-02" }, "b"],
    [{ text: "cafe", account: bob }, "a"],
    [{ text: "cafe", tags }, "b"],
    [{ text: "cafe", amount: "100" }, ""],
    [{ text: "cafe", knownAt: (await books.entry("a"))!.recorded }, "a"],
  ];
  for (const [search, keys] of cases)
    expect(await keysOf(books, search), JSON.stringify(search)).toBe(keys);
});

test("an amount is that of a line, an account or the entry, exactly and in one currency", async () => {
  const { books } = await openShop();
  const split = [line(ada, bob, 45.99), line(ada, fees, 4), line(bob, fees, 0.5)];
  await books.post("split", { lines: [...split, line("bank", fees, "100 JPY")] });
  await books.post("huge", { lines: [line("bank", fees, "90071992547409931.01 USD")] });
  for (const amount of ["45.99", "49.99", "-49.990 USD", "4.5", "45.49", "50.49", "100.00 JPY"])
    expect(await keysOf(books, { amount }), amount).toBe("split");
  for (const amount of ["45.991", "4599", "46.49", "51.49", "1", "0", "90071992547409931.02"])
    expect(await keysOf(books, { amount }), amount).toBe("");
  expect(await keysOf(books, { amount: "100" })).toBe("top-up split");
  expect(await keysOf(books, { amount: "90071992547409931.01" })).toBe("huge");
});

test("a range includes both ends, and rounds nothing into it", async () => {
  const { books } = await openShop();
  const lines = [line(ada, bob, 45.99), line(bob, fees, 45.99), line(ada, fees, 4)];
  await books.post("split", { lines });
  await books.post("yen", { lines: [line("bank", fees, "46 JPY")] });
  const cases = {
    "45.99..46": "split yen",
    "45..45.99": "split",
    "45.5..46.5 JPY": "yen",
    "45.991..45.999": "",
    "49..50": "split",
    "95..96": "split",
    "50..95": "",
    "0..3.99": "",
    "99..1000 USD": "top-up",
  };
  for (const [amount, keys] of Object.entries(cases))
    expect(await keysOf(books, { amount }), amount).toBe(keys);
  for (const amount of ["5..4", "4..", "..5", "-4..5", "4...5", "4 USD..5 USD"])
    expect(await codeOf(books.findEntries({ amount }).page()), amount).toBe("malformed");
});

test("a mistake is refused, and does not pass for nothing found", async () => {
  const { books } = await openShop();
  const codeFor = (search: unknown) => codeOf(books.findEntries(search as EntrySearch).page());
  for (const search of [{ amount: 5 }, { amount: "1,5" }, { memo: "a" }, { signal: 1 }, "a", null])
    expect(await codeFor(search)).toBe("malformed");
  expect(await codeFor({ text: "a ".repeat(1e6) })).toBe("too_large");
  expect(await codeFor({ amount: "5 EUR" })).toBe("unknown_currency");
  expect(await codeFor({ account: "bnak" })).toBe("unknown_account");
});

test("pages of any size have each match once, and count each entry once", async () => {
  const isWanted = (at: number) => at % 250 === 248 || at % 250 === 249;
  const books = await openBusyShop(1100, (at) => (isWanted(at) ? "needle" : "hay"));
  for (const order of ["oldest", "newest"] as const) {
    const wanted = (await all(books.entries({ order }))).filter(({ memo }) => memo === "needle");
    expect(wanted).toHaveLength(8);
    for (const limit of [1, 3, 8]) {
      const pages = await pagesOf(books.findEntries({ text: "needle", order }), limit);
      expect(pages.flatMap(({ items }) => items)).toEqual(wanted);
      expect(Math.max(...pages.map(({ items }) => items.length))).toBe(limit);
      expect(pages.reduce((sum, { scanned }) => sum + scanned, 0)).toBe(1101);
    }
  }
});

test("a long scan pauses, says how far it got, keeps its moment, and can be cancelled", async () => {
  const books = await openBusyShop(5200, (at) => (at === 5150 ? "needle" : "hay"));
  const scan = books.findEntries({ text: "needle" });
  const first = await scan.page();
  expect(first).toMatchObject({ items: [], scanned: 5000, reached: "2024-03-21" });
  await books.post("late", { memo: "needle", lines: [] });
  const after = first.next;
  expect(await scan.page({ after })).toEqual({ items: [await books.entry("k5150")], scanned: 201 });
  expect(await codeOf(books.findEntries({ text: "hay" }).page({ after }))).toBe("malformed");

  const abort = new AbortController();
  const cancelled = all(books.findEntries({ text: "needle", signal: abort.signal }));
  abort.abort(new Error("enough"));
  await expect(cancelled).rejects.toThrow("enough");

  await books.update("wallets:w7", { title: "Shop 5199" });
  const names = await pagesOf(books.findAccounts({ text: "5199 WALL" }));
  expect(names[0]).toEqual({ items: [], scanned: expect.any(Number), next: expect.any(String) });
  expect(names.flatMap(({ items }) => items.map(({ name }) => name))).toEqual([
    "wallets:w5199",
    "wallets:w7",
  ]);
});

test("a page of large entries ends early", async () => {
  const books = await openBusyShop(600, () => "needle".padEnd(4000));
  const pages = await pagesOf(books.findEntries({ text: "needle" }), 1000);
  expect(JSON.stringify(pages[0]).length).toBeLessThan(1.5e6);
  expect(pages.flatMap(({ items }) => items)).toHaveLength(600);
});
