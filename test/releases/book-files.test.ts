/**
 * The books that 29dae8f3 stored give the answers that they gave then, and new entries respect the old ones. Answers
 * may gain fields. Each release's library also works with the other's server.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  mainScript,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  askCursors,
  askFigures,
  askHistory,
  askSide,
  type ReleasedBooks,
  writeMore,
} from "./book-questions.ts";
import { type Library, releasedLibrary } from "./modules.ts";
import { releasedMain } from "./released.ts";

afterAll(cleanUp);

const release = "29dae8f3";
const source = join(projectRoot, "test", "releases", release);
const released: ReleasedBooks = JSON.parse(
  gunzipSync(readFileSync(join(source, "books.json.gz"))).toString(),
);
const folder = temporaryFolder();
execFileSync("tar", ["-xJf", join(source, "books.tar.xz")], { cwd: folder });

const today: Library = { openBooks, createClient };

function copyOfFile(): string {
  const path = join(temporaryFolder(), "0.pacioli");
  copyDataFile(join(folder, "killed.pacioli"), path);
  return path;
}

async function serve(path: string, library = today, main = mainScript) {
  const server = await ServerProcess.start(path, { main });
  const client = library.createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  onTestFinished(async () => {
    client.destroy();
    await server.stop();
  });
  const open = (book: string): Promise<Books> => library.openBooks(client, { book });
  return { port: server.port, client, open };
}

async function expectAnswers(open: (book: string) => Promise<Books>, sameHistory = true) {
  const [books, side] = [await open("main"), await open("side")];
  expect(await askFigures(books)).toMatchObject(released.figures);
  expect(await askHistory(books, released.saved)).toMatchObject(released.history);
  if (sameHistory) expect(await askCursors(books, released.saved)).toMatchObject(released.cursors);
  expect(await writeMore(books)).toMatchObject(released.more);
  // Only a pulse releases what the hold reserved.
  await until(
    async () => (await side.balance("capital", "USD")).held === "0.00 USD",
    () => "the last hold to expire",
  );
  expect(await askSide(side)).toMatchObject(released.side);
}

/** A start derives newer index entries from the rows again, so they could not show a change of keys. */
test("the file has index entries of books in sorted runs", () => {
  const { stdout } = pacioli(["inspect", "tables", "--json", join(folder, "killed.pacioli")]);
  const { indexes } = JSON.parse(stdout) as { indexes: { name: string; runs: number }[] };
  expect(indexes.filter(({ runs }) => runs > 0).map(({ name }) => name)).toEqual(
    expect.arrayContaining([
      "record keys",
      "records by term",
      "records by time",
      "postings of accounts",
      "book account keys",
    ]),
  );
});

test("a server gives the same answers from the file", async () => {
  await expectAnswers((await serve(copyOfFile())).open);
});

nightlyTest("an embedded ledger gives the same answers from the file", async () => {
  const ledger = await openLedger(copyOfFile());
  onTestFinished(() => ledger.close());
  await expectAnswers((book) => openBooks(ledger, { book }));
});

nightlyTest("the backup gives the same answers after a restore", async () => {
  const path = join(temporaryFolder(), "0.pacioli");
  const restored = pacioli(["restore", `--from=${join(folder, "backup")}`, "--replica=0", path]);
  expect(restored).toMatchObject({ status: 0 });
  await expectAnswers((await serve(path)).open, false);
});

nightlyTest("the export gives the same figures after an import", async () => {
  const { port, open } = await serve(freshDataFile());
  const file = (what: string): string => join(folder, `${what}.jsonl`);
  const files = [`--books=${file("books")}`, file("accounts"), file("transfers")];
  expect(pacioli(["import", `--addresses=${port}`, ...files])).toMatchObject({ status: 0 });
  const books = await open("main");
  expect(await askFigures(books)).toMatchObject(released.imported.figures);
  expect(await writeMore(books)).toMatchObject(released.imported.more);
});

test.each([
  ["the library of 29dae8f3 works with this server", () => [releasedLibrary(release), mainScript]],
  ["this library works with the server of 29dae8f3", () => [today, releasedMain(release)]],
] satisfies [string, () => [Library, string]][])("%s", async (_name, programs) => {
  const { client, open } = await serve(copyOfFile(), ...programs());
  await expectAnswers(open);

  const results = [
    ...(await client.createAccounts([makeAccount(1n), makeAccount(2n)])),
    ...(await client.createTransfers([makeTransfer(1n, 1n, 2n, 7n)])),
  ];
  expect(results.map(({ status }) => status)).toEqual([created, created, created]);
  expect(await client.lookupAccounts([2n])).toMatchObject([{ id: 2n, credits_posted: 7n }]);
});
