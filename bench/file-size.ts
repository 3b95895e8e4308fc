/**
 * The size of an embedded file with default options, and what posting to it costs. It gets 5,000 deposits, and then
 * purchases in batches of 1,000. With `--against`, rounds alternate with another built checkout or unpacked package.
 *
 * Usage: node scripts/bench.mjs file-size [--entries=N] [--rounds=N] [--against=FOLDER]
 */
import { ok } from "node:assert";
import { statSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import type * as booksModule from "../src/books/index.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { Shop, times, uuid } from "./mix/shop.ts";
import { cleanUp, temporaryFolder } from "./peers/processes.ts";

const { values } = parseArgs({
  options: {
    entries: { type: "string", default: "205000" },
    rounds: { type: "string", default: "3" },
    against: { type: "string" },
  },
});
const wallets = 5000;
const purchases = Number(values.entries) - wallets;
// Each build must find its own addon.
delete process.env["PACIOLI_ADDON_PATH"];

async function measure(build: string): Promise<string> {
  const { openBooks }: typeof booksModule = createRequire(resolve(build, "package.json"))(
    "pacioli/books",
  );
  const path = join(temporaryFolder(tmpdir()), "ledger");
  const books = await openBooks(path);
  const shop = new Shop(wallets);
  await shop.create(books);
  const [before, beganMs] = [process.cpuUsage(), performance.now()];
  for (let left = purchases; left > 0; left -= 1000) {
    const batch = times(Math.min(left, 1000), () => ({ key: uuid(), entry: shop.purchase() }));
    ok((await books.postMany(batch)).every(({ status }) => status === "booked"));
  }
  const { user, system } = process.cpuUsage(before);
  const [wall, cpu] = [1000 * (performance.now() - beganMs), user + system].map((us) =>
    (us / purchases).toFixed(1),
  );
  await shop.check(books);
  await books.close();
  const sizeMiB = Math.round(statSync(path).size / 2 ** 20);
  cleanUp();
  return `${sizeMiB} MiB; ${wall} µs per entry, CPU ${cpu} µs`;
}

for (let round = 0; round < Number(values.rounds); round += 1) {
  console.log(`this build:  ${await measure(projectRoot)}`);
  if (values.against !== undefined) console.log(`other build: ${await measure(values.against)}`);
}
