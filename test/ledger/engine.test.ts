/**
 * The state machine on the storage engine against the reference ledger, with scripts that shrink. Runs are so small that few
 * rows make many: most of what is looked up and queried lies in blocks on disk. `long-model.test.ts` takes every path.
 */
import { expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { times } from "../books/items.ts";
import { makeAccount, makeQueryFilter, makeTransfer } from "../reference/make.ts";
import { Operation } from "../reference/operations.ts";
import { AccountStatus, created, TransferFlag, TransferStatus } from "../reference/records.ts";
import { check, scripts } from "./comparison.ts";
import { EngineStore } from "./engine-store.ts";
import { StoreHarness } from "./harness.ts";
import { MachineClient } from "./machine-client.ts";

const wallClock = 1_795_000_000_000_000_000n;

const runs = { barOps: 2, cutRows: 40, blockEntriesShort: 40, blockEntriesLong: 26 };

test("blocks that hold several keys", async () => {
  let last: EngineStore | null = null;
  let levels = 0;
  const create = (seed: number): StoreHarness<EngineStore> => {
    last = new EngineStore(seed, runs);
    return new StoreHarness(last, undefined, seed % 4);
  };
  const world = { accounts: 10, transfers: 400, imports: 0 };
  const totals = await check(
    scripts(world, wallClock, 400),
    21,
    2,
    ({ storeSeed }) => create(storeSeed),
    () => {
      const { indexes } = last!.engine;
      levels = Math.max(levels, ...indexes.group.indexes.map((index) => index.levels.length));
    },
  );
  expect(totals.statuses.get(`${Operation.createTransfers}/${created}`)).toBeGreaterThan(200);
  expect(levels, "runs were merged").toBeGreaterThan(1);
  expect(totals.kept, "restarts met runs").toBeGreaterThan(100);
  expect(totals.addedAgain).toBeGreaterThan(10);
});

test.each([1, levelLatest.number])(
  "a start at level %i misses no row at the ends of its chunks",
  (level) => {
    const harness = new StoreHarness(new EngineStore(1, { barOps: 2, cutRows: 40 }));
    harness.rebuildLimits = { chunkRows: 3, accountsAtOnce: 4, statusesAtOnce: 7 };
    const client = new MachineClient(harness);
    const ids = times(70, (at) => BigInt(at + 1));
    const accounts = ids.slice(0, 40).map((id) => makeAccount(id));
    const hold = { flags: TransferFlag.pending, timeout: 60 };
    const holds = ids.map((id) => makeTransfer(id, 1n + (id % 39n), 40n, 1n, hold));
    client.createAccounts(accounts);
    // The last page of a table stays in memory, so the holds cross into a second page of statuses.
    for (let batch = 1; batch <= 5; batch += 1)
      client.createTransfers(
        times(816, (at) => makeTransfer(BigInt(1000 * batch + at), 1n, 2n, 1n)),
      );
    // The gaps between them have every length, so some chunks have no hold.
    for (const transfer of holds) {
      const gap = times(
        Number(transfer.id % 17n),
        (at) => 10_000n + 20n * transfer.id + BigInt(at),
      );
      client.createTransfers([...gap.map((id) => makeTransfer(id, 1n, 2n, 1n)), transfer]);
    }
    // After the raise, the queue has the old holds only.
    if (level > 1) harness.raise(level);
    harness.restart();
    const { indexes, pendingStatus } = harness.store;
    expect(indexes.covered.transfers).toBeGreaterThan(4100);
    expect(pendingStatus.count - indexes.covered.transfers).toBeGreaterThan(6);
    expect([pendingStatus.complete, harness.store.accounts.complete]).toEqual([false, false]);
    const statuses = (results: { status: number }[]) =>
      new Set(results.map(({ status }) => status));
    expect(statuses(client.createAccounts(accounts))).toEqual(new Set([AccountStatus.exists]));
    expect(statuses(client.createTransfers(holds))).toEqual(new Set([TransferStatus.exists]));
    harness.sleep(61_000_000_000n);
    expect(harness.store.expiries.count).toBe(holds.length);
  },
);

test("a query finds the few rows that two long lists of masks share, in both directions", () => {
  const client = new MachineClient(
    new StoreHarness(new EngineStore(1, { barOps: 1, cutRows: 5000 })),
  );
  client.harness.raise();
  client.createAccounts(times(4, (at) => makeAccount(BigInt(at + 1), { ledger: at < 2 ? 1 : 2 })));
  // Masks are compared 128 at a time, which are 2,048 rows.
  const shared = [10, 2060, 2900, 4990];
  const transfers = times(5000, (row) => {
    const ledger = shared.includes(row) ? 1 : 1 + (row % 2);
    const code = shared.includes(row) ? 2 : ledger;
    const debit = BigInt(2 * ledger);
    return makeTransfer(BigInt(row + 1), debit, debit - 1n, 1n, { ledger, code });
  });
  while (transfers.length > 0) client.createTransfers(transfers.splice(0, 1000));
  expect(client.harness.store.indexes.cut.transfers, "the masks are sorted").toBe(5000);
  const rowsOf = (flags: number) =>
    client
      .queryTransfers(makeQueryFilter({ ledger: 1, code: 2, flags }))
      .map(({ id }) => Number(id) - 1);
  expect([rowsOf(0), rowsOf(1)]).toEqual([shared, shared.toReversed()]);
});
