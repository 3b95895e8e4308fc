/** Books that open their file themselves: several share it, and they take the ledger's options and its backup. */
import {
  existsSync,
  linkSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, expect, test, vi } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { type Books, openBooks } from "../../src/books/index.ts";
import type { EngineEvents } from "../../src/embedded/engine.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { momentText } from "../../src/protocol/books/texts.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

/** The next engine to stop reports this as its failure. */
const engines = vi.hoisted(() => ({ failure: null as string | null, stopLatest: (): void => {} }));

vi.mock("../../src/embedded/file-engine.ts", async (importOriginal) => {
  const real = await importOriginal<typeof import("../../src/embedded/file-engine.ts")>();
  const openFileEngine: typeof real.openFileEngine = (path, directIo, options, events) => {
    const onStopped: EngineEvents["onStopped"] = (error) => {
      const { failure } = engines;
      engines.failure = null;
      events.onStopped(failure ?? error);
    };
    const engine = real.openFileEngine(path, directIo, options, { ...events, onStopped });
    engines.stopLatest = engine.stop;
    return engine;
  };
  return { openFileEngine };
});

afterAll(cleanUp);

const chart = {
  zone: "UTC",
  currencies: { CHF: 2 },
  accounts: { till: { type: "asset" }, dues: { type: "income" } },
} as const;
const newPath = (): string => join(temporaryFolder(), "club.pacioli");

async function pay(books: Books, key: string) {
  await books.define(chart);
  return books.post(key, { lines: [{ debit: "till", credit: "dues", amount: "30.00 CHF" }] });
}

const expectFree = async (path: string) => (await openLedger(path)).close();

test("books share a file by any of its names, even a new one, and the last one closes it", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "club.pacioli");
  const other = temporaryFolder();
  symlinkSync(folder, join(other, "folder"));
  const names = [
    path,
    relative(".", path),
    pathToFileURL(path),
    join(other, "folder/club.pacioli"),
  ];
  const all = await Promise.all(names.map((name, index) => openBooks(name, { book: `b${index}` })));
  symlinkSync(path, join(other, "soft"));
  linkSync(path, join(other, "hard"));
  for (const book of ["soft", "hard"]) all.push(await openBooks(join(other, book), { book }));
  rmSync(join(other, "hard"));
  const last = all.pop()!;
  for (const books of all) {
    expect((await pay(books, "dues")).replayed).toBe(false);
    await books.close();
    await books.close();
  }
  await pay(last, "dues");
  await expect(openLedger(path)).rejects.toThrow("in use by this process");
  await last.close();
  await expectFree(path);
});

test("a book opens while the last one is closing, at whatever step", async () => {
  const path = newPath();
  let books = await openBooks(path);
  await pay(books, "dues");
  for (const waits of [false, true]) {
    const closed = books.close();
    if (waits) await new Promise(setImmediate);
    books = await openBooks(path);
    await closed;
    expect((await pay(books, "dues")).replayed).toBe(true);
  }
  await books.close();
});

test("a path that leads to another file by now does not share the old one", async () => {
  const [folder, moved] = [join(temporaryFolder(), "now"), join(temporaryFolder(), "moved")];
  const path = join(folder, "club.pacioli");
  mkdirSync(folder);
  const old = await openBooks(path);
  await pay(old, "dues");
  renameSync(folder, moved);
  mkdirSync(folder);
  const books = await openBooks(path);
  expect(await books.chart()).toBeUndefined();
  await books.close();
  await old.close();
});

