/** Books over a client with `reconnect`, through evictions and a restore that numbers the currencies differently. */
import { join } from "node:path";
import { setImmediate, setTimeout } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { all } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

afterAll(cleanUp);

const accounts = { bank: { type: "asset" }, sales: { type: "income" } } as const;
const chart = { zone: "UTC", currencies: { USD: 2 }, accounts };
const sale = (amount: string) => ({ lines: [{ debit: "bank", credit: "sales", amount }] });

function connect(port: number) {
  const client = createClient({ cluster_id: 0n, replica_addresses: [port], reconnect: true });
  onTestFinished(() => client.destroy());
  return client;
}

test("two clients share the only session, and every entry is booked and delivered once", async () => {
  const server = await ServerProcess.start(freshDataFile({ args: ["--clients-max=1"] }));
  const shop = await openBooks(connect(server.port));
  await shop.define(chart);
  const feed = (await openBooks(connect(server.port))).events();
  expect((await feed.next()).value).toMatchObject({ type: "chart" });
  expect(await shop.post("one", sale("1 USD"))).toMatchObject({ replayed: false });
  for await (const event of feed) if (event.type === "entry") break;
  expect(await shop.balance("bank", "USD")).toMatchObject({ posted: "1.00 USD" });
  await server.stop();
});

test("after an eviction that other books have met, a read does not see a later post", async () => {
  const server = await ServerProcess.start(freshDataFile({ args: ["--clients-max=1"] }));
  const client = connect(server.port);
  const shop = await openBooks(client);
  await shop.define(chart);
  const idle = await openBooks(client);
  await connect(server.port).lookupAccounts([1n]);
  await shop.post("first", sale("1 USD"));
  const before = idle.balance("bank", "USD");
  await setImmediate();
  await shop.post("later", sale("1 USD"));
  expect(await before).toMatchObject({ posted: "1.00 USD" });
  await server.stop();
});

test("the entries and lists of an evicted window are booked once, in their order", async () => {
  const server = await ServerProcess.start(freshDataFile({ args: ["--clients-max=1"] }));
  const shop = await openBooks(connect(server.port));
  await shop.define(chart);
  await shop.post("first", sale("1 USD"));
  await connect(server.port).lookupAccounts([1n]);
  const keys = Array.from({ length: 12 }, (_, index) => `${index}`);
  const calls: Promise<unknown>[] = [];
  process.kill(server.processId, "SIGSTOP");
  for (const [index, key] of keys.entries()) {
    const entry = sale("1 USD");
    calls.push(
      index % 3 === 1 ? shop.postMany([{ key, entry }], { atomic: true }) : shop.post(key, entry),
    );
    await setTimeout(3);
  }
  process.kill(server.processId, "SIGCONT");
  await Promise.all(calls);
  expect((await all(shop.entries())).map(({ key }) => key)).toEqual(["first", ...keys]);
  await server.stop();
});

test("after a restore, a waiting entry keeps its currency, and the feed reports the change", async () => {
  const [path, backup] = [freshDataFile(), join(temporaryFolder(), "backup")];
  const file = join(temporaryFolder(), "restored.pacioli");
  const ledger = await openLedger(path);
  await (await openBooks(ledger)).define(chart);
  await ledger.backup(backup);
  await ledger.close();
  expect(await pacioliHere(["restore", `--from=${backup}`, file])).toMatchObject({ status: 0 });
  // In both histories, the chart has version 2. EUR is the second currency of one, and the third of the other.
  const other = await openBooks(file);
  await other.define({ currencies: { CHF: 2, EUR: 2 } });
  await other.close();

  const first = await ServerProcess.start(path);
  const client = connect(first.port);
  const books = await openBooks(client);
  await books.define({ currencies: { EUR: 2 } });
  await books.post("lost", sale("1 EUR"));
  const quiet = await openBooks(connect(first.port));
  await quiet.post("lost too", sale("1 USD"));
  const { cursor } = await client.readEvents({ book: "main" });
  await first.stop();

  // The lookup is in flight at the eviction, so the entry waits in the client, encoded with the old chart.
  const lookup = client.lookupAccounts([1n]);
  const posted = books.post("waiting", sale("5 EUR"));
  const feed = books
    .events({ after: cursor })
    .next()
    .catch((error: unknown) => error);
  const second = await ServerProcess.start(file, { port: first.port });
  expect(await lookup).toEqual([]);
  await posted;
  expect(await feed).toMatchObject({ code: "ERR_HISTORY_CHANGED" });
  expect(await books.balance("bank", "EUR")).toMatchObject({ posted: "5.00 EUR" });
  expect(await books.balance("bank", "CHF")).toMatchObject({ posted: "0.00 CHF" });
  // Now the restored log is the longer one, so only its view gives it away.
  for (let count = 0; count < 20; count += 1) await books.post(`${count}`, sale("1 EUR"));
  await expect(quiet.post("sent", sale("1 USD"))).rejects.toMatchObject({
    code: "ERR_CLIENT_EVICTED",
    outcome: "unknown",
    message: expect.stringContaining("was restored"),
  });
  expect(await quiet.post("sent", sale("1 USD"))).toMatchObject({ replayed: false });
  await second.stop();
});
