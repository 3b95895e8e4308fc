// @module-tag quick
/** The recipes for credit and loans lose and create no money, in whatever order their calls and retries arrive. */
import { expect, onTestFinished, test } from "vitest";
import * as library from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { all, codeOf, line } from "../books/shop.ts";
import { programWith, run } from "./page.ts";

/** Runs the recipe that defines these functions, and keeps its books open. */
function take<Taken>(mark: string, ...names: (keyof Taken & string)[]) {
  return takeUpTo<Taken>("await books.close();", mark, ...names);
}

/** Does the same, but ends the recipe before the text `end`. */
async function takeUpTo<Taken>(end: string, mark: string, ...names: (keyof Taken & string)[]) {
  const scope = { ...library, console: { log: () => {} } };
  const shop = await run(programWith("// shop.mjs"), scope, ["books", "line", "post", "show"]);
  const books = shop["books"] as library.Books;
  onTestFinished(() => books.close());
  const program = programWith(mark).split(end)[0]!;
  const posted = async (name: string) => dollars((await books.balance(name, "USD")).posted);
  return { books, posted, ...((await run(program, { ...scope, ...shop }, names)) as Taken) };
}

const dollars = (money: string): number => Number.parseFloat(money);

/** Starts each call twice, in a seeded order, and lets up to four overlap. */
async function shuffled(random: Prng, calls: (() => Promise<unknown>)[]): Promise<void> {
  const left = [...calls, ...calls];
  const caller = async (): Promise<void> => {
    while (left.length > 0) await left.splice(random.below(left.length), 1)[0]!();
  };
  await Promise.all([caller(), caller(), caller(), caller()]);
}

test("credit is spent or expires exactly once, also what was held on its last day", async () => {
  const { books, posted, charge, expireCredit } = await take<{
    charge(customer: string, grants: string[], price: string): library.NewLine[];
    expireCredit(today: string): Promise<void>;
  }>("function expireCredit", "charge", "expireCredit");
  const grants = ["2026-03-31", "2026-04-30"];
  const expire = () => expireCredit("2026-04-01");
  for (let seed = 1; seed <= 10; seed += 1) {
    const name = `c${seed}`;
    const [old, valid] = grants.map((day) => `credit:${name}:${day}`) as [string, string];
    const post = (key: string, entry: library.NewEntry) => books.post(`${name}-${key}`, entry);
    const lines = (price: number) => charge(name, grants, `${price} USD`);
    const [usage, expired] = [await posted("income:usage"), await posted("income:expired")];
    await post("grants", { lines: [line("bank", old, 60), line("bank", valid, 50)] });
    for (const job of ["a", "b", "c"]) await post(job, { hold: {}, lines: lines(15) });
    await shuffled(new Prng(seed), [
      () => post("usage-1", { lines: lines(7) }),
      () => post("usage-2", { lines: lines(11) }),
      () => post("a-done", { settles: `${name}-a`, action: "capture", lines: lines(4) }),
      () => post("b-failed", { settles: `${name}-b`, action: "release" }),
      expire,
      expire,
    ]);
    await expire();
    expect(await books.balance(old, "USD")).toMatchObject({
      posted: "15.00 USD",
      held: "15.00 USD",
    });
    await post("c-failed", { settles: `${name}-c`, action: "release" });
    await expire();
    expect(await posted(old)).toBe(0);
    expect((await posted("income:usage")) - usage).toBe(22);
    expect((await posted("income:expired")) - expired + (await posted(valid))).toBe(110 - 22);
    expect(await posted(valid)).toBeGreaterThanOrEqual(50 - 18);
  }
});

interface Refill {
  refill(key: string, account: string, target: string): Promise<string>;
}

test("every refill ends at the target, between purchases and other refills", async () => {
  const { books, posted, refill } = await take<Refill>("function refill", "refill");
  const bob = "wallets:bob";
  const calls = Array.from({ length: 30 }, (_, id) => [
    () => refill(`fill-${id}`, bob, "100.00 USD"),
    () => codeOf(books.post(`buy-${id}`, { lines: [line(bob, "income:bob", 3 * id)] })),
  ]);
  const before = await posted("expenses:allowances");
  await shuffled(new Prng(1), calls.flat());
  const rows = await all(books.statement(bob, "USD"));
  const refills = rows.filter(({ key }) => key.startsWith("fill-"));
  expect(refills.map(({ balance }) => balance)).toEqual(Array(30).fill("100.00 USD"));
  const added = (await posted("expenses:allowances")) - before;
  expect(added).toBe((await posted(bob)) + (await posted("income:bob")));
  expect(await posted("refilling")).toBe(0);
});

