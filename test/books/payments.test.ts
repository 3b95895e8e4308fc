/** Amounts that depend on a balance, parts of holds, `force` and frozen branches, one rule at a time. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks } from "../../src/books/index.ts";
import { temporaryFolder } from "../support/processes/server.ts";
import { ada, all, bob, chart, codeOf, fees, line, openShop } from "./shop.ts";

const amounts = ({ lines }: { lines: { amount: string }[] }) => lines.map(({ amount }) => amount);
const usd = (...sums: number[]) => sums.map((sum) => `${sum.toFixed(2)} USD`);
const promo = `${ada}:promo`;

async function figures(books: Books, name: string, at = {}) {
  const { posted, held, incoming } = await books.balance(name, "USD", { exact: true, ...at });
  return [posted, held, incoming].flatMap((money) => (money ? Number.parseFloat(money) : []));
}

async function openCard(hold = {}) {
  const clock = { ms: Date.parse("2025-03-01T10:00:00Z") };
  const books = await openBooks(":memory:", { now: () => clock.ms });
  onTestFinished(() => books.close());
  await books.define(chart);
  await books.post("top-up", { lines: [line("bank", ada, 100)] });
  await books.post("card", { hold, lines: [line(ada, bob, 50), line(ada, fees, 5)] });
  const part = (key: string, action: NewEntry["action"], sum: number, more = {}) =>
    books.post(key, { settles: "card", action, lines: [line(ada, bob, sum)], ...more });
  return { books, clock, part };
}

test("a voucher is spent before cash, and a retry answers with what was booked", async () => {
  const { books } = await openShop();
  await books.post("gift", { lines: [line("bank", promo, 40)] });
  const lines = [{ ...line(promo, fees, 30), upTo: promo }, line(ada, fees, "rest")];
  const buy = (key: string) => books.post(key, { lines });
  const bought = await Promise.all(["a", "b", "c"].map(buy));
  expect(bought.map(amounts)).toEqual([usd(30, 0), usd(10, 20), usd(0, 30)]);
  expect(await buy("b")).toEqual({ ...bought[1], replayed: true });
  expect(await codeOf(books.post("b", { lines: bought[1]!.lines }))).toBe("key_reused");
  expect((await all(books.records())).at(-1)).toMatchObject({
    entry: { lines },
    lines: bought[2]!.lines,
  });
  expect(amounts(await books.post("refund", { reverses: "b" }))).toEqual(usd(10, 20));
});

test("a repayment runs through fees and interest to the principal", async () => {
  const { books } = await openShop();
  await books.define({ accounts: { "loan:*": { type: "asset" } } });
  const owed = { "loan:fees": 15, "loan:interest": 25, "loan:principal": 500 };
  const lines = Object.entries(owed).map(([name, sum]) => line(name, "bank", sum));
  await books.post("loan", { lines });
  const repaid = await books.post("repay", {
    lines: [
      { ...line("bank", "loan:fees", 90), upTo: "loan:fees" },
      { ...line("bank", "loan:interest", "rest"), upTo: "loan:interest" },
      line("bank", "loan:principal", "rest"),
    ],
  });
  expect(amounts(repaid)).toEqual(usd(15, 25, 50));
});

test("a payout stops at its floor, leaves holds and an overdraft alone, and an empty one uses its key", async () => {
  const { books } = await openShop();
  await books.update(ada, { min: "-500" });
  await books.post("cart", { hold: {}, lines: [line(ada, bob, 20)] });
  const payout = (key: string, more = {}, entry = {}) =>
    books.post(key, { lines: [{ ...line(ada, "bank", "all USD"), upTo: ada, ...more }], ...entry });
  expect(amounts(await payout("first", { floor: "50.00 USD" }))).toEqual(usd(30));
  expect(amounts(await payout("empty", { floor: "60.00 USD" }))).toEqual(usd(0));
  expect(amounts(await payout("second"))).toEqual(usd(50));
  await books.post("more", { lines: [line("bank", ada, 100)] });
  expect(amounts(await payout("empty", { floor: "60.00 USD" }))).toEqual(usd(0));
  expect(await codeOf(payout("beyond", { floor: "-501.00 USD" }))).toBe("below_minimum");
  expect(amounts(await payout("freed", {}, { settles: "cart" }))).toEqual(usd(120));
});

test("a hold stays open through its parts, and then captures what is left", async () => {
  const { books, part } = await openCard();
  expect(await figures(books, bob)).toEqual([0, 0, 50]);
  await part("first", "capture-part", 20);
  const { recorded, state } = await part("less", "release-part", 10);
  await part("tip", "increase", 7);
  expect(state).toBe("adjusted");
  expect([await figures(books, ada), await figures(books, bob)]).toEqual([
    [80, 32, 0],
    [20, 0, 27],
  ]);
  const open = {
    key: "card",
    state: "held",
    lines: [line(ada, bob, 50), line(ada, fees, 5)],
    remaining: [line(ada, bob, 27), line(ada, fees, 5)],
    followers: ["first", "less", "tip"],
  };
  expect(await all(books.entries({ state: "held" }))).toMatchObject([open]);
  expect((await books.entry("card", { knownAt: recorded }))!.remaining![0]).toEqual(
    line(ada, bob, 20),
  );

  expect(await codeOf(part("more", "capture-part", 28))).toBe("exceeds_hold");
  expect(await codeOf(part("more", "increase", 49))).toBe("below_minimum");
  expect(await codeOf(part("more", "increase", 1, { lines: [line(bob, ada, 1)] }))).toBe(
    "exceeds_hold",
  );
  expect(await codeOf(books.post("undo", { reverses: "less" }))).toBe("not_posted");
  await books.post("refund", { reverses: "first" });
  expect(await figures(books, ada)).toEqual([100, 32, 0]);

  const whole = { settles: "card", action: "capture" } as const;
  const empty = { ...whole, lines: [] };
  expect(await codeOf(books.post("last", empty))).toBe("malformed");
  expect(await books.postMany([{ key: "last", entry: empty }])).toMatchObject([
    { status: "refused", message: expect.stringContaining('use "release"') },
  ]);
  const last = await books.post("last", whole);
  expect(amounts(last)).toEqual(usd(27, 5));
  expect(await figures(books, ada)).toEqual([68, 0, 0]);
  expect(await books.entry("card")).not.toHaveProperty("remaining");
  expect(await codeOf(part("late", "capture-part", 1))).toBe("hold_ended");
  expect((await all(books.statement(ada, "USD"))).map(({ key }) => key)).toEqual([
    "top-up",
    "first",
    "refund",
    "last",
  ]);
});

test("a release without lines releases, even in a locked period and from a frozen account", async () => {
  const { books, part } = await openCard();
  await books.lock({ through: "2025-03-01" });
  await books.update(ada, { frozenBelow: true });
  expect(await codeOf(part("part", "capture-part", 1))).toBe("period_locked");
  await part("part", "release-part", 1);
  await books.post("end", { settles: "card", action: "release" });
  expect(await books.post("end", { settles: "card", action: "release", lines: [] })).toMatchObject({
    replayed: true,
    action: "release",
  });
  expect(await figures(books, ada)).toEqual([100, 0, 0]);
  expect((await books.entry("card"))!.state).toBe("released");
});

test("a hold with parts expires at its own deadline, with what is left", async () => {
  const { books, clock, part } = await openCard({ seconds: 60 });
  clock.ms += 50_000;
  await part("first", "capture-part", 20);
  clock.ms += 11_000;
  expect(await figures(books, ada)).toEqual([80, 0, 0]);
  expect(await books.entry("card")).toMatchObject({ state: "expired", followers: ["first"] });
  expect(await codeOf(part("late", "increase", 1))).toBe("hold_expired");
});

test("a backdated part is not both held and posted", async () => {
  const { books, clock, part } = await openCard();
  const through = "2025-03-01";
  await part("same day", "release-part", 5);
  clock.ms += 86_400_000;
  await part("next day", "capture-part", 1);
  await part("dated back", "capture-part", 20, { date: through });
  expect(await figures(books, ada, { through })).toEqual([80, 30]);
  await part("more", "increase", 9, { date: through });
  await part("less", "release-part", 9, { date: through });
  expect(await figures(books, ada, { through })).toEqual([80, 30]);
});

test("a release that is dated in a locked period is booked on the first open day", async () => {
  const { books, clock } = await openCard();
  const through = "2025-03-01";
  clock.ms += 5 * 86_400_000;
  await books.lock({ through });
  const release = () => books.post("end", { settles: "card", action: "release", date: through });
  expect(await release()).toMatchObject({ date: "2025-03-02", replayed: false });
  expect(await release()).toMatchObject({ date: "2025-03-02", replayed: true });
  expect(await figures(books, ada, { through })).toEqual([100, 55]);
});

test.each(["hold", "increase"])("a forced %s is no overdraft for others to spend", async (how) => {
  const { books } = await openShop();
  await books.post("spent", { lines: [line(ada, "bank", 90)] });
  const force: NewEntry["force"] = [{ account: ada, past: ["limits"] }];
  if (how === "hold") await books.post("held", { hold: {}, lines: [line(ada, fees, 100)], force });
  else {
    await books.post("held", { hold: {}, lines: [line(ada, fees, 10)] });
    const lines = [line(ada, fees, 90)];
    await books.post("more", { settles: "held", action: "increase", lines, force });
  }
  await books.post("part", {
    settles: "held",
    action: "capture-part",
    lines: [line(ada, fees, 4)],
  });
  const attempt = (entry: NewEntry) =>
    codeOf(books.post("end", { settles: "held", ...entry }, { dryRun: true }));
  const diverted = [line(ada, bob, 96)];
  for (const entry of [
    { lines: diverted },
    { lines: [line(ada, fees, 50), line(ada, bob, 1)] },
    { lines: [{ ...line(ada, bob, "all USD"), upTo: ada, floor: "-90.00 USD" }] },
    { lines: [line(ada, fees, 96)], hold: {} },
  ])
    expect(await attempt(entry)).toBe("below_minimum");
  for (const entry of [
    {},
    { lines: [] },
    { lines: [line(ada, fees, 90), line(ada, fees, 6), line(fees, bob, 96)] },
    { lines: [line(ada, bob, 6)] },
    { lines: diverted, force },
  ])
    expect(await attempt(entry)).toBe("ok");
});

test("an ordinary hold can be captured to any account after a new limit has caught its own", async () => {
  const { books, part } = await openCard();
  await part("first", "capture-part", 5);
  await books.update(ada, { min: "80" });
  expect(await codeOf(books.post("end", { settles: "card", lines: [line(ada, "bank", 50)] }))).toBe(
    "ok",
  );
});

test("force passes only the named settings of the named accounts, and only once", async () => {
  const { books } = await openShop();
  await books.update(ada, { frozen: true });
  const chargeback = (past: ("limits" | "frozen")[], more = {}, account = ada) =>
    codeOf(
      books.post("back", { lines: [line(ada, bob, 130)], force: [{ account, past }], ...more }),
    );
  expect(await chargeback(["limits"])).toBe("account_frozen");
  expect(await chargeback(["frozen"])).toBe("below_minimum");
  expect(await chargeback(["frozen", "limits"], {}, bob)).toBe("account_frozen");
  const guard = { expect: [{ account: ada, min: "0.00 USD" }] };
  expect(await chargeback(["frozen", "limits"], guard)).toBe("expectation_failed");
  expect(await chargeback(["frozen", "limits"])).toBe("ok");
  expect((await books.entry("back"))!.force).toEqual([
    { account: ada, past: ["limits", "frozen"] },
  ]);
  expect(await codeOf(books.post("undo", { reverses: "back" }))).toBe("account_frozen");
  const force: NewEntry["force"] = [{ account: ada, past: ["frozen"] }];
  expect(await codeOf(books.post("undo", { reverses: "back", force }))).toBe("ok");
});

test("a frozen branch refuses old and new accounts below it, also after a restart", async () => {
  const path = join(temporaryFolder(), "shop.pacioli");
  const shop = await openShop(path);
  await shop.books.post("gift", { lines: [line("bank", promo, 5)] });
  await shop.books.update(ada, { frozenBelow: true });
  await shop.books.update(ada, { title: "Ada" });
  await shop.ledger.close();
  const books = await openBooks(path);
  onTestFinished(() => books.close());
  const pay = (name: string) => books.post(name, { lines: [line("bank", name, 1)] });
  const names = [ada, promo, `${ada}:new:deep`, `${ada}m`];
  const codes = () => Promise.all(names.map((name) => codeOf(pay(name))));
  expect(await codes()).toEqual([...Array(3).fill("account_frozen"), "ok"]);
  await expect(pay(promo)).rejects.toThrow(
    `${promo} is frozen, because ${ada} has frozen or frozenBelow`,
  );
  await books.update(ada, { frozenBelow: false });
  expect(await codes()).toEqual(Array(4).fill("ok"));
});

test("a name that only groups accounts can freeze them", async () => {
  const { books } = await openShop();
  await books.define({ accounts: { "customers:*:cash": { type: "liability" } } });
  const pay = (name: string) => codeOf(books.post(name, { lines: [line("bank", name, 1)] }));
  await books.update("customers:42", { frozenBelow: true });
  expect([await pay("customers:42:cash"), await pay("customers:43:cash")]).toEqual([
    "account_frozen",
    "ok",
  ]);
  expect(await codeOf(books.update("costumers:42", { frozenBelow: true }))).toBe("unknown_account");
  expect(await all(books.accounts({ under: "customers" }))).toMatchObject([
    { name: "customers:42", groupOnly: true, frozenBelow: true },
    { name: "customers:43:cash" },
  ]);
});

test("each line keeps its memo", async () => {
  const { books } = await openShop();
  const lines = [line(ada, bob, 1), { ...line(ada, fees, 2), memo: "Gebühr" }];
  expect((await books.post("pay", { lines })).lines).toEqual(lines);
  expect((await books.entry("pay"))!.lines).toEqual(lines);
});

const capped = { ...line(ada, bob, 1), upTo: ada };
test.each<[string, object, number?]>([
  ['"rest" must follow', { lines: [line(ada, bob, 1), line(ada, bob, "rest")] }, 1],
  ['"rest" must follow', { lines: [{ ...capped, amount: "all USD" }, line(ada, bob, "rest")] }, 1],
  ['"all" needs upTo', { lines: [line(ada, bob, "all USD")] }, 0],
  ["debit or credit account", { lines: [{ ...capped, upTo: fees }] }, 0],
  ["but it raises wallets:bob", { lines: [capped, { ...capped, upTo: bob }] }, 1],
  ["floor needs upTo", { lines: [{ ...line(ada, bob, 1), floor: "1 USD" }] }, 0],
  ["floor must be in USD", { lines: [{ ...capped, floor: "1 JPY" }] }, 0],
  ["a reversal needs plain amounts", { reverses: "top-up", lines: [capped] }, 0],
  ["needs plain amounts", { settles: "card", action: "increase", lines: [capped] }, 0],
  ["needs settles", { action: "capture", lines: [capped] }],
  ["needs lines", { settles: "card", action: "capture-part" }],
  ["takes no lines", { settles: "card", action: "release", lines: [capped] }],
  ["cannot also hold", { settles: "card", action: "capture", hold: {} }],
  ["action must be one of", { settles: "card", action: "void" }],
  ["past must be", { lines: [capped], force: [{ account: ada, past: ["lock"] }] }],
  ["but no line does", { lines: [capped], force: [{ account: "wallets", past: ["limits"] }] }],
])("a bad combination is refused: %s", async (text, entry, at) => {
  const { books } = await openCard();
  const error = await books.post("bad", entry).catch((refusal) => refusal);
  expect([error.code, error.line, error.message]).toEqual([
    "malformed",
    at,
    expect.stringContaining(text),
  ]);
});
