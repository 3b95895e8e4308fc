// @module-tag quick
/** A limit stays what its author has meant when the chart grows, or when its settings are written back. */
import { expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { all, codeOf, line } from "./shop.ts";

const ada = "wallets:ada";

async function open(strict = true): Promise<Books> {
  const chart = {
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } },
    shared: { "wallets:*": { side: "credit" } },
  } as const;
  const books = await openBooks(":memory:", { chart, strict });
  onTestFinished(() => books.close());
  return books;
}

test.each([
  [{ min: "-50" }, { min: { USD: "-50" } }, '{ min: { USD: "-50" } }'],
  [
    { shared: { max: "9" } },
    { shared: { max: { USD: "9" } } },
    '{ shared: { max: { USD: "9" } } }',
  ],
])("a new currency does not get the plain amount of %j", async (plain, byCurrency, advice) => {
  const books = await open();
  await books.update("wallets:bob", { min: "0", shared: { min: "0" } });
  await books.update(ada, plain);
  const shared = { "wallets:*": { max: null } };
  const addEuros = () => books.define({ currencies: { EUR: 2 }, shared });
  await expect(addEuros()).rejects.toMatchObject({
    code: "chart_conflict",
    account: ada,
    message: expect.stringContaining(advice),
  });
  await books.define((await books.chart())!);
  await books.update(ada, byCurrency);
  await addEuros();
  expect(await books.account(ada)).toMatchObject(byCurrency);
  const post = (key: string, debit: string, credit: string) =>
    codeOf(books.post(key, { lines: [line(debit, credit, "10 EUR")] }));
  expect(await post("out", ada, "bank")).toBe("below_minimum");
  expect(await post("in", "bank", ada)).toBe("ok");
});

test.each([
  [{ max: { USD: "5" } }, "accounts", "give wallets:* a max"],
  [{ shared: { max: { USD: "5" } } }, "shared", "give wallets:* in shared a max"],
])(
  "a new currency leaves %j without a limit only if the call says so",
  async (own, section, advice) => {
    for (const [max, outcome] of [
      [{ USD: null, EUR: "7" }, "above_maximum"],
      [null, "ok"],
    ] as const) {
      const books = await open();
      await books.update(ada, own);
      const currencies = { EUR: 2 };
      await expect(books.define({ currencies })).rejects.toMatchObject({
        code: "chart_conflict",
        account: ada,
        message: expect.stringContaining(advice),
      });
      await books.define({ currencies, [section]: { "wallets:*": { max } } });
      expect(await codeOf(books.post("in", { lines: [line("bank", ada, "8 EUR")] }))).toBe(outcome);
    }
  },
);

test("a name with a limit gets its first pattern below only if the limit says exact", async () => {
  const books = await open();
  await books.define({ accounts: { credit: { type: "asset", max: "100" } } });
  const cards = { "credit:*": { type: "asset" } } as const;
  await expect(books.define({ accounts: cards })).rejects.toThrow(
    "the max of credit would not cover credit:*",
  );
  await books.define({ accounts: { ...cards, credit: { exact: true } } });
  expect((await books.define((await books.chart())!)).changes).toEqual([]);
  await books.define({ accounts: { "credit:ada": { type: "asset" } } });
});

test("a version of null is refused, unless the books are not strict", async () => {
  const settings = { title: "Ada", version: null };
  await expect((await open()).update(ada, settings)).rejects.toThrow("must not be null");
  const lenient = await open(false);
  await lenient.update(ada, settings);
  expect(await lenient.account(ada)).toMatchObject({ title: "Ada" });
});

test("the settings of a record can be written again, with the same reach", async () => {
  const books = await open();
  await books.update(ada, { frozen: true, max: "5", exact: ["max"] });
  const before = await books.account(ada);
  const record = (await all(books.records())).at(-1)!;
  const settings = "settings" in record ? record.settings : {};
  expect(settings).toHaveProperty("branch", { frozen: true });
  await books.update(ada, { frozen: false, max: "7" });
  await books.update(ada, settings);
  expect(await books.account(ada)).toEqual(before);
  expect(await codeOf(books.update(ada, { branch: { title: true } as never }))).toBe("malformed");
});

test("a group without a type shows either of its freezes", async () => {
  const books = await open();
  expect(await books.account("wallets")).toBeUndefined();
  await books.update("wallets", { frozenBelow: true });
  expect(await books.account("wallets")).toMatchObject({ groupOnly: true, frozenBelow: true });
});
