/**
 * A server of 6217dd75 (0.4.0) books entries past guards that do not bind. It is then upgraded and raised, while a client
 * of each release stays connected. The tests continue each other's book.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type Books, type Chart, type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { all, line } from "../books/shop.ts";
import { serveHttp } from "../gateway/command.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  ServerProcess,
  startFresh,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { releasedFolder, releasedLibrary } from "./modules.ts";

const library = releasedLibrary("6217dd75");
const main = join(releasedFolder("6217dd75"), "scripts", "pacioli.mjs");
const run = (...args: string[]): string =>
  execFileSync(process.execPath, [main, ...args], { encoding: "utf8", stdio: "pipe" });

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: {
    bank: { type: "asset" },
    "cards:*": { type: "asset" },
    "sellers:*:earnings": { type: "liability" },
    "sellers:*:owes": { type: "asset" },
  },
};

/** The fee comes first, so the seller's branch counts on the debit side. 70 USD are due. */
const sale = (seller: string): NewEntry => ({
  lines: [
    line(`sellers:${seller}:owes`, "bank", 30),
    line("bank", `sellers:${seller}:earnings`, 100),
  ],
});
const payout = (seller: string, sum: number, side?: "credit"): NewEntry => ({
  lines: [line(`sellers:${seller}:earnings`, "bank", sum)],
  expect: [{ account: `sellers:${seller}`, min: "0.00 USD", ...(side && { side }) }],
});
const authorization: NewEntry = {
  hold: {},
  lines: [line("cards:acme:ada", "bank", 900)],
  expect: [{ account: "cards:acme", max: "1000.00 USD" }],
};

const unbound = { "paid out": payout("ada", 100), first: authorization, second: authorization };
const sided: Record<string, NewEntry> = {
  guard: payout("bob", 50, "credit"),
  exact: {
    lines: [line("bank", "cards:eve", 1)],
    expect: [{ account: "cards:eve", max: "5.00 USD", exact: true, side: "credit" }],
  },
  rest: {
    lines: [
      { ...line("sellers:bob:earnings", "bank", "all USD"), upTo: "sellers:bob", side: "credit" },
    ],
  },
};
const keyed = (entries: Record<string, NewEntry>) =>
  Object.entries(entries).map(([key, entry]) => ({ key, entry }));
const withoutSides = <T>(value: T): T =>
  JSON.parse(JSON.stringify(value, (name, field) => (name === "side" ? undefined : field)));

const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
const path = join(temporaryFolder(), "0.pacioli");
let server: ServerProcess;
let clients: readonly [ExtendedClient, ExtendedClient];
let old: Books;
let books: Books;

beforeAll(async () => {
  run("format", "--cluster=0", "--development", path);
  server = await ServerProcess.start(path, { main });
  const options = { cluster_id: 0n, replica_addresses: [server.port] };
  clients = [library.createClient(options), createClient(options)];
  old = await library.openBooks(clients[0], { chart });
  books = await openBooks(clients[1]);
  for (const seller of ["ada", "bob"]) await old.post(seller, sale(seller));
  for (const { key, entry } of keyed(unbound)) await old.post(key, entry);
});

afterAll(() => {
  for (const client of clients) client.destroy();
  return cleanUp();
});

async function expectNoSides(books: Books): Promise<void> {
  const tooEarly = {
    code: "ERR_FORMAT_LEVEL",
    message: expect.stringMatching(/side .* needs level 7.*--level-max=7.*levelMax: 7/),
  };
  const plain = { key: "plain", entry: sale("cy") };
  for (const each of keyed(sided)) {
    for (const dryRun of [false, true]) {
      const call = books.post(each.key, each.entry, { dryRun });
      await expect(call).rejects.toMatchObject({ ...tooEarly, outcome: "none" });
    }
    for (const atomic of [false, true])
      expect(await books.postMany([each], { atomic })).toMatchObject([tooEarly]);
    const list = await books.postMany([plain, each], { atomic: true });
    expect(list).toMatchObject([{ code: "other_refused" }, tooEarly]);
  }
  // The client has no `reconnect`, so an answer also shows that it was not evicted.
  expect(await books.entry("plain")).toBeUndefined();
}

test("a server of 0.4.0 takes no side, and the error says how to raise its level", async () => {
  await expectNoSides(books);
  expect(warn).toHaveBeenCalledWith(
    expect.stringContaining("--level-max=7"),
    "PacioliWarning",
    "PACIOLI_GUARD_CANNOT_BIND",
  );
});

