/** Patterns inherit limits, and `define` refuses a pattern that drops a limit. */
import { expect, test } from "vitest";
import { type Books, type ChartPart, type LimitPart, openBooks } from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { all, chart, codeOf, line, openShop } from "./shop.ts";

type Limits = { min?: LimitPart; max?: LimitPart };

const guest = "wallets:guests:cy";
const rule = (pattern: string, limits: Limits = {}): ChartPart => ({
  accounts: { [pattern]: { type: "liability", ...limits } },
});
const guests = (limits?: Limits) => rule("wallets:guests:*", limits);
const payOut = (books: Books, amount = "5.00 USD", name = guest) =>
  codeOf(books.post("out", { lines: [line(name, "bank", amount)] }, { dryRun: true }));

/** A book as earlier releases made it by default. */
async function openWithoutInherit() {
  const { ledger } = await openShop();
  const books = await openBooks(ledger, { book: "old" });
  await books.define({ ...chart, inherit: false });
  return books;
}

test("an inherited limit follows the wider pattern, until the pattern states its own", async () => {
  const { books } = await openShop();
  await books.define(guests({ max: "150" }));
  expect(await payOut(books)).toBe("below_minimum");
  const read = (await books.chart())!;
  expect(read.accounts["wallets:guests:*"]).toEqual({ type: "liability", max: "150" });
  const records = await all(books.records());
  expect(records.at(-1)).toMatchObject({ chart: read });
  await books.define(read);
  expect(await all(books.records())).toEqual(records);

  await books.update(guest, { ...(await books.account(guest)), title: "Cy" });
  expect(
    (await books.define({ ...rule("wallets:*", { min: "-10" }), revision: 1 })).changes,
  ).toEqual([
    { field: "revision", from: null, to: 1 },
    { field: "min", of: "wallets:*", from: "0", to: "-10" },
    { field: "min", of: "wallets:guests:*", from: "0", to: "-10" },
  ]);
  expect(await payOut(books)).toBe("ok");
  await books.define(guests({ min: "-10" }));
  await books.define({ ...rule("wallets:*", { min: "0" }), revision: 2 });
  expect(await books.account(guest)).toMatchObject({ min: "-10", max: "150" });
});

test("inherit can be turned on later, and not off", async () => {
  const books = await openWithoutInherit();
  await books.define(guests({ min: null }));
  await books.define({ ...chart, ...guests() });
  expect(await payOut(books)).toBe("ok");
  expect((await books.define({ inherit: true })).changes).toEqual([
    { field: "inherit", from: null, to: true },
    { field: "min", of: "wallets:guests:*", from: null, to: "0" },
  ]);
  expect(await payOut(books)).toBe("below_minimum");
  expect(await codeOf(books.define({ inherit: false }))).toBe("chart_conflict");
  for (const inherit of [1, "true"] as unknown as boolean[])
    expect(await codeOf(books.define({ inherit })), `${inherit}`).toBe("malformed");
});

test("without inherit, a pattern says null to drop a limit, and a dry run lists the stored ones", async () => {
  const books = await openWithoutInherit();
  await expect(books.define(guests())).rejects.toThrow(
    "wallets:guests:* would not get the min of wallets:*;",
  );
  expect(await codeOf(books.define(guests({ min: { USD: "-5" } })))).toBe("chart_conflict");
  const open = guests({ min: { USD: "-5", JPY: null } });
  await books.define(open);
  expect(await codeOf(books.define(rule("wallets:*", { max: "9" })))).toBe("chart_conflict");
  expect(await books.define((await books.chart())!)).toEqual({ changes: [], unlimited: [] });
  expect((await books.define({}, { dryRun: true })).unlimited).toEqual([
    { pattern: "wallets:guests:*", field: "min", wider: "wallets:*", names: [] },
  ]);
  expect((await books.define(open, { dryRun: true })).unlimited).toEqual([]);
});

test("a pattern that only overlaps another inherits nothing from it, so it must say null", async () => {
  const { books } = await openShop();
  await books.define(rule("users:*:cash", { min: "0" }));
  await expect(books.define(rule("users:vip:*", { max: "9" }))).rejects.toThrow(
    "users:vip:* would not get the min of users:*:cash; give it its own min, or null for no limit",
  );
  await books.define(rule("users:vip:*", { min: null, max: "9" }));
  await books.define(rule("users:vip:cash", { min: "0" }));
  expect(await books.account("users:vip:cash")).toMatchObject({ min: "0", max: "9" });
  expect(await books.account("users:vip:card")).not.toHaveProperty("min");
});

test("after random changes, the ledger enforces the nearest stated limit in each currency", async () => {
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
    const accounts = Object.assign(
      { bank: { type: "asset" } },
      ...rules,
      rule("w:*", { min: null }).accounts,
    );
    await books.define({ ...chart, accounts });
    /** By pattern and currency. `"*"` is for the currencies that are not listed. */
    const stated = new Map(
      Object.keys(patterns).map((pattern) => [pattern, new Map<string, string | null>()]),
    );
    stated.get("w:*")!.set("*", null);
    for (let step = 0; step < 6; step += 1) {
      const [pattern, amount] = [pick(Object.keys(patterns)), pick(amounts)];
      const code = pick(["*", ...codes]);
      if (code === "*") stated.get(pattern)!.clear();
      stated.get(pattern)!.set(code, amount);
      await books.define({
        ...rule(pattern, { min: code === "*" ? amount : { [code]: amount } }),
        revision: step + 1,
      });
      if (step === 3) {
        codes.push("CHF");
        const limited = [...stated].filter(([, of]) => of.size > 0);
        for (const [, of] of limited) of.set("CHF", pick(amounts));
        const parts = limited.map(
          ([text, of]) => rule(text, { min: { CHF: of.get("CHF")! } }).accounts,
        );
        await books.define({ currencies: { CHF: 2 }, accounts: Object.assign({}, ...parts) });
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
