/** An embedded ledger neither accepts writes that a reboot erases, nor keeps damage to its file to itself. */
import { closeSync, openSync, readdirSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { memoryFileSystem } from "../../src/native/system/page-cache.ts";
import { superblockCopySpacing } from "../../src/wal/data-file.ts";
import { chart } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test("an embedded ledger reports a damaged copy of its superblock", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  await (await openLedger(path)).close();
  const fd = openSync(path, "r+");
  writeSync(fd, "damage", superblockCopySpacing + 100);
  closeSync(fd);
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  await (await openLedger(path)).close();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("superblock"), "PacioliWarning");
});

describe.runIf(memoryFileSystem("/dev/shm") !== null)("On tmpfs", () => {
  const refusal = /is stored in memory \(tmpfs\).*move it to a disk.*TMPDIR/;

  test("a file takes writes only in the temporary folder, and can be read anywhere", async () => {
    const [folder, json] = [temporaryFolder("/dev/shm"), join(temporaryFolder(), "chart.json")];
    const path = join(folder, "books.pacioli");
    writeFileSync(json, JSON.stringify(chart));
    const define = () => pacioliHere(["books", "define", json, `--file=${path}`]);
    const refused = { status: 1, stderr: expect.stringMatching(refusal) };
    vi.stubEnv("TMPDIR", temporaryFolder("/dev/shm"));
    await expect(openLedger(path)).rejects.toThrow(refusal);
    expect(await define()).toMatchObject(refused);
    expect(readdirSync(folder)).toEqual([]);

    vi.stubEnv("TMPDIR", folder);
    expect(await define()).toMatchObject({ status: 0 });
    await (await openBooks(path)).close();

    vi.stubEnv("TMPDIR", folder.slice(0, -1));
    await expect(openBooks(path)).rejects.toThrow(refusal);
    expect(await pacioliHere(["books", "chart", `--file=${path}`])).toMatchObject({ status: 0 });
  });
});
