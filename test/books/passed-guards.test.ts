/** The changelog sends users of 0.4.0 to examples/passed-guards.mjs. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { NewEntry } from "../../src/books/index.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

test("the example finds the entries that passed a limit at level 6, and no others", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  const accounts = {
    bank: { type: "asset" },
    "cards:*": { type: "asset" },
    "sellers:*:earnings": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
  } as const;
  const books = await releasedLibrary(lastRelease).openBooks(path, { levelMax: 6 });
  await books.define({ zone: "UTC", currencies: { EUR: 0 }, accounts });
  const post = (key: string, debit: string, amount: number, more: NewEntry = {}) => {
    const pair = amount > 0 ? { debit, credit: "bank" } : { debit: "bank", credit: debit };
    return books.post(key, { lines: [{ ...pair, amount: `${Math.abs(amount)} EUR` }], ...more });
  };
  const guard = (account: string) => ({ expect: [{ account, min: "0 EUR" }] });
  await post("fee", "sellers:bob:owes", 30);
  for (const name of ["ada", "bob"]) await post(name, `sellers:${name}:earnings`, -100);
  await post("backwards", "sellers:bob:earnings", 100, guard("sellers:bob"));
  await post("sound", "sellers:ada:earnings", 10, guard("sellers:ada"));
  await post("held fee", "sellers:ada:owes", 20, { hold: {} });
  const all = { debit: "sellers:ada:earnings", credit: "bank", amount: "all EUR" };
  await books.post("all", { lines: [{ ...all, upTo: "sellers:ada" }] });
  const capped = { hold: {}, expect: [{ account: "cards", max: "1000 EUR" }] };
  for (const card of ["first", "second"]) await post(card, `cards:${card}`, 900, capped);
  await books.post("release", { settles: "second", action: "release" });
  await books.close();

  const run = (sides: string) =>
    spawnSync(process.execPath, ["examples/passed-guards.mjs", path, "main", sides], {
      encoding: "utf8",
    });
  expect(run("seller=credit")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("sellers:bob mixes types"),
  });
  const { status, stdout } = run("sellers=credit");
  expect(status).toBe(1);
  expect(stdout.split("\n")).toEqual([
    '"backwards": sellers:bob fell to -30 EUR, below 0 EUR',
    '"all": sellers:ada fell to -20 EUR, below 0 EUR',
    '"second": cards reached 1800 EUR, above 1000 EUR',
    "",
  ]);
});
