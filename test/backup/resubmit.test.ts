/** Resubmitting: examples/resubmit.mjs against a server, and its library against ledgers in memory. */

import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import {
  AccountFlags,
  createClient,
  type ExtendedClient,
  TransferFlags,
} from "../../src/client/index.ts";
import { transferColumns } from "../../src/tools/copy/columns.ts";
import { openList } from "../../src/tools/copy/resubmit/list.ts";
import { resubmit as resubmitList } from "../../src/tools/copy/resubmit/resubmit.ts";
import * as ledgers from "../export/ledgers.ts";
import { makeAccount } from "../reference/make.ts";
import { startFresh, temporaryFolder } from "../support/processes/server.ts";

const batch = 8189;
const columns = transferColumns.map(({ name }) => name);
const usual = { debit_account_id: 1n, credit_account_id: 2n, amount: 1n, ledger: 1, code: 1 };
type Row = Record<string, string | number | bigint>;

let port: number;
let client: ExtendedClient;

beforeAll(async () => {
  ({ port } = (await startFresh({ cluster: 7n })).server);
  client = createClient({ cluster_id: 7n, replica_addresses: [`${port}`] });
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
});

afterAll(async () => {
  client.destroy();
  await ledgers.closeAll();
});

function saved(rows: readonly Row[]): string {
  const path = join(temporaryFolder(), "later.csv");
  const cells = rows.map((row) => {
    const whole: Row = { type: "", flags: "none", ...usual, ...row };
    return columns.map((name) => whole[name] ?? 0);
  });
  writeFileSync(path, [columns, ...cells].map((line) => `${line.join()}\r\n`).join(""));
  return path;
}

function resubmit(rows: readonly Row[]) {
  const args = ["examples/resubmit.mjs", "--cluster=7", `--addresses=${port}`, saved(rows)];
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

test("every field is kept, except the flag 'imported'", async () => {
  const fields = {
    ...usual,
    id: 2n ** 100n + 1n,
    amount: 2n ** 90n + 1n,
    code: 9,
    timeout: 86_400,
    user_data_128: 2n ** 127n + 1n,
    user_data_64: 2n ** 63n + 1n,
    user_data_32: 2 ** 31 + 1,
  };
  const expiry = { ...fields, timeout: 0, type: "two_phase_expired", id: 0, pending_id: fields.id };
  expect(await resubmit([{ ...fields, flags: "pending|imported" }, expiry])).toEqual({
    code: 0,
    stdout: "1 transfers are in the ledger\n",
    stderr: "",
  });
  const found = await client.lookupTransfers([fields.id]);
  expect(found).toMatchObject([{ ...fields, flags: TransferFlags.pending }]);
});

test("a chain stays in one batch, and counts once if it is listed twice", async () => {
  const plain = Array.from({ length: batch - 1 }, (_, index) => ({ id: 100 + index }));
  const chain = [{ id: 1, flags: "linked" }, { id: 2 }];
  expect(await resubmit([...plain, ...chain, ...chain])).toEqual({
    code: 0,
    stdout: `${batch + 1} transfers are in the ledger\n`,
    stderr: "",
  });
});

test.each([
  [{ debit_account_id: 99 }, "first create these accounts: 99."],
  [{ flags: "pendng" }, "'pendng' is not a flag"],
  [{ code: 0 }, "transfer 6: code_must_not_be_zero"],
  [{ flags: "linked" }, "chain does not end"],
  [{ id: 5, amount: 2 }, "has the id 5 too"],
])("nothing is submitted if a row has %o", async (fields, text) => {
  const result = await resubmit([{ id: 5 }, { id: 6, ...fields }]);
  expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(text) });
  expect(await client.lookupTransfers([5n, 6n])).toEqual([]);
});

/** Account 1 has 100, and may not overdraw. */
async function funded(): Promise<ExtendedClient> {
  const ledger = await ledgers.emptyLedger();
  await ledgers.open(ledger, [
    { ...makeAccount(1n), flags: AccountFlags.debits_must_not_exceed_credits },
    makeAccount(2n),
  ]);
  await ledgers.send(ledger, [ledgers.move(99n, 2n, 1n, 100n)]);
  return ledger;
}

/** The reported rows, and then the count or the error. */
async function outcome(ledger: ExtendedClient, path: string): Promise<string> {
  const lines: string[] = [];
  const end = await resubmitList(ledger, await openList(path, false), (line) =>
    lines.push(line),
  ).catch(String);
  return [...lines, end].join("\n");
}

