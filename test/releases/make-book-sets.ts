/**
 * Makes the data sets of the last release (book-sets.ts). Only the release's own command and library write and answer.
 * Usage, from the project's folder:
 *
 *     npx rolldown test/releases/make-book-sets.ts --platform=node --file=build/make-book-sets.mjs
 *     node build/make-book-sets.mjs
 */
import { ok, rejects } from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import type { Books, ChartPart } from "../../src/books/index.ts";
import { freePorts } from "../support/ports.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { type BookSets, type DefineHalfway, type Open, questionsOf, record } from "./book-sets.ts";
import { historyNameAt } from "./history-name.ts";
import { chart } from "./level-5-questions.ts";
import {
  lastRelease,
  releasedFolder,
  releasedLevel,
  releasedLibrary,
  releasedModule,
} from "./modules.ts";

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
  readonly defineHalfway: DefineHalfway;
  /** Without a signal, it waits until the replica stops by itself. */
  end(replica: number, signal?: "SIGKILL" | "SIGTERM"): Promise<void>;
  /** Copies a replica's file as a snapshot of its machine would. */
  snapshot(replica: number, name: string): void;
}

/** The library has no call that stops amid a count, so this uses the hook with which the command shows its progress. */
async function defineHalfway(client: object, book: string, part: ChartPart): Promise<void> {
  type Parts = typeof import("../../src/books/transport/channel.ts") &
    typeof import("../../src/books/charts/define.ts") &
    typeof import("../../src/client/raw-requests.ts");
  const module = (path: string): Parts => releasedModule(lastRelease, path);
  const sender = module("client/raw-requests.js").senderOf(client)!;
  const channel = new (module("books/channel.js").Channel)(sender, book, "taxi");
  const counted = (): never => {
    throw new Error("the program has died");
  };
  await rejects(module("books/writes/define.js").define(channel, part, {}, { counted }), /died/);
}

function copy(file: string, name: string): void {
  execFileSync("cp", [file, name], { cwd });
}

