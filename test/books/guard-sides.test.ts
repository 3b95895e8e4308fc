/** The side of guards, and the holds that they count. laws.test.ts has random cases. */
import { expect, onTestFinished, test } from "vitest";
import {
  type Books,
  type Expectation,
  type NewEntry,
  type NewLine,
  openBooks,
} from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { codeOf, unchecked } from "./shop.ts";

const chart = {
  zone: "UTC",
  currencies: { EUR: 0 },
  accounts: {
    bank: { type: "asset" },
    "sellers:*:earnings": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
  },
} as const;

const debit = (account: string, amount: number | "all"): NewLine => ({
  debit: `sellers:${account}`,
  credit: "bank",
  amount: `${amount} EUR`,
});
const credit = (account: string, amount: number): NewLine => ({
  debit: "bank",
  credit: `sellers:${account}`,
  amount: `${amount} EUR`,
});

/** With a guard on the seller of the line. */
function guarded(line: NewLine, guard: Partial<Expectation> = { min: "0 EUR" }) {
  const account = (line.debit === "bank" ? line.credit : line.debit).split(":", 2).join(":");
  return { lines: [line], expect: [{ account, ...guard }] } satisfies NewEntry;
}

/**
 * Ada and Bob have earned 100 and owe 30. Bob's fee came first, so the ledger counts his branch on the debit side.
 * @param options - Without any, guards without a side reach the ledger.
 */
async function openSellers(options?: object): Promise<Books> {
  const books = (await openBooks(":memory:", { chart, ...options })) as Books;
  await books.post("ada", { lines: [credit("ada:earnings", 100), debit("ada:owes", 30)] });
  await books.post("bob", { lines: [debit("bob:owes", 30), credit("bob:earnings", 100)] });
  return options === undefined ? unchecked(books) : books;
}

const tried = (books: Books, entry: NewEntry) => codeOf(books.post("try", entry, { dryRun: true }));
const [owed, both] = [
  { min: "0 EUR", side: "credit" },
  { min: "0 EUR", max: "9000 EUR" },
] as const;

test("a guard that would work backwards is refused, and says what to add", async () => {
  const books = await openSellers();
  await expect(books.post("pay", guarded(debit("bob:earnings", 100)))).rejects.toMatchObject({
    code: "expectation_failed",
    account: "sellers:bob",
    message: expect.stringMatching(/would have -30 EUR, not at least 0 EUR; .* add side: "credit"/),
  });
  await expect(books.post("pay", guarded(debit("bob:earnings", 71), owed))).rejects.toThrow(
    /would have -1 EUR, not at least 0 EUR$/,
  );
  expect(await tried(books, guarded(debit("bob:earnings", 70), owed))).toBe("ok");
  for (const line of [debit("bob:earnings", 100), debit("bob:owes", 100)])
    expect(await tried(books, guarded(line, both))).toBe("expectation_failed");
});

test("a guard that does its job needs no side, also on a top-up", async () => {
  const books = await openSellers();
  const sale = { ...guarded(credit("ada:earnings", 50)) };
  const withFee = { ...sale, lines: [...sale.lines!, debit("ada:owes", 5)] };
  for (const entry of [
    guarded(debit("ada:earnings", 70)),
    guarded(debit("ada:owes", 70)),
    sale,
    withFee,
  ])
    expect(await tried(books, entry)).toBe("ok");
  // Tom only borrows, within both bounds. They may be in two guards.
  const loan = guarded(debit("tom:owes", 500), both);
  const apart = [{ min: "0 EUR" }, { max: "9000 EUR" }].map((each) => ({
    account: "sellers:tom",
    ...each,
  }));
  expect(await tried(books, loan)).toBe("ok");
  expect(await tried(books, { ...loan, expect: apart })).toBe("ok");
  // Under a minimum alone, nothing would limit his loan.
  expect(await tried(books, { ...loan, expect: [apart[0]!] })).toBe("expectation_failed");
});

test("a guard on a capture does not work backwards either", async () => {
  const books = await openSellers();
  const { expect: guards, lines } = guarded(debit("bob:earnings", 100));
  await books.post("hold", { hold: {}, lines });
  for (const capture of [{}, { action: "capture-part", lines }, { hold: {} }] as const)
    expect(await tried(books, { settles: "hold", ...capture, expect: guards })).toBe(
      "expectation_failed",
    );
});

test("a top-up may bring a balance up to its minimum", async () => {
  const books = await openSellers();
  expect(await tried(books, guarded(credit("eve:earnings", 50), { min: "10 EUR" }))).toBe("ok");
});

