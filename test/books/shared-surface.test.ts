// @module-tag quick
/** What the library shows and says about shared limits. shared-limits.test.ts has their rules. */
import { expect, onTestFinished, test, vi } from "vitest";
import { type ChartPart, openBooks, RequestError } from "../../src/books/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { all, line, unchecked } from "./shop.ts";

const accounts = {
  bank: { type: "asset" },
  "credit:*": { type: "asset" },
  "teams:*:travel": { type: "expense" },
  "sellers:*:earnings": { type: "liability" },
  "sellers:*:owes": { type: "asset" },
} as const;
const limited = { side: "debit", max: "1000" } as const;
const [acme, ada] = ["credit:acme", "credit:acme:ada"];
let opened = 0;

async function open(shared?: ChartPart["shared"]) {
  const warnings: string[] = [];
  const spy = vi.spyOn(process, "emitWarning");
  spy.mockImplementation((text, ...[, code]: unknown[]) => void warnings.push(`${code} ${text}`));
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close().then(() => spy.mockRestore()));
  const direct = senderOf(ledger)!;
  const world = { requests: 0, changesLeft: Number.POSITIVE_INFINITY };
  const send: SendRequest = (request, ...rest) => {
    world.requests += 1;
    if (request.operation === Operation.changeBook && world.changesLeft-- <= 0)
      return Promise.reject(new RequestError(ErrorCodes.ERR_TIMEOUT, "none"));
    return direct(request, ...rest);
  };
  const book = `surface${opened++}`;
  const books = await openBooks(withSender(Object.assign(send, direct), {}), {
    book,
  });
  await books.define({ zone: "UTC", currencies: { USD: 2, EUR: 2 }, accounts, shared });
  return { books, warnings, world, other: () => openBooks(ledger, { book }) };
}

const cards = (count: number) => ({
  lines: Array.from({ length: count }, (_, card) => line(`${acme}:${card}`, "bank", 1)),
});

test("account shows the limits in force beside the branch's balances, with one request", async () => {
  const { books, world } = await open({ "credit:*": limited, "sellers:*": { side: "credit" } });
  await books.post("cards", cards(600));
  await books.post("out", { hold: {}, lines: [line(ada, "bank", 30), line("bank", ada, 7)] });
  await books.post("owes", { lines: [line("sellers:bob:owes", "bank", "5 EUR")] });
  await books.post("sale", { hold: {}, lines: [line("bank", "sellers:bob:earnings", "9 EUR")] });
  await books.update(acme, { shared: { min: "0", max: { EUR: "5" } } });
  world.requests = 0;
  const account = await books.account(acme);
  expect(world.requests).toBe(1);
  const shared = { side: "debit", min: "0", max: { USD: "1000", EUR: "5" } };
  const USD = await books.balance(acme, "USD", { side: "debit" });
  expect(USD).toMatchObject({ posted: "600.00 USD", held: "7.00 USD", incoming: "30.00 USD" });
  const version = expect.any(String);
  expect(account).toEqual({ name: acme, version, type: "asset", shared, balances: { USD } });
  expect(await books.account("sellers:bob")).toEqual({
    name: "sellers:bob",
    version,
    type: "liability",
    groupOnly: true,
    shared: { side: "credit" },
    balances: { EUR: await books.balance("sellers:bob", "EUR", { side: "credit" }) },
  });
  expect(await books.account(ada)).toEqual({ name: ada, type: "asset", version });
  expect(await books.account("sellers")).toBeUndefined();
  const listed = (await all(books.accounts({ under: acme }))).find(({ name }) => name === acme);
  expect(listed).toEqual({ name: acme, type: "asset", shared, version: account!.version });
});

test.each([acme, "teams:sales"])(
  "writing back %s keeps only the edited limits as its own",
  async (name) => {
    const { books } = await open({ "credit:*": limited, "teams:*": limited });
    const shown = async () => (await books.account(name))!;
    const raise = (max: string) =>
      books.define({ revision: Number(max), shared: { "credit:*": { max }, "teams:*": { max } } });
    await books.post("trip", { lines: [line(`${name}:travel`, "bank", 1)] });
    await books.update(name, await shown());
    await raise("2000");
    expect((await shown()).shared).toEqual({ side: "debit", max: "2000" });
    const edited = await shown();
    edited.shared!.max = { USD: "5", EUR: "2000" };
    await books.update(name, edited);
    await books.update(name, { ...(await shown()), frozenBelow: true });
    await raise("3000");
    expect(await shown()).toMatchObject({
      frozenBelow: true,
      shared: { max: { USD: "5", EUR: "3000" } },
    });
    const turned = { ...(await shown()), shared: { side: "credit" as const } };
    await expect(books.update(name, turned)).rejects.toThrow("side debit, which cannot change");
  },
);

