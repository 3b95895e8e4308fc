/**
 * The addon's kernels for transfers against their TypeScript twins and the reference ledger. The batches have no flags,
 * so the kernels see them all, and they contain every reason for a kernel to stop.
 */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import type { TransferKernels } from "../../src/core/transfer-kernels.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { AccountFlag, TransferFlag } from "../../src/protocol/records.ts";
import { accountCodec, encodeArray, transferCodec } from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, executeRequest, Operation } from "../reference/operations.ts";
import type { Transfer } from "../reference/records.ts";
import { dividedSeeds, sweep } from "../support/sweeps.ts";
import { collidingId } from "./colliding-id.ts";
import { EngineStore } from "./engine-store.ts";
import { StoreHarness } from "./harness.ts";

const addon = loadAddon()!;
const max = 2n ** 128n - 1n;
const runs = { barOps: 2, cutRows: 1500, segmentEntries: 333 };
const flagsOf = [
  0,
  0,
  0,
  AccountFlag.debitsMustNotExceedCredits,
  AccountFlag.creditsMustNotExceedDebits,
];

/** Ids that differ in one word only, and a few whose hashes are equal. */
function idOf(number: number): bigint {
  return number % 97 === 0 ? collidingId(number) : BigInt(number) << BigInt(32 * (number % 4));
}

const accounts = Array.from({ length: 700 }, (_, index) =>
  makeAccount(idOf(index + 1), { flags: flagsOf[index % 5]!, ledger: index === 600 ? 2 : 1 }),
);

const faults: readonly ((random: Prng, earlier: bigint, one: Transfer) => Partial<Transfer>)[] = [
  (_, earlier) => ({ id: earlier }),
  (random) => ({ id: random.chance(0.5) ? 0n : max }),
  (random) => ({ debit_account_id: random.chance(0.5) ? 0n : collidingId(5) }),
  () => ({ credit_account_id: 99_999n }),
  (_, __, one) => ({ credit_account_id: one.debit_account_id }),
  (random) => ({ pending_id: 1n << BigInt(random.below(128)) }),
  (random) => ({ timestamp: 1n << BigInt(random.below(63)) }),
  () => ({ timeout: 1 }),
  () => ({ code: 0 }),
  (random) => ({ ledger: 2 * random.below(2) }),
  // Carries between all words, and sums near the largest amount.
  (random) => ({ amount: (1n << BigInt([32, 64, 96][random.below(3)]!)) - 1n }),
  (random) => ({ amount: random.chance(0.3) ? max - BigInt(random.below(3)) : 2n ** 125n }),
  (random) => ({ user_data_128: 1n << BigInt(random.below(128)), user_data_32: random.below(3) }),
  (random) => ({ user_data_64: 1n << BigInt(random.below(64)) }),
];

function transfersOf(random: Prng, first: number, count: number): Transfer[] {
  const share = [0, 0.02, 0.3][random.below(3)]!;
  // Few accounts meet their limits exactly. Many touch clean pages.
  const among = [12, accounts.length][random.below(2)]!;
  const account = (): bigint => accounts[random.below(among)]!.id;
  return Array.from({ length: count }, (_, index) => {
    const one = makeTransfer(idOf(first + index), account(), account(), BigInt(random.below(4)));
    if (!random.chance(share)) return one;
    const earlier = idOf(
      Math.max(1, first + index - random.range(1, random.chance(0.5) ? 9 : 5000)),
    );
    return { ...one, ...faults[random.below(faults.length)]!(random, earlier, one) };
  });
}

test.each(dividedSeeds(3, 3))("equal replies and checkpoints, seed %i", sweep, (seed) => {
  let created = 0;
  const counting: TransferKernels = {
    probeIds: addon.probeIds,
    findAccounts: addon.findAccounts,
    createPlain: (...values) => {
      const count = addon.createPlain(...values);
      created += count;
      return count;
    },
  };
  // With an origin, account rows are too large for the slots of the id table.
  const origin = { transfers: 2 ** 32 - 700, orphanedIds: 0, accounts: 2 ** 30 - 350 };
  const harnesses = [counting, null].map((kernels) => {
    const harness = new StoreHarness(
      new EngineStore(seed, seed === 2 ? { ...runs, origin } : runs),
    );
    harness.kernels = kernels;
    harness.restart();
    return harness;
  });
  const reference = new ReferenceLedger();
  const submit = (operation: number, batches: Uint8Array[]): void => {
    const body = encodeRequest(operation, batches);
    const replies = harnesses.map((harness) => harness.execute(operation, body));
    const expected = executeRequest(reference, operation, body, harnesses[0]!.timestamp);
    for (const reply of replies) expect(Buffer.compare(reply, expected)).toBe(0);
    for (const harness of harnesses) harness.endOp();
  };
  // The timestamps of one batch cross a multiple of 2^32.
  for (const harness of harnesses) harness.clock = (harness.clock | 0xffff_ffffn) - 2000n;
  submit(Operation.createAccounts, [encodeArray(accountCodec, accounts)]);
  // Accounts 3 and 4 have limits: each gets 10, of which 4 are held, so six of twelve payments fit.
  let id = max - 100n;
  const pay = (debit: number, credit: number, amount: bigint, flags = 0): Transfer =>
    makeTransfer(++id, accounts[debit]!.id, accounts[credit]!.id, amount, { flags });
  const { pending, closingDebit } = TransferFlag;
  const start = [pay(0, 3, 10n), pay(4, 0, 10n), pay(3, 0, 4n, pending), pay(0, 4, 4n, pending)];
  start.push(pay(6, 1, 2n, pending | closingDebit));
  submit(Operation.createTransfers, [encodeArray(transferCodec, start)]);
  for (const [debit, credit] of [
    [3, 0],
    [0, 4],
  ] as const) {
    const payments = Array.from({ length: 12 }, () => pay(debit, credit, 1n));
    submit(Operation.createTransfers, [encodeArray(transferCodec, payments)]);
  }
  expect(reference.transfers.size).toBe(start.length + 12);

  const random = new Prng(seed);
  let next = 1;
  for (let op = 0; op < 40; op += 1) {
    const batches = [random.range(1, 900), random.below(40)].map((count) => {
      next += count;
      return encodeArray(transferCodec, transfersOf(random, next - count, count));
    });
    submit(Operation.createTransfers, batches);
  }
  const [native, twin] = harnesses.map((harness) => {
    harness.restart();
    return harness.store["roots"];
  });
  expect(native).toEqual(twin);
  expect(native!.size).toBeGreaterThan(10);
  expect(created, "by the kernel").toBeGreaterThan(5000);
  expect(reference.orphanedIds.size).toBeGreaterThan(100);
});
