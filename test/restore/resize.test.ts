/** What a resize and a promotion refuse, what becomes of the old files, and the way back. */
import { spawnSync } from "node:child_process";
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { UserError } from "../../src/core/user-error.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { FileAtRest } from "../../src/server/at-rest/file-at-rest.ts";
import { rewriteInPlace } from "../../src/tools/restore/new-files.ts";
import * as resizing from "../../src/tools/restore/resize.ts";
import { superblockCopies, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { notesLayout } from "../../src/wal/file-notes.ts";
import { Refusal } from "../../src/wal/refusal.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { makeAccount } from "../reference/make.ts";
import { lastRelease, releasedData, releasedMain } from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { inspect, restore } from "./restoring.ts";

afterAll(cleanUp);

const newPath = () => join(temporaryFolder(), "file");
const refusal = (text: string) => ({ status: 1, stderr: expect.stringContaining(text) });
const success = { status: 0, stderr: "" };
const resize = (from: readonly string[], count: number, ...args: string[]) =>
  restore(from, count, [`--replica-count=${count}`, ...args]);

/** Adds an account, and returns how many there are. */
async function use(path: string, backup?: string): Promise<number> {
  const ledger = await openLedger(path);
  const count = (await ledger.queryAccounts({ limit: 99 })).length + 1;
  await ledger.createAccounts([makeAccount(BigInt(count))]);
  if (backup !== undefined) await ledger.backup(backup);
  await ledger.close();
  return count;
}

nightlyTest("a running ledger, a backup alone and an outdated copy prove nothing", async () => {
  const [path, copy, backup] = [freshDataFile(), newPath(), newPath()];
  await use(path);
  copyDataFile(path, copy);
  await use(path, backup);
  const running = await openLedger(path);
  expect(await resize([path], 3)).toMatchObject(refusal("process"));
  await running.close();
  expect(await resize([backup], 3)).toMatchObject(refusal("stop the ledger"));
  expect(await resize([backup, copy], 3)).toMatchObject(refusal("went on after the data files"));
  expect(await restore([backup], 3)).toMatchObject(refusal("give --replica-count"));
  const small = { stdout: expect.stringContaining("64 journal slots and 64 sessions") };
  expect(await resize([backup, path], 3, "--dry-run")).toMatchObject({ ...success, ...small });
  expect(await use(path)).toBe(3);

  const rescued = await resize([backup], 2, "--accept-loss");
  expect(rescued).toMatchObject({ status: 0, stderr: expect.stringContaining("may be missing") });
  expect(rescued).toMatchObject(small);
  expect(await use((await resize(rescued.files, 1)).files[0]!)).toBe(3);
});

nightlyTest("no release serves or restores the old file, until that is undone", async () => {
  const [path] = releasedData("c05a9a5", "embedded").files as [string];
  const main = releasedMain(lastRelease);
  const released = (...args: string[]) =>
    spawnSync(process.execPath, [main, ...args], { encoding: "utf8", timeout: 60_000 });
  const first = await resize([path], 2);
  expect(first).toMatchObject(success);
  await expect(openLedger(path)).rejects.toThrow("resized to a cluster of 2");
  expect(released("start", "--addresses=0", "--development", path)).toMatchObject(
    refusal("resized to a cluster of 2"),
  );
  expect(released("restore", `--from=${path}`, newPath())).toMatchObject(
    refusal("already resized"),
  );
  expect((await pacioliHere(["inspect", path])).stdout).toContain("retired");
  expect(await pacioliHere(["retire", path])).toMatchObject(success);
  for (const count of [2, 3])
    expect(await resize([path], count)).toMatchObject(refusal("already resized"));
  expect(await restore([path])).toMatchObject(refusal("already resized"));
  expect((await resize([path], 3, "--accept-loss", "--dry-run")).stderr).toContain(
    "another cluster",
  );

  expect(await pacioliHere(["retire", "--undo", path])).toMatchObject(success);
  expect(released("inspect", "integrity", path)).toMatchObject(success);
  const second = await resize([path], 2);
  expect((await inspect(second.files[0]!)).superblock.history).not.toBe(
    (await inspect(first.files[0]!)).superblock.history,
  );
});

test("separate runs make each file once, and agree on the history", async () => {
  const path = freshDataFile();
  expect(await pacioliHere(["retire", path])).toMatchObject(success);
  const one = (replica: number) =>
    restore([path], 1, ["--replica-count=2", `--replica=${replica}`]);
  const { history } = (await inspect((await one(0)).files[0]!)).superblock;
  expect(history).not.toBeNull();
  expect((await inspect((await one(1)).files[0]!)).superblock.history).toBe(history);
  expect(await one(0)).toMatchObject(refusal("already resized"));
});

test("no new file appears unless the old one is retired", async () => {
  const [path, folder] = [freshDataFile(), temporaryFolder()];
  vi.spyOn(resizing, "retireSource").mockRejectedValueOnce(new UserError("the disk failed."));
  expect(await restore([path], 2, ["--replica-count=2"], folder)).toMatchObject(
    refusal("the disk failed"),
  );
  expect(await use(path)).toBe(1);
});

test("a retirement that is cut off at any superblock copy can be undone", async () => {
  const path = freshDataFile();
  const before = Buffer.alloc(superblockCopies * superblockCopySpacing);
  const fd = openSync(path, "r+");
  for (let written = 1; written < superblockCopies; written += 1) {
    readSync(fd, before, 0, before.length, 0);
    await pacioliHere(["retire", path]);
    const at = written * superblockCopySpacing;
    writeSync(fd, before, at, before.length - at, at);
    if (written > 1) await expect(openLedger(path)).rejects.toThrow("retired");
    expect(await pacioliHere(["retire", "--undo", path])).toMatchObject(success);
    expect(await use(path)).toBe(written);
  }
  closeSync(fd);
});

test("a file that its peers know to be replaced does not count", async () => {
  const { files } = await resize([freshDataFile()], 3);
  const file = new FileAtRest(files[0]!);
  await rewriteInPlace(files[0]!, file, (words) =>
    words.set([7, 2 ** 32 - 1], superblockLayout.word.peerFileIds + 2),
  );
  file.close();
  expect(await resize(files.slice(0, 2), 1)).toMatchObject(
    refusal("replica 1 has had another file"),
  );
});

/** Records a refusal, as a replica does before it stops. */
async function refuse(path: string): Promise<void> {
  const file = new FileAtRest(path);
  await rewriteInPlace(path, file, (words) => {
    words[superblockLayout.word.notes + notesLayout.word.refusal] = Refusal.oldCopy;
  });
  file.close();
}

test("a refused file can be restored, but does not show that nothing is missing", async () => {
  const { files } = await resize([freshDataFile()], 3);
  const sources = files.slice(0, 2).map((file) => `--from=${file}`);
  const restored = () => pacioliHere(["restore", ...sources, newPath(), newPath(), newPath()]);
  expect((await restored()).stdout).toContain("every op that was acknowledged");
  await refuse(files[0]!);
  const { status, stdout } = await restored();
  expect(status).toBe(0);
  expect(stdout).toMatch(/it was refused.*acknowledged ops may be missing/s);
  expect(await resize(files.slice(0, 2), 1)).toMatchObject({ status: 1 });
});

test("a refused standby is not promoted", async () => {
  const path = newPath();
  const options = ["--cluster=7", "--development", "--replica-count=3", "--standby=3"];
  await pacioliHere(["format", ...options, path]);
  await refuse(path);
  expect(await pacioliHere(["recover", `--from=${path}`, "--replica=1", path])).toMatchObject(
    refusal("older copy"),
  );
});

test("only a standby of the right cluster is promoted, and it has no vote yet", async () => {
  const path = newPath();
  await pacioliHere([
    "format",
    "--cluster=7",
    "--development",
    "--replica-count=3",
    "--standby=3",
    path,
  ]);
  const promote = (...args: string[]) => pacioliHere(["recover", `--from=${path}`, ...args, path]);
  expect(await promote("--replica=3")).toMatchObject(refusal("outside a cluster of 3"));
  expect(await promote("--replica=1", "--cluster=8")).toMatchObject(refusal("with --cluster=7"));
  expect(await promote("--replica=1", "--cluster=7", "--development")).toMatchObject(success);
  expect((await inspect(path)).superblock).toMatchObject({
    recovering: true,
    format: { replica: 1 },
  });
  expect(await promote("--replica=2")).toMatchObject(refusal("not of a standby"));
  expect(await pacioliHere(["recover", "--replica=1", newPath()])).toMatchObject(
    refusal("needs --cluster"),
  );
});

test("the command resize grows a ledger and shrinks it again", async () => {
  const [path, last, pair] = [freshDataFile(), newPath(), [newPath(), newPath()]];
  await use(path);
  const grow = ["resize", `--from=${path}`, "--replica-count=2", ...pair];
  expect(await pacioliHere(grow)).toMatchObject(success);
  const shrink = ["resize", ...pair.map((file) => `--from=${file}`), "--replica-count=1", last];
  expect(await pacioliHere(shrink)).toMatchObject(success);
  expect(await use(last)).toBe(2);
});