test("a limit that is stated with its side is the branch's own, and null needs no pattern", async () => {
  const { books } = await open({ "credit:*": limited });
  await books.update(acme, { shared: { side: "debit", max: "1000" } } as never);
  await books.define({ revision: 1, shared: { "credit:*": { max: "5000" } } });
  expect((await books.account(acme))!.shared!.max).toBe("1000");
  await books.update("bank", { title: "Bank", shared: null });
  expect(await books.account("bank")).toMatchObject({ title: "Bank" });
});

test("a refusal says that the limit is shared, and what force must name", async () => {
  const { books } = await open({ "credit:*": limited });
  const lines = [line(ada, "bank", 1001), line(`${acme}:bob`, "bank", 1)];
  await expect(books.post("a", { lines })).rejects.toThrow(
    `${acme} and the accounts below it would reach 1002.00 USD, but their shared maximum is 1000.00 USD`,
  );
  const force = [{ account: `${acme}:bob`, past: ["limits" as const] }];
  await expect(books.post("a", { lines, force })).rejects.toThrow(
    `force must name each account within ${acme} that the entry moves`,
  );
  await expect(books.post("a", { lines: [line(acme, "bank", 1001)] })).rejects.toThrow(
    "its own or shared maximum",
  );
});

test("a branch that is too large for a guard points to shared, which lifts that limit", async () => {
  const { books } = await open();
  await books.post("cards", cards(60));
  const guarded = { ...cards(1), expect: [{ account: acme, max: "100 USD" }] };
  await expect(books.post("a", guarded)).rejects.toThrow("declare it in the chart's shared");
  await books.define({ shared: { "credit:*": { side: "debit" } } });
  await books.post("a", guarded);
});

test("a strict book needs no side on a mixed branch that another program has just declared", async () => {
  const { books, other } = await open();
  const [bob, earnings] = ["sellers:bob", "sellers:bob:earnings"];
  await books.post("sale", { lines: [line("bank", earnings, 9)] });
  const entry = {
    lines: [{ ...line(earnings, "bank", "all USD"), upTo: bob }],
    expect: [{ account: bob, min: "0 USD" }],
  };
  await expect(books.post("payout", entry)).rejects.toThrow("add side");
  await (await other()).define({ shared: { "sellers:*": { side: "credit" } } });
  expect((await books.post("payout", entry)).lines[0]!.amount).toBe("9.00 USD");
});

test.each([
  ["credit:*", "credit", true],
  ["credit:*", "debit", false],
  ["teams:*", "credit", true],
  ["teams:*", "debit", false],
  ["sellers:*", "credit", false],
  ["sellers:*", "debit", false],
  ["sellers:*:*", "credit", true],
] as const)(
  "%s on the %s side is refused, because it would turn guards round: %s",
  async (pattern, side, turns) => {
    const { books, warnings } = await open();
    await books.post("fee", { lines: [line("sellers:bob:owes", "bank", 1)] });
    await books.post("sale", { lines: [line("bank", "sellers:bob:earnings", 9)] });
    const part = { shared: { [pattern]: { side } } };
    if (turns) await expect(books.define(part)).rejects.toThrow("would turn its guards round");
    else await books.define(part);
    // An earlier release may have stored it.
    await unchecked(books).define(part);
    expect((await books.define(part)).changes).toEqual([]);
    expect(warnings).toEqual([]);
  },
);

test("an interrupted count says to repeat define, which then finishes it", async () => {
  const { books, world } = await open();
  await books.post("cards", cards(600));
  world.changesLeft = 2;
  await expect(books.define({ shared: { "credit:*": limited } })).rejects.toMatchObject({
    code: "ERR_TIMEOUT",
    outcome: "unknown",
    message: expect.stringContaining("repeat define"),
  });
  expect(await books.account(acme)).not.toHaveProperty("shared");
  world.changesLeft = Number.POSITIVE_INFINITY;
  await books.define({ shared: { "credit:*": limited } });
  expect((await books.account(acme))!.balances!["USD"]!.posted).toBe("600.00 USD");
});

test("typed books take the name of a branch that is no account", async () => {
  const chart = { zone: "UTC", currencies: { USD: 2 }, accounts, shared: { "teams:*": limited } };
  const books = await openBooks(":memory:", { chart });
  onTestFinished(() => books.close());
  await books.update("teams:sales", { shared: { max: "5" } });
  const sales = (await books.account("teams:sales"))!;
  await books.update("teams:sales", sales);
  expect([sales.type, sales.shared?.max, sales.balances]).toEqual(["expense", "5", {}]);
});
