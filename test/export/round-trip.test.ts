/** Export, import and export again: the same books, in every format and after any interruption. */

import { readFileSync, writeFileSync } from "node:fs";
import { Compression, readParquet, WriterPropertiesBuilder, writeParquet } from "parquet-wasm";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  CreateTransferStatus,
  type ExtendedClient,
  TransferFlags,
} from "../../src/client/index.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import { formats } from "../../src/tools/copy/export/formats.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { voidIdOf } from "../../src/tools/copy/import/row-transfer.ts";
import { nightlyTest } from "../support/sweeps.ts";
import * as ledgers from "./ledgers.ts";

const { emptyLedger, exported, imported, move, rowsOf } = ledgers;

let original: Ledger;
beforeAll(async () => {
  original = await emptyLedger();
  await ledgers.fillBooks(original);
});
afterAll(ledgers.closeAll);

async function filesOf(source: Ledger, options = {}): Promise<[string, string]> {
  const { path, until } = await exported(source, "accounts", options);
  return [path, (await exported(source, "transfers", { ...options, until })).path];
}

/** The three differences that docs/operating/export.md allows. */
function asImported(row: ledgers.JsonRow): ledgers.JsonRow {
  const copy = { ...row };
  if (row["type"] === "two_phase_expired") {
    const id = String(voidIdOf(BigInt(row["pending_id"]!)));
    Object.assign(copy, { id, type: "two_phase_voided", flags: "void_pending_transfer" });
  }
  if ("timeout" in row) copy["timeout"] = 0;
  const flags = String(copy["flags"])
    .split("|")
    .filter((flag) => flag !== "none");
  flags.splice(flags.includes("closed") ? -1 : flags.length, 0, "imported");
  return { ...copy, flags: flags.join("|") };
}

async function expectCopy(copy: Ledger, of: Ledger): Promise<void> {
  const balancesOf = async (ledger: Ledger): Promise<string> =>
    readFileSync((await exported(ledger, "balances")).path, "utf8");
  expect(await balancesOf(copy)).toBe(await balancesOf(of));
  for (const what of ["accounts", "transfers"] as const) {
    expect(await rowsOf(copy, what)).toEqual((await rowsOf(of, what)).map(asImported));
  }
}

test("the books have every type and flag", async () => {
  const rows = await rowsOf(original, "transfers");
  expect(new Set(rows.map((row) => row["type"])).size).toBe(5);
  const flagsIn = (some: ledgers.JsonRow[]): number =>
    new Set(some.flatMap((row) => String(row["flags"]).split("|"))).size;
  // All but `imported`, and `none`.
  expect(flagsIn(rows)).toBe(9);
  expect(flagsIn(await rowsOf(original, "accounts"))).toBe(6);
});

test.each(formats)("%s: a copy has the same rows, and so has a copy of it", async (format) => {
  const [copy, second] = [await emptyLedger(), await emptyLedger()];
  await imported(copy, ...(await filesOf(original, { format })));
  await expectCopy(copy, original);
  await imported(second, ...(await filesOf(copy, { format })));
  expect(await second.getChangeEvents({})).toEqual(await copy.getChangeEvents({}));
});

test("Apache Arrow's Parquet library reads every value, and its own file imports", async () => {
  const files = await filesOf(original, { format: "parquet" });
  for (const path of files) {
    const settings = new WriterPropertiesBuilder()
      .setCompression(Compression.ZSTD)
      .setMaxRowGroupSize(7);
    writeFileSync(path, writeParquet(readParquet(readFileSync(path)), settings.build()));
    expect(readFileSync(path, "latin1")).toContain("parquet-rs");
  }
  const copy = await emptyLedger();
  await imported(copy, ...files);
  await expectCopy(copy, original);
});

test("a copy continues the books, and keeps an id that was used up before the import", async () => {
  const copy = await emptyLedger();
  const rejected = move(500n, 1n, 5n, 1n);
  await copy.createTransfers([rejected]);
  await imported(copy, ...(await filesOf(original)));
  const results = await copy.createTransfers([
    rejected,
    move(100n, 1n, 2n, 100n, { user_data_128: 5n }),
    move(501n, 1n, 7n, 1n),
    { id: 502n, pending_id: 114n, flags: TransferFlags.void_pending_transfer },
    move(503n, 1n, 7n, 1n),
    move(504n, 1n, 4n, 1n),
  ]);
  expect(results.map(({ status }) => CreateTransferStatus[status])).toEqual([
    "id_already_failed",
    "exists_with_different_flags",
    "credit_account_already_closed",
    "created",
    "created",
    "credit_account_already_closed",
  ]);
});

test("one ledger imports, although its last chain ends in another", async () => {
  const until = (await original.lookupTransfers([ledgers.bigId]))[0]!.timestamp;
  const copy = await emptyLedger();
  await imported(copy, ...(await filesOf(original, { ledger: 1, until })));
  expect((await copy.queryTransfers({})).map(({ id }) => id)).toEqual([100n, 101n]);
});

