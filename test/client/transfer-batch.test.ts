// @module-tag quick
/** Batches without objects: the same bytes as batches of objects, and the same results. */
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { writeTransfer } from "../../src/client/codec.ts";
import { allocateMemory } from "../../src/client/fields.ts";
import { CreateTransferStatus, type Transfer, TransferFlags } from "../../src/client/records.ts";
import { TransferBatch } from "../../src/client/transfer-batch.ts";
import { RequestError } from "../../src/core/request-error.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const bits = (count: number) =>
  fc.oneof(fc.bigInt(0n, 2n ** BigInt(count) - 1n), fc.bigInt(0n, 2n ** 53n - 1n));
const number = (count: number) => fc.integer({ min: 0, max: 2 ** count - 1 });
const transfers: fc.Arbitrary<Transfer> = fc.record({
  id: bits(128),
  debit_account_id: bits(128),
  credit_account_id: bits(128),
  amount: bits(128),
  pending_id: bits(128),
  user_data_128: bits(128),
  user_data_64: bits(64),
  user_data_32: number(32),
  timeout: number(32),
  ledger: number(32),
  code: number(16),
  flags: number(16),
  timestamp: bits(64),
});

test("fields are written as those of objects are, by numbers as well, and read back", async () => {
  await fc.assert(
    fc.property(fc.array(transfers, { minLength: 1, maxLength: 5 }), fc.boolean(), (all, small) => {
      const batch = new TransferBatch(5);
      const expected = allocateMemory(5 * 128);
      // What was there before does not shine through.
      for (let index = 0; index < 5; index += 1) {
        batch.next();
        batch.amount = 2n ** 128n - 1n;
      }
      batch.clear();
      for (const [index, transfer] of all.entries()) {
        writeTransfer(expected, index * 32, transfer);
        batch.next();
        for (const [name, value] of Object.entries(transfer)) {
          const fits = small && typeof value === "bigint" && value < 2n ** 53n;
          Object.assign(batch, { [name]: fits ? Number(value) : value });
        }
        for (const [name, value] of Object.entries(transfer)) {
          expect(batch[name as keyof TransferBatch]).toBe(value);
        }
      }
      const written = new Uint32Array(2 + all.length * 32);
      batch.copyTo(written, 2);
      expect(written.subarray(2)).toEqual(expected.words.subarray(0, all.length * 32));
    }),
  );
});

test("what does not fit is refused, and so is one too many", () => {
  const batch = new TransferBatch(1);
  expect(() => {
    batch.amount = 1;
  }).toThrow("next()");
  batch.next();
  for (const value of [-1, 0.5, 2 ** 53, Number.NaN, -1n, 2n ** 128n]) {
    expect(() => {
      batch.amount = value;
    }).toThrow(RangeError);
  }
  expect(() => {
    batch.user_data_64 = 2n ** 64n;
  }).toThrow(RangeError);
  expect(() => {
    batch.code = 65_536;
  }).toThrow(RangeError);
  expect(() => batch.next()).toThrow(RequestError);
  expect(() => new TransferBatch(8190)).toThrow(RangeError);
});

test("a field keeps its value when another one is refused", () => {
  const batch = new TransferBatch(1);
  batch.next();
  batch.amount = 7n;
  expect(() => {
    batch.amount = 2n ** 128n + 5n;
  }).toThrow(RangeError);
  expect(batch.amount).toBe(7n);
});

test("a transfer that posts needs an amount, as it would release the hold otherwise", () => {
  const batch = new TransferBatch(3);
  const request = new Uint32Array(3 * 32);
  const { pending, post_pending_transfer, void_pending_transfer } = TransferFlags;
  const begin = (flags: number): void => {
    batch.next();
    batch.pending_id = 5;
    batch.flags = flags;
  };
  begin(pending);
  begin(post_pending_transfer);
  expect(() => batch.copyTo(request, 0)).toThrow(
    "transfer 1: amount is missing; use amount_max to post",
  );
  batch.amount = 0;
  batch.copyTo(request, 0);
  begin(void_pending_transfer);
  batch.copyTo(request, 0);
  batch.clear();
  begin(post_pending_transfer);
  batch.next();
  batch.amount = 1;
  expect(() => batch.copyTo(request, 0)).toThrow("transfer 0: amount is missing");
  batch.clear();
  batch.copyTo(request, 0);
});

test("a full batch, used again at once, and what became of its transfers", async () => {
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
  const zero = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, flags: 0, timestamp: 0n };
  const balances = {
    debits_pending: 0n,
    debits_posted: 0n,
    credits_pending: 0n,
    credits_posted: 0n,
  };
  const account = { ...zero, ...balances, reserved: 0, ledger: 1, code: 1 };
  await ledger.createAccounts([1n, 2n].map((id) => ({ ...account, id })));

  const batch = new TransferBatch();
  const fill = (credit: (index: number) => number): void => {
    batch.clear();
    for (let index = 0; index < batch.capacity; index += 1) {
      batch.next();
      batch.newId();
      batch.debit_account_id = 1;
      batch.credit_account_id = credit(index);
      batch.amount = 3;
      batch.ledger = 1;
      batch.code = 1;
      if (index === 7) batch.flags = TransferFlags.pending;
    }
  };
  fill(() => 2);
  const first = ledger.createTransferBatch(batch);
  fill((index) => (index === 5 ? 1 : 2));
  const second = ledger.createTransferBatch(batch);

  expect(await first).toMatchObject({ length: 8189, refused: 0 });
  const results = await second;
  expect(results).toMatchObject({ length: 8189, refused: 1 });
  expect(results.status(5)).toBe(CreateTransferStatus.accounts_must_be_different);
  expect(results.status(6)).toBe(CreateTransferStatus.created);
  expect(results.timestamp(6) - results.timestamp(4)).toBe(2n);
  expect(() => results.status(8189)).toThrow(RangeError);
  const [, credited] = await ledger.lookupAccounts([1n, 2n]);
  expect(credited).toMatchObject({
    credits_posted: BigInt(3 * (2 * 8189 - 3)),
    credits_pending: 6n,
  });
  await ledger.close();
});
