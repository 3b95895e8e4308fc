/** A new zone is the name of a place, and a stored abbreviation keeps its meaning. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { importJournal } from "../../src/tools/journal-import/import-journal.ts";
import { proposeZone } from "../../src/tools/journal-import/proposed-chart.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { chart, openShop } from "./shop.ts";

afterAll(cleanUp);

test("define refuses an abbreviation, and takes the name of a place", async () => {
  const { books } = await openShop();
  for (const zone of ["BST", "ist", "PST", "EST", "CET", "EST5EDT", "SystemV/AST4"])
    await expect(books.define({ zone }), zone).rejects.toThrow('such as "Europe/London"');
  for (const zone of ["UTC", "GMT", "Europe/London", "Asia/Calcutta", "Singapore", "Etc/GMT-2"])
    expect((await books.define({ zone })).changes).toMatchObject([{ field: "zone", to: zone }]);
});

test("a stored abbreviation can be defined again, and an import reads times in it", async () => {
  const old = { ...chart, zone: "BST" };
  const { books } = await (await openAt(7, { chart: old })).reopen();
  expect((await books.define(old)).changes).toEqual([]);
  await books.define({ ...old, accounts: { sales: { type: "income" } } });
  await expect(books.define({ zone: "IST" })).rejects.toThrow("IANA name");
  const path = join(temporaryFolder(), "journal.csv");
  const load = (time: string) => {
    writeFileSync(path, `date,debit,credit,amount\n2024-03-05T${time}Z,bank,sales,5 USD\n`);
    return importJournal(books, path);
  };
  // Dhaka is six hours ahead.
  expect((await load("18:00")).problems[0]!.message).toContain("another day in BST");
  expect(await load("17:59")).toMatchObject({ booked: 1 });
});

test("a machine whose zone is an abbreviation proposes none", () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("TZ", "BST");
  expect(proposeZone()).toBe("?");
});
