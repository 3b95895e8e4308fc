/** The tools that read or rewrite blocks meet tables with differences in words and in bytes, and plain and packed runs. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { FileAtRest, readSuperblock, usable } from "../../src/server/at-rest/file-at-rest.ts";
import { openEngine } from "../../src/server/at-rest/grid.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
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

/** The file's checkpoint has runs of several blocks in both forms, and is sound. */
async function expectBothForms(path: string) {
  const file = new FileAtRest(path);
  const superblock = usable(readSuperblock(path, file), path);
  const engine = await openEngine(file, new DataFileLayout(superblock.format), superblock);
  file.close();
  if (typeof engine === "string") throw new Error(engine);
  const runs = engine.state.indexes.indexes.flatMap((index) => index.runs.map(({ run }) => run));
  const forms = runs
    .filter((run) => run.blocks > 1)
    .map((run) => (run.sheetsEnd(0) > 1 ? "packed" : "plain"));
  expect(new Set(forms)).toEqual(new Set(["plain", "packed"]));
  await run("inspect", "integrity", path);
}

test("a raised ledger is backed up across a gap, restored, resized and undone, and keeps its entries", async () => {
  const [path, folder, restored, resized, undone] = [fresh(), fresh(), fresh(), fresh(), fresh()];
  const old = await openLedger(path, { levelMax: levelServed.number });
  await (await openBooks(old)).define({
    zone: "UTC",
    currencies: { EUR: 2 },
    accounts: { bank: { type: "asset" }, "sellers:*": { type: "liability" } },
  });
  await book(old, 0);
  await old.close();
  const raised = await openLedger(path, { levelMax: levelLatest.number });
  await book(raised, stretch);
  await raised.backup(folder);
  // Each stop puts the newest entries into runs.
  await raised.close();
  const reopened = await openLedger(path);
  await book(reopened, 2 * stretch);
  // After a gap, only the last rows of the earlier backup prove that this is the same ledger.
  await reopened.backup(folder);
  const lines = [{ debit: "bank", credit: "sellers:a", amount: "7.00 EUR" }];
  await (await openBooks(reopened)).post("mistake", { lines });
  await reopened.backup(folder);
  await reopened.close();
  expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 1 });

  await run("restore", `--from=${folder}`, restored);
  await expectBothForms(restored);
  await run("resize", `--from=${restored}`, "--clients-max=8", "--cluster=5", resized);
  await expectBothForms(resized);
  const ledger = await openLedger(resized);
  const books = await openBooks(ledger);
  for (let number = 0; number < 3 * stretch; number += 97)
    expect((await books.entry(`order-${number}`))?.memo).toBe(`Order ${number}`);
  const statement = books.statement("sellers:b", "EUR", { order: "oldest" });
  const balances: string[] = [];
  for await (const { balance } of statement) balances.push(balance);
  expect(balances).toEqual(Array.from({ length: 3 * stretch }, (_, at) => `${at + 1}.00 EUR`));
  await ledger.close();

  const keys = fresh();
  writeFileSync(keys, "key\nmistake\n");
  await run("undo", `--from=${folder}`, `--without=${keys}`, undone);
  await expectBothForms(undone);
  const corrected = await openBooks(undone);
  expect(await corrected.entry("mistake")).toMatchObject({ state: "undone" });
  for (const number of [0, stretch, 2 * stretch])
    expect((await corrected.entry(`order-${number}`))?.memo).toBe(`Order ${number}`);
  await corrected.close();
});
