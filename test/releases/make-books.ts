/**
 * How `29dae8f3/` was made. It ran once, and the next release can adapt it. Only the release's own command and library
 * write and answer. Usage, from the project's folder:
 *
 *     npx rolldown test/releases/make-books.ts --platform=node --file=build/make-books.mjs
 *     node build/make-books.mjs NEW_FOLDER
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import type { Books } from "../../src/books/index.ts";
import { freePorts } from "../support/ports.ts";
import * as questions from "./book-questions.ts";
import { releasedFolder, releasedLibrary } from "./modules.ts";

const release = "29dae8f3";
const { chart, line } = questions;
const { openBooks, createClient } = releasedLibrary(release);
const main = join(releasedFolder(release), "scripts", "pacioli.mjs");
const target = resolve(process.argv[2]!);
mkdirSync(target);
const cwd = mkdtempSync(join(tmpdir(), "pacioli-release-"));
const port = (await freePorts(1))[0]!;
const at = `--addresses=${port}`;

function run(...args: string[]): void {
  execFileSync(process.execPath, [main, ...args], { cwd });
}

/** The server is killed at the end. */
async function serve<T>(
  file: string,
  work: (open: (book: string) => Promise<Books>) => Promise<T>,
) {
  const args = [main, "start", "--development", at, file];
  const server = spawn(process.execPath, args, { cwd, stdio: "inherit" });
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  try {
    return await work((book) => openBooks(client, { book, by: "shop" }));
  } finally {
    client.destroy();
    server.kill("SIGKILL");
    await once(server, "close");
  }
}

async function untilExpired(books: Books, key: string): Promise<void> {
  while ((await books.entry(key))!.state !== "expired") await sleep(100);
}

/** A cut takes 2^17 rows, and its runs are complete before the next. Long, equal texts add rows that compress well. */
async function pushIntoRuns(filler: Books): Promise<void> {
  await filler.define(chart);
  const entry = { lines: [], memo: "m".repeat(4000), data: "d".repeat(16_000) };
  for (let round = 0; round < 180; round += 1)
    await Promise.all(Array.from({ length: 10 }, (_, n) => filler.post(`${round}-${n}`, entry)));
}

run("format", "--cluster=0", "--development", "killed.pacioli");
const saved = await serve("killed.pacioli", async (open) => {
  const books = await open("main");
  await books.define({ ...chart, currencies: { USD: 2, JPY: 0 } });
  await books.define(chart);
  for (const [key, entry] of questions.entries) await books.post(key, entry);
  await books.update("wallets:w10", { max: { USD: "2000.00" }, tags: { tier: "gold" } });
  await books.update("wallets:w11", { title: "Open", tags: { tier: "gold" }, min: "-20" });
  await books.update("wallets:w11", { title: "Closed", frozen: true });
  await books.lock({ through: "2024-12-31" });
  await books.lock({ through: "2024-06-30", reopen: true });
  await untilExpired(books, "brief");
  for (const what of ["accounts", "transfers", "books"])
    run("export", at, `--what=${what}`, `${what}.jsonl`);

  const side = await open("side");
  const lines = [line("capital", "bank", "5.00 USD")];
  await side.define(chart);
  await side.post("late", { hold: { seconds: 40 }, lines });
  await side.post("sale", { lines });
  await pushIntoRuns(await open("filler"));
  run("backup", at, "backup");
  await side.post("refund", { reverses: "sale", lines: [line("bank", "capital", "2.00 USD")] });
  await side.update("bank", { title: "Bank" });
  run("backup", at, "backup");
  if ((await side.entry("late"))!.state !== "held") throw new Error("the hold expired too early");
  return questions.save(books);
});

execFileSync("cp", ["killed.pacioli", "copy.pacioli"], { cwd });
const answers = await serve("copy.pacioli", async (open) => {
  const [books, side] = [await open("main"), await open("side")];
  await untilExpired(side, "late");
  return {
    figures: await questions.askFigures(books),
    history: await questions.askHistory(books, saved),
    cursors: await questions.askCursors(books, saved),
    side: await questions.askSide(side),
    more: await questions.writeMore(books),
  };
});

run("format", "--cluster=0", "--development", "new.pacioli");
const imported = await serve("new.pacioli", async (open) => {
  run("import", at, "--books=books.jsonl", "accounts.jsonl", "transfers.jsonl");
  const books = await open("main");
  return { figures: await questions.askFigures(books), more: await questions.writeMore(books) };
});

const all: questions.ReleasedBooks = { saved, ...answers, imported };
writeFileSync(join(target, "books.json.gz"), gzipSync(JSON.stringify(all), { level: 9 }));
const files = ["killed.pacioli", "backup", "accounts.jsonl", "transfers.jsonl", "books.jsonl"];
const archive = join(target, "books.tar.xz");
execFileSync("tar", ["--sparse", "--owner=0", "--group=0", "-cJf", archive, ...files], { cwd });
rmSync(cwd, { recursive: true });
