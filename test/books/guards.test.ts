// @module-tag quick
/** An expectation holds for what `balance` shows. See also branch-limits.test.ts. */

import { expect, test } from "vitest";
import type { Line } from "../../src/books/index.ts";
import { ada, bob, codeOf, fees, line, openShop } from "./shop.ts";

const bonus = `${ada}:bonus`;

async function openGuarded() {
  const { books } = await openShop();
  const post = (key: string, lines: Line[], expectation: object) =>
    codeOf(books.post(key, { lines, expect: [{ account: ada, ...expectation }] }));
  return { books, post };
}

test("a bound counts the accounts below its name, unless it is exact", async () => {
  const { books, post } = await openGuarded();
  const max = "150.00 USD";
  expect(await post("alone", [line("bank", ada, 10)], { max })).toBe("ok");
  expect(await post("opens", [line("bank", bonus, 400)], { max })).toBe("expectation_failed");
  await books.post("gift", { lines: [line("bank", bonus, 400)] });
  expect(await post("branch", [line("bank", ada, 1)], { max })).toBe("expectation_failed");
  expect(await post("exact", [line("bank", ada, 41)], { max, exact: true })).toBe(
    "expectation_failed",
  );
  expect(await post("exact", [line("bank", ada, 40)], { max, exact: true })).toBe("ok");
  // The branch has grown since, but a retry must still find its entry.
  expect(await post("alone", [line("bank", ada, 10)], { max })).toBe("ok");
  expect(await books.balance(ada, "USD", { exact: true })).toMatchObject({ posted: max });
  expect(await books.balance(ada, "USD")).toMatchObject({ posted: "550.00 USD" });
});

test("a fresh version of a branch works, also in a retry, and fails after any change in it", async () => {
  const { books, post } = await openGuarded();
  const gift = (key: string, to: string) => books.post(key, { lines: [line("bank", to, 5)] });
  const lines = [line(ada, fees, 1)];
  await gift("first", bonus);
  const { version } = await books.balance(ada, "USD");
  expect(await post("pay", lines, { version })).toBe("ok");
  expect(await post("pay", lines, { version })).toBe("ok");
  expect(await post("pay", [line(ada, fees, 2)], { version })).toBe("key_reused");
  const now = await books.balance(ada, "USD");
  expect(await post("pay", lines, { version: now.version })).toBe("key_reused");
  const more = [
    { account: ada, version },
    { account: "bank", min: "999.00 USD" },
  ];
  expect(await codeOf(books.post("pay", { lines, expect: more }))).toBe("key_reused");
  await books.post("plain", { lines });
  expect(await post("plain", lines, { version })).toBe("key_reused");
  for (const to of [ada, bonus, `${ada}:new`]) {
    const { version } = await books.balance(ada, "USD");
    await gift(to, to);
    expect(await post("stale", lines, { version }), to).toBe("version_changed");
  }
});

test("a fresh version guards a group, a child beside its parent, and a move into a new account", async () => {
  const { books } = await openGuarded();
  const fresh = async (account: string) => ({
    account,
    version: (await books.balance(account, "USD")).version,
  });
  const entries = [
    async () => ({ lines: [line(ada, bonus, 1)], expect: [await fresh(ada)] }),
    async () => ({ lines: [line(ada, fees, 1)], expect: [await fresh("wallets")] }),
    async () => ({ lines: [line(ada, fees, 1)], expect: [await fresh(ada), await fresh(bonus)] }),
  ];
  for (const [index, make] of entries.entries()) {
    const entry = await make();
    expect((await books.post(`${index}`, entry)).replayed).toBe(false);
    expect((await books.post(`${index}`, entry)).replayed).toBe(true);
  }
});

test("an exact version ignores the accounts below", async () => {
  const { books, post } = await openGuarded();
  const { version } = await books.balance(ada, "USD", { exact: true });
  await books.post("gift", { lines: [line("bank", bonus, 5)] });
  expect(await post("pay", [line(ada, fees, 1)], { version, exact: true })).toBe("ok");
});

test("a version of an account that no line names is in the one currency of the lines", async () => {
  const { books, post } = await openGuarded();
  const { version } = await books.balance(ada, "USD");
  const mixed = [line("bank", bob, 1), line("bank", bob, "1 JPY")];
  expect(await post("mixed", mixed, { version })).toBe("malformed");
  expect(await post("plain", [line("bank", bob, 1)], { version })).toBe("ok");
});