test("a refill takes nothing away, pays off no more than the target, and counts held money as spent", async () => {
  const { books, refill } = await take<Refill>("function refill", "refill");
  const [rich, poor, busy] = ["wallets:rich", "wallets:poor", "wallets:busy"];
  await books.post("start", {
    lines: [line("bank", rich, 130), line(poor, "bank", 40), line("bank", busy, 100)],
    force: [{ account: poor, past: ["limits"] }],
  });
  await books.post("hold", { hold: {}, lines: [line(busy, "bank", 30)] });
  const added = await Promise.all([rich, poor, busy].map((one) => refill(one, one, "100.00 USD")));
  expect(added).toEqual(["0.00 USD", "100.00 USD", "30.00 USD"]);
  expect((await books.balance(rich, "USD")).posted).toBe("130.00 USD");
});

interface Loan {
  repay(key: string, date: string, amount: string): Promise<void>;
  runUntil(day: string): Promise<void>;
}

/** Ada has borrowed 1,000 USD on 1 January 2025, at 12 % a year. */
async function lend() {
  const end = 'await runUntil("2025-02-01");';
  const loan = await takeUpTo<Loan>(end, "function accrue", "repay", "runUntil");
  const { books, posted } = loan;
  const lost = ["loans:ada:accrued", "loans:ada:principal"].map((debt) => ({
    debit: "loans:ada:losses",
    credit: debt,
    amount: "all USD" as const,
    upTo: debt,
  }));
  return {
    ...loan,
    writeOff: (key: string, date: string) => books.post(key, { date, lines: lost }),
    reverse: (key: string, date: string) => books.post(`${key}-back`, { date, reverses: key }),
    balances: async () => ({
      debt: [await posted("loans:ada:principal"), await posted("loans:ada:accrued")],
      interest: await posted("loans:ada:interest"),
      losses: await posted("loans:ada:losses"),
      wallet: await posted("wallets:ada"),
    }),
  };
}

const advice = /^Reverse later payments and write-offs on their dates/;

test("a payment after a write-off recovers the losses once, before it fills the wallet", async () => {
  const { repay, runUntil, writeOff, balances } = await lend();
  await runUntil("2025-02-01");
  await writeOff("lost", "2025-02-01");
  await runUntil("2025-02-10");
  const ended = { debt: [0, 0], interest: 10.19 };
  for (let delivery = 0; delivery < 2; delivery += 1) {
    await repay("first", "2025-02-05", "300.00 USD");
    expect(await balances()).toEqual({ ...ended, losses: 710.19, wallet: 0 });
  }
  await repay("second", "2025-02-10", "800.00 USD");
  await repay("first", "2025-02-05", "300.00 USD");
  await runUntil("2025-02-15");
  expect(await balances()).toEqual({ ...ended, losses: 0, wallet: 89.81 });
});

test("a payment from before a write-off is refused until the write-off is reversed", async () => {
  const { repay, runUntil, writeOff, reverse, balances } = await lend();
  await runUntil("2025-02-01");
  await writeOff("lost", "2025-02-01");
  await runUntil("2025-02-10");
  const late = () => repay("late", "2025-01-20", "300.00 USD");
  await expect(late()).rejects.toThrow(advice);
  await reverse("lost", "2025-02-01");
  await late();
  await writeOff("lost-again", "2025-02-10");
  await runUntil("2025-02-15");
  await late();
  // The interest is for 19 days on 1,000.00 USD, and for 21 days on 706.25 USD.
  expect(await balances()).toEqual({ debt: [0, 0], interest: 11.12, losses: 711.12, wallet: 0 });
});

test("interest that is taken back after a write-off lowers the losses, and does not fill the wallet", async () => {
  const { runUntil, writeOff, balances } = await lend();
  await runUntil("2025-02-10");
  await writeOff("lost", "2025-02-01");
  await runUntil("2025-02-11");
  expect(await balances()).toEqual({ debt: [0, 0], interest: 10.19, losses: 1010.19, wallet: 0 });
});

test("a payment from before the payoff is refused until the payoff is reversed on its date", async () => {
  const { repay, runUntil, reverse, balances } = await lend();
  await runUntil("2025-03-01");
  await repay("payoff", "2025-03-01", "1019.40 USD");
  await runUntil("2025-03-05");
  const late = () => repay("late", "2025-02-01", "500.00 USD");
  await expect(late()).rejects.toThrow(advice);
  expect(await balances()).toEqual({ debt: [0, 0], interest: 19.4, losses: 0, wallet: 0 });
  await reverse("payoff", "2025-03-01");
  await late();
  await repay("payoff-again", "2025-03-01", "1019.40 USD");
  // Both first payments are delivered again.
  await late();
  await repay("payoff", "2025-03-01", "1019.40 USD");
  await runUntil("2025-03-10");
  // The interest is for 31 days on 1,000.00 USD, and for 28 days on 510.19 USD.
  expect(await balances()).toEqual({ debt: [0, 0], interest: 14.89, losses: 0, wallet: 504.51 });
});

test("a later payment refuses an earlier one even if it paid only interest and was reversed too late", async () => {
  const { repay, runUntil, reverse } = await lend();
  await runUntil("2025-01-25");
  await repay("small", "2025-01-20", "5.00 USD");
  await reverse("small", "2025-01-25");
  await expect(repay("late", "2025-01-10", "500.00 USD")).rejects.toThrow(advice);
});
