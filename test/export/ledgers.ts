/** Ledgers in memory with every kind of record, and helpers to export and import them without a process. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import {
  AccountFlags,
  amount_max,
  CreateAccountStatus,
  CreateTransferStatus,
  type ExtendedClient,
  type NewAccount,
  type NewTransfer,
  TransferFlags,
} from "../../src/client/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { type ExportOptions, exportFile } from "../../src/tools/copy/export/export-file.ts";
import type { Source } from "../../src/tools/copy/history/snapshot.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

const ledgers: Ledger[] = [];
let folder: string | undefined;
let fileCount = 0;

export async function emptyLedger(): Promise<Ledger> {
  ledgers.push(await openLedger(":memory:"));
  return ledgers.at(-1)!;
}

const clocks = new WeakMap<ExtendedClient, { ms: number }>();

/** Its clock stands until `untilReleased` moves it. It begins in the past, so that other ledgers can import its rows. */
export async function stillLedger(): Promise<Ledger> {
  const clock = { ms: Date.now() - 60_000 };
  const ledger = await openLedger(":memory:", { now: () => clock.ms });
  ledgers.push(ledger);
  clocks.set(ledger, clock);
  return ledger;
}

export async function closeAll(): Promise<void> {
  await Promise.all(ledgers.splice(0).map((ledger) => ledger.close()));
  await cleanUp();
  // The next file in this process shares the module.
  folder = undefined;
}

export function newPath(extension: string): string {
  folder ??= temporaryFolder();
  fileCount += 1;
  return join(folder, `${fileCount}.${extension}`);
}

export async function exported(
  source: Source,
  what: ExportOptions["what"],
  options: Partial<ExportOptions> = {},
): Promise<{ path: string; rows: number; until: bigint }> {
  const { format = "jsonl" } = options;
  const path = newPath(format);
  return { path, ...(await exportFile(source, { what, format, path, ...options })) };
}

export type JsonRow = Record<string, string | number>;

/** The rows of a JSON Lines export, without the summary. */
export async function rowsOf(...args: Parameters<typeof exported>): Promise<JsonRow[]> {
  const lines = readFileSync((await exported(...args)).path, "utf8")
    .split("\n")
    .slice(0, -1);
  return lines.map((line) => {
    const { summary: _, ...row } = JSON.parse(line);
    return row;
  });
}

export async function imported(
  client: ExtendedClient,
  accounts: string,
  transfers: string,
  edited = false,
): Promise<number> {
  return (await importLedger(client, await checkFiles({ accounts, transfers, edited }))).skipped;
}

export async function open(client: ExtendedClient, accounts: NewAccount[]): Promise<void> {
  const results = await client.createAccounts(accounts);
  expect(results.filter(({ status }) => status !== CreateAccountStatus.created)).toEqual([]);
}

export async function send(client: ExtendedClient, transfers: NewTransfer[]): Promise<void> {
  const results = await client.createTransfers(transfers);
  expect(results.filter(({ status }) => status !== CreateTransferStatus.created)).toEqual([]);
}

export function move(id: bigint, from: bigint, to: bigint, amount: bigint, more = {}): NewTransfer {
  return { id, debit_account_id: from, credit_account_id: to, amount, ledger: 1, code: 1, ...more };
}

/** Until the account's holds have expired. In a `stillLedger`, a second passes at once, which must be enough. */
export async function untilReleased(client: ExtendedClient, account: bigint): Promise<void> {
  const held = async () => (await client.lookupAccounts([account]))[0]!.debits_pending;
  const clock = clocks.get(client);
  if (clock === undefined) {
    while ((await held()) > 0n) await new Promise((resolve) => setTimeout(resolve, 20));
  } else {
    clock.ms += 1000;
    expect(await held()).toBe(0n);
  }
}

export const bigId = amount_max - 1n;

/**
 * Creates every kind of account, transfer and expiry, with the largest values. The expiries take a second.
 * @param afterStep - Called after each request, and after the expiries.
 */
export async function fillBooks(client: ExtendedClient, afterStep = async () => {}): Promise<void> {
  const { linked, pending, post_pending_transfer: post, void_pending_transfer } = TransferFlags;
  const { balancing_debit, balancing_credit, closing_debit, closing_credit } = TransferFlags;
  const largest = {
    user_data_128: amount_max,
    user_data_64: 2n ** 64n - 1n,
    user_data_32: 2 ** 32 - 1,
  };
  const wide = { ledger: 2 ** 32 - 1, code: 2 ** 16 - 1 };
  const plain = { ledger: 1, code: 1 };
  await open(client, [
    { id: 1n, ...plain, flags: AccountFlags.linked },
    { id: 2n, ...plain, flags: AccountFlags.debits_must_not_exceed_credits | AccountFlags.history },
    { id: 3n, ...plain, flags: AccountFlags.credits_must_not_exceed_debits },
    { id: 4n, ...plain, flags: AccountFlags.closed },
    ...[5n, 6n, 7n, 8n].map((id) => ({ id, ...plain })),
    { id: bigId, ...wide, ...largest },
    { id: 1n << 64n, ...wide },
  ]);
  await afterStep();
  const steps: NewTransfer[][] = [
    [move(100n, 1n, 2n, 100n, { user_data_128: 5n })],
    [
      move(101n, 3n, 1n, 40n, { flags: linked }),
      move(bigId, bigId, 1n << 64n, amount_max, { ...wide, ...largest }),
    ],
    [move(102n, 2n, 1n, 10n, { flags: pending, timeout: 3600, user_data_64: 7n })],
    [{ id: 103n, pending_id: 102n, amount: 8n, flags: post }],
    [move(104n, 2n, 3n, 10n, { flags: pending })],
    [{ id: 105n, pending_id: 104n, flags: void_pending_transfer }],
    [
      move(106n, 1n, 5n, 3n, { flags: pending | linked }),
      { id: 107n, pending_id: 106n, amount: amount_max, flags: post },
    ],
    [move(108n, 1n, 3n, amount_max, { flags: balancing_credit })],
    [move(109n, 1n, 3n, 5n, { flags: balancing_credit })],
    [move(110n, 1n, 6n, 2n, { flags: pending })],
    [move(111n, 5n, 6n, 0n, { flags: pending | closing_debit | closing_credit })],
    // A void on a closed account, which stays closed.
    [{ id: 112n, pending_id: 110n, flags: void_pending_transfer }],
    [{ id: 113n, pending_id: 111n, flags: void_pending_transfer }],
    [move(114n, 1n, 7n, 0n, { flags: pending | closing_credit })],
    [move(115n, 1n, 5n, 9n, { flags: pending, timeout: 2 ** 32 - 1 })],
  ];
  for (const step of steps) {
    await send(client, step);
    await afterStep();
  }
  // No step in between: these may expire at any time.
  await send(client, [
    move(116n, 8n, 1n, 1n, { flags: pending | closing_debit, timeout: 1 }),
    move(117n, 2n, 1n, 90n, { flags: pending, timeout: 1, user_data_32: 3 }),
  ]);
  await untilReleased(client, 2n);
  await afterStep();
  await open(client, [{ id: 9n, ...plain }]);
  await afterStep();
  // These succeed only after the expiries.
  for (const last of [
    move(118n, 2n, 9n, 500n, { flags: balancing_debit }),
    move(119n, 8n, 9n, 0n),
  ]) {
    await send(client, [last]);
    await afterStep();
  }
}
