import { afterAll, expect, onTestFinished, test } from "vitest";
import { channelOf } from "../../src/books/book.ts";
import { momentOf } from "../../src/books/calendar.ts";
import { openBooks } from "../../src/books/index.ts";
import { listBooks } from "../../src/books/reads/list-books.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { type AnyExport, exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { closeAll, newPath } from "../export/ledgers.ts";
import { lastRelease, releasedLibrary, releasedModule } from "../releases/modules.ts";
import { undo } from "../restore/undo-entries.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { times } from "./items.ts";
import { line } from "./shop.ts";

afterAll(closeAll);
afterAll(cleanUp);

const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { "*": { type: "asset" } },
} as const;
const lines = [line("wallets:0", "bank", 1)];
/** Of the greatest length. */
const nameOf = (number: number): string => `${number}-`.padEnd(64, "x");

async function bookOf(ledger: Ledger, number: number, open = openBooks) {
  const books = await open(ledger, { book: nameOf(number) });
  await books.define(chart);
  return books;
}

let requests = 0;

async function open(path: string): Promise<Ledger> {
  const onRequest = (): void => {
    requests += 1;
  };
  const ledger = await openLedger(path, { onRequest });
  onTestFinished(() => ledger.close());
  return ledger;
}

/** The last release writes the file. */
async function openAtLevel6(path: string): Promise<Ledger> {
  const released = releasedModule<{ openLedger: typeof openLedger }>(
    lastRelease,
    "embedded/index.js",
  );
  const ledger = await released.openLedger(path, { levelMax: 6 });
  onTestFinished(() => ledger.close());
  return ledger;
}

async function withCost<T>(work: () => Promise<T>): Promise<[T, number]> {
  requests = 0;
  return [await work(), requests];
}

async function saved(ledger: Ledger, what: AnyExport["what"], range: Partial<AnyExport> = {}) {
  const path = newPath("jsonl");
  return { path, ...(await exportAny(ledger, { what, format: "jsonl", path, ...range })) };
}

async function filesOf(ledger: Ledger) {
  const [accounts, transfers, books] = await Promise.all(
    (["accounts", "transfers", "books"] as const).map(
      async (what) => (await saved(ledger, what)).path,
    ),
  );
  return checkFiles({ accounts: accounts!, transfers: transfers!, books: books!, edited: false });
}

nightlyTest("a file of level 6 with 1,000 books has room for another after its raise", async () => {
  const path = newPath("pacioli");
  const old = await openAtLevel6(path);
  const library = releasedLibrary(lastRelease);
  const all = await Promise.all(times(1000, (number) => bookOf(old, number, library.openBooks)));
  // A start reads 256 books at a time, and their chains have different lengths.
  const changed = [3, 255, 256, 999];
  for (const [at, number] of changed.entries()) {
    await all[number]!.post("first", { lines });
    await all[number]!.update("wallets", { frozenBelow: true });
    for (let step = 1; step <= at + 1; step += 1) {
      await all[number]!.define({ revision: step });
      await all[number]!.lock({ through: `2020-01-0${step}` });
    }
  }
  await old.close();

  const ledger = await open(path);
  for (const [at, number] of changed.entries()) {
    const books = await openBooks(ledger, { book: nameOf(number) });
    expect(await books.chart()).toMatchObject({
      revision: at + 1,
      lockedThrough: `2020-01-0${at + 1}`,
    });
    await expect(books.post("next", { lines })).rejects.toMatchObject({ code: "account_frozen" });
    await books.lock({ through: "2020-02-01" });
  }
  const { recorded } = await (await bookOf(ledger, 1000)).post("first", { lines });
  expect((await listBooks(senderOf(ledger)!)).names).toEqual(times(1001, nameOf));
  const since = momentOf("recorded", recorded);
  const [{ rows }, cost] = await withCost(() => saved(ledger, "books", { since }));
  expect(rows).toBe(1);
  expect(cost).toBeLessThan(10 * 1001);
  await ledger.close();

  const server = await ServerProcess.start(path);
  const usage = async () => {
    const { stdout } = await pacioliHere(["status", `--addresses=${server.port}`, "--json"]);
    return JSON.parse(stdout).replicas[0].books;
  };
  // Only the new book stores that it inherits limits.
  const notesBytes = changed.length * '"zone":[1],'.length + '"zone":[0,{"inherit":[]}],'.length;
  const chartsBytes = 1001 * JSON.stringify(chart).length + notesBytes;
  await expect
    .poll(usage, { timeout: 60_000 })
    .toEqual({ count: 1001, max: 10_000, chartsBytes, chartsBytesMax: 2 ** 26 });
  await server.stop();
});

test("an export from a moment on has exactly the later records, however many", async () => {
  const ledger = await open(":memory:");
  const books = await bookOf(ledger, 0);
  const entries = await Promise.all(times(300, (key) => books.post(`${key}`, { lines })));
  for (const rows of [1, 2, 255, 256, 257, 300]) {
    const since = momentOf("recorded", entries.at(-rows)!.recorded);
    expect(await saved(ledger, "books", { since })).toMatchObject({ rows });
  }
});

