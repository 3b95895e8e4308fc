/**
 * The books that a release stored give the answers that they gave then, and new entries respect the old ones.
 * Answers may gain fields. The last release's library also works with today's server, and the reverse.
 */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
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
import { nightlyTest } from "../support/sweeps.ts";
import { expectBookAnswers, forToday, recordedBooks } from "./answers.ts";
import { type Open, questionsOf, type Recorded, record } from "./book-sets.ts";
import { type Library, lastRelease, releasedLevel, releasedLibrary } from "./modules.ts";
import { releasedMain, unpacked } from "./released.ts";

const today: Library = { openBooks, createClient };

export function connect(ports: readonly number[], library = today): Open {
  const client = library.createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  onTestFinished(() => client.destroy());
  return (book) => library.openBooks(client, { book });
}

/** @returns The server's port. */
async function serve(path: string, main = mainScript): Promise<number> {
  const server = await ServerProcess.start(path, { main });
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
  const released = recordedBooks(release);
  const folder = unpacked(`${release}/books.tar.xz`);

  function copyOf(name: string): string {
    const path = join(temporaryFolder(), "0.pacioli");
    copyDataFile(join(folder, `${name}.pacioli`), path);
    return path;
  }

  const expectAnswers = (open: Open, recorded: Recorded) =>
    expectBookAnswers(release, open, recorded);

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
    expect(await questions.writeMore(open)).toMatchObject(forToday(released.imported.more));
  });

  if (release === lastRelease) {
    test(`the library of ${release} works with this server, after a raise`, async () => {
      const port = await serve(copyOf("stopped"));
      await untilLevel([port], levelLatest.number);
      const open = connect([port], releasedLibrary(release));
      const { stopped } = released;
      expect(await record(questions, open, stopped.moment)).toMatchObject(stopped);
    });

    variantTest(`this library works with the server of ${release}`, async () => {
      const port = await serve(copyOf("stopped"), releasedMain(release));
      await expectAnswers(connect([port]), released.stopped);
    });
  }

  return { folder, released, copyOf, expectAnswers };
}
