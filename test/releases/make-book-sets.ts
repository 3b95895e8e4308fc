/**
 * Makes the data sets of the last release (book-sets.ts). Only the release's own command and library write and answer.
 * Usage, from the project's folder:
 *
 *     npx rolldown test/releases/make-book-sets.ts --platform=node --file=build/make-book-sets.mjs
 *     node build/make-book-sets.mjs
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import type { Books } from "../../src/books/index.ts";
import { freePorts } from "../support/ports.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { type BookSets, type Open, questionsOf, record } from "./book-sets.ts";
import { chart } from "./level-5-questions.ts";
import { lastRelease, releasedFolder, releasedLevel, releasedLibrary } from "./modules.ts";

const questions = questionsOf[lastRelease];
const { openBooks, createClient } = releasedLibrary(lastRelease);
const main = join(releasedFolder(lastRelease), "scripts", "pacioli.mjs");
const target = resolve("test", "releases", lastRelease);
mkdirSync(target);
const cwd = mkdtempSync(join(tmpdir(), "pacioli-release-"));
const ports = await freePorts(3);
const at = `--addresses=${ports[0]}`;

function run(...args: string[]): void {
  execFileSync(process.execPath, [main, ...args], { cwd });
}

function format(files: readonly string[]): void {
  for (const [replica, file] of files.entries()) {
    const role = [`--replica=${replica}`, `--replica-count=${files.length}`];
    run("format", "--cluster=0", ...role, "--development", file);
  }
}

interface Served {
  readonly open: Open;
  end(replica: number, signal: "SIGKILL" | "SIGTERM"): Promise<void>;
}

/** The replicas that still run at the end are killed. */
async function serve<T>(files: readonly string[], work: (served: Served) => Promise<T>) {
  const addresses = ports.slice(0, files.length);
  const servers = files.map((file) => {
    const args = [main, "start", "--development", `--addresses=${addresses}`, file];
    const server = spawn(process.execPath, args, { cwd, stdio: "inherit" });
    return { server, closed: once(server, "close") };
  });
  const end: Served["end"] = async (replica, signal) => {
    servers[replica]!.server.kill(signal);
    await servers[replica]!.closed;
  };
  const client = createClient({ cluster_id: 0n, replica_addresses: addresses });
  try {
    return await work({ open: (book) => openBooks(client, { book, by: "taxi" }), end });
  } finally {
    client.destroy();
    await Promise.all(files.map((_, replica) => end(replica, "SIGKILL")));
  }
}

/** Writes the files, and then asks copies of them. */
async function makeSet(files: readonly string[], write: (served: Served) => Promise<string>) {
  format(files);
  return askCopies(files, await serve(files, write));
}

function askCopies(files: readonly string[], moment: string) {
  for (const file of files) execFileSync("cp", [file, `${file}.copy`], { cwd });
  const copies = files.map((file) => `${file}.copy`);
  return serve(copies, ({ open }) => record(questions, open, moment));
}

/** A cut takes 2^17 rows, and its runs are complete before the next. Long, equal texts add rows that compress well. */
async function pushIntoRuns(filler: Books): Promise<void> {
  await filler.define(chart);
  const entry = { lines: [], memo: "m".repeat(4000), data: "d".repeat(16_000) };
  for (let round = 0; round < 180; round += 1)
    await Promise.all(Array.from({ length: 10 }, (_, n) => filler.post(`${round}-${n}`, entry)));
}

const exported = ["accounts", "transfers", "books"];

const killed = await makeSet(["killed.pacioli"], async ({ open }) => {
  const moment = await questions.fill(open);
  for (const what of exported) run("export", at, `--what=${what}`, `${what}.jsonl`);
  run("backup", at, "backup");
  await pushIntoRuns(await open("filler"));
  return moment;
});

const stopped = await makeSet(["stopped.pacioli"], async ({ open, end }) => {
  const moment = await questions.fill(open);
  await end(0, "SIGTERM");
  return moment;
});

const replicas = [0, 1, 2].map((replica) => `cluster-${replica}.pacioli`);
const cluster = await makeSet(replicas, async ({ open, end }) => {
  // A cluster raises its level only while all its members run.
  await untilLevel(ports, releasedLevel[lastRelease]);
  await end(2, "SIGKILL");
  const moment = await questions.fill(open);
  await end(0, "SIGKILL");
  await end(1, "SIGTERM");
  return moment;
});

format(["imported.pacioli"]);
await serve(["imported.pacioli"], async () =>
  run("import", at, "--books=books.jsonl", "accounts.jsonl", "transfers.jsonl"),
);
const imported = await askCopies(["imported.pacioli"], killed.moment);

writeFileSync(join(cwd, "mistake.jsonl"), `${JSON.stringify(questions.mistake)}\n`);
run("undo", "--from=backup", "--without=mistake.jsonl", "--accept=all", "undone.pacioli");
const undone = await askCopies(["undone.pacioli"], killed.moment);

const all: BookSets = {
  killed,
  stopped,
  cluster,
  imported: { figures: imported.figures, more: imported.more },
  byTools: { imported, undone },
};
writeFileSync(join(target, "books.json.gz"), gzipSync(JSON.stringify(all), { level: 9 }));
const files = ["killed", "stopped", "imported", "undone"].map((name) => `${name}.pacioli`);
files.push(...replicas, "backup", ...exported.map((what) => `${what}.jsonl`));
// Holes in place of zeros make the archive quick to unpack.
for (const file of files.filter((name) => name.endsWith(".pacioli")))
  execFileSync("fallocate", ["--dig-holes", file], { cwd });
const archive = join(target, "books.tar.xz");
execFileSync("tar", ["--sparse", "--owner=0", "--group=0", "-cJf", archive, ...files], { cwd });
rmSync(cwd, { recursive: true });
