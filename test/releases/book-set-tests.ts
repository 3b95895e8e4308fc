/**
 * The books that a release stored give the answers that they gave then, and new entries respect the old ones.
 * Answers may gain fields. Each release's library also works with the other's server.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { freePorts } from "../support/processes/cluster.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { levelsInFile, untilLevel } from "../support/processes/levels.ts";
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
import { type BookSets, type Open, questionsOf, type Recorded, record } from "./book-sets.ts";
import { type Library, releasedLevel, releasedLibrary } from "./modules.ts";
import { releasedMain } from "./released.ts";

const today: Library = { openBooks, createClient };

export function connect(ports: readonly number[], library = today): Open {
  const client = library.createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  onTestFinished(() => client.destroy());
  return (book) => library.openBooks(client, { book });
}

/** @returns The server's port. */
async function serve(path: string, main = mainScript, args: string[] = []): Promise<number> {
  const server = await ServerProcess.start(path, { main, args });
  onTestFinished(async () => void (await server.stop()));
  return server.port;
}

/**
 * @param variantTest - Declares the tests that read the same data in another way.
 * @returns The unpacked files and their answers, for the tests of one level.
 */
export function testBookSets(release: keyof typeof questionsOf, variantTest: typeof nightlyTest) {
  afterAll(cleanUp);

  const questions = questionsOf[release];
  const level = releasedLevel[release];
  const source = join(projectRoot, "test", "releases", release);
  const released: BookSets = JSON.parse(
    gunzipSync(readFileSync(join(source, "books.json.gz"))).toString(),
  );
  const folder = temporaryFolder();
  execFileSync("tar", ["-xJf", join(source, "books.tar.xz")], { cwd: folder });

  function copyOf(name: string): string {
    const path = join(temporaryFolder(), "0.pacioli");
    copyDataFile(join(folder, `${name}.pacioli`), path);
    return path;
  }

  async function expectAnswers(open: Open, recorded: Recorded): Promise<void> {
    expect(await record(questions, open, recorded.moment)).toMatchObject(recorded);
  }

  /** A start derives newer index entries from the rows again, so they could not show a change of keys. */
  test(`the killed server's file is at level ${level}, and has index entries in sorted runs`, async () => {
    const path = join(folder, "killed.pacioli");
    expect(await levelsInFile(path)).toMatchObject({ checkpointLevel: level });
    const { stdout } = pacioli(["inspect", "tables", "--json", path]);
    const { indexes } = JSON.parse(stdout) as { indexes: { name: string; runs: number }[] };
    expect(indexes.filter(({ runs }) => runs > 0).map(({ name }) => name)).toEqual(
      expect.arrayContaining(["record keys", "postings of accounts", "book account keys"]),
    );
  });

  variantTest("the ids, keys and balances of that file pass the integrity check", () =>
    assertIntact([join(folder, "killed.pacioli")]),
  );

  test("a server gives the same answers: killed", async () => {
    await expectAnswers(connect([await serve(copyOf("killed"))]), released.killed);
  });

  variantTest("a server gives the same answers: stopped", async () => {
    await expectAnswers(connect([await serve(copyOf("stopped"))]), released.stopped);
  });

  nightlyTest.each(Object.entries(released.byTools ?? {}))(
    "a tool's file gives the same answers: %s",
    async (name, recorded) => {
      await expectAnswers(connect([await serve(copyOf(name))]), recorded);
    },
  );

  variantTest("an embedded ledger gives the same answers from the file", async () => {
    const ledger = await openLedger(copyOf("killed"));
    onTestFinished(() => ledger.close());
    await expectAnswers((book) => openBooks(ledger, { book }), released.killed);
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
    await expectAnswers(connect(ports), released.cluster);
  });

  test("the backup gives the same answers after a restore", async () => {
    const path = join(temporaryFolder(), "0.pacioli");
    const restored = pacioli(["restore", `--from=${join(folder, "backup")}`, "--replica=0", path]);
    expect(restored).toMatchObject({ status: 0 });
    await expectAnswers(connect([await serve(path)]), released.killed);
  });

  nightlyTest("the export gives the same figures after an import", async () => {
    const port = await serve(freshDataFile());
    const file = (what: string): string => join(folder, `${what}.jsonl`);
    const files = [`--books=${file("books")}`, file("accounts"), file("transfers")];
    expect(pacioli(["import", `--addresses=${port}`, ...files])).toMatchObject({ status: 0 });
    const open = connect([port]);
    expect(await questions.askFigures(open)).toMatchObject(released.imported.figures);
    expect(await questions.writeMore(open)).toMatchObject(released.imported.more);
  });

  test(`the library of ${release} works with this server, after a raise`, async () => {
    const port = await serve(copyOf("stopped"), mainScript, [`--level-max=${levelLatest.number}`]);
    await untilLevel([port], levelLatest.number);
    await expectAnswers(connect([port], releasedLibrary(release)), released.stopped);
  });

  variantTest(`this library works with the server of ${release}`, async () => {
    const port = await serve(copyOf("stopped"), releasedMain(release));
    await expectAnswers(connect([port]), released.stopped);
  });

  return { folder, released, copyOf, expectAnswers };
}
