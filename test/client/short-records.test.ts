// @module-tag quick
/** Records that leave fields out: what is filled in, and what is refused because a default would hide a mistake. */
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { ExtendedClient } from "../../src/client/client.ts";
import { inBatches } from "../../src/client/in-batches.ts";
import {
  AccountFilterFlags,
  amount_max,
  type Transfer,
  TransferFlags,
} from "../../src/client/records.ts";
import type { NewAccount, NewTransfer } from "../../src/client/schema.ts";
import { headerSize } from "../../src/core/limits.ts";
import {
  makeAccount,
  makeAccountFilter,
  makeQueryFilter,
  makeTransfer,
} from "../reference/make.ts";
import type { FakeReplica } from "./fake-replica.ts";
import { connect, endAll, requests, start, stopTime } from "./harness.ts";

let replica: FakeReplica;
let client: ExtendedClient;
beforeEach(async () => {
  stopTime();
  replica = await start();
  client = connect([replica]);
});
afterEach(endAll);

/** The body that a call sends. */
async function bodyOf(call: () => Promise<unknown>): Promise<Uint8Array> {
  await call();
  return requests(replica).at(-1)!.bytes.subarray(headerSize);
}

async function expectSame(short: () => Promise<unknown>, whole: () => Promise<unknown>) {
  expect(await bodyOf(short)).toEqual(await bodyOf(whole));
}

const { pending, post_pending_transfer, void_pending_transfer, linked } = TransferFlags;
const parties = { debit_account_id: 1n, credit_account_id: 2n, ledger: 1, code: 1 };

test("what is left out is 0", async () => {
  await expectSame(
    () => client.createAccounts([{ id: 5n, ledger: 1, code: 1 }]),
    () => client.createAccounts([makeAccount(5n)]),
  );
  await expectSame(
    () => client.createTransfers([{ ...parties, id: 5n, amount: 10n }]),
    () => client.createTransfers([makeTransfer(5n, 1n, 2n, 10n)]),
  );
});

test("a batch may mix records with all fields, with some, and with fields of the program's own", async () => {
  const whole = [1n, 2n, 3n, 4n].map((id) =>
    makeTransfer(id, 1n, 2n, id, { timeout: 7, flags: 2 }),
  );
  const mixed = whole.map((transfer, index): NewTransfer => {
    const { pending_id: _, user_data_64: _1, timestamp: _2, ...some } = transfer;
    return index % 2 === 0 ? some : Object.assign({ note: "lunch" }, transfer);
  });
  await expectSame(
    () => client.createTransfers(mixed),
    () => client.createTransfers(whole),
  );
});

test("any fields may be missing that may be missing", async () => {
  const optional = [
    "user_data_128",
    "user_data_64",
    "user_data_32",
    "timeout",
    "flags",
    "pending_id",
  ];
  const values = fc.record({
    user_data_128: fc.bigInt({ min: 0n, max: amount_max }),
    user_data_64: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
    user_data_32: fc.nat(),
    timeout: fc.nat(),
    flags: fc.constantFrom(0, linked, pending),
    pending_id: fc.bigInt({ min: 0n, max: 9n }),
  });
  return await fc.assert(
    fc.property(values, fc.subarray(optional), async (fields, left) => {
      const all = Object.entries(makeTransfer(1n, 1n, 2n, 3n, fields));
      const short = Object.fromEntries(all.filter(([name]) => !left.includes(name)));
      const zeros = Object.fromEntries(
        all.map(([name, value]) => [
          name,
          !left.includes(name) ? value : typeof value === "bigint" ? 0n : 0,
        ]),
      );
      await expectSame(
        () => client.createTransfers([short as NewTransfer]),
        () => client.createTransfers([zeros as Transfer]),
      );
    }),
    { numRuns: 50 },
  );
});

test("a transfer that posts or voids takes the rest from the pending one", async () => {
  const none = { ledger: 0, code: 0, pending_id: 4n };
  await expectSame(
    () => client.createTransfers([{ id: 5n, pending_id: 4n, flags: void_pending_transfer }]),
    () =>
      client.createTransfers([
        makeTransfer(5n, 0n, 0n, 0n, { ...none, flags: void_pending_transfer }),
      ]),
  );
  const flags = post_pending_transfer;
  await expectSame(
    () => client.createTransfers([{ id: 5n, pending_id: 4n, amount: amount_max, flags }]),
    () => client.createTransfers([makeTransfer(5n, 0n, 0n, amount_max, { ...none, flags })]),
  );
});