test("a failed open fails all that wait for it, and leaves nothing behind", async () => {
  const path = newPath();
  writeFileSync(path, "no ledger");
  const both = await Promise.allSettled([openBooks(path), openBooks(path, { book: "youth" })]);
  expect(both.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  rmSync(path);
  await (await openBooks(path)).close();
});

test("a failure reaches every open book, and the file can be opened again", async () => {
  const path = newPath();
  const told: string[] = [];
  const open = (book: string) =>
    openBooks(path, { book, onFailure: ({ message }) => told.push(`${book}: ${message}`) });
  const [main, youth, gone] = [await open("main"), await open("youth"), await open("gone")];
  await gone.close();
  engines.failure = "the disk is full";
  engines.stopLatest();
  await vi.waitUntil(() => told.length > 0, 60_000);
  expect(told).toEqual(["main: the disk is full", "youth: the disk is full"]);
  await expect(pay(main, "dues")).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });
  const again = await open("main");
  await Promise.all([main.close(), youth.close()]);
  await pay(again, "dues");
  await (await open("youth")).close();
  await again.close();
});

test("options of the ledger apply, and are refused where they cannot", async () => {
  const path = newPath();
  await expect(openBooks(path, { cacheGridBytes: -1 })).rejects.toThrow("cacheGridBytes must be");
  await expect(openBooks(path, { levelmax: 4 } as object)).rejects.toMatchObject({
    code: "malformed",
  });
  expect(existsSync(path)).toBe(false);
  const onRequest = vi.fn();
  const first = await openBooks(path, { cacheGridBytes: 2 ** 22 });
  await expect(openBooks(path, { cacheGridBytes: 2 ** 23 })).rejects.toThrow(
    "open with cacheGridBytes: 4194304, so this one cannot have cacheGridBytes: 8388608",
  );
  await expect(openBooks(path, { timeoutMs: 5000 })).rejects.toThrow("open without timeoutMs");
  const same = { cacheGridBytes: 2 ** 22, largeJournal: false, onRequest };
  await (await openBooks(path, same)).close();
  expect(onRequest).toHaveBeenCalled();
  await first.close();

  const ledger = await openLedger(path);
  await expect(openBooks(path)).rejects.toMatchObject({
    code: "ERR_FILE_LOCKED",
    message: expect.stringContaining("pass that ledger to openBooks"),
  });
  await expect(openBooks(ledger, { levelMax: 8 })).rejects.toThrow("levelMax is only for a path");
  await ledger.close();
});

test("each :memory: is a ledger of its own", async () => {
  const both = await Promise.all([openBooks(":memory:"), openBooks(":memory:")]);
  for (const books of both) expect((await pay(books, "dues")).replayed).toBe(false);
  await Promise.all(both.map((books) => books.close()));
});

test("a backup returns plain data, and close waits for it", async () => {
  const path = newPath();
  const folder = join(temporaryFolder(), "backup");
  const books = await openBooks(path);
  const { recorded } = await pay(books, "dues");
  await expect(books.backup(folder, { keep: "soon" })).rejects.toThrow("keep must be");
  const stop = new AbortController();
  const stopped = books.backup(folder, { signal: stop.signal });
  stop.abort();
  await expect(stopped).rejects.toMatchObject({ code: "ERR_ABORTED" });
  const [result] = await Promise.all([books.backup(folder, { keep: "30d" }), books.close()]);
  expect(JSON.parse(JSON.stringify(result))).toEqual(result);
  expect(result.timestamp >= recorded).toBe(true);
  expect(result.timestamp).toBe(momentText((await readCatalog(folder)).ranges.at(-1)!.last.time));
  await expect(books.backup(folder)).rejects.toMatchObject({ code: "ERR_CLIENT_CLOSED" });

  const ledger = await openLedger(path);
  const given = await openBooks(ledger);
  const later = await pay(given, "more");
  expect((await given.backup(pathToFileURL(folder))).timestamp >= later.recorded).toBe(true);
  await ledger.close();
});

test("a backup is refused in memory and over a client", async () => {
  const folder = join(temporaryFolder(), "backup");
  const ledger = await openLedger(":memory:");
  await expect((await openBooks(ledger)).backup(folder)).rejects.toThrow(
    "in memory cannot be backed up",
  );
  // A client's methods, with the ledger in place of a server.
  const { backup: _backup, close: _close, ...client } = ledger;
  await expect((await openBooks(client)).backup(folder)).rejects.toThrow("run 'pacioli backup");
  expect(existsSync(folder)).toBe(false);
  await ledger.close();
});
