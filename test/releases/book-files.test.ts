/**
 * The books that 29dae8f3 stored give the answers that they gave then, and new entries respect the old ones. Answers
 * may gain fields.
 */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { all, codeOf } from "../books/shop.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { expectLevel4Answers, recordedBooks } from "./answers.ts";
import { askFigures, line, writeMore } from "./book-questions.ts";
import { unpacked } from "./released.ts";

afterAll(cleanUp);

const released = recordedBooks("29dae8f3");
const folder = unpacked("29dae8f3/books.tar.xz");

function copyOfFile(): string {
  const path = join(temporaryFolder(), "0.pacioli");
  copyDataFile(join(folder, "killed.pacioli"), path);
  return path;
}

async function serve(path: string) {
  const server = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  onTestFinished(async () => {
    client.destroy();
    await server.stop();
  });
  return { port: server.port, open: (book: string) => openBooks(client, { book }) };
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
  await expectLevel4Answers((await serve(copyOfFile())).open);
});

nightlyTest("an embedded ledger gives the same answers from the file", async () => {
  const ledger = await openLedger(copyOfFile());
  onTestFinished(() => ledger.close());
  await expectLevel4Answers((book) => openBooks(ledger, { book }));
});

nightlyTest("the backup gives the same answers after a restore", async () => {
  const path = join(temporaryFolder(), "0.pacioli");
  const restored = pacioli(["restore", `--from=${join(folder, "backup")}`, "--replica=0", path]);
  expect(restored).toMatchObject({ status: 0 });
  await expectLevel4Answers((await serve(path)).open, false);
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

test("the open holds of the file are captured in parts after its raise", async () => {
  const books = await (await serve(copyOfFile())).open("main");
  // Only the first has a deadline.
  for (const [settles, wallet, seller] of [
    ["renew-3", "wallets:w3", "sellers:eu:s3"],
    ["hold-5", "wallets:w5", "sellers:日本:s0"],
  ] as const) {
    const lines = (sum: number) => [line(wallet, seller, `${sum}.00 USD`)];
    const part = (sum: number) =>
      books.post(`${settles}: ${sum}`, { settles, action: "capture-part", lines: lines(sum) });
    const before = await books.balance(wallet, "USD");
    expect(before.held).toBe("20.00 USD");
    for (const sum of [3, 2]) await part(sum);
    const { available } = before;
    expect(await books.balance(wallet, "USD")).toMatchObject({ held: "15.00 USD", available });
    expect(await all(books.entries({ state: "held" }))).toContainEqual(
      expect.objectContaining({ key: settles, remaining: lines(15) }),
    );
    expect(await codeOf(part(16))).toBe("exceeds_hold");

    const rest = await books.post(`${settles}: rest`, { settles, action: "capture" });
    expect(rest.lines).toEqual(lines(15));
    expect(await books.balance(wallet, "USD")).toMatchObject({
      held: "0.00 USD",
      posted: available,
    });
  }
});
