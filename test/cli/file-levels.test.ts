/** How far the commands raise a data file, and which levels they can hold it at. */
import { hash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { ada, chart, line } from "../books/shop.ts";
import { serveHttp } from "../gateway/command.ts";
import { releasedData } from "../releases/released.ts";
import { libraryAt, openAt } from "../restore/old-ledgers.ts";
import { inspect, restore } from "../restore/restoring.ts";
import { fresh } from "../restore/undo-entries.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";

afterAll(cleanUp);

const topUp = { lines: [line("bank", ada, 100)] };

async function fileAt(level: number): Promise<string> {
  const { ledger, books, path } = await openAt(level, { chart });
  await books.post("top-up", topUp);
  await ledger.close();
  return path;
}

async function expectLevel(path: string, level: number): Promise<void> {
  expect(await inspect(path)).toMatchObject({
    superblock: { fileVersion: level },
    levels: { level },
  });
}

/** Runs a command that must succeed without a word about levels. */
async function quietly(...args: string[]): Promise<void> {
  const warn = vi.spyOn(process, "emitWarning");
  onTestFinished(() => warn.mockRestore());
  const { status, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
  expect([stderr, ...warn.mock.calls].join()).not.toContain("level");
}

async function told(...args: string[]): Promise<string> {
  const { status, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
  return stderr;
}

/** Each returns what the command has said about the file. */
const visits: Record<string, (path: string) => Promise<string>> = {
  books: (path) => told("books", "update", ada, "--title=Ada", `--file=${path}`),
  export: (path) => told("export", `--file=${path}`, `${fresh()}.csv`),
  async gateway(path) {
    const { output, stop } = await serveHttp([
      "gateway",
      "--listen=0",
      "--development",
      `--file=${path}`,
    ]);
    expect(await stop()).toBe(0);
    return output.stderr;
  },
};

test.each(Object.keys(visits))("%s --file raises a file to 8, and says so", async (command) => {
  const path = await fileAt(7);
  for (const isBelow of [true, false]) {
    const said = await visits[command]!(path);
    expect(said.includes("from format level 7 to 8"), said).toBe(isBelow);
    const namesStep = /stays at format level 8, where freezes .*start --level-max=9/.test(said);
    expect(namesStep, said).toBe(command !== "export");
    await expectLevel(path, levelServed.number);
  }
  // This is the library of the last release.
  const books = await libraryAt(7).openBooks(path);
  onTestFinished(() => books.close());
  expect(await books.post("top-up", topUp)).toMatchObject({ replayed: true });
});

test("a dry run or a read of books leaves every byte of an older file, and no copy", async () => {
  const [path, json] = [await fileAt(7), fresh()];
  writeFileSync(json, JSON.stringify(chart));
  const state = () => [hash("sha1", readFileSync(path)), readdirSync(dirname(path))];
  const before = state();
  await quietly("books", "define", json, "--dry-run", `--file=${path}`);
  expect(await pacioliHere(["books", "balance", ada, `--file=${path}`])).toMatchObject({
    stdout: expect.stringContaining("100.00"),
    stderr: "",
  });
  const refused = await pacioliHere(["books", "reverse", "none", "--dry-run", `--file=${path}`]);
  expect(refused.status).toBe(1);
  expect(state()).toEqual(before);
});

test("a read of books refuses an older file that is in use", async () => {
  const { path } = await openAt(7, { chart });
  expect(await pacioliHere(["books", "balances", `--file=${path}`])).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/in use|is open/),
  });
});

test.each([8, 9])(
  "books update says whether a freeze covers its branch at level %i",
  async (level) => {
    const accounts = { "firms:*": { type: "asset" }, bank: { type: "asset" } } as const;
    const { ledger, path } = await openAt(level, { chart: { ...chart, accounts } });
    await ledger.close();
    const update = async (...args: string[]): Promise<string> =>
      (await pacioliHere(["books", "update", ...args, "--frozen=on", `--file=${path}`])).stdout;
    expect(await update("firms:a")).toMatch(
      level === 8
        ? /updated firms:a alone: at format level 8, frozen cannot cover .* --level-max=9/
        : /updated firms:a\n$/,
    );
    const { missBelow } = JSON.parse(await update("firms:b", "--json", "--dry-run"));
    expect(missBelow).toEqual(level === 8 ? ["frozen"] : undefined);
    expect(await update("firms:c", "--exact")).toMatch(/updated firms:c\n$/);
    expect(await update("bank")).toMatch(/updated bank\n$/);
  },
);

