/** A single ledger on a machine whose clock jumps: its entries keep the right time, and timeouts run out. */
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, test, vi } from "vitest";
import { TransferFlags } from "../../src/client/records.ts";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

const machine = vi.hoisted(() => ({ aheadNs: 0n }));

vi.mock("../../src/native/system/clocks.ts", async (importOriginal) => {
  const clocks = await importOriginal<typeof import("../../src/native/system/clocks.ts")>();
  return {
    ...clocks,
    systemTime: (portable?: boolean) => {
      const time = clocks.systemTime(portable);
      return {
        monotonicMs: () => time.monotonicMs(),
        monotonicNs: (target: Uint32Array, at: number) => time.monotonicNs(target, at),
        wallNs(target: Uint32Array, at: number) {
          const now = BigInt(Date.now()) * 1_000_000n + machine.aheadNs;
          target[at] = Number(now & 0xffff_ffffn);
          target[at + 1] = Number((now >> 32n) & 0xffff_ffffn);
        },
      };
    },
  };
});

const day = 86_400_000_000_000n;
const minute = 60_000_000_000n;
let warnings: string[];
const onWarning = (warning: Error): void => void warnings.push(warning.message);

beforeEach(() => {
  machine.aheadNs = 0n;
  warnings = [];
  process.on("warning", onWarning);
});
afterEach(() => void process.off("warning", onWarning));
afterAll(cleanUp);

/** How far its time is from the right one. */
async function errorOf(ledger: Ledger, id: bigint): Promise<bigint> {
  const [result] = await ledger.createTransfers([makeTransfer(id, 1n, 2n, 1n)]);
  const error = result!.timestamp - BigInt(Date.now()) * 1_000_000n;
  return error < 0n ? -error : error;
}

test("a jump of a year dates nothing, and a timeout beside it runs out", async () => {
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const flags = TransferFlags.pending;
  await ledger.createTransfers([makeTransfer(10n, 1n, 2n, 5n, { flags, timeout: 1 })]);
  machine.aheadNs = 365n * day;
  expect(await errorOf(ledger, 11n)).toBeLessThan(minute);
  await until(
    () => warnings.some((text) => text.includes("clock was set 365 days ahead")),
    () => `the jump was not reported: ${warnings.join()}`,
  );
  machine.aheadNs = 0n;
  expect(await errorOf(ledger, 12n)).toBeLessThan(minute);
  await until(
    async () => (await ledger.lookupAccounts([1n]))[0]!.debits_pending === 0n,
    () => "the pending transfer does not run out",
  );
  await ledger.close();
});

test("a ledger that was written with a clock ahead says so when it is opened", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  machine.aheadNs = 30n * day;
  const ahead = await openLedger(path);
  await ahead.createAccounts([makeAccount(1n)]);
  await ahead.close();
  machine.aheadNs = 0n;
  const right = await openLedger(path);
  expect(await right.lookupAccounts([1n])).toHaveLength(1);
  await right.close();
  await until(
    () => warnings.some((text) => /newest entry .* 30 days ahead of this machine/.test(text)),
    () => `nothing was told: ${warnings.join()}`,
  );
});

test("a ledger is not opened in 1970", async () => {
  machine.aheadNs = -BigInt(Date.now()) * 1_000_000n + minute;
  const opened = openLedger(join(temporaryFolder(), "books.pacioli"));
  await expect(opened).rejects.toThrow(/clock reads 1970-01-01T00:01:.*, which is implausible/);
});
