/** `getBalanceAt` agrees with the export of balances, which finds them in another way. */
import { afterAll, expect, test } from "vitest";
import { type ExtendedClient, TransferFlags } from "../../src/client/index.ts";
import { balanceNames } from "../../src/tools/copy/history/balances.ts";
import { closeAll, move, open, rowsOf, send, stillLedger, untilReleased } from "./ledgers.ts";

afterAll(closeAll);

const { pending, linked, imported, post_pending_transfer } = TransferFlags;
const brief = { flags: pending, timeout: 1 };

async function opened() {
  const ledger = await stillLedger();
  await open(
    ledger,
    [1n, 2n, 3n, 4n, 8n, 9n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  return ledger;
}

async function compareAtEveryEvent(client: ExtendedClient): Promise<void> {
  for (const { timestamp, debit_account_id } of await client.getChangeEvents({})) {
    if (debit_account_id === 8n) continue;
    for (const row of await rowsOf(client, "balances", { until: timestamp })) {
      const balance = (await client.getBalanceAt(BigInt(row["account_id"]!), timestamp))!;
      expect(balanceNames.map((name) => `${balance[name]}`)).toEqual(
        balanceNames.map((name) => row[name]),
      );
    }
  }
}

test.each([0, 1100])(
  "counts whole chains and expiries, with %i other transfers before an expiry",
  async (others) => {
    const ledger = await opened();
    await send(ledger, [
      move(1n, 1n, 2n, 1n, { flags: pending }),
      move(2n, 4n, 1n, 2n, brief),
      move(3n, 1n, 2n, 4n, { flags: linked }),
      move(4n, 2n, 3n, 8n, { flags: linked }),
      move(5n, 3n, 4n, 16n),
    ]);
    await untilReleased(ledger, 4n);
    await send(ledger, [
      move(6n, 1n, 3n, 32n, brief),
      move(7n, 1n, 3n, 30n, { flags: post_pending_transfer, pending_id: 6n }),
      move(8n, 2n, 1n, 64n, { flags: pending, timeout: 3600 }),
      move(9n, 1n, 2n, 128n, brief),
      move(10n, 4n, 1n, 256n, brief),
      ...Array.from({ length: others }, (_, at) => move(BigInt(100 + at), 8n, 9n, 1n)),
    ]);
    await untilReleased(ledger, 4n);
    await compareAtEveryEvent(ledger);
    const [first, inside] = await ledger.lookupTransfers([3n, 4n]);
    expect(await ledger.getBalanceAt(1n, inside!.timestamp)).toMatchObject({
      debits_posted: 0n,
      timestamp: first!.timestamp - 1n,
    });
    expect(await ledger.getBalanceAt(1n, 2n ** 64n - 1n)).toMatchObject({
      debits_pending: 1n,
      credits_pending: 64n,
    });
  },
);

test("a hold counts beside a transfer that was imported to before its expiry", async () => {
  const ledger = await opened();
  const [hold] = await ledger.createTransfers([move(1n, 4n, 1n, 2n, brief)]);
  await untilReleased(ledger, 4n);
  const timestamp = hold!.timestamp + 5n;
  await send(ledger, [move(2n, 4n, 1n, 4n, { flags: imported, timestamp })]);
  expect(await ledger.getBalanceAt(4n, timestamp)).toMatchObject({
    debits_pending: 2n,
    debits_posted: 4n,
  });
  await compareAtEveryEvent(ledger);
  expect([await ledger.getBalanceAt(4n, 0n), await ledger.getBalanceAt(7n, timestamp)]).toEqual([
    undefined,
    undefined,
  ]);
  await expect(ledger.getBalanceAt(4n, 5 as never)).rejects.toThrow("timestamp must be a bigint");
});

// A page has 1,000 events, and the next one begins behind its last expiry.
test.each([999, 1000, 1001])("finds an expiry behind %i others", async (others) => {
  const ledger = await opened();
  await send(ledger, [
    ...Array.from({ length: others }, (_, at) => move(BigInt(100 + at), 8n, 9n, 1n, brief)),
    move(1n, 1n, 2n, 4n, brief),
    move(2n, 1n, 2n, 8n, { flags: pending }),
  ]);
  await untilReleased(ledger, 8n);
  const last = (await ledger.getChangeEvents({})).at(-1);
  expect(last!.transfer_id).toBe(1n);
  const heldAt = async (time: bigint) => (await ledger.getBalanceAt(1n, time))!.debits_pending;
  expect([await heldAt(last!.timestamp - 1n), await heldAt(last!.timestamp)]).toEqual([12n, 8n]);
});
