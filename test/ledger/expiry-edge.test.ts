/** A pending transfer can be settled until the last nanosecond before its expiry (docs/protocol/semantics.md §5.1). */
import { expect, test } from "vitest";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import { created, TransferFlag, TransferStatus } from "../reference/records.ts";
import { Harness } from "./harness.ts";
import { MachineClient } from "./machine-client.ts";

const second = 1_000_000_000n;
const { pending, postPendingTransfer, voidPendingTransfer } = TransferFlag;

test.each([
  ["posted", 3, postPendingTransfer, 2n ** 128n - 1n],
  ["voided", 3, voidPendingTransfer, 0n],
  // Beyond 2^53 nanoseconds, where a double would round the expiry.
  ["posted", 2 ** 32 - 1, postPendingTransfer, 2n ** 128n - 1n],
])("is %s a nanosecond before %i s have passed, and no later", (_, timeout, flag, amount) => {
  const statuses = [-1n, 0n, 1n].map((off) => {
    const harness = new Harness();
    const client = new MachineClient(harness);
    client.createAccounts([makeAccount(1n), makeAccount(2n)]);
    const flags = { flags: pending, timeout };
    const [began] = client.createTransfers([makeTransfer(10n, 1n, 2n, 7n, flags)]);
    const time = began!.timestamp + BigInt(timeout) * second + off;
    harness.clock = time - 1n;
    const [result] = client.executeTransfers([makeSettling(11n, 10n, amount, flag)]);
    expect(result!.timestamp).toBe(time);
    return result!.status;
  });
  const expired = TransferStatus.pending_transfer_expired;
  expect(statuses).toEqual([created, expired, expired]);
});
