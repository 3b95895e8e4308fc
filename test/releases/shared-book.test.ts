/** The library of 0514db22 (0.3.0) and today's on one book, which neither may read differently. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { bob, chart, line } from "../books/shop.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { releasedLibrary } from "./modules.ts";

const library = releasedLibrary("0514db22");
let port = 0;

beforeAll(async () => {
  ({ port } = (await startFresh({ development: true })).server);
  await untilLevel([port], levelLatest.number);
});
afterAll(cleanUp);

async function openBoth(book: string) {
  const options = { cluster_id: 0n, replica_addresses: [port] };
  const clients = [library.createClient(options), createClient(options)] as const;
  onTestFinished(() => {
    for (const client of clients) client.destroy();
  });
  const old = await library.openBooks(clients[0], { book });
  await old.define(chart);
  return { old, books: await openBooks(clients[1], { book }) };
}

test("the old library shows and keeps inherited limits", async () => {
  const { old, books } = await openBoth("limits");
  const accounts = {
    "wallets:guests:*": { type: "liability", max: "150" },
    "wallets:staff:*": { type: "liability", min: { USD: null } },
  } as const;
  await books.define({ inherit: true, revision: 3, fiscalYearStart: "04-01", accounts });
  await old.define(chart);
  expect(await books.chart()).toMatchObject({ inherit: true, accounts });
  expect(await old.chart()).toMatchObject({ revision: 3, fiscalYearStart: "04-01" });

  await old.define({ currencies: { CHF: 2 } });
  for (const each of [old, books]) {
    expect(await each.account("wallets:guests:cy")).toMatchObject({ min: "0", max: "150" });
    expect((await each.account("wallets:staff:cy"))!.min).toEqual({ JPY: "0", CHF: "0" });
    const payout = each.post("out", { lines: [line("wallets:guests:cy", "bank", 1)] });
    await expect(payout).rejects.toMatchObject({ code: "below_minimum" });
  }
});

test("a capture with empty lines that the old library has booked can be repeated", async () => {
  const { old, books } = await openBoth("captures");
  const lines = [line("bank", bob, 5)];
  await old.post("order", { hold: {}, lines });
  const capture = { settles: "order", action: "capture" as const, lines: [] };
  await old.post("shipment", capture);
  expect(await books.post("shipment", capture)).toMatchObject({ replayed: true, lines });
  expect(await books.postMany([{ key: "shipment", entry: capture }])).toMatchObject([
    { status: "replayed" },
  ]);
});
