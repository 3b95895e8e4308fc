/** Charts with `inherit`, and the warning about a pattern that drops a limit. */
import { expect, onTestFinished, test, vi } from "vitest";
import { type Books, type ChartPart, type LimitPart, openBooks } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { proposeChart } from "../../src/tools/journal-import/proposed-chart.ts";
import { all, chart, codeOf, line, openShop } from "./shop.ts";

type Limits = { min?: LimitPart; max?: LimitPart };

const guest = "wallets:guests:cy";
const rule = (pattern: string, limits: Limits = {}): ChartPart => ({
  accounts: { [pattern]: { type: "liability", ...limits } },
});
const guests = (limits?: Limits) => rule("wallets:guests:*", limits);
const payOut = (books: Books, amount = "5.00 USD", name = guest) =>
  codeOf(books.post("out", { lines: [line(name, "bank", amount)] }, { dryRun: true }));

function watchWarnings(): () => unknown[] {
  const spy = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.splice(0).map(([text]) => text);
}

test("an inherited limit follows the wider pattern, until the pattern states its own", async () => {
  const { books } = await openShop();
  await books.define({ inherit: true });
  await books.define(guests({ max: "150" }));
  expect(await payOut(books)).toBe("below_minimum");
  const read = (await books.chart())!;
  expect(read.accounts["wallets:guests:*"]).toEqual({ type: "liability", max: "150" });
  const records = await all(books.records());
  expect(records.at(-1)).toMatchObject({ chart: read });
  await books.define(read);
  expect(await all(books.records())).toEqual(records);

  await books.update(guest, { ...(await books.account(guest)), title: "Cy" });
  expect((await books.define(rule("wallets:*", { min: "-10" }))).changes).toEqual([
    { field: "min", of: "wallets:*", from: "0", to: "-10" },
    { field: "min", of: "wallets:guests:*", from: "0", to: "-10" },
  ]);
  expect(await payOut(books)).toBe("ok");
  await books.define(guests({ min: "-10" }));
  await books.define(rule("wallets:*", { min: "0" }));
  expect(await books.account(guest)).toMatchObject({ min: "-10", max: "150" });
});

test("inherit can be turned on later, and not off", async () => {
  watchWarnings();
  const { books } = await openShop();
  await books.define({ ...guests(), inherit: false });
  expect(await payOut(books)).toBe("ok");
  expect(proposeChart(chart, []).inherit).toBe(true);
  expect(proposeChart((await books.chart())!, []).inherit).toBe(false);
  expect((await books.define({ inherit: true })).changes).toEqual([
    { field: "inherit", from: null, to: true },
    { field: "min", of: "wallets:guests:*", from: null, to: "0" },
  ]);
  expect(await payOut(books)).toBe("below_minimum");
  expect(await codeOf(books.define({ inherit: false }))).toBe("chart_conflict");
  for (const inherit of [1, "true"] as unknown as boolean[])
    expect(await codeOf(books.define({ inherit })), `${inherit}`).toBe("malformed");
});

test("define warns once about a pattern that drops limits, unless it says null", async () => {
  const warnings = watchWarnings();
  const { books } = await openShop();
  await books.define(rule("wallets:staff:*", { min: null }));
  await books.define(rule("wallets:shops:*", { min: { USD: "-5", JPY: null } }));
  await books.define(guests(), { dryRun: true });
  expect(warnings()).toEqual([]);
  const twice = {
    ...rule("cards:*", { min: "0", max: "9" }).accounts,
    ...rule("cards:a").accounts,
  };
  for (let start = 0; start < 2; start += 1) await books.define({ accounts: twice });
  expect(warnings()).toEqual([
    'book main: cards:a does not get the min of cards:* or the max of cards:*; give the chart "inherit": true, or give it its own limit or null.',
  ]);
});

test("a pattern that only overlaps another inherits nothing from it, and gets the warning", async () => {
  const warnings = watchWarnings();
  const { books } = await openShop();
  await books.define({ ...rule("users:*:cash", { min: "0" }), inherit: true });
  await books.define(rule("users:vip:*", { max: "9" }));
  expect(warnings()).toEqual([
    "book main: users:vip:* does not get the min of users:*:cash; give it its own limit or null.",
  ]);
  await books.define(rule("users:vip:cash"));
  expect(await books.account("users:vip:cash")).toMatchObject({ min: "0", max: "9" });
  expect(await books.account("users:vip:card")).not.toHaveProperty("min");
});

test("after random changes, the ledger enforces the nearest stated limit in each currency", async () => {
  watchWarnings();
  const { ledger } = await openShop();
  const random = new Prng(1);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  /** From the narrowest to the widest, each with a name to which it applies. */
  const patterns = { "w:a:b": "w:a:b", "w:a:*": "w:a:x", "w:*": "w:x" };
  const amounts = ["-1", "-2", "-3", null];
  for (let round = 0; round < 12; round += 1) {
    const books = await openBooks(ledger, { book: `random-${round}` });
    const codes = ["USD", "JPY"];
    const rules = Object.keys(patterns).map((pattern) => rule(pattern).accounts);
    const accounts = Object.assign({ bank: { type: "asset" } }, ...rules);
    await books.define({ ...chart, accounts, inherit: true });
    /** By pattern and currency. `"*"` is for the currencies that are not listed. */
    const stated = new Map(
      Object.keys(patterns).map((pattern) => [pattern, new Map<string, string | null>()]),
    );
    for (let step = 0; step < 6; step += 1) {
      const [pattern, amount] = [pick(Object.keys(patterns)), pick(amounts)];
      const code = pick(["*", ...codes]);
      if (code === "*") stated.get(pattern)!.clear();
      stated.get(pattern)!.set(code, amount);
      await books.define(rule(pattern, { min: code === "*" ? amount : { [code]: amount } }));
      if (step === 3) {
        codes.push("CHF");
        await books.define({ currencies: { CHF: 2 } });
      }
      await books.define((await books.chart())!);
    }
    for (const [at, name] of Object.values(patterns).entries()) {
      for (const code of codes) {
        const nearest = [...stated.values()].slice(at).find((of) => of.has(code) || of.has("*"));
        const min = nearest?.get(nearest.has(code) ? code : "*") ?? null;
        const most = min === null ? 1000 : -Number(min);
        const pay = (amount: number) => payOut(books, `${amount} ${code}`, name);
        expect([await pay(most), await pay(most + 1)], `${round}: ${name} ${code}`).toEqual([
          "ok",
          min === null ? "ok" : "below_minimum",
        ]);
      }
    }
  }
});
