/** Resizes that change the cluster id, the journal or the sessions, on real files. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, rmSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test, vi } from "vitest";
import * as moving from "../../src/backup/move-checkpoint.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { TransferStatus } from "../reference/records.ts";
import { lastRelease, releasedData, releasedMain } from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  mainScript,
  pacioli,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

const newPath = () => join(temporaryFolder(), "file");
const resize = (from: string, ...args: string[]) =>
  pacioliHere(["resize", `--from=${from}`, ...args]);
const accountsOf = (ledger: Ledger) => ledger.queryAccounts({ limit: 1000 });

async function resized(from: string, ...args: string[]): Promise<string> {
  const path = newPath();
  const { status, stderr } = await resize(from, ...args, path);
  expect(status, stderr).toBe(0);
  expect(readdirSync(dirname(path))).toEqual(["file"]);
  return path;
}

async function withLedger<T>(path: string, use: (ledger: Ledger) => Promise<T>): Promise<T> {
  const ledger = await openLedger(path);
  return use(ledger).finally(() => ledger.close());
}

async function usedFile(): Promise<string> {
  const path = freshDataFile();
  await withLedger(path, (ledger) => ledger.createAccounts([makeAccount(1n), makeAccount(2n)]));
  return path;
}

test("it says what is unfit for production, and refuses separate runs", async () => {
  const path = freshDataFile();
  const remedies = async (...args: string[]) =>
    (await resize(path, "--dry-run", ...args, newPath())).stdout.match(/(?<=^unfit.*)--[a-z-]+/gm);
  expect(await remedies("--replica-count=1")).toEqual(["--journal", "--cluster", "--clients-max"]);
  expect(await remedies("--journal=large", "--clients-max=8")).toEqual(["--cluster"]);
  const single = await resize(path, "--cluster=7", "--replica-count=3", "--replica=1", newPath());
  expect(single).toMatchObject({ status: 1, stderr: expect.stringContaining("in one run") });
});

test("only a new id brings the warning that AMQP would start again", async () => {
  const path = freshDataFile();
  const said = async (option: string) =>
    (await resize(path, "--dry-run", option, newPath())).stdout;
  expect(await said("--cluster=7")).toContain("--timestamp-last");
  expect(await said("--cluster=0")).not.toContain("--timestamp-last");
});

test("a feed resumes, the old backup refuses the new ledger, and both backups restore", async () => {
  const [path, before, after] = [await usedFile(), newPath(), newPath()];
  const { events } = await withLedger(path, async (ledger) => {
    await ledger.backup(before);
    return ledger.readEvents();
  });
  const accounts = await withLedger(await resized(path, "--clients-max=3"), async (ledger) => {
    await ledger.createAccounts([makeAccount(3n)]);
    const error = await ledger.readEvents({ after: events[0]!.cursor }).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: "ERR_HISTORY_CHANGED" });
    const rest = await ledger.readEvents({ after: error.resume });
    expect(rest.events).toMatchObject([{ id: events[1]!.id }, { data: { id: 3n } }]);
    await expect(ledger.backup(before)).rejects.toThrow("folder");
    await ledger.backup(after);
    return accountsOf(ledger);
  });
  const restored = async (backup: string) =>
    withLedger(await resized(backup, `--cluster=${2n ** 128n - 1n}`, "--accept-loss"), accountsOf);
  expect(await restored(before)).toEqual(accounts.slice(0, 2));
  expect(await restored(after)).toEqual(accounts);
});

test("a block that goes bad on its way gets no new checksum, and the old file still serves", async () => {
  const [path, next] = [await usedFile(), newPath()];
  const { moveCheckpoint } = moving;
  const spy = vi.spyOn(moving, "moveCheckpoint").mockImplementation((options) => {
    const { source, from, state } = options;
    writeSync(source.file, "bad", from.blockAt(state.paged[0]!.refs.address(0)) + 4200);
    return moveCheckpoint(options);
  });
  const result = await resize(path, "--cluster=7", next);
  spy.mockRestore();
  expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining("is damaged") });
  expect(readdirSync(dirname(next))).toEqual([]);
  expect(await withLedger(path, accountsOf)).toHaveLength(2);
});

nightlyTest("a run that is killed at any step leaves the old file or the new ones", async () => {
  const [path, folder] = [await usedFile(), temporaryFolder()];
  const files = [join(folder, "0"), join(folder, "1")];
  const preload = fileURLToPath(new URL("dies-at-step.cjs", import.meta.url));
  const args = ["resize", `--from=${path}`, "--replica-count=2", "--cluster=7", ...files];
  const outcomes = new Set<string>();
  for (let step = 0; ; step += 1) {
    const env = { ...process.env, DIE_AT: `${step}` };
    const { signal, stderr } = spawnSync(process.execPath, ["-r", preload, mainScript, ...args], {
      env,
    });
    expect(signal, `${stderr}`).toBe("SIGKILL");
    const named = files.filter((file) => existsSync(file));
    const old = await withLedger(path, async () => "serves").catch(() => "retired");
    outcomes.add(`${old}, ${named.length} new`);
    if (named.length === files.length) break;
    for (const file of named) rmSync(file);
    await pacioliHere(["retire", "--undo", path]);
    expect(await withLedger(path, accountsOf)).toHaveLength(2);
  }
  expect([...outcomes]).toEqual([
    "serves, 0 new",
    "retired, 0 new",
    "retired, 1 new",
    "retired, 2 new",
  ]);
  // Only the last run's second name for its last file is left over.
  expect(readdirSync(folder).filter((name) => name.endsWith(".draft"))).toHaveLength(1);
  expect(await withLedger(await resized(files[1]!, "--replica-count=1"), accountsOf)).toHaveLength(
    2,
  );
});

nightlyTest(
  "a file of the first level keeps its transfers, and the last release reads the result",
  async () => {
    const oldFile = () => releasedData("c05a9a5", "embedded").files[0]!;
    const transfersOf = (ledger: Ledger) => ledger.queryTransfers({ limit: 8000 });
    const path = await resized(oldFile(), "--cluster=7", "--clients-max=300");
    const checked = pacioli(["inspect", "integrity", path], undefined, releasedMain(lastRelease));
    expect(checked).toMatchObject({ status: 0 });
    expect(await withLedger(path, transfersOf)).toEqual(await withLedger(oldFile(), transfersOf));
  },
);

nightlyTest(
  "every id is found after changes of journal and id in the middle of merges",
  async () => {
    let path = await usedFile();
    // Scattered, so that only the filters tell which run has an id.
    const idOf = (number: number) =>
      BigInt.asUintN(64, BigInt(number + 1) * 0x9e37_79b9_7f4a_7c15n);
    const batchOf = (batch: number, length: number) =>
      Array.from({ length }, (_, at) => makeTransfer(idOf(8000 * batch + at), 1n, 2n, 1n));
    const spy = vi.spyOn(moving, "moveCheckpoint");
    let batches = 0;
    const growTo = (end: number) =>
      withLedger(path, async (ledger) => {
        const retries = Array.from({ length: batches }, (_, batch) => batchOf(batch, 30)).flat();
        const statuses = (await ledger.createTransfers(retries)).map(({ status }) => status);
        expect(statuses).toEqual(retries.map(() => TransferStatus.exists));
        for (; batches < end; batches += 1) await ledger.createTransfers(batchOf(batches, 8000));
      });
    await growTo(105);
    path = await resized(path, "--cluster=7", "--journal=large");
    await growTo(235);
    path = await resized(path, "--cluster=8", "--journal=small");
    await growTo(260);
    await growTo(260);
    const merges = spy.mock.calls.map(([{ state }]) =>
      state.indexes.indexes.some((index) => index.merges.length > 0),
    );
    spy.mockRestore();
    expect(merges).toEqual([true, true]);
    expect(await pacioliHere(["inspect", "integrity", path])).toMatchObject({ status: 0 });
  },
);
