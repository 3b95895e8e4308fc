/** A ledger in memory answers as one with a file does, and leaves nothing behind. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { type Chart, openBooks } from "../../src/books/index.ts";
import {
  AccountFilterFlags,
  AccountFlags,
  type Transfer,
  TransferFlags,
} from "../../src/client/records.ts";
import { Prng } from "../../src/core/prng.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import { MemoryIo } from "../../src/embedded/memory-io.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);

const account = (id: bigint, flags = 0) => makeAccount(id, { flags });
const transfer = (id: bigint, more?: Partial<Transfer>) => makeTransfer(id, 1n, 2n, 1n, more);

/** Batches that collide: repeated ids, limits that are reached, holds that are settled twice, chains that break. */
function randomTransfers(random: Prng, count: number): Transfer[] {
  const { pending, post_pending_transfer, void_pending_transfer, linked, balancing_debit } =
    TransferFlags;
  const kinds = [0, 0, 0, pending, post_pending_transfer, void_pending_transfer, balancing_debit];
  return Array.from({ length: count }, (_, index) => {
    const flags = kinds[random.range(0, kinds.length - 1)]!;
    const settles = flags === post_pending_transfer || flags === void_pending_transfer;
    const isLinked = index + 1 < count && random.range(0, 9) === 0;
    return transfer(BigInt(random.range(1, 3000)), {
      debit_account_id: settles ? 0n : BigInt(random.range(1, 4)),
      credit_account_id: settles ? 0n : BigInt(random.range(1, 5)),
      amount: BigInt(random.range(0, 20)),
      pending_id: settles ? BigInt(random.range(1, 3000)) : 0n,
      flags: flags | (isLinked ? linked : 0),
    });
  });
}

/** All answers of a script; times count from that of the first account, which differ between runs, as their order. */
async function answers(ledger: Ledger): Promise<unknown> {
  const random = new Prng(7);
  const found: unknown[] = [];
  const limited = AccountFlags.debits_must_not_exceed_credits | AccountFlags.history;
  found.push(await ledger.createAccounts([account(1n), account(2n), account(3n, limited)]));
  found.push(
    await ledger.createAccounts([account(4n, AccountFlags.history), account(1n, limited)]),
  );
  // More requests than lie between checkpoints, and some as large as they can be.
  for (let round = 0; round < 100; round += 1) {
    const count = round % sized(100, 40) === 3 ? 8189 : random.range(1, 60);
    found.push(await ledger.createTransfers(randomTransfers(random, count)));
  }
  const all = {
    user_data_128: 0n,
    user_data_64: 0n,
    user_data_32: 0,
    code: 0,
    timestamp_min: 0n,
    timestamp_max: 0n,
    limit: 8189,
    flags: AccountFilterFlags.credits | AccountFilterFlags.debits,
  };
  for (const account_id of [1n, 3n, 4n]) {
    found.push(await ledger.getAccountTransfers({ ...all, account_id }));
    found.push(await ledger.getAccountBalances({ ...all, account_id }));
  }
  found.push(await ledger.lookupAccounts([1n, 2n, 3n, 4n, 5n]));
  found.push(await ledger.queryTransfers({ ...all, ledger: 1, flags: 1 }));
  found.push(await ledger.getChangeEvents({ timestamp_min: 0n, timestamp_max: 0n, limit: 2730 }));
  return withOrderForTimes(found);
}

function withOrderForTimes(found: unknown[]): unknown {
  const times = new Set<bigint>();
  const isTime = (name: string, value: unknown): value is bigint =>
    name.endsWith("timestamp") && typeof value === "bigint" && value !== 0n;
  const visit = (value: unknown, see: (name: string, value: unknown) => unknown): unknown => {
    if (Array.isArray(value)) return value.map((each) => visit(each, see));
    return Object.fromEntries(
      Object.entries(value as object).map(([name, each]) => [name, see(name, each)]),
    );
  };
  visit(found, (name, value) => isTime(name, value) && times.add(value));
  const order = new Map([...times].sort((a, b) => (a < b ? -1 : 1)).map((time, at) => [time, at]));
  return visit(found, (name, value) => (isTime(name, value) ? order.get(value) : value));
}

