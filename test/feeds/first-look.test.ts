// @module-tag quick
/** `pacioli feed` in the quick tier: one book to stdout. */
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { command, freshLedger, newPath, succeeds } from "./harness.ts";

afterAll(cleanUp);

test("the feed prints a book's entries, and its next run continues after them", async () => {
  const { client, at } = await freshLedger();
  const args = ["feed", at, "--to=stdout", "--once", "--book=main", `--cursor-file=${newPath()}`];
  async function printedEntries() {
    const lines = (await succeeds(command(args))).trimEnd().split("\n");
    return lines.map((text) => JSON.parse(text).data).filter(({ type }) => type === "entry");
  }
  const books = await openBooks(client);
  await books.define(chart);
  const topUp = { lines: [line("bank", ada, 100)] };
  await books.post("top-up", topUp);
  expect(await printedEntries()).toMatchObject([{ key: "top-up", entry: topUp }]);
  const pay = { lines: [line(ada, bob, 30)] };
  await books.post("pay", pay);
  expect(await printedEntries()).toMatchObject([{ key: "pay", entry: pay }]);

  const asked = [{ ...line(ada, bob, "all USD"), upTo: ada }];
  const less = { settles: "card", action: "release-part", ...pay } as const;
  await books.post("card", { hold: {}, lines: asked });
  await books.post("less", less);
  expect(await printedEntries()).toMatchObject([
    { entry: { lines: asked }, lines: [line(ada, bob, 70)] },
    { entry: less, lines: [] },
  ]);
});
