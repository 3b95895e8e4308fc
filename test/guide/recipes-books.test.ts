// @module-tag quick
/** The recipes for prepaid accounts lose and create no money, in whatever order their calls and retries arrive. */
import { expect, onTestFinished, test } from "vitest";
import * as library from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { all, codeOf, line } from "../books/shop.ts";
import { programWith, run } from "./page.ts";

/** Runs the recipe that defines these functions, and keeps its books open. */
async function take<Taken>(mark: string, ...names: (keyof Taken & string)[]) {
  const scope = { ...library, console: { log: () => {} } };
  const shop = await run(programWith("// shop.mjs"), scope, ["books", "line", "post", "show"]);
  const books = shop["books"] as library.Books;
  onTestFinished(() => books.close());
  const program = programWith(mark).replace("await books.close();", "");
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
