/** A folder holds one history of one ledger, whatever is pointed at it or copied over it. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { prune } from "../../src/backup/prune.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, copyDataFile, temporaryFolder } from "../support/processes/server.ts";
import { copyOfBackup, filesOf, statusOf } from "./backups.ts";

afterAll(cleanUp);

const fresh = () => join(temporaryFolder(), "new");
const pay = (ledger: Ledger, id: bigint, amount = 1n) =>
  ledger.createTransfers([makeTransfer(id, 1n, 2n, amount)]);
const refused = /does not continue the one in/;

async function opened(path: string) {
  const ledger = await openLedger(path);
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  return ledger;
}

/** More ops than the journal holds. */
async function outrun(ledger: Ledger) {
  for (let count = 0; count < 240; count += 1) await pay(ledger, 1000n + BigInt(count));
}

async function restoredBalance(folder: string) {
  const path = fresh();
  const { status, stderr } = await pacioliHere(["restore", `--from=${folder}`, path]);
  expect(status, stderr).toBe(0);
  const ledger = await openLedger(path);
  const [account] = await ledger.lookupAccounts([2n]);
  await ledger.close();
  return account!.credits_posted;
}

/** Backs up as into a folder that version 0.1.0 began, and leaves no notes. */
async function backUpWithoutId(ledger: Ledger) {
  const [model, folder] = [fresh(), temporaryFolder()];
  await ledger.backup(model);
  const {
    backupId: _,
    digest: __,
    firstFiles: ___,
    ...fields
  } = JSON.parse(readFileSync(join(model, "backup.json"), "utf8"));
  writeFileSync(join(folder, "backup.json"), JSON.stringify({ ...fields, pacioliBackup: 1 }));
  await ledger.backup(folder);
  rmSync(join(folder, "notes"), { recursive: true });
  return folder;
}

function overlay(first: string, second: string) {
  const copy = copyOfBackup(first);
  cpSync(second, copy, { recursive: true });
  return copy;
}

describe("a copy of the backups from before and after a restore", () => {
  const [before, after] = [fresh(), fresh()];
  const withoutIds: string[] = [];
  beforeAll(async () => {
    const first = await opened(fresh());
    await pay(first, 1n, 100n);
    const [mistake] = await pay(first, 666n, 1_000_000n);
    for (let id = 2n; id < 9n; id += 1n) await pay(first, id);
    await first.backup(before);
    withoutIds.push(await backUpWithoutId(first));
    await first.close();
    const path = fresh();
    await pacioliHere([
      "restore",
      `--from=${before}`,
      `--until=${mistake!.timestamp - 1n}`,
      "--later-transfers=none",
      path,
    ]);
    const second = await openLedger(path);
    await pay(second, 10n, 35n);
    await second.backup(after);
    withoutIds.push(await backUpWithoutId(second));
    await second.close();
  });

  test("restores the present books, and still shows the earlier ones", async () => {
    const copy = overlay(before, after);
    expect(await restoredBalance(copy)).toBe(135n);
    await prune(await readCatalog(copy), 1n, new AbortController().signal);
    const { backupId, ranges } = await statusOf(before);
    expect(await statusOf(copy)).toMatchObject({ status: 0, otherBackupIds: [backupId] });
    const { stdout } = await pacioliHere([
      "backup",
      "status",
      "--json",
      `--backup-id=${backupId}`,
      copy,
    ]);
    expect(JSON.parse(stdout)).toMatchObject({ ranges, problems: [] });
    expect((await statusOf(overlay(withoutIds[0]!, after))).ranges).toEqual(
      (await statusOf(after)).ranges,
    );
  });

  test("asks which is meant if the earlier one was copied last", async () => {
    await expect(readCatalog(overlay(after, before))).rejects.toThrow(
      /holds several backups.*--backup-id/,
    );
    await expect(readCatalog(after, { id: "7" })).rejects.toThrow(/has no backup 7;/);
  });

  test("is refused if neither has an id", async () => {
    await expect(readCatalog(overlay(withoutIds[0]!, withoutIds[1]!))).rejects.toThrow(
      /mixes two backups/,
    );
  });
});

describe("after a gap", () => {
  /** A ledger and a copy of its file. Only the first has done `more` before its backup. */
  async function forked(more: (ledger: Ledger) => Promise<unknown>) {
    const [path, copy, folder] = [fresh(), fresh(), fresh()];
    const first = await opened(path);
    // Enough for a packed block before the last rows.
    await first.createTransfers(
      Array.from({ length: 2500 }, (_, at) => makeTransfer(BigInt(10_000 + at), 1n, 2n, 1n)),
    );
    await first.close();
    copyDataFile(path, copy);
    const [original, older] = [await openLedger(path), await openLedger(copy)];
    await more(original);
    await original.backup(folder);
    return { original, older, folder };
  }

  test.each([
    ["transfer", (ledger: Ledger) => pay(ledger, 5n)],
    ["account", (ledger: Ledger) => ledger.createAccounts([makeAccount(3n)])],
  ])(
    "a ledger that lost its last %s is refused, even if it has booked it again",
    async (what, more) => {
      const { original, older, folder } = await forked(more);
      const folders = what === "transfer" ? [folder, await backUpWithoutId(original)] : [folder];
      await more(older);
      await Promise.all([outrun(original), outrun(older)]);
      const damaged = copyOfBackup(folder);
      for (const name of ["notes", "log"]) rmSync(join(damaged, name), { recursive: true });
      await expect(older.backup(damaged)).rejects.toThrow(/too damaged to prove/);
      for (const each of folders) {
        const { ranges } = await statusOf(each);
        await expect(older.backup(each, { keep: "1ms" })).rejects.toThrow(refused);
        expect(await statusOf(each)).toMatchObject({ status: 0, gaps: 0, ranges });
        await original.backup(each);
        expect(await statusOf(each)).toMatchObject({ status: 0, gaps: 1 });
        expect(readdirSync(join(each, "unfinished"))).toEqual([]);
      }
      await Promise.all([original.close(), older.close()]);
    },
  );

  test("a refusal still holds, until the right ledger continues the log", async () => {
    // Only a refused account is lost, which no row shows.
    const { original, older, folder } = await forked((ledger) =>
      ledger.createAccounts([makeAccount(0n)]),
    );
    await expect(older.backup(folder)).rejects.toThrow(refused);
    await outrun(older);
    await expect(older.backup(folder)).rejects.toThrow(/has refused a cluster/);
    await original.backup(folder);
    await outrun(original);
    await original.backup(folder);
    expect(filesOf(folder, "bases").length).toBe(2);
    await expect(original.backup(folder, { keep: 3 as never })).rejects.toThrow(
      /keep must be a string/,
    );
    await expect(original.backup(folder, "30d" as never)).rejects.toThrow(
      /the only option is keep/,
    );
    await pay(original, 7n);
    await original.backup(folder, { keep: "1ms" });
    expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 0, bases: 1 });
    await Promise.all([original.close(), older.close()]);
  });
});