test("it answers as a ledger with a file does", sweep, async () => {
  const inMemory = await openLedger(":memory:");
  const onDisk = await openLedger(join(temporaryFolder(), "books.pacioli"));
  const [expected, found] = [await answers(onDisk), await answers(inMemory)];
  expect(found).toEqual(expected);
  await Promise.all([inMemory.close(), onDisk.close()]);
});

test("each is a ledger of its own that ends with its close, and there is no file", async () => {
  const before = readdirSync(".");
  const [one, other] = await Promise.all([openLedger(":memory:"), openLedger(":memory:")]);
  await one.createAccounts([account(1n)]);
  expect(await other.lookupAccounts([1n])).toEqual([]);
  await one.close();
  await expect(one.lookupAccounts([1n])).rejects.toMatchObject({
    code: ErrorCodes.ERR_CLIENT_CLOSED,
  });
  const next = await openLedger(":memory:");
  expect(await next.lookupAccounts([1n])).toEqual([]);
  await Promise.all([next.close(), other.close()]);
  expect(existsSync(":memory:")).toBe(false);
  expect(readdirSync(".")).toEqual(before);
});

/** Only for a program that does not end. */
const hangLimitMs = 600_000;

/** Runs a program to its end, in a folder of its own. */
function run(program: string): string {
  const folder = temporaryFolder(join(projectRoot, "build"));
  writeFileSync(join(folder, "program.mjs"), program);
  const options = { cwd: folder, encoding: "utf8", timeout: hangLimitMs } as const;
  return execFileSync(process.execPath, ["program.mjs"], options);
}

test("a program that forgets to close it ends, after the calls that are under way", () => {
  const program = `
    import { openLedger } from "pacioli/embedded";
    const ledger = await openLedger(":memory:");
    await ledger.createAccounts([{ id: 1n, ledger: 1, code: 1 }, { id: 2n, ledger: 1, code: 1 }]);
    // Its timers have stopped keeping the process alive by then.
    await new Promise((resolve) => setTimeout(resolve, 30));
    const transfer = { debit_account_id: 1n, credit_account_id: 2n, amount: 1n, ledger: 1, code: 1 };
    for (const id of [1n, 2n]) ledger.createTransfers([{ id, ...transfer }]).then(() => console.log(id));`;
  expect(run(program)).toBe("1n\n2n\n");
});

test("books in a file of that name are not mistaken for it", () => {
  const program = `
    import { openLedger } from "pacioli/embedded";
    const ledger = await openLedger("./:memory:");
    await ledger.close();
    await openLedger(":memory:").catch(({ message }) => console.log(message));`;
  expect(run(program)).toMatch(
    / a file named ':memory:'; open it as '\.\/:memory:', or rename it /,
  );
});

test("memory passes to a later ledger only after its release, and as zeros", () => {
  const first = new MemoryIo();
  const { bytes } = first.allocate(64);
  first.stop();
  const early = new MemoryIo();
  expect(early.allocate(64).bytes.buffer).not.toBe(bytes.buffer);
  // The code that has stopped a replica may still write.
  bytes.fill(7);
  first.release();
  expect([...new MemoryIo().allocate(64).bytes]).toEqual(Array(64).fill(0));
});

const chart: Chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { "cash:*": { type: "asset" } },
};

test("books know nothing of the ledgers whose memory they reuse", async () => {
  for (const amount of ["1.00 USD", "2.00 USD", "3.00 USD"]) {
    const books = await openBooks(":memory:", { chart });
    const lines = [{ debit: "cash:shop", credit: "cash:ada", amount }];
    expect(await books.post("sale", { lines })).toMatchObject({ replayed: false });
    expect((await books.balance("cash:shop", "USD")).posted).toBe(amount);
    await books.close();
  }
});

test("a ledger borrows no more memory when it repeats its work", async () => {
  const books = await openBooks(":memory:", { chart });
  const work = async (from: number) => {
    for (let key = from; key < from + 50; key += 1) {
      const lines = [{ debit: "cash:shop", credit: `cash:${key}`, amount: "1.00 USD" }];
      await books.post(`${key}`, { lines, tags: { round: `${from}` } });
      await books.balance("cash", "USD");
      for await (const row of books.statement(`cash:${key}`, "USD")) expect(row).toBeDefined();
    }
  };
  await work(0);
  const allocate = vi.spyOn(MemoryIo.prototype, "allocate");
  await work(50);
  expect(allocate).not.toHaveBeenCalled();
  allocate.mockRestore();
  await books.close();
});
