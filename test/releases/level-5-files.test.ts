/**
 * The books that 0514db22 (0.3.0) stored at level 5 give the answers that they gave then, and new entries respect the
 * old ones. Answers may gain fields. Each release's library also works with the other's server.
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
import { freePorts } from "../support/processes/cluster.ts";
import { levelsInFile } from "../support/processes/levels.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  mainScript,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import {
  askFigures,
  type Recorded,
  type ReleasedLevel5,
  record,
  writeMore,
} from "./level-5-questions.ts";
import { type Library, releasedLibrary } from "./modules.ts";
import { releasedMain } from "./released.ts";

afterAll(cleanUp);

const release = "0514db22";
const source = join(projectRoot, "test", "releases", release);
const released: ReleasedLevel5 = JSON.parse(
  gunzipSync(readFileSync(join(source, "books.json.gz"))).toString(),
);
const folder = temporaryFolder();
execFileSync("tar", ["-xJf", join(source, "books.tar.xz")], { cwd: folder });

const today: Library = { openBooks, createClient };

function copyOf(name: string): string {
  const path = join(temporaryFolder(), "0.pacioli");
  copyDataFile(join(folder, `${name}.pacioli`), path);
  return path;
}

function connect(ports: readonly number[], library = today): Promise<Books> {
  const client = library.createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  onTestFinished(() => client.destroy());
  return library.openBooks(client, { book: "main" });
}

/** @returns The server's port. */
async function serve(path: string, main = mainScript): Promise<number> {
  const server = await ServerProcess.start(path, { main });
  onTestFinished(async () => void (await server.stop()));
  return server.port;
}

async function expectAnswers(books: Books, recorded: Recorded): Promise<void> {
  expect(await record(books, recorded.moment)).toMatchObject(recorded);
}

/** A start derives newer index entries from the rows again, so they could not show a change of keys. */
test("the killed server's file is at level 5, and has index entries in sorted runs", async () => {
  const path = join(folder, "killed.pacioli");
  expect(await levelsInFile(path)).toMatchObject({ checkpointLevel: 5 });
  const { stdout } = pacioli(["inspect", "tables", "--json", path]);
  const { indexes } = JSON.parse(stdout) as { indexes: { name: string; runs: number }[] };
  expect(indexes.filter(({ runs }) => runs > 0).map(({ name }) => name)).toEqual(
    expect.arrayContaining(["record keys", "postings of accounts", "book account keys"]),
  );
});

test.each(["killed", "stopped"] as const)("a server gives the same answers: %s", async (name) => {
  await expectAnswers(await connect([await serve(copyOf(name))]), released[name]);
});

test("an embedded ledger gives the same answers from the file", async () => {
  const ledger = await openLedger(copyOf("killed"));
  onTestFinished(() => ledger.close());
  await expectAnswers(await openBooks(ledger, { book: "main" }), released.killed);
});

// Replica 2 has none of the entries, so each of these quorums depends on the journal of one file.
test.each(
  firstInCi(1, [
    ["killed", 0],
    ["stopped", 1],
  ]),
)("a %s replica and one that lags give the same answers", async (_how, replica) => {
  const ports = await freePorts(3);
  for (const member of [replica, 2]) {
    const server = ServerProcess.spawn(copyOf(`cluster-${member}`), { addresses: ports.join() });
    onTestFinished(async () => void (await server.stop()));
    await server.untilListening();
  }
  await expectAnswers(await connect(ports), released.cluster);
});

test("the backup gives the same answers after a restore", async () => {
  const path = join(temporaryFolder(), "0.pacioli");
  const restored = pacioli(["restore", `--from=${join(folder, "backup")}`, "--replica=0", path]);
  expect(restored).toMatchObject({ status: 0 });
  await expectAnswers(await connect([await serve(path)]), released.killed);
});

nightlyTest("the export gives the same figures after an import", async () => {
  const port = await serve(freshDataFile());
  const file = (what: string): string => join(folder, `${what}.jsonl`);
  const files = [`--books=${file("books")}`, file("accounts"), file("transfers")];
  expect(pacioli(["import", `--addresses=${port}`, ...files])).toMatchObject({ status: 0 });
  const books = await connect([port]);
  expect(await askFigures(books)).toMatchObject(released.imported.figures);
  expect(await writeMore(books)).toMatchObject(released.imported.more);
});

test("the library of 0514db22 works with this server", async () => {
  const port = await serve(copyOf("stopped"));
  await expectAnswers(await connect([port], releasedLibrary(release)), released.stopped);
});

test("this library works with the server of 0514db22", async () => {
  const port = await serve(copyOf("stopped"), releasedMain(release));
  await expectAnswers(await connect([port]), released.stopped);
});