test("giving back a part of a hold is no move in the wrong direction", async () => {
  const books = await openSellers();
  await books.post("tom", { lines: [debit("tom:owes", 100)] });
  const { expect: guards, lines } = guarded(credit("tom:owes", 60));
  await books.post("hold", { hold: {}, lines, expect: guards });
  for (const rest of [[], [credit("tom:owes", 10)]])
    expect(await tried(books, { settles: "hold", lines: rest, expect: guards })).toBe("ok");
});

test("upTo takes a side, and both it and guards count the holds of the other side", async () => {
  const books = await openSellers();
  const all: NewLine = { ...debit("bob:earnings", "all"), upTo: "sellers:bob" };
  await expect(books.post("all", { lines: [all] })).rejects.toThrow(
    'add side: "credit" to the line',
  );
  await expect(books.post("all", { lines: [{ ...all, side: "debit" }] })).rejects.toThrow(
    'its side must be "credit"',
  );
  await books.post("fee", { hold: {}, lines: [debit("bob:owes", 20)] });
  expect(await tried(books, guarded(debit("bob:earnings", 51), owed))).toBe("expectation_failed");
  const { lines } = await books.post("all", { lines: [{ ...all, side: "credit" }] });
  expect(lines).toEqual([debit("bob:earnings", 50)]);
});

test("a side turns the guard of one account too, and must be one", async () => {
  const books = await openSellers();
  const exact = (min: string): NewEntry => ({
    lines: [debit("bob:owes", 1)],
    expect: [{ account: "sellers:bob:owes", exact: true, side: "credit", min }],
  });
  expect(await tried(books, exact("-31 EUR"))).toBe("ok");
  await expect(books.post("key", exact("-30 EUR"))).rejects.toMatchObject({ line: 0 });
  for (const entry of [
    guarded(debit("bob:owes", 1), { ...owed, side: "left" as never }),
    guarded(debit("bob:owes", 1), { ...owed, hadSide: "debit" } as never),
    { lines: [{ ...debit("bob:owes", 1), side: "credit" as const }] },
  ])
    expect(await tried(books, entry)).toBe("malformed");
});

test("records keep the stated sides, and a retry may add or omit them", async () => {
  const books = await openSellers();
  const entry = (ofLine?: "credit", ofGuard?: "debit" | "credit"): NewEntry => ({
    ...guarded(
      { ...debit("ada:earnings", 5), upTo: "sellers:ada", side: ofLine },
      { min: "0 EUR", side: ofGuard },
    ),
  });
  const sided = entry("credit", "credit");
  expect((await books.post("sided", sided)).expect).toEqual(sided.expect);
  expect((await books.records().page()).items.at(-1)).toMatchObject({ entry: sided });
  await books.post("plain", entry());
  const bare = guarded(debit("ada:earnings", 1));
  await books.post("bare", bare);
  const retries: [string, NewEntry][] = [
    ["sided", sided],
    ["sided", entry()],
    ["plain", entry(undefined, "credit")],
    ["bare", guarded(bare.lines![0]!, owed)],
  ];
  for (const [key, retry] of retries) expect((await books.post(key, retry)).replayed).toBe(true);
  const list = retries.slice(1).map(([key, retry]) => ({ key, entry: retry }));
  expect(await books.postMany(list, { atomic: true })).toMatchObject(
    list.map(() => ({ status: "replayed" })),
  );
  expect(await codeOf(books.post("bare", guarded(debit("ada:earnings", 2), owed)))).toBe(
    "key_reused",
  );
});

test("a capture with the lines of its hold keeps the side of its guard", async () => {
  const books = await openSellers();
  await books.post("hold", { hold: {}, lines: [debit("bob:earnings", 5)] });
  const guards = [{ account: "sellers:bob", ...owed }];
  await books.post("capture", { settles: "hold", expect: guards });
  expect((await books.entry("capture"))!.expect).toEqual(guards);
});

test.each([true, false])(
  "a book with strict %s demands a side, but answers a retry",
  async (strict) => {
    const books = await openSellers({ strict });
    const entry = guarded(debit("ada:earnings", 1));
    await expect(books.post("pay", entry)).rejects.toMatchObject({
      code: "malformed",
      message: expect.stringContaining("add side"),
    });
    await books.post("pay", guarded(entry.lines![0]!, owed));
    expect((await books.post("pay", entry)).replayed).toBe(true);
    const all = { ...debit("ada:earnings", "all"), upTo: "sellers:ada" };
    expect(await tried(books, { lines: [all] })).toBe("malformed");
    expect(await tried(books, { lines: [{ ...all, side: "credit" }] })).toBe("ok");
    const { version } = await books.balance("sellers:ada", "EUR", { side: "credit" });
    for (const guard of [{ version }, { account: "sellers:ada:earnings", min: "0 EUR" }])
      expect(await tried(books, guarded(entry.lines![0]!, guard))).toBe("ok");
  },
);