nightlyTest(
  "an import continues after a lost request or reply, with chains across batches",
  async () => {
    const large = await emptyLedger();
    await ledgers.open(
      large,
      [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
    );
    // Two row groups of Parquet. A full batch ends inside a chain of four.
    for (let first = 1; first < 42_000; first += 6000) {
      const flagsAt = (at: number): number => (at % 4 === 3 ? 0 : TransferFlags.linked);
      await ledgers.send(
        large,
        Array.from({ length: 6000 }, (_, at) =>
          move(BigInt(first + at), 1n, 2n, BigInt(at), { flags: flagsAt(at) }),
        ),
      );
    }
    const files = await filesOf(large, { format: "parquet" });
    const copy = await emptyLedger();
    const failing = (executed: boolean): ExtendedClient => {
      let calls = 0;
      return {
        ...copy,
        async createTransfers(batch) {
          calls += 1;
          if (calls === 1) return copy.createTransfers(batch);
          if (executed) await copy.createTransfers(batch);
          throw new Error("interrupted");
        },
      };
    };
    await expect(imported(failing(false), ...files)).rejects.toThrow("interrupted");
    await expect(imported(failing(true), ...files)).rejects.toThrow("interrupted");
    expect(await imported(copy, ...files)).toBe(2 + 3 * 8188);
    const textOf = async (ledger: Ledger): Promise<string> =>
      readFileSync((await exported(ledger, "transfers", { format: "csv" })).path, "utf8").replace(
        /digest=.*/,
        "",
      );
    const copied = (await textOf(copy)).replaceAll("|imported", "").replaceAll("imported", "none");
    expect(copied === (await textOf(large))).toBe(true);
  },
);

test("an import never adds to other books, and reports a write beside it", async () => {
  const files = await filesOf(original);
  const used = await emptyLedger();
  await ledgers.open(used, [{ id: 1n, ledger: 1, code: 1 }]);
  await expect(imported(used, ...files)).rejects.toThrow("has a record (id 1)");
  expect(await used.queryAccounts({})).toHaveLength(1);

  const copy = await emptyLedger();
  const disturbed: ExtendedClient = {
    ...copy,
    async createTransfers(batch) {
      const results = await copy.createTransfers(batch);
      await ledgers.send(copy, [move(900n, 1n, 5n, 1n)]);
      return results;
    },
  };
  await expect(imported(disturbed, ...files)).rejects.toThrow("account 1 has other balances");
  await expect(imported(copy, ...files)).rejects.toThrow("has a record (id 900)");
});

test("an import notices a file that changed after its check, or before it was resumed", async () => {
  const [accounts, transfers] = [ledgers.newPath("csv"), ledgers.newPath("csv")];
  const at = (second: number): string => `2020-01-01T00:00:0${second}Z`;
  const write = (first: number, second: number): void =>
    writeFileSync(
      transfers,
      "timestamp,id,debit_account_id,credit_account_id,amount,ledger,code\n" +
        `${at(3)},1,1,2,${first},1,1\n${at(4)},2,1,2,${second},1,1\n`,
    );
  writeFileSync(accounts, `timestamp,id,ledger,code\n${at(1)},1,1,1\n${at(2)},2,1,1\n`);
  write(5, 7);
  const checked = await checkFiles({ accounts, transfers, edited: true });
  const copy = await emptyLedger();
  await importLedger(copy, checked);
  // The balances stay the same.
  write(7, 5);
  await expect(importLedger(await emptyLedger(), checked)).rejects.toThrow("changed during");
  await expect(imported(copy, accounts, transfers, true)).rejects.toThrow("has a record (id 1)");
});

test("--edited --resume recognizes posts, voids and expiries that inherited user data", async () => {
  const [accounts, transfers] = [ledgers.newPath("csv"), ledgers.newPath("csv")];
  const at = (second: number): string => `2020-01-01T00:00:0${second}Z`;
  const write = (own: number): void =>
    writeFileSync(
      transfers,
      [
        "timestamp,id,flags,pending_id,user_data_128,user_data_64,user_data_32,type,debit_account_id,credit_account_id,amount,ledger,code",
        ...[
          `${at(3)},1,pending,,11,12,13,`,
          `${at(4)},2,pending,,21,22,23,`,
          `${at(5)},3,pending,,,,33,`,
          `${at(6)},4,post_pending_transfer,1,,,,`,
          `${at(7)},5,void_pending_transfer,2,,${own},,`,
          `${at(8)},0,,3,,,,two_phase_expired`,
        ].map((row) => `${row},1,2,5,1,1`),
      ].join("\n"),
    );
  writeFileSync(accounts, `timestamp,id,ledger,code\n${at(1)},1,1,1\n${at(2)},2,1,1\n`);
  write(7);
  const copy = await emptyLedger();
  expect(await imported(copy, accounts, transfers, true)).toBe(0);
  expect(await copy.lookupTransfers([4n, 5n])).toMatchObject([
    { user_data_128: 11n, user_data_64: 12n, user_data_32: 13 },
    { user_data_128: 21n, user_data_64: 7n, user_data_32: 23 },
  ]);
  expect(await imported(copy, accounts, transfers, true)).toBe(8);
  // This void would inherit 22, but the cluster has 7.
  write(0);
  await expect(imported(copy, accounts, transfers, true)).rejects.toThrow("has a record (id 5)");
});