test("totals go on beyond 65,536 groups, for earlier moments and after a start", async () => {
  const path = newPath("pacioli");
  let ledger = await openAtLevel6(path);
  let library = releasedLibrary(lastRelease).openBooks;
  /** An account with a name of one part is a group. */
  const addGroups = async (number: number, thousands: number): Promise<void> => {
    const books = await bookOf(ledger, number, library);
    for (let key = 0; key < thousands; key += 1)
      await books.post(`${key}`, {
        lines: times(500, (at) => line(`d${key}-${at}`, `c${key}-${at}`, 1)),
      });
  };
  /** More postings than lie between two rollups. */
  const fund = async (number: number, key: string): Promise<string> => {
    const books = await bookOf(ledger, number, library);
    const linesOf = (part: number) => times(700, (at) => line(`wallets:${part}-${at}`, "bank", 1));
    const posts = times(6, (part) => books.post(`${key}-${part}`, { lines: linesOf(part) }));
    return (await Promise.all(posts)).at(-1)!.recorded;
  };
  const total = async (number: number, knownAt?: string) => {
    const books = await bookOf(ledger, number);
    const { count } = await channelOf(books).read({
      kind: ItemKind.listTotals,
      text: "wallets",
      tags: ["sums:1"],
      limit: 2,
      knownAt: knownAt === undefined ? 0n : momentOf("knownAt", knownAt),
    });
    const { posted } = await books.balance("wallets", "USD", { knownAt });
    return [posted, count === 1 ? "summed" : "scanned"];
  };
  const early = await fund(0, "early");
  for (const number of [1, 2, 3, 4, 5]) await addGroups(number, 13);
  await fund(6, "no group left");
  await ledger.close();
  [ledger, library] = [await open(path), openBooks];
  // Book 0 then gets group 65,536, which a directory of four levels would take for its group 0.
  const groups = 64_536 + 2;
  const fillers = times((2 ** 16 - groups) / 2, (at) => line(`d${at}`, `c${at}`, 1));
  await (await bookOf(ledger, 7)).post("fillers", { lines: fillers });
  const first = await bookOf(ledger, 0);
  await first.define({ accounts: { "wallets:a": { type: "asset" } } });
  await first.post("new groups", { lines: [line("wallets:a", "bank", 1)] });
  const middle = await fund(8, "middle");
  await fund(8, "late");
  await fund(0, "late");
  for (const _ of ["running", "started again"]) {
    await expect.poll(() => total(0), { timeout: 60_000 }).toEqual(["8401.00 USD", "summed"]);
    expect(await total(0, early)).toEqual(["4200.00 USD", "summed"]);
    expect(await total(8)).toEqual(["8400.00 USD", "summed"]);
    expect(await total(8, middle)).toEqual(["4200.00 USD", "summed"]);
    expect(await total(6)).toEqual(["4200.00 USD", "scanned"]);
    await ledger.close();
    ledger = await open(path);
  }
  await ledger.close();
  expect(await pacioliHere(["inspect", "integrity", path])).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("65,539 groups compared"),
  });
});

nightlyTest(
  "a ledger of 10,000 books is listed, fed, copied and undone, and serves the library of the last release",
  async () => {
    const path = newPath("pacioli");
    const ledger = await open(path);
    const names = times(10_000, nameOf);
    for (const number of names.keys())
      await (await bookOf(ledger, number)).post("first", { lines });
    await expect(bookOf(ledger, 10_000)).rejects.toMatchObject({ code: "too_many_books" });
    const last = await bookOf(ledger, 9999);
    // The kernel hashes this key with the book's number, and its twin looks it up.
    await last.post("wrong", { lines });
    expect(await last.entry("wrong")).toMatchObject({ state: "posted" });
    expect((await listBooks(senderOf(ledger)!)).names).toEqual(names);

    const fed = new Set<string>();
    for (
      let page = await ledger.readEvents({});
      page.events.length > 0;
      page = await ledger.readEvents({ after: page.cursor })
    )
      for (const event of page.events) if (event.type === "record") fed.add(event.book);
    expect([...fed]).toEqual(names);

    const postedIn = async (other: Ledger) =>
      (await (await bookOf(other, 9999)).balance("wallets", "USD")).posted;
    const copy = await open(":memory:");
    await importLedger(copy, await filesOf(ledger));
    expect(await postedIn(copy)).toBe("2.00 USD");
    expect(await postedIn((await undo(ledger, "key\nwrong\n")).ledger)).toBe("1.00 USD");
    await ledger.close();

    const { port } = await ServerProcess.start(path);
    const library = releasedLibrary(lastRelease);
    const client = library.createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    const old = await library.openBooks(client, { book: names.at(-1)! });
    await old.post("old", { lines });
    expect((await old.balance("wallets", "USD")).posted).toBe("3.00 USD");
  },
);
