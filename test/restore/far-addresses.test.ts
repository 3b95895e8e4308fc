// @module-tag nightly
/** The commands that copy a ledger keep its blocks of levels 8 and 9 at addresses beyond 8 TiB (far-addresses.mjs). */
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { times } from "../books/items.ts";
import { cleanUp, pacioli, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";

afterAll(cleanUp);

const main = join(import.meta.dirname, "far-addresses.mjs");
const home = temporaryFolder();
const at = (name: string) => join(home, name);
const chart = {
  zone: "UTC",
  currencies: { USD: 0 },
  accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
} as const;
/** Each level gets enough entries for a cut, which writes sorted runs. */
const [listsPerLevel, listEntries, wallets] = [60, 1000, 100];
const entries = 2 * listsPerLevel * listEntries;

function run(...args: string[]): string {
  const { status, stdout, stderr } = pacioli(args, undefined, main);
  expect(status, stdout + stderr).toBe(0);
  return stdout;
}

async function serve(
  file: string,
  level: number,
  cluster: bigint,
  use: (books: Books) => Promise<void>,
) {
  const server = await ServerProcess.start(file, { main, args: [`--level-max=${level}`] });
  const client = createClient({ cluster_id: cluster, replica_addresses: [`${server.port}`] });
  try {
    await use(await openBooks(client, { chart }));
  } finally {
    client.destroy();
  }
  await server.stop();
}

async function post(books: Books, firstList: number): Promise<void> {
  for (let list = firstList; list < firstList + listsPerLevel; list += 1) {
    const numbers = times(listEntries, (index) => list * listEntries + index);
    const results = await books.postMany(
      numbers.map((number) => ({
        key: `entry-${number}`,
        entry: {
          lines: [{ debit: "bank", credit: `wallets:${number % wallets}`, amount: "1 USD" }],
        },
      })),
    );
    expect(results.every(({ status }) => status === "booked")).toBe(true);
  }
}

async function check(file: string, cluster: bigint, mistakes: number): Promise<void> {
  expect(statSync(file).size).toBeGreaterThan(2 ** 43);
  expect(run("inspect", "integrity", file)).toMatch(/^result +everything is intact$/m);
  await serve(file, 9, cluster, async (books) => {
    expect((await books.balance("bank", "USD")).posted).toBe(`${entries + mistakes} USD`);
    for (let number = 0; number < entries; number += 997) {
      const { lines } = (await books.entry(`entry-${number}`))!;
      expect(lines[0]!.credit).toBe(`wallets:${number % wallets}`);
    }
    const { items } = await books.statement("wallets:7", "USD").page({ limit: 10_000 });
    expect(items).toHaveLength(entries / wallets);
  });
}

test(
  "backup, restore, undo, resize and inspect work beyond 8 TiB",
  needs("addon", "localDisk"),
  async () => {
    const file = at("first");
    run("format", "--cluster=0", "--development", "--level-max=8", file);
    await serve(file, 8, 0n, (books) => post(books, 0));
    run("backup", `--file=${file}`, at("backup"));
    await serve(file, 9, 0n, (books) => post(books, listsPerLevel));
    run("backup", `--file=${file}`, at("backup"));
    // That backup has a gap, and only what follows a gap can be undone.
    await serve(file, 9, 0n, async (books) => {
      await books.post("mistake", {
        lines: [{ debit: "bank", credit: "wallets:0", amount: "1 USD" }],
      });
    });
    run("backup", `--file=${file}`, at("backup"));

    run("restore", `--from=${at("backup")}`, at("restored"));
    await check(at("restored"), 0n, 1);

    writeFileSync(at("mistakes"), "key\nmistake\n");
    run("undo", `--from=${at("backup")}`, `--without=${at("mistakes")}`, at("undone"));
    await check(at("undone"), 0n, 0);

    // From a data file, it would copy all 8 TiB.
    run("resize", `--from=${at("backup")}`, "--accept-loss", "--cluster=9", at("resized"));
    await check(at("resized"), 9n, 1);
    run("backup", "verify", at("backup"));
  },
);