test("a restored file is held at level 8 only if that was asked for", async () => {
  const [asked, unasked] = [await fileAt(levelServed.number), fresh()];
  await (await libraryAt(7).openBooks(unasked, { chart })).close();
  const restoredLevel = async (path: string, library: ReturnType<typeof libraryAt>) => {
    const backup = fresh();
    const ledger = await library.openLedger(path, { levelMax: levelServed.number });
    await ledger.backup(backup).finally(ledger.close);
    const restored = (await restore([backup])).files[0]!;
    await (await libraryAt(levelLatest.number).openLedger(restored)).close();
    return (await inspect(restored)).superblock.fileVersion;
  };
  expect(await restoredLevel(asked, libraryAt(8))).toBe(levelServed.number);
  expect(await restoredLevel(unasked, libraryAt(8))).toBe(levelLatest.number);
  expect(await restoredLevel(unasked, libraryAt(7))).toBe(levelLatest.number);
});

test("a command creates a file at the latest level", async () => {
  const [path, json] = [fresh(), fresh()];
  writeFileSync(json, JSON.stringify(chart));
  await quietly("books", "define", json, `--file=${path}`);
  await expectLevel(path, levelLatest.number);
});

test.each(firstInCi(2, [5, 8, 4, 7, 9]))(
  "backup --file leaves a file at level %i, and continues the backup after its raise",
  async (level) => {
    const [path, backup] = [await fileAt(level), fresh()];
    const { opHead } = (await inspect(path)).journal;
    await quietly("backup", `--file=${path}`, backup);
    await expectLevel(path, level);
    expect((await inspect(path)).journal.opHead).toBe(opHead);
    await expectLevel((await restore([backup])).files[0]!, level);

    const books = await libraryAt(levelLatest.number).openBooks(path, {
      levelMax: levelLatest.number,
    });
    await books.post("later", topUp).finally(() => books.close());
    await quietly("backup", `--file=${path}`, backup);
    const [restored] = (await restore([backup])).files;
    const { stdout } = await pacioliHere(["books", "balance", ada, `--file=${restored}`]);
    expect(stdout).toContain("200.00");
  },
);

test("backup --file logs nothing, although a hold of the file is overdue", async () => {
  const path = await fileAt(levelLatest.number);
  const books = await libraryAt(levelLatest.number).openBooks(path);
  await books.post("brief", { ...topUp, hold: { seconds: 1 } }).finally(() => books.close());
  const { opHead } = (await inspect(path)).journal;
  await setTimeout(1100);
  await quietly("backup", `--file=${path}`, fresh());
  expect((await inspect(path)).journal.opHead).toBe(opHead);
});

test.each(firstInCi(1, ["killed", "single", "embedded"]))(
  "backup --file leaves a file of the first release at level 1: %s",
  async (name) => {
    const [path, backup] = [releasedData("feb387d", name).files[0]!, fresh()];
    const { opHead } = (await inspect(path)).journal;
    await quietly("backup", `--file=${path}`, backup);
    await expectLevel(path, 1);
    expect((await inspect(path)).journal.opHead).toBe(opHead);
    await quietly("backup", "verify", backup);
  },
);

test.each([
  ["start", "--addresses=0"],
  ["development", "--file"],
  ["format", "--cluster=0"],
  ["recover", "--cluster=0", "--replica=1", "--replica-count=3"],
])("%s refuses --level-max=7 with advice", async (...command) => {
  const path = fresh();
  expect(await pacioliHere([...command, path, "--level-max=7"])).toEqual({
    status: 1,
    stdout: "",
    stderr: expect.stringMatching(
      /^pacioli: --level-max=7 is below format level 8, [^\n]*; remove the option, or give 8 [^\n]*\.\n$/,
    ),
  });
  expect(existsSync(path)).toBe(false);
});