/** The replicas that still run at the end are killed. */
async function serve<T>(
  files: readonly string[],
  work: (served: Served) => Promise<T>,
  options: readonly string[] = [],
) {
  const addresses = ports.slice(0, files.length);
  const servers = files.map((file) => {
    const args = [main, "start", "--development", `--addresses=${addresses}`, ...options, file];
    const server = spawn(process.execPath, args, { cwd, stdio: "inherit" });
    return { server, closed: once(server, "close") };
  });
  const end: Served["end"] = async (replica, signal) => {
    if (signal !== undefined) servers[replica]!.server.kill(signal);
    await servers[replica]!.closed;
  };
  const snapshot: Served["snapshot"] = (replica, name) => {
    servers[replica]!.server.kill("SIGSTOP");
    copy(files[replica]!, name);
    servers[replica]!.server.kill("SIGCONT");
  };
  const client = createClient({ cluster_id: 0n, replica_addresses: addresses });
  try {
    return await work({
      open: (book) => openBooks(client, { book, by: "taxi" }),
      defineHalfway: (book, part) => defineHalfway(client, book, part),
      end,
      snapshot,
    });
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

const historyNames: Record<string, string> = {};

function askCopies(files: readonly string[], moment: string) {
  for (const file of files) copy(file, `${file}.copy`);
  const copies = files.map((file) => `${file}.copy`);
  return serve(copies, async ({ open }) => {
    const recorded = await record(questions, open, moment);
    const name = await historyNameAt(ports[0]!);
    ok(name !== undefined, "the release names its history");
    historyNames[files[0]!] = name;
    return recorded;
  });
}

/** A cut takes 2^17 rows, and its runs are complete before the next. Long, equal texts add rows that compress well. */
async function pushIntoRuns(filler: Books): Promise<void> {
  await filler.define(chart);
  const entry = { lines: [], memo: "m".repeat(4000), data: "d".repeat(16_000) };
  for (let round = 0; round < 180; round += 1)
    await Promise.all(Array.from({ length: 10 }, (_, n) => filler.post(`${round}-${n}`, entry)));
}

const exported = ["accounts", "transfers", "books"];

const killed = await makeSet(["killed.pacioli"], async ({ open, defineHalfway }) => {
  const moment = await questions.fill(open, defineHalfway);
  for (const what of exported) run("export", at, `--what=${what}`, `${what}.jsonl`);
  run("backup", at, "backup");
  await pushIntoRuns(await open("filler"));
  return moment;
});

const stopped = await makeSet(["stopped.pacioli"], async ({ open, defineHalfway, end }) => {
  const moment = await questions.fill(open, defineHalfway);
  await end(0, "SIGTERM");
  return moment;
});

const replicas = [0, 1, 2].map((replica) => `cluster-${replica}.pacioli`);
format(replicas);
// A cluster raises its level only while all its members run. The files count their starts from then on.
await serve(replicas, async ({ open }) => {
  await untilLevel(ports, releasedLevel[lastRelease]);
  await (await open("first")).define(chart);
});
const clusterMoment = await serve(replicas, async ({ open, defineHalfway, end, snapshot }) => {
  await (await open("second")).define(chart);
  await untilLevel(ports, releasedLevel[lastRelease]);
  snapshot(1, "snapshot.pacioli");
  await end(2, "SIGKILL");
  const moment = await questions.fill(open, defineHalfway);
  await end(0, "SIGKILL");
  await end(1, "SIGTERM");
  return moment;
});
const cluster = await askCopies(replicas, clusterMoment);

// The snapshot is from the last start of replica 1, so only its mark gives it away.
const withSnapshot = ["beside-0.pacioli", "refused.pacioli", "beside-2.pacioli"];
for (const [replica, name] of withSnapshot.entries())
  copy(replica === 1 ? "snapshot.pacioli" : replicas[replica]!, name);
await serve(withSnapshot, ({ end }) => end(1));

const restoredFiles = [0, 1, 2].map((replica) => `restored-${replica}.pacioli`);
run("restore", ...replicas.map((file) => `--from=${file}`), ...restoredFiles);
const restored = await askCopies(restoredFiles, clusterMoment);

format(["imported.pacioli"]);
await serve(["imported.pacioli"], async () =>
  run("import", at, "--books=books.jsonl", "accounts.jsonl", "transfers.jsonl"),
);
const imported = await askCopies(["imported.pacioli"], killed.moment);

// The mistake is further back than a journal reaches, so its undo needs a backup that has followed the whole log.
format(["mistaken.pacioli"]);
const undoneMoment = await serve(
  ["mistaken.pacioli"],
  async ({ open, defineHalfway }) => {
    await (await open("first")).define(chart);
    run("backup", at, "whole");
    const moment = await questions.fill(open, defineHalfway);
    run("backup", at, "whole");
    return moment;
  },
  ["--backup-spool=256MiB"],
);
writeFileSync(join(cwd, "mistake.jsonl"), `${JSON.stringify(questions.mistake)}\n`);
run("undo", "--from=whole", "--without=mistake.jsonl", "--accept=all", "undone.pacioli");
const undone = await askCopies(["undone.pacioli"], undoneMoment);

const all: BookSets = {
  killed,
  stopped,
  cluster,
  imported: { figures: imported.figures, more: imported.more },
  byTools: { imported, undone },
  restored,
  historyNames,
};
writeFileSync(join(target, "books.json.gz"), gzipSync(JSON.stringify(all), { level: 9 }));
const files = ["killed", "stopped", "imported", "undone", "snapshot", "refused"].map(
  (name) => `${name}.pacioli`,
);
files.push(...replicas, ...restoredFiles, "backup", ...exported.map((what) => `${what}.jsonl`));
// Holes in place of zeros make the archive quick to unpack.
for (const file of files.filter((name) => name.endsWith(".pacioli")))
  execFileSync("fallocate", ["--dig-holes", file], { cwd });
const archive = join(target, "books.tar.xz");
execFileSync("tar", ["--sparse", "--owner=0", "--group=0", "-cJf", archive, ...files], { cwd });
rmSync(cwd, { recursive: true });
