// @module-tag quick
/** The rules of shared limits, one example each, through the library. laws.test.ts tries them in random orders. */
import { randomUUID } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { type ChartPart, type NewEntry, openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { unchecked } from "./shop.ts";

const accounts = {
  network: { type: "liability" },
  interest: { type: "income" },
  "credit:*": { type: "asset" },
} as const;
const creditLine = { "credit:*": { side: "debit", max: "1000" } } as const;

async function open(shared?: ChartPart["shared"], options = {}) {
  const clock = { ms: Date.parse("2027-03-01T10:00:00Z") };
  const ledger = await openLedger(":memory:", { now: () => clock.ms, ...options });
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts, shared });
  /** "booked", or the refusal's code and account. */
  const post = (entry: NewEntry, key: string = randomUUID()) =>
    books.post(key, entry).then(
      () => "booked",
      (error) => `${error.code} ${error.account}`,
    );
  return { books, clock, post };
}

const line = (debit: string, credit: string, amount: number | string) => ({
  debit,
  credit,
  amount: `${amount} USD`,
});
const spend = (card: string, amount: number) => ({
  lines: [line(`credit:${card}`, "network", amount)],
});
const repay = (card: string, amount: number) => ({
  lines: [line("network", `credit:${card}`, amount)],
});
const held = (entry: NewEntry) => ({ ...entry, hold: { seconds: 60 } });
const forcing = (card: string, entry: NewEntry): NewEntry => ({
  ...entry,
  force: [{ account: `credit:${card}`, past: ["limits"] }],
});

test("the accounts of a branch share its limit, and other branches have their own", async () => {
  const { post } = await open(creditLine);
  expect(await post(spend("acme:ada", 600))).toBe("booked");
  expect(await post(held(spend("acme", 400)))).toBe("booked");
  expect(await post(spend("acme:bob:travel", 0.01))).toBe("above_maximum credit:acme");
  expect(await post(spend("acmes:bob", 1000))).toBe("booked");
});

test("a refusal blames the line that leaves the branch, and shows the sum", async () => {
  const { books } = await open(creditLine);
  const lines = [line("credit:acme:a", "credit:acme:b", 5), line("credit:acme:b", "network", 1001)];
  const refusal = await books.post("key", { lines }).catch((error) => error);
  expect(refusal).toMatchObject({ code: "above_maximum", account: "credit:acme", line: 1 });
  expect(refusal.message).toMatch(/1001\.00 USD.*1000\.00 USD/);
});

test("a branch beyond its limit still captures, releases, repays and moves money within", async () => {
  const { post } = await open(creditLine);
  await post(held(spend("acme:ada", 600)), "first");
  await post(held(spend("acme:bob", 400)), "second");
  const interest = { lines: [line("credit:acme:interest", "interest", 500)] };
  expect(await post(interest)).toBe("above_maximum credit:acme");
  expect(await post(forcing("acme:interest", interest))).toBe("booked");
  expect(await post({ settles: "first", ...spend("acme:ada", 601) })).toMatch("above_maximum");
  expect(await post({ settles: "first", action: "capture" })).toBe("booked");
  expect(await post({ settles: "second", action: "release" })).toBe("booked");
  expect(await post(repay("acme:carl", 1))).toBe("booked");
  const move = { lines: [line("credit:acme:bob", "credit:acme:ada", 50)] };
  expect(await post(move)).toBe("booked");
  expect(await post(held(move))).toBe("above_maximum credit:acme");
});

test("force passes a shared limit only for the accounts that it names", async () => {
  const { post } = await open(creditLine);
  const both = (bob: number) => ({
    lines: [...spend("acme:ada", 5000).lines, ...spend("acme:bob", bob).lines],
  });
  expect(await post(forcing("acme:ada", both(1001)))).toBe("above_maximum credit:acme");
  expect(await post(forcing("acme:ada", both(1000)))).toBe("booked");
});

test("a forced hold cannot be spent through another account of its branch", async () => {
  const { post } = await open(creditLine);
  await post(forcing("acme:ada", held(spend("acme:ada", 5000))), "forced");
  const diverted = (amount: number) => ({ settles: "forced", ...spend("acme:bob", amount) });
  expect(await post(diverted(1001))).toBe("above_maximum credit:acme");
  expect(await post(forcing("acme:bob", diverted(4000)))).toBe("booked");
});

test("a hold within the branch from before its limit cannot take money out", async () => {
  const { books, post } = await open();
  await post(held({ lines: [line("credit:acme:ada", "credit:acme:bob", 5000)] }), "within");
  await books.define({ shared: creditLine });
  expect(await post({ settles: "within", ...spend("acme:ada", 1001) })).toMatch("above_maximum");
  expect(await post({ settles: "within", action: "capture" })).toBe("booked");
});

