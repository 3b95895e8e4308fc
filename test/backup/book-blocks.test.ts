/** The tools that read or rewrite blocks meet tables with differences both in words and in bytes. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { statusOf } from "./backups.ts";

afterAll(cleanUp);

const fresh = () => join(temporaryFolder(), "new");
const stretch = 3200;

/** Books a stretch of entries, which seals blocks of each table, in more ops than the journal holds. */
async function book(ledger: Ledger, first: number) {
  const books = await openBooks(ledger);
  for (let from = first; from < first + stretch; from += 40) {
    const list = Array.from({ length: 40 }, (_, at) => ({
      key: `order-${from + at}`,
      entry: {
        memo: `Order ${from + at}`,
        lines: ["a", "b", "c"].map((seller) => ({
          debit: "bank",
          credit: `sellers:${seller}`,
          amount: "1.00 EUR",
        })),
      },
    }));
    await books.postMany(list);
  }
}

async function run(...args: string[]) {
  const { status, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
}

test("a raised ledger is backed up across a gap, restored and resized, and keeps its entries", async () => {
  const [path, folder, restored, resized] = [fresh(), fresh(), fresh(), fresh()];
  const old = await openLedger(path, { levelMax: levelServed.number });
  await (await openBooks(old)).define({
    zone: "UTC",
    currencies: { EUR: 2 },
    accounts: { bank: { type: "asset" }, "sellers:*": { type: "liability" } },
  });
  await book(old, 0);
  await old.close();
  const raised = await openLedger(path, { levelMax: levelLatest.number });
  // After a gap, only the last rows of the earlier backup prove that this is the same ledger.
  for (const first of [stretch, 2 * stretch]) {
    await book(raised, first);
    await raised.backup(folder);
  }
  await raised.close();
  expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 1 });

  await run("restore", `--from=${folder}`, restored);
  await run("resize", `--from=${restored}`, "--clients-max=8", "--cluster=5", resized);
  await run("inspect", "integrity", resized);
  const ledger = await openLedger(resized);
  const books = await openBooks(ledger);
  for (let number = 0; number < 3 * stretch; number += 97)
    expect((await books.entry(`order-${number}`))?.memo).toBe(`Order ${number}`);
  const statement = books.statement("sellers:b", "EUR", { order: "oldest" });
  const balances: string[] = [];
  for await (const { balance } of statement) balances.push(balance);
  expect(balances).toEqual(Array.from({ length: 3 * stretch }, (_, at) => `${at + 1}.00 EUR`));
  await ledger.close();
});
