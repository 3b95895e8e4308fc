/** How a ledger is named, opened again, and left behind by a thread that ends. */
import { execFile } from "node:child_process";
import { existsSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { openLedger } from "../../src/embedded/ledger.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

test("a URL is a path, and what is neither is named", async () => {
  const path = join(temporaryFolder(), "the books.pacioli");
  await (await openLedger(pathToFileURL(path))).close();
  await (await openLedger(path)).close();
  for (const wrong of [undefined, null, 5, "", {}, ["books.pacioli"]]) {
    await expect(openLedger(wrong as string)).rejects.toMatchObject({
      code: "ERR_INVALID_ARG_TYPE",
      message: expect.stringContaining("must be a string or a URL"),
    });
  }
  await expect(openLedger(new URL("http://localhost/books"))).rejects.toThrow("file");
});

test("an option that makes no sense is refused, and leaves no file behind", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  await expect(openLedger(path, { timeoutMs: -1 })).rejects.toThrow(RangeError);
  for (const [name, wrong] of [
    ["cacheGridBytes", "16MB"],
    ["cacheGridBytes", 2 ** 39],
    ["cacheAccountsBytes", -1],
    ["cacheFiltersBytes", 2 ** 36 + 1],
    ["cacheAccountsBytes", Number.NaN],
    ["onRequest", 5],
    ["onFailure", "warn"],
  ]) {
    await expect(openLedger(path, { [name as string]: wrong })).rejects.toThrow(`${name} must be`);
  }
  await expect(openLedger(":memory:", { timeoutMs: Number.NaN })).rejects.toThrow(RangeError);
  expect(existsSync(path)).toBe(false);
});

test("opening what was just destroyed waits for its end, by whatever name", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "books.pacioli");
  const link = join(folder, "link.pacioli");
  let ledger = await openLedger(path);
  symlinkSync(path, link);
  for (const next of [path, link, pathToFileURL(path), path]) {
    ledger.destroy();
    ledger = await openLedger(next);
    expect(await ledger.lookupAccounts([1n])).toEqual([]);
  }
  // One that stays open is in use, and a second one may wait for the same end.
  await expect(openLedger(link)).rejects.toThrow("in use by this process itself");
  ledger.destroy();
  const both = await Promise.allSettled([openLedger(path), openLedger(link)]);
  expect(both.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  for (const result of both) if (result.status === "fulfilled") await result.value.close();
});

test.each([
  ["is terminated", "parentPort.postMessage(0)"],
  ["ends itself", "parentPort.postMessage(0); process.exit()"],
  ["fails", "parentPort.postMessage(0); setImmediate(() => { throw new Error('a mistake'); })"],
])(
  "a thread that %s with an open ledger leaves the program and the file usable",
  async (_, end) => {
    const folder = temporaryFolder();
    const file = JSON.stringify(join(folder, "books.pacioli"));
    const entry = JSON.stringify(resolve("dist/entry/embedded.cjs"));
    const worker = `const { parentPort } = require("node:worker_threads");
    const { openLedger } = require(${entry});
    openLedger(${file}).then((ledger) => {
      for (let call = 0; call < 50; call += 1) ledger.lookupAccounts([1n]).catch(() => {});
      ${end};
    });`;
    const program = `const { Worker } = require("node:worker_threads");
    const { openLedger } = require(${entry});
    (async () => {
      for (let round = 0; round < 3; round += 1) {
        const worker = new Worker(${JSON.stringify(worker)}, { eval: true });
        worker.on("error", () => {});
        const ended = new Promise((done) => worker.once("exit", done));
        await new Promise((done) => worker.once("message", done));
        ${end === "parentPort.postMessage(0)" ? "await worker.terminate();" : ""}
        await ended;
      }
      const ledger = await openLedger(${file});
      console.log("found", await ledger.lookupAccounts([1n]));
      await ledger.close();
    })();`;
    const path = join(folder, "program.cjs");
    writeFileSync(path, program);
    const { stdout } = await promisify(execFile)(process.execPath, [path]);
    expect(stdout).toBe("found []\n");
  },
);

test("under the permission model a ledger opens in memory, and a file is refused in one sentence", async () => {
  const flag = process.allowedNodeEnvironmentFlags.has("--permission")
    ? "--permission"
    : "--experimental-permission";
  const program = `
    const { openLedger } = require(${JSON.stringify(resolve("dist/entry/embedded.cjs"))});
    (async () => {
      const ledger = await openLedger(":memory:");
      console.log("found", await ledger.lookupAccounts([1n]));
      await ledger.close();
      await openLedger("books.pacioli").catch((error) => console.log(error.message));
    })();`;
  const path = join(temporaryFolder(), "program.cjs");
  writeFileSync(path, program);
  const args = [flag, "--allow-fs-read=*", "--allow-fs-write=*", path];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toMatch(/^found \[\]\na ledger in a file must sync it, .* never allows; .*\n$/);
});