test("an expiry gives the amount back to the branch", async () => {
  const { clock, post } = await open(creditLine);
  await post(held(spend("acme:ada", 1000)));
  expect(await post(spend("acme:bob", 1000))).toMatch("above_maximum");
  clock.ms += 61_000;
  expect(await post(spend("acme:bob", 1000))).toBe("booked");
});

test("an atomic list counts its earlier entries, also in a branch that it opens", async () => {
  const { books, post } = await open(creditLine);
  const list = (last: number) => [
    { key: "a", entry: spend("acme:ada", 600) },
    { key: "b", entry: repay("acme:bob", 100) },
    { key: "c", entry: spend("acme:ada", last) },
  ];
  const refused = await books.postMany(list(501), { atomic: true });
  expect(refused.map((each) => "code" in each && each.code)).toEqual([
    "other_refused",
    "other_refused",
    "above_maximum",
  ]);
  const booked = await books.postMany(list(500), { atomic: true });
  expect(booked.map(({ status }) => status)).toEqual(["booked", "booked", "booked"]);
  expect(await post(spend("acme:carl", 0.01))).toMatch("above_maximum");
});

test("a branch's own limit replaces the chart's, before or after its first account, until null", async () => {
  const { books, post } = await open(creditLine);
  await books.update("credit:acme", { shared: { max: { USD: "10" } } });
  expect(await post(spend("acme:ada", 11))).toMatch("above_maximum");
  expect(await post(spend("acme:ada", 10))).toBe("booked");
  await books.update("credit:acme", { shared: { min: "0" }, title: "Acme" });
  expect(await post(spend("acme:bob", 1))).toMatch("above_maximum");
  expect(await post(repay("acme:bob", 11))).toBe("below_minimum credit:acme");
  await books.update("credit:acme", { shared: { max: null } });
  expect(await post(spend("acme:bob", 991))).toMatch("above_maximum");
  expect(await post(spend("acme:bob", 990))).toBe("booked");
  await books.update("credit:acme", { shared: null });
  expect(await post(repay("acme:bob", 5000))).toBe("booked");
  await books.define({ revision: 1, shared: { "credit:*": { max: null } } });
  expect(await post(spend("acme:bob", 1_000_000))).toBe("booked");
});

test("raising a branch's limit in one currency keeps its own limits in the others", async () => {
  const { books, post } = await open(creditLine);
  await books.define({ currencies: { EUR: 2 }, shared: { "credit:*": { max: { EUR: "1000" } } } });
  const euro = { lines: [{ debit: "credit:acme:ada", credit: "network", amount: "1 EUR" }] };
  for (const max of [{ USD: "500", EUR: "0" }, "0"]) {
    await books.update("credit:acme", { shared: { max } });
    await books.update("credit:acme", { shared: { max: { USD: "600" } } });
    expect(await post(euro)).toBe("above_maximum credit:acme");
    expect(await post(spend("acme:ada", 300))).toBe("booked");
  }
  await books.update("credit:acme", { shared: { max: { EUR: null } } });
  expect(await post(euro)).toBe("booked");
  expect(await post(spend("acme:ada", 1))).toBe("above_maximum credit:acme");
});

test("the first chart of a book cannot have a pattern with the opposite side of its accounts", async () => {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  const shared = { "credit:*": { side: "credit", max: "100" } } as const;
  const chart = { zone: "UTC", currencies: { USD: 2 }, accounts, shared };
  await expect(books.define(chart)).rejects.toThrow('write side: "debit"');
});

test("a more exact pattern keeps the limits that it does not state, also in later currencies", async () => {
  const { books, post } = await open({ ...creditLine, "credit:vip": { side: "debit", min: "0" } });
  await books.define({ revision: 1, shared: { "credit:*": { max: { USD: "2000" } } } });
  await books.define({ currencies: { EUR: 2 }, shared: { "credit:*": { max: { EUR: "1000" } } } });
  expect(await post(spend("vip:ada", 2001))).toBe("above_maximum credit:vip");
  expect(await post(spend("vip:ada", 2000))).toBe("booked");
  const euros = { lines: [{ debit: "credit:vip:ada", credit: "network", amount: "1001 EUR" }] };
  expect(await post(euros)).toBe("above_maximum credit:vip");
});

test("sums at four depths each bind, and the narrowest is named first", async () => {
  const { books, post } = await open({ "credit:*:*": { side: "debit", max: "300" } });
  await post(spend("a:b:c:d", 100));
  const limit = (max: string) => ({ side: "debit", max }) as const;
  await books.define({
    shared: { credit: limit("500"), "credit:*": limit("400"), "credit:*:*:*": limit("200") },
  });
  expect(await post(spend("a:b:c:e", 401))).toBe("above_maximum credit:a:b:c");
  expect(await post(spend("a:b", 201))).toBe("above_maximum credit:a:b");
  expect(await post(spend("a", 301))).toBe("above_maximum credit:a");
  expect(await post(spend("x", 400))).toBe("booked");
  expect(await post(spend("a:b:c:d", 1))).toBe("above_maximum credit");
  await expect(books.define({ shared: { "credit:*:*:*:*": limit("1") } })).rejects.toThrow(
    "4 different numbers of parts",
  );
});

