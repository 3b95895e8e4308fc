// @module-tag quick
/** Expiries at the edges of time, which seeds of the simulator seldom reach (docs/protocol/operations.md §12.1). */
import { expect, test } from "vitest";
import { pulseExpiryMax } from "../../src/protocol/operations.ts";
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

test.each([1, 2, 3, 4, 5, 6])(
  "seven expiries of one pulse get consecutive timestamps when %i of them lie below a multiple of 2^32 ns",
  (below) => {
    const harness = new Harness();
    const client = new MachineClient(harness);
    client.createAccounts([makeAccount(1n), makeAccount(2n)]);
    const steps = [0n, 1n, 2n, 3n, 4n, 5n, 6n];
    const flags = { flags: pending, timeout: 1 };
    client.createTransfers(steps.map((step) => makeTransfer(10n + step, 1n, 2n, 7n, flags)));
    const first = (((harness.timestamp >> 32n) + 2n) << 32n) - BigInt(below);
    // A pulse is stamped 1 + `pulseExpiryMax` ns after the clock, and its last expiry has that time.
    harness.sleep(first + 6n - BigInt(1 + pulseExpiryMax) - harness.clock);
    const events = client.getChangeEvents({ timestamp_min: 0n, timestamp_max: 0n, limit: 100 });
    expect(events.slice(steps.length).map((event) => [event.transfer_id, event.timestamp])).toEqual(
      steps.map((step) => [10n + step, first + step]),
    );
  },
);