const balancing = { id: 2, amount: 100, flags: "balancing_debit" };
const expiry = { type: "two_phase_expired", id: 0, pending_id: 1, amount: 80 };

test("every kind of transfer, from every kind of file, gives the original balances", async () => {
  const original = await ledgers.emptyLedger();
  await ledgers.fillBooks(original);
  const paths: string[] = [];
  for (const format of ["csv", "jsonl", "parquet"] as const)
    paths.push((await ledgers.exported(original, "transfers", { format })).path);
  writeFileSync(
    paths[0]!,
    readFileSync(paths[0]!, "utf8")
      .replace(/[^,\n]+/g, '"$&"')
      .replaceAll(",", ";"),
  );
  const accountsOf = async (ledger: ExtendedClient) =>
    (await ledger.queryAccounts({})).map((one) => ({
      ...one,
      timestamp: 0n,
      flags: one.flags & ~AccountFlags.closed,
    }));
  const accounts = await accountsOf(original);
  const count = (await original.queryTransfers({})).length;
  const empty = { debits_pending: 0n, debits_posted: 0n, credits_pending: 0n, credits_posted: 0n };
  for (const path of paths) {
    const ledger = await ledgers.emptyLedger();
    await ledgers.open(
      ledger,
      accounts.map((one) => ({ ...one, ...empty })),
    );
    for (const _ of [1, 2]) expect(await outcome(ledger, path)).toBe(`${count}`);
    expect(await accountsOf(ledger)).toEqual(accounts);
  }
});

test("an export that ends within a row is refused, because its fields would become 0", async () => {
  const ledger = await funded();
  await ledgers.send(ledger, [ledgers.move(1n, 1n, 2n, 5n, { code: 718, user_data_64: 9n })]);
  const { path } = await ledgers.exported(ledger, "transfers", { format: "csv" });
  writeFileSync(path, readFileSync(path, "utf8").replace(/,718,.*/s, ",71"));
  await expect(openList(path, false)).rejects.toThrow(/line 3, column flags: .*cut short/);
});

test.each(["listed", "booked", "deleted"])(
  "an expired hold that is %s reserves nothing from later rows",
  async (state) => {
    const ledger = await funded();
    const hold = { id: 1, amount: 80, flags: "pending", timeout: 3600 };
    if (state === "booked") expect(await outcome(ledger, saved([hold]))).toBe("1");
    const holds = state === "listed" ? [hold] : [];
    expect(await outcome(ledger, saved([...holds, expiry, balancing]))).toBe(`${holds.length + 1}`);
    expect(await ledger.lookupAccounts([1n])).toMatchObject([
      { debits_pending: 0n, debits_posted: 100n },
    ]);
  },
);

test("rows that cannot be booked as they were are refused before any id is used up", async () => {
  const ledger = await funded();
  await ledger.createTransfers([
    ledgers.move(1n, 1n, 2n, 80n, { flags: TransferFlags.pending, timeout: 1 }),
    ledgers.move(3n, 1n, 2n, 500n),
  ]);
  await ledgers.untilReleased(ledger, 1n);
  for (const [row, fault] of [
    [{ id: 2, pending_id: 1, flags: "post_pending_transfer" }, "2: pending_transfer_expired"],
    [{ id: 2, pending_id: 8, flags: "post_pending_transfer" }, "2: pending_transfer_not_found"],
    [{ id: 2, amount: 100 }, "2: exceeds_credits"],
    [balancing, "2: exceeds_credits"],
    [{ id: 3 }, "3: id_already_failed"],
    [{ id: 99 }, "99: exists_with_different_debit_account_id"],
  ] as const) {
    expect(await outcome(ledger, saved([{ id: 5 }, row]))).toMatch(
      new RegExp(`^transfer ${fault}\n.*nothing was submitted.*restore --without=IDS_FILE`),
    );
  }
  expect(await outcome(ledger, saved([expiry, balancing]))).toBe("1");
});

test("a balancing transfer that moves less because of another client is no success", async () => {
  const ledger = await funded();
  const create = ledger.createTransfers.bind(ledger);
  vi.spyOn(ledger, "createTransfers").mockImplementationOnce(async (batch) => {
    await create([ledgers.move(7n, 1n, 2n, 80n)]);
    return create(batch);
  });
  expect(await outcome(ledger, saved([balancing]))).toMatch(
    /different_amount\n.*only partly booked/,
  );
  expect(await outcome(ledger, saved([balancing]))).toMatch(
    /different_amount\n.*nothing was submitted/,
  );
});