test("neither does this release at level 6", async () => {
  const held = await openBooks(":memory:", { chart, levelMax: 6 });
  onTestFinished(() => held.close());
  await held.post("bob", sale("bob"));
  await expectNoSides(held);
});

test("after the raise, old retries match, and the guards of both libraries bind", async () => {
  await server.stop();
  const args = [`--level-max=${levelLatest.number}`];
  server = await ServerProcess.start(path, { port: server.port, args });
  for (const each of [old, books]) {
    for (const { key, entry } of keyed(unbound))
      expect(await each.post(key, entry), key).toMatchObject({ replayed: true });
    await expect(each.post("backwards", payout("bob", 100))).rejects.toMatchObject({
      code: "expectation_failed",
      account: "sellers:bob",
      message: expect.stringContaining("would have -30.00 USD, not at least 0.00 USD"),
    });
    await expect(each.post("third", authorization)).rejects.toMatchObject({
      code: "expectation_failed",
      account: "cards:acme",
      message: expect.stringContaining("would have 2700.00 USD, not at most 1000.00 USD"),
    });
  }
  expect(await books.post("paid out", payout("ada", 100, "credit"))).toMatchObject({
    replayed: true,
  });
});

test("the old library reads entries that state sides, without them, and never books one twice", async () => {
  for (const { key, entry } of keyed(sided)) await books.post(key, entry);
  expect(await books.entry("guard")).toMatchObject({ expect: [{ side: "credit" }] });
  expect(await old.entry("rest")).toMatchObject({
    lines: [line("sellers:bob:earnings", "bank", 20)],
  });
  for (const ask of [
    (each: Books) => all<unknown>(each.entries()),
    (each: Books) => all<unknown>(each.records()),
    (each: Books) => all<unknown>(each.statement("sellers:bob:earnings", "USD")),
  ])
    expect(await ask(old)).toEqual(withoutSides(await ask(books)));
  for (const { key, entry } of keyed(withoutSides(sided))) {
    expect(await books.post(key, entry), key).toMatchObject({ replayed: true });
    expect(await old.post(key, entry), key).toMatchObject({ replayed: true });
  }
});

nightlyTest("so do its command, gateway and feed", async () => {
  const address = `--addresses=${server.port}`;
  const entry = withoutSides(await books.entry("guard"));
  const listed = run("books", "entries", address, "--format=json");
  expect(JSON.parse(listed)).toEqual(withoutSides(await all(books.entries())));
  const events = run("feed", address, "--to=stdout", "--once", "--book=main").trim().split("\n");
  expect(events.map((text) => JSON.parse(text).data)).toEqual(
    withoutSides(await all(books.records())),
  );

  const { url } = await serveHttp(["gateway", address, "--listen=127.0.0.1:0"], main);
  const entries = `${url}/v1/books/main/entries`;
  expect(await (await fetch(`${entries}/guard`)).json()).toEqual(entry);
  for (const refused of [payout("bob", 100), authorization]) {
    const response = await fetch(`${entries}/refused`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(refused),
    });
    expect(await response.json()).toMatchObject({ code: "expectation_failed" });
  }
});

nightlyTest(
  "its export leaves out the sides, and the copy still answers their retries",
  async () => {
    const folder = temporaryFolder();
    const file = (what: string) => join(folder, `${what}.jsonl`);
    let snapshot: string[] = [];
    for (const what of ["accounts", "transfers", "books"]) {
      const said = run(
        "export",
        `--addresses=${server.port}`,
        `--what=${what}`,
        ...snapshot,
        file(what),
      );
      snapshot = [/--until=\S+/.exec(said)![0]];
    }
    expect(readFileSync(file("books"), "utf8")).not.toContain('"side"');
    const { port } = (await startFresh({ development: true })).server;
    const files = [`--books=${file("books")}`, file("accounts"), file("transfers")];
    expect(await pacioliHere(["import", `--addresses=${port}`, ...files])).toMatchObject({
      stdout: expect.stringContaining("8 entries of books; all balances match"),
    });
    const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    const copy = await openBooks(client);
    for (const { key, entry } of keyed({ ...unbound, ...sided }))
      expect(await copy.post(key, entry), key).toMatchObject({ replayed: true });
  },
);
