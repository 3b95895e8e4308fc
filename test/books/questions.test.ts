/** Sums by pattern, accounts by balance, balances in events, and what is left to reverse. */
import { expect, onTestFinished, test } from "vitest";
import {
  type AccountBalance,
  type BalanceFilter,
  type Books,
  openBooks,
  type Posted,
} from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { ada, all, bob, codeOf, fees, line, openShop } from "./shop.ts";

const cents = (money: string): number => Math.round(100 * Number.parseFloat(money));

async function openCustomers(): Promise<Books> {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define({
    zone: "UTC",
    currencies: { USD: 2, EUR: 2 },
    accounts: {
      bank: { type: "asset" },
      "customers:*:cash": { type: "liability" },
      "customers:*:cash:*": { type: "liability" },
      "customers:*:loan": { type: "asset" },
      "staff:*:cash": { type: "liability" },
    },
  });
  return books;
}

/** Backdated entries and holds, of which some are captured later. Returns a moment in their middle. */
async function fill(books: Books, names: readonly string[]): Promise<string> {
  const random = new Prng(5);
  const results: Posted[] = [];
  for (let at = 0; at < 120; at += 1) {
    const date = `2024-03-${10 + random.below(10)}`;
    const name = names[random.below(names.length)]!;
    const amount = `${random.range(1, 90)} ${at % 7 === 0 ? "EUR" : "USD"}`;
    const lines = [random.chance(0.5) ? line("bank", name, amount) : line(name, "bank", amount)];
    const isCapture = at % 8 === 5 && at > 40;
    const entry = isCapture ? { settles: `e${at - 41}` } : { lines, hold: at % 4 ? undefined : {} };
    results.push(await books.post(`e${at}`, { ...entry, date }));
  }
  return results[70]!.recorded;
}

const names = ["a", "b", "c"]
  .flatMap((who) => ["cash", "cash:gift", "loan"].map((kind) => `customers:${who}:${kind}`))
  .concat("staff:z:cash");

test("a pattern has the sum of its accounts, and a scan lists them, at any time", async () => {
  const books = await openCustomers();
  const knownAt = await fill(books, names);
  const through = "2024-03-14";
  const patterns: [string, RegExp][] = [
    ["customers:*:cash", /^customers:.:cash/],
    ["customers:*:loan", /loan/],
    ["customers:*:cash:*", /gift/],
    ["*:*:cash", /cash/],
    ["*:b:cash", /b:cash/],
  ];
  for (const at of [{}, { through }, { knownAt }, { through, knownAt }]) {
    const own: AccountBalance[] = [];
    for (const account of names)
      own.push({ account, ...(await books.balance(account, "USD", { ...at, exact: true })) });
    // No hold was recorded by the end of that day.
    expect(own.some(({ held }) => cents(held) > 0)).toBe(!("through" in at));
    for (const [match, wanted] of patterns) {
      const parts = own.filter(({ account }) => wanted.test(account));
      const sum = await books.balance(match, "USD", at);
      for (const field of ["posted", "held", "available", "incoming"] as const) {
        const total = parts.reduce((total, part) => total + cents(part[field] ?? "0"), 0);
        expect(cents(sum[field] ?? "0"), `${match} ${field}`).toBe(total);
      }
      expect(sum.side).toBe(parts[0]!.side);
      expect(sum.version).toBe(
        parts
          .map(({ version }) => version)
          .sort()
          .at(-1),
      );
      expect(new Set(await all(books.balances("USD", { match, ...at })))).toEqual(new Set(parts));
    }
    const exact = await books.balance("customers:*:cash", "USD", { ...at, exact: true });
    const tops = own.filter(({ account }) => /^customers:.:cash$/.test(account));
    expect(cents(exact.posted)).toBe(tops.reduce((sum, { posted }) => sum + cents(posted), 0));

    const sorted = own.toSorted((a, b) => cents(a.available) - cents(b.available));
    const [min, max] = [sorted[2]!.available, sorted[6]!.available];
    const found = await all(books.balances("USD", { match: "*:*", min, max, ...at }));
    const within = sorted.filter(({ available }) => cents(available) >= cents(min));
    expect(new Set(found)).toEqual(
      new Set(within.filter(({ available }) => cents(available) <= cents(max))),
    );
  }
});

test("a pattern counts on the side of its rule, and needs a stated one if it mixes both", async () => {
  const books = await openCustomers();
  expect(await books.balance("customers:*:cash", "USD")).toMatchObject({ side: "credit" });
  expect(await codeOf(books.balance("customers:*", "USD"))).toBe("malformed");
  await books.post("lend", { lines: [line("customers:a:loan", "bank", 30)] });
  await books.post("pay in", { lines: [line("bank", "customers:a:cash", 10)] });
  expect(await books.balance("customers:*", "USD", { side: "debit" })).toEqual(
    await books.balance("customers", "USD", { side: "debit" }),
  );
  expect(await books.balance("customers:*", "USD", { side: "debit" })).toMatchObject({
    posted: "20.00 USD",
  });
});

test("a misspelt pattern or a wrong bound is refused", async () => {
  const books = await openCustomers();
  const scan = (filter: BalanceFilter, code = "USD") => codeOf(books.balances(code, filter).page());
  for (const match of ["custmers:*:cash", "customers:*:csah", "*:*:csah", "bank:*"]) {
    expect(await codeOf(books.balance(match, "USD")), match).toBe("unknown_account");
    expect(await scan({ match }), match).toBe("unknown_account");
  }
  expect(await codeOf(books.balance("customers:*", "USD", { exact: true }))).toBe(
    "unknown_account",
  );
  for (const match of ["cust*", "customers:**", "*:", ""])
    expect(await scan({ match }), match).toBe("malformed");
  for (const min of ["5", "5 EUR", "0.001 USD"]) expect(await scan({ min }), min).toBe("malformed");
  expect(await scan({}, "UDS")).toBe("unknown_currency");
  const { next } = await (await openShop()).books.balances("USD").page({ limit: 1 });
  const other = books.balances("USD", { min: "0 USD" });
  expect(await codeOf(other.page({ after: next }))).toBe("malformed");
});