test("a live book gets a limit that counts its older accounts and holds, while entries go on", async () => {
  const { books, post } = await open();
  const cards = Array.from({ length: 600 }, (_, card) => spend(`acme:${card}`, 1).lines[0]!);
  await post({ lines: cards });
  await post(held(spend("acme:599", 100)), "hold");
  let isDefined = false;
  const defining = books.define({ shared: creditLine }).finally(() => (isDefined = true));
  let meanwhile = 0;
  for (; !isDefined; meanwhile += 2)
    await post({ lines: [cards[meanwhile]!, ...spend(`acme:new-${meanwhile}`, 1).lines] });
  expect((await defining).changes).toEqual([
    { field: "shared.side", of: "credit:*", from: null, to: "debit" },
    { field: "shared.max", of: "credit:*", from: null, to: "1000" },
  ]);
  expect(meanwhile).toBeGreaterThan(4);
  await post({ settles: "hold", action: "capture-part", ...spend("acme:599", 40) });
  expect(await post(spend("acme:0", 301 - meanwhile))).toMatch("above_maximum");
  expect(await post(spend("acme:0", 300 - meanwhile))).toBe("booked");
  expect((await books.chart())!.shared).toEqual(creditLine);
  expect((await books.define((await books.chart())!)).changes).toEqual([]);
});

test("guards and upTo read the sum of a branch with more than 48 accounts, on the chart's side", async () => {
  const { books, post } = await open();
  await unchecked(books).define({ shared: { "credit:*": { side: "credit" } } });
  await post({
    lines: Array.from({ length: 60 }, (_, card) => repay(`acme:${card}`, 10).lines[0]!),
  });
  const guarded = (amount: number) => ({
    ...spend("acme:0", amount),
    expect: [{ account: "credit:acme", min: "0 USD" }],
  });
  expect(await post(guarded(601))).toBe("expectation_failed credit:acme");
  expect(await post(guarded(600))).toBe("booked");
  await post(spend("acme:1", 25));
  const { version } = await books.balance("credit:acme", "USD");
  const rest = {
    ...line("network", "credit:acme:0", "all"),
    upTo: "credit:acme",
    side: "debit",
  } as const;
  const entry = { lines: [rest], expect: [{ account: "credit:acme", version }] };
  expect((await books.post("rest", entry)).lines[0].amount).toBe("25.00 USD");
  expect(await post(entry)).toBe("version_changed credit:acme");
});

test("a sum stays exact beyond 128 bits", async () => {
  const { books, post } = await open();
  const most = ((2n ** 112n - 1n) / 100n).toString();
  for (let firm = 0; firm < 70; firm += 1) {
    const each = line(`credit:acme:${firm}`, `credit:other${firm}`, most);
    expect(await post({ lines: Array(1000).fill(each) })).toBe("booked");
  }
  await books.define({ shared: { "credit:acme": { side: "debit", max: "0" } } });
  expect(await post(spend("acme:0", 0.01))).toBe("above_maximum credit:acme");
  expect(await post(repay("acme:0", 0.01))).toBe("booked");
});

test.each([
  [{ "credit:*": null }, "cannot leave shared"],
  [{ "credit:*": { side: "credit" } }, "cannot change"],
  [{ "credit:acme": { side: "credit" } }, "need the same side"],
  [{ "credit:*:*": { max: "1" } }, "needs a side"],
  [{ "credits:*": { side: "debit" } }, "would limit nothing"],
  [{ "credit:*": { max: 5 } }, "must be a string"],
  [{ "credit:*": { max: { EUR: "5" } } }, "no currency of the chart"],
  [{ "credit:*": { maximum: "5" } }, 'no field "maximum"'],
  [{ "credit:*": "debit" }, "must be an object"],
  [[], "must be an object"],
])("define refuses the shared limits %j", async (shared, message) => {
  const { books } = await open(creditLine);
  await expect(books.define({ shared } as never)).rejects.toThrow(message);
  expect((await books.chart())!.shared).toEqual(creditLine);
});

test("update refuses a shared limit that nothing would enforce", async () => {
  const { books } = await open(creditLine);
  const update = (name: string, shared: unknown) => books.update(name, { shared } as never);
  await expect(update("credit:acme:ada", { max: "1" })).rejects.toThrow("no pattern");
  await expect(update("credit:acme", { maximum: null })).rejects.toThrow('no field "maximum"');
  await expect(update("credit:acme", "1")).rejects.toThrow("must be an object");
});