test("only a guard whose side is unclear is refused", async () => {
  const books = await openSellers({});
  const account = "sellers:ada:owes";
  const hold = (guard: object) => ({
    ...guarded(debit("ada:owes", 1), { account, ...guard }),
    hold: {},
  });
  for (const guard of [{ min: "0 EUR" }, { max: "99 EUR", exact: true }])
    expect(await tried(books, hold(guard))).toBe("ok");
  expect(await tried(books, guarded(debit("ada:earnings", 1)))).toBe("malformed");
});

test("a guard that misses a line's branch by letter case is refused, unless its entry is booked", async () => {
  const books = await openSellers({});
  const line = debit("ada:earnings", 1);
  const guards = [{ account: "sellers:Ada" }, { account: "sellers:ADA:earnings", exact: true }];
  for (const guard of guards) {
    const entry = guarded(line, { ...owed, ...guard });
    await expect(books.post(guard.account, entry)).rejects.toMatchObject({
      code: "malformed",
      message: expect.stringMatching(
        `on ${guard.account} .* write ${guard.account.toLowerCase()}$`,
      ),
    });
    await unchecked(books).post(guard.account, entry);
    expect((await books.post(guard.account, entry)).replayed).toBe(true);
  }
  expect(await tried(books, guarded(line, { ...owed, account: "sellers:eve" }))).toBe("ok");
  const both = guarded(line, { ...owed, account: "sellers:Ada" });
  expect(await tried(books, { ...both, lines: [line, credit("Ada:earnings", 1)] })).toBe("ok");
});

test("a guard of a whole capture or reversal must match the letter case of its target's lines", async () => {
  const books = await openSellers({});
  const lines = [credit("ada:earnings", 5)];
  await books.post("sale", { lines });
  await books.post("held", { lines, hold: {} });
  for (const link of [{ settles: "held" }, { reverses: "sale" }]) {
    const post = (account: string) =>
      books.post(Object.keys(link).join(), { ...link, expect: [{ ...owed, account }] });
    await expect(post("sellers:Ada")).rejects.toThrow("write sellers:ada");
    expect((await post("sellers:ada")).state).toBe("posted");
  }
});

test("letter case counts alike in every script", async () => {
  const books = await openSellers({});
  const entry = guarded(debit("οδος:earnings", 1), { ...owed, account: "sellers:ΟΔΟΣ" });
  await expect(books.post("pay", entry)).rejects.toThrow("write sellers:οδος");
});

test("a program with an outdated chart never gets the side of the first account", async () => {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const { "sellers:*:earnings": _, "sellers:*:owes": owes, ...others } = chart.accounts;
  const open = (accounts: object): Promise<Books> =>
    openBooks(ledger, { chart: { ...chart, accounts } });
  const knowsNone = await open(others);
  const knowsDebts = await open({ "sellers:*:owes": owes });
  const newest = await open(chart.accounts);
  await newest.post("sale", { lines: [credit("ada:earnings", 10)] });
  // On the side of her first account, this would be a top-up.
  const entry = guarded(credit("ada:earnings", 3000), { min: "-200 EUR" });
  expect(await codeOf(knowsNone.post("more", entry))).toBe("malformed");
  expect(await codeOf(knowsDebts.post("more", entry))).toBe("expectation_failed");
  expect(await codeOf(knowsDebts.post("more", entry))).toBe("malformed");
});

test("a balance and a statement notice that their branch has become mixed", async () => {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const { "sellers:*:earnings": _, ...accounts } = chart.accounts;
  const open = (): Promise<Books> => openBooks(ledger, { chart: { ...chart, accounts } });
  const [first, second, third] = [await open(), await open(), await open()];
  const newest: Books = await openBooks(ledger, { chart });
  await newest.post("ada", { lines: [debit("ada:owes", 30), credit("ada:earnings", 100)] });
  expect(await codeOf(first.balance("sellers:ada", "EUR"))).toBe("malformed");
  expect(await codeOf(second.statement("sellers:ada", "EUR").page())).toBe("malformed");
  await newest.define({ shared: { "sellers:*": { side: "credit" } } });
  expect(await third.balance("sellers:ada", "EUR")).toMatchObject({ posted: "70 EUR" });
});

test("a shared side cannot turn guards by coming with accounts of that side", async () => {
  const { "sellers:*:earnings": _, ...accounts } = chart.accounts;
  const books: Books = await openBooks(":memory:", { chart: { ...chart, accounts } });
  onTestFinished(() => books.close());
  const sharing = (pattern: string, side: "debit" | "credit") =>
    books.define({ ...chart, shared: { [pattern]: { side } } });
  await expect(sharing("sellers:*", "credit")).rejects.toThrow('write side: "debit"');
  await expect(sharing("sellers:*:*", "debit")).rejects.toThrow("a pattern of their own");
  await sharing("sellers:*", "debit");
});
