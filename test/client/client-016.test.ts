// @module-tag quick
/** Where `pacioli/client-0.16` differs from `pacioli/client`. test/interop/client-016.test.ts has the published tests. */
import { expect, onTestFinished, test } from "vitest";
import { CreateAccountStatus, CreateTransferStatus } from "../../src/client/statuses.ts";
import {
  adaptClient,
  CreateAccountError,
  CreateTransferError,
} from "../../src/client-0.16/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { openAccounts, payment, shortfallOf } from "./program-016.ts";

async function open() {
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const client = adaptClient(ledger);
  expect(await openAccounts(client, [1n, 2n, 2n, 0n])).toEqual([
    { index: 3, result: CreateAccountError.id_must_not_be_zero },
  ]);
  return client;
}

test.each([
  [CreateAccountError, CreateAccountStatus],
  [CreateTransferError, CreateTransferStatus],
])("errors have the names and numbers of the statuses", (errors, statuses) => {
  const { ok, 0: okName, ...failures } = errors;
  const { created, [0xffff_ffff]: _, ...refusals } = statuses;
  expect([ok, okName, failures]).toEqual([0, "ok", refusals]);
});

test("an index counts within its call, also when calls share a request", async () => {
  const client = await open();
  const calls = [10n, 20n, 30n].map((id) =>
    client.createTransfers([payment(id, 1n, 2n, 1n), payment(id + 1n, 2n, 1n, 99n)]),
  );
  for (const errors of await Promise.all(calls)) {
    expect(errors).toEqual([{ index: 1, result: 54 }]);
    expect(shortfallOf(errors[0]!)).toBe(CreateTransferError.exceeds_credits);
  }
});

test("a query may ask for more than a reply holds", async () => {
  const client = await open();
  await client.createTransfers([payment(1n, 1n, 2n, 1n)]);
  const any = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, code: 0, limit: 100_000 };
  const filter = { ...any, timestamp_min: 0n, timestamp_max: 0n };
  const [ofAccount, ofLedger] = [
    { ...filter, account_id: 1n, flags: 3 },
    { ...filter, ledger: 1, flags: 0 },
  ];
  expect(await client.getAccountTransfers(ofAccount)).toHaveLength(1);
  expect(await client.getAccountBalances(ofAccount)).toEqual([]);
  expect(await client.queryAccounts(ofLedger)).toHaveLength(2);
  expect(await client.queryTransfers(ofLedger)).toHaveLength(1);
  await expect(client.queryTransfers({ ...ofLedger, limit: 2 ** 32 })).rejects.toThrow();
});

test("errors have the messages of 0.16, and keep their code", async () => {
  const client = await open();
  await expect(client.lookupAccounts(Array(10_000).fill(1n))).rejects.toMatchObject({
    message: "Too much data provided on this batch.",
    code: "ERR_TOO_MUCH_DATA",
  });
  client.destroy();
  await expect(client.createAccounts([])).rejects.toThrow("Client was shutdown.");
  expect(() => adaptClient(Promise.resolve() as never)).toThrow("await openLedger()");
});