test("filters find everything unless they say less", async () => {
  const side = AccountFilterFlags;
  const { getAccountTransfers, getAccountBalances, queryAccounts, queryTransfers } = client;
  await expectSame(
    () => getAccountTransfers({ account_id: 1n }),
    () => getAccountTransfers(makeAccountFilter({ account_id: 1n })),
  );
  await expectSame(
    () => getAccountBalances({ account_id: 1n, flags: side.reversed }),
    () => getAccountBalances(makeAccountFilter({ account_id: 1n, flags: 7 })),
  );
  await expectSame(
    () => getAccountTransfers({ account_id: 1n, flags: side.debits, limit: 5 }),
    () => getAccountTransfers(makeAccountFilter({ account_id: 1n, flags: side.debits, limit: 5 })),
  );
  await expectSame(
    () => queryAccounts({}),
    () => queryAccounts(makeQueryFilter()),
  );
  await expectSame(
    () => queryTransfers({ code: 7 }),
    () => queryTransfers(makeQueryFilter({ code: 7 })),
  );
  // One that says everything means it: so programs for the official client go on as before.
  const nothing = makeAccountFilter({ account_id: 1n, flags: side.none });
  const body = await bodyOf(() => getAccountTransfers(nothing));
  expect(new DataView(body.buffer, body.byteOffset).getUint32(124, true)).toBe(0);
});

