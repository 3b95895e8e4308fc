// @module-tag nightly
/** The files that a release has exported can be imported. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { releasedMain } from "./released.ts";

afterAll(cleanUp);

async function served() {
  const { port } = (await startFresh()).server;
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  return { address: `--addresses=${port}`, books: await openBooks(client) };
}

test("books of 0.2.0 are imported with the records that follow their last plain row", async () => {
  const [old, copy] = [await served(), await served()];
  await old.books.define(chart);
  await old.books.post("top-up", { date: "2024-01-10", lines: [line("bank", ada, 100)] });
  await old.books.post("hold", { hold: { seconds: 3600 }, lines: [line(ada, bob, 20)] });
  await old.books.update(bob, { frozen: true });
  await old.books.lock({ through: "2024-01-31" });

  const [main, folder] = [releasedMain("29dae8f3"), temporaryFolder()];
  const file = (what: string) => join(folder, `${what}.jsonl`);
  let snapshot: string[] = [];
  for (const what of ["accounts", "transfers", "books"]) {
    const args = [main, "export", old.address, `--what=${what}`, ...snapshot, file(what)];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    snapshot = [/--until=\S+/.exec(stdout)![0]];
  }
  const files = [`--books=${file("books")}`, file("accounts"), file("transfers")];
  expect(await pacioliHere(["import", copy.address, ...files])).toMatchObject({
    stdout: expect.stringContaining("2 entries of books; all balances match"),
  });
  expect(await copy.books.chart()).toEqual(await old.books.chart());
  expect(await copy.books.account(bob)).toMatchObject({ frozen: true });
  expect(await copy.books.balance(ada, "USD")).toMatchObject({ available: "80.00 USD" });
});