test.each([undefined, { tier: "gold" }])(
  "a scan shows one moment while others write, with the tags %o",
  async (tags) => {
    const { books } = await openShop();
    const wallets = Array.from({ length: 30 }, (_, at) => `wallets:w${at}`);
    for (const [at, name] of wallets.entries()) {
      await books.post(name, { lines: [line("bank", name, at + 1)] });
      await books.post(`hold ${name}`, { hold: {}, lines: [line("bank", name, 2)] });
      await books.update(name, { tags: { tier: at % 2 ? "gold" : "iron" } });
    }
    await books.update("wallets:unused", { tags: { tier: "gold" } });
    const scan = books.balances("USD", { match: "wallets:*", tags, min: "11 USD", max: "99 USD" });
    const before = await all(scan);
    expect(before.map(({ account }) => account)).toEqual(
      wallets.filter((_, at) => at >= 10 && (tags === undefined || at % 2)),
    );
    const found: AccountBalance[] = [];
    let after: string | undefined;
    do {
      const page = await scan.page({ after, limit: 3 });
      found.push(...page.items);
      after = page.next;
      const lines = wallets.map((name) => line("bank", name, 20));
      await books.post(`more ${found.length}`, { lines });
      await books.post(`held ${found.length}`, { lines, hold: {} });
      await books.update(wallets[29]!, { tags: {} });
    } while (after !== undefined);
    expect(found).toEqual(before);
  },
);

test("a page of balances looks at a bounded number of accounts, and a signal ends the scan", async () => {
  const { books } = await openShop();
  for (let first = 0; first < 5400; first += 600) {
    const lines = Array.from({ length: 600 }, (_, at) => line("bank", `wallets:w${first + at}`, 1));
    await books.post(`open ${first}`, { lines });
  }
  const stop = new AbortController();
  const scan = books.balances("USD", { max: "-0.01 USD", signal: stop.signal });
  const page = await scan.page();
  expect(page).toEqual({ items: [], scanned: 5000, next: expect.any(String) });
  const rest = scan.page({ after: page.next });
  stop.abort(new Error("enough"));
  await expect(rest).rejects.toThrow("enough");
});

test("an entry says what is left to reverse, wherever it is shown", async () => {
  const { books } = await openShop();
  const lines = [line(ada, bob, 10), line(ada, fees, 2), { ...line(ada, bob, 5), memo: "tip" }];
  const left = (...amounts: number[]) =>
    lines.map((one, at) => ({ ...one, amount: `${amounts[at]}.00 USD` }));
  const paid = await books.post("pay", { lines });
  expect(paid.reversible).toEqual(lines);
  await books.post("nothing", { reverses: "pay", lines: [line(bob, ada, 0)] });
  expect(await books.entry("pay")).toMatchObject({ state: "posted", reversible: lines });
  const first = await books.post("first", {
    reverses: "pay",
    lines: [line(bob, ada, 10), { ...line(bob, ada, 1), memo: "tip" }],
  });
  await books.post("second", { reverses: "pay", lines: [line(fees, ada, 1)] });
  const shown = [
    await books.entry("pay"),
    await books.post("pay", { lines }),
    (await all(books.entries({ account: fees })))[0],
    (await all(books.findEntries({ text: "tip" })))[0],
  ];
  for (const entry of shown)
    expect(entry).toMatchObject({ state: "partly_reversed", lines, reversible: left(0, 1, 4) });
  const then = await books.entry("pay", { knownAt: first.recorded });
  expect(then!.reversible).toEqual(left(0, 2, 4));
  const [audited] = await all(books.generalLedger({ account: fees }));
  expect(audited).toMatchObject({ state: "partly_reversed" });
  expect(audited).not.toHaveProperty("reversible");

  await books.post("rest", { reverses: "pay" });
  expect(await books.entry("pay")).not.toHaveProperty("reversible");
  const hold = await books.post("hold", { hold: {}, lines });
  const capture = await books.post("capture", { settles: "hold" });
  expect(hold).not.toHaveProperty("reversible");
  expect(await books.entry("hold")).not.toHaveProperty("reversible");
  expect(capture.reversible).toEqual(capture.lines);
});

test("events have the balances that post has returned", async () => {
  const { books } = await openShop();
  const results = await Promise.all([
    books.post("top-up", { date: "2024-01-10", lines: [line("bank", ada, 100)] }),
    books.post("hold", { hold: {}, lines: [line(ada, bob, 30)] }),
    ...Array.from({ length: 300 }, (_, at) =>
      books.post(`e${at}`, { lines: [line("bank", bob, at), line("bank", fees, "3 JPY")] }),
    ),
    books.post("part", { settles: "hold", action: "capture-part", lines: [line(ada, bob, 5)] }),
    books.post("release", { settles: "hold", action: "release" }),
    books.post("late", { date: "2024-01-11", reverses: "part" }),
    books.post("empty", { lines: [] }),
  ]);
  const seen: unknown[] = [];
  for await (const event of books.events({ balances: true })) {
    if (event.type !== "entry") expect(event).not.toHaveProperty("balances");
    else if (seen.push([event.data.key, event.balances]) === results.length) break;
  }
  expect(seen).toEqual(results.map(({ key, balances }) => [key, balances]));
  for await (const event of books.events()) {
    expect(event).not.toHaveProperty("balances");
    if (event.type === "entry") break;
  }
});