describe("refused, and nothing is sent:", () => {
  const short = { ...parties, id: 5n, amount: 10n };
  const settle = { id: 5n, pending_id: 4n };
  const given = (fields: object): NewTransfer => fields as NewTransfer;

  test.each<readonly [string, readonly NewTransfer[]]>([
    [
      "transfer 0: there is no field 'timeOut'; did you mean timeout?",
      [given({ ...short, timeOut: 60 })],
    ],
    [
      "transfer 0: there is no field 'flag'; did you mean flags?",
      [given({ ...short, flag: pending })],
    ],
    [
      "transfer 1: there is no field 'debitAccountID'; did you mean debit_account_id?",
      [
        short,
        given({
          id: 5n,
          debitAccountID: 1n,
          credit_account_id: 2n,
          amount: 1n,
          ledger: 1,
          code: 1,
        }),
      ],
    ],
    [
      "transfer 0: there is no field 'note'; expected one of id,",
      [given({ ...short, note: "lunch" })],
    ],
    [
      "transfer 0: timeout is undefined; give it a value, or leave it out",
      [given({ ...short, timeout: undefined })],
    ],
    ["transfer 0: amount is undefined; give it a value", [given({ ...short, amount: undefined })]],
    [
      "transfer 0: flags is undefined",
      [{ ...makeTransfer(5n, 1n, 2n, 1n), flags: undefined as unknown as number }],
    ],
    [
      "transfer 0: amount is missing; use amount_max to post the full pending amount",
      [given({ ...settle, flags: post_pending_transfer })],
    ],
    ["transfer 0: amount is missing", [given({ ...parties, id: 5n })]],
    [
      "transfer 0: amount is missing",
      [given({ ...settle, flags: void_pending_transfer | post_pending_transfer })],
    ],
    ["transfer 0: pending_id is missing", [given({ id: 5n, flags: void_pending_transfer })]],
    [
      "transfer 0: ledger and code are missing",
      [given({ id: 5n, debit_account_id: 1n, credit_account_id: 2n, amount: 1n })],
    ],
    [
      "are missing; to post or void a pending transfer, set post_pending_transfer or void_pending_transfer in flags",
      [given(settle)],
    ],
    ["transfer 0: amount must not be negative, got -5n", [{ ...short, amount: -5n }]],
    [
      "transfer 2: amount must not be negative, got -5n",
      [short, short, makeTransfer(5n, 1n, 2n, -5n)],
    ],
    ["transfer 0: amount must be less than 2^128, got 340", [{ ...short, amount: 2n ** 128n }]],
    ["transfer 0: amount must be a bigint, got 5: write 5n", [given({ ...short, amount: 5 })]],
    ["transfer 0: amount must be a bigint, got '5'", [given({ ...short, amount: "5" })]],
    [
      "transfer 0: user_data_64 must be less than 2^64, got",
      [{ ...short, user_data_64: 2n ** 64n }],
    ],
    [
      "transfer 0: code must be a whole number from 0 to 65535, got 65536",
      [{ ...short, code: 65_536 }],
    ],
    [
      "transfer 0: ledger must be a whole number from 0 to 4294967295, got 1.5",
      [{ ...short, ledger: 1.5 }],
    ],
    [
      "transfer 0: timeout must be a whole number from 0 to 4294967295, got null",
      [given({ ...short, timeout: null })],
    ],
    [
      "transfer 0: flags must be a whole number from 0 to 65535, got 2n",
      [given({ ...short, flags: 2n })],
    ],
    ["transfer 1 must be an object, got undefined", [short, undefined as unknown as NewTransfer]],
  ])("%s", async (message, batch) => {
    await expect(client.createTransfers(batch)).rejects.toThrow(message);
    await client.lookupAccounts([1n]);
    expect(requests(replica)).toHaveLength(1);
  });

  test("a field that a class hides behind a getter counts as given", async () => {
    class Hold {
      id = 5n;
      amount = 10n;
      debit_account_id = 1n;
      credit_account_id = 2n;
      ledger = 1;
      code = 1;
      flags = pending;
      get timeout(): number {
        return 60;
      }
    }
    await expectSame(
      () => client.createTransfers([new Hold()]),
      () =>
        client.createTransfers([makeTransfer(5n, 1n, 2n, 10n, { flags: pending, timeout: 60 })]),
    );
  });

  test("and makes up for no name that is wrong", async () => {
    class Hold {
      id = 5n;
      amount = 10n;
      debit_account_id = 1n;
      credit_account_id = 2n;
      ledger = 1;
      flags = pending;
      timeOut = 60;
      get code(): number {
        return 1;
      }
    }
    await expect(client.createTransfers([new Hold()])).rejects.toThrow(
      "transfer 0: there is no field 'timeOut'; did you mean timeout?",
    );
  });

  test.each([
    [4.5, "4.5"],
    ["4", "'4'"],
    [2 ** 32, "4294967296"],
    [-4, "-4"],
    [1n, "1n"],
  ])("a filter's flags %s", async (flags, text) => {
    await expect(
      client.getAccountTransfers(given({ account_id: 1n, flags }) as never),
    ).rejects.toThrow(`filter: flags must be a whole number from 0 to 4294967295, got ${text}`);
  });

  test("accounts, ids and filters say as much", async () => {
    const wrong = <Value>(value: unknown): Value => value as Value;
    const account = { id: 1n, ledger: 1 };
    await expect(client.createAccounts([wrong<NewAccount>(account)])).rejects.toThrow(
      "account 0: code is missing",
    );
    await expect(client.lookupAccounts([1n, wrong(5)])).rejects.toThrow(
      "account 1: id must be a bigint, got 5: write 5n",
    );
    await expect(client.lookupTransfers([-1n])).rejects.toThrow(
      "transfer 0: id must not be negative, got -1n",
    );
    await expect(client.getAccountTransfers(wrong({}))).rejects.toThrow(
      "filter: account_id is missing",
    );
    await expect(client.queryTransfers(wrong({ limits: 5 }))).rejects.toThrow(
      "filter: there is no field 'limits'; did you mean limit?",
    );
    await expect(client.queryTransfers({ limit: -1 })).rejects.toThrow(
      "filter: limit must be a whole number from 0 to 4294967295, got -1",
    );
    await expect(client.queryTransfers({ limit: 9000 })).rejects.toThrow(
      "a limit of 9000, but the maximum is 8189",
    );
    expect(requests(replica)).toHaveLength(0);
  });
});

test("lists of short records are divided without parting a chain", () => {
  const event = (id: bigint, more: object = {}): NewTransfer => ({
    ...parties,
    id,
    amount: 1n,
    ...more,
  });
  const events = [event(1n), event(2n, { flags: linked }), event(3n), event(4n)];
  expect([...inBatches(events, 2)].map((batch) => batch.map(({ id }) => id))).toEqual([
    [1n],
    [2n, 3n],
    [4n],
  ]);
});
