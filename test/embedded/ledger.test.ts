// @module-tag quick
/** The engine in this process, and what it leaves for others. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test, vi } from "vitest";
import { createClient } from "../../src/client/client.ts";
import { CreateTransferStatus, type Transfer } from "../../src/client/records.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { cleanUp, pacioli, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { has } from "../support/systems.ts";

afterAll(cleanUp);

const plain = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, flags: 0, timestamp: 0n };
const balances = { debits_pending: 0n, debits_posted: 0n, credits_pending: 0n, credits_posted: 0n };
const account = { ...plain, ...balances, reserved: 0, ledger: 1, code: 1 };
const accounts = [
  { ...account, id: 1n },
  { ...account, id: 2n },
];

function transfers(first: number, count: number): Transfer[] {
  return Array.from({ length: count }, (_, index) => ({
    ...plain,
    id: BigInt(first + index),
    debit_account_id: 1n,
    credit_account_id: 2n,
    amount: 1n,
    pending_id: 0n,
    timeout: 0,
    ledger: 1,
    code: 1,
  }));
}

test("a ledger, a server and a ledger again take turns with one file", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  const first = await openLedger(path);
  await first.createAccounts(accounts);
  // More ops than between two checkpoints, the largest request among them.
  await Promise.all(
    [8189, 1, 1, 1].map((count, at) => first.createTransfers(transfers(1 + 10_000 * at, count))),
  );
  for (let count = 0; count < 170; count += 1)
    await first.createTransfers(transfers(100_000 + count, 1));
  await expect(openLedger(path)).rejects.toThrow("use");
  await first.close();
  await expect(first.lookupAccounts([1n])).rejects.toMatchObject({
    code: ErrorCodes.ERR_CLIENT_CLOSED,
  });

  const server = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  expect((await client.lookupAccounts([2n]))[0]!.credits_posted).toBe(8362n);
  expect(await client.createTransfers(transfers(200_000, 5))).toHaveLength(5);
  client.destroy();
  await server.stop();

  const last = await openLedger(path);
  const repeated = await last.createTransfers(transfers(200_004, 2));
  const { created, exists } = CreateTransferStatus;
  expect(repeated.map(({ status }) => status)).toEqual([exists, created]);
  expect((await last.lookupAccounts([2n]))[0]!.credits_posted).toBe(8368n);
  await last.close();
});

test("what was answered is there after a program that ended without closing", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  const program = `
    import { openLedger } from "pacioli/embedded";
    const ledger = await openLedger(${JSON.stringify(path)});
    await ledger.createAccounts([{ id: 7n, debits_pending: 0n, debits_posted: 0n, credits_pending: 0n,
      credits_posted: 0n, user_data_128: 0n, user_data_64: 0n, user_data_32: 0, reserved: 0, ledger: 1,
      code: 1, flags: 0, timestamp: 0n }]);
    process.kill(process.pid, "SIGKILL");`;
  const run = promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program]);
  await expect(run).rejects.toMatchObject(has.signals ? { signal: "SIGKILL" } : { code: 1 });
  const ledger = await openLedger(path);
  expect(await ledger.lookupAccounts([7n])).toHaveLength(1);
  await ledger.close();
});

test("a file of a cluster of several is left to its server", async () => {
  const path = join(temporaryFolder(), "replica.pacioli");
  const options = ["--cluster=0", "--replica=0", "--replica-count=3", "--development"];
  expect(pacioli(["format", ...options, path]).status).toBe(0);
  await expect(openLedger(path)).rejects.toThrow("belongs to a cluster of 3 replicas");
});

test("the handbook's example runs, and prints what it says", async () => {
  const path = "examples/embedded.mjs";
  const sample = `\`\`\`js\n${readFileSync(path, "utf8")}\`\`\``;
  expect(readFileSync("docs/embedded.md", "utf8")).toContain(sample);
  const file = join(temporaryFolder(), "books.pacioli");
  const { stdout } = await promisify(execFile)(process.execPath, [path, file]);
  expect(stdout).toBe("account 2 has received 10\n");
});

test("change events tell of every transfer in pages, and calls for them do not share a request", async () => {
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
  await ledger.createAccounts(accounts);
  await ledger.createTransfers(transfers(1, 5));
  const page = (from: bigint, limit: number) =>
    ledger.getChangeEvents({ timestamp_min: from, timestamp_max: 0n, limit });
  const [all, first] = await Promise.all([page(0n, 2730), page(0n, 3)]);
  expect(all.map((event) => event.transfer_id)).toEqual([1n, 2n, 3n, 4n, 5n]);
  expect(all.map((event) => event.debit_account_debits_posted)).toEqual([1n, 2n, 3n, 4n, 5n]);
  expect(first).toEqual(all.slice(0, 3));
  expect(await page(first.at(-1)!.timestamp + 1n, 3)).toEqual(all.slice(3));
  await expect(page(0n, 2731)).rejects.toMatchObject({ code: ErrorCodes.ERR_TOO_MUCH_DATA });
  await ledger.close();
});

test("a program that computes for long after opening does not lose its calls", async () => {
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const call = ledger.lookupAccounts([1n]);
  // All timers of half a minute fire before anything is read.
  vi.advanceTimersByTime(31_000);
  vi.useRealTimers();
  expect(await call).toEqual([]);
  await ledger.close();
});
