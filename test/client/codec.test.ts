// @module-tag quick
/** Records of the client against the reference codec, which shares no code with it. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  readAccount,
  readChangeEvent,
  readTransfer,
  writeAccount,
  writeAccountFilter,
  writeChangeEventsFilter,
  writeQueryFilter,
  writeTransfer,
} from "../../src/client/codec.ts";
import { allocateMemory, type Memory } from "../../src/client/fields.ts";
import { id } from "../../src/client/id.ts";
import {
  accountCodec,
  accountFilterCodec,
  changeEventCodec,
  changeEventsFilterCodec,
  queryFilterCodec,
  transferCodec,
} from "../reference/codec.ts";

const bits = (count: number): fc.Arbitrary<bigint> =>
  fc.oneof(fc.bigInt({ min: 0n, max: 2n ** BigInt(count) - 1n }), fc.bigInt({ min: 0n, max: 99n }));
const number = (count: number): fc.Arbitrary<number> => fc.integer({ min: 0, max: 2 ** count - 1 });

const shared = {
  user_data_128: bits(128),
  user_data_64: bits(64),
  user_data_32: number(32),
  ledger: number(32),
  code: number(16),
  flags: number(16),
  timestamp: bits(64),
};
const accounts = fc.record({
  ...shared,
  id: bits(128),
  debits_pending: bits(128),
  debits_posted: bits(128),
  credits_pending: bits(128),
  credits_posted: bits(128),
  reserved: number(32),
});
const transfers = fc.record({
  ...shared,
  id: bits(128),
  debit_account_id: bits(128),
  credit_account_id: bits(128),
  amount: bits(128),
  pending_id: bits(128),
  timeout: number(32),
});
const range = {
  timestamp_min: bits(64),
  timestamp_max: bits(64),
  limit: number(32),
  flags: number(32),
};
const { user_data_128, user_data_64, user_data_32, ledger, code } = shared;
const tags = { user_data_128, user_data_64, user_data_32, code };
const accountFilters = fc.record({ ...tags, ...range, account_id: bits(128) });
const queryFilters = fc.record({ ...tags, ...range, ledger });

/** What `write` makes of memory that is full of something else. */
function written(size: number, write: (memory: Memory) => void): Uint8Array {
  const memory = allocateMemory(size + 32);
  memory.bytes.fill(0xa5);
  write(memory);
  expect(memory.bytes.subarray(0, 16).every((byte) => byte === 0xa5)).toBe(true);
  expect(memory.bytes.subarray(size + 16).every((byte) => byte === 0xa5)).toBe(true);
  return memory.bytes.slice(16, size + 16);
}

test("records are written as the protocol lays them out, and read back", async () => {
  await fc.assert(
    fc.property(accounts, transfers, (account, transfer) => {
      const accountBytes = written(128, (memory) => {
        writeAccount(memory, 4, account);
        expect(readAccount(memory, 4)).toEqual(account);
      });
      expect(accountBytes).toEqual(new Uint8Array(accountCodec.encode(account)));
      const transferBytes = written(128, (memory) => {
        writeTransfer(memory, 4, transfer);
        expect(readTransfer(memory, 4)).toEqual(transfer);
      });
      expect(transferBytes).toEqual(new Uint8Array(transferCodec.encode(transfer)));
    }),
  );
});

test("filters are written as the protocol lays them out", async () => {
  await fc.assert(
    fc.property(accountFilters, queryFilters, (accountFilter, queryFilter) => {
      const bytes = written(128, (memory) => writeAccountFilter(memory, 4, accountFilter));
      const expected = accountFilterCodec.encode({ ...accountFilter, reserved: 0n });
      expect(bytes).toEqual(new Uint8Array(expected));
      expect(written(64, (memory) => writeQueryFilter(memory, 4, queryFilter))).toEqual(
        new Uint8Array(queryFilterCodec.encode({ ...queryFilter, reserved: 0n })),
      );
    }),
  );
});

test("change events are read as the protocol lays them out, and their filter is written so", async () => {
  const timestamps = fc.record({ timestamp_min: bits(64), timestamp_max: bits(64) });
  const bytes = fc.uint8Array({ minLength: 384, maxLength: 384 });
  await fc.assert(
    fc.property(bytes, timestamps, number(32), (event, range, limit) => {
      event.fill(0, 89, 128);
      const memory = allocateMemory(400);
      memory.bytes.set(event, 16);
      // But for the reserved bytes.
      expect(changeEventCodec.decode(event)).toMatchObject(readChangeEvent(memory, 4));
      const filter = { ...range, limit };
      expect(written(64, (target) => writeChangeEventsFilter(target, 4, filter))).toEqual(
        new Uint8Array(changeEventsFilterCodec.encode({ ...filter, reserved: 0n })),
      );
    }),
  );
});

test("ids rise, and carry the time", () => {
  const before = BigInt(Date.now());
  let last = 0n;
  let rising = 0;
  for (let count = 0; count < 100_000; count += 1) {
    const next = id();
    if (next > last) rising += 1;
    last = next;
  }
  expect(rising).toBe(100_000);
  expect(last >> 80n).toBeGreaterThanOrEqual(before);
  expect(last >> 80n).toBeLessThanOrEqual(BigInt(Date.now()));
});
