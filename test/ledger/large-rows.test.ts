/**
 * Row numbers beyond 32 bits. The tables start just below a power of two, and the ledger crosses it while it is compared
 * with the reference ledger, which has no row numbers. Restarts, power cuts and state syncs come in between.
 */

import { expect, test } from "vitest";
import { levelServed } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { TransferFlag } from "../../src/protocol/records.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import type { Counts } from "../simulator/trace.ts";
import { Comparison } from "./comparison.ts";
import { CrashHarness } from "./crash-harness.ts";
import { EngineStore } from "./engine-store.ts";
import { observeEngine } from "./observe-engine.ts";

const clock = 1_795_000_000_000_000_000n;
const world = { accounts: 150, hotAccounts: 12, transfers: 4000, eventsMax: 40, imports: 0 };
const runs = { barOps: 1, cutRows: 20, blockEntriesShort: 12, blockEntriesLong: 8 };

/** Every third restart is a state sync. */
class SyncingStore extends EngineStore {
  restarts = 0;
  blocksSynced = 0;

  override reopen(): void {
    super.reopen();
    this.restarts += 1;
    if (this.restarts % 3 === 1) this.blocksSynced += this.syncToNewFile(this.restarts);
  }
}

const borders = [
  { name: "2^31", transfers: 2 ** 31, accounts: 2 ** 31 },
  { name: "2^32", transfers: 2 ** 32, accounts: 2 ** 32 },
  { name: "the limits", transfers: 2 ** 40 - 2 ** 32, accounts: 2 ** 36 - 2 ** 30 },
];

test.each(borders)("rows that cross $name", ({ transfers, accounts }) => {
  const seed = Math.round(Math.log2(transfers));
  const random = new Prng(seed);
  const origin = {
    ...positionZero,
    transfers: transfers - 9,
    usedUpIds: transfers - 30,
    accounts: accounts - 7,
  };
  const counts: Counts = {};
  const store = new SyncingStore(seed, { ...runs, origin }, (engine) =>
    observeEngine(engine, counts),
  );
  const harness = new CrashHarness(store, new Prng(seed), 2);
  const steps = Array.from({ length: 700 }, (_, step) => ({
    seed: random.below(2 ** 31),
    action: step % 70 === 69 ? 0 : random.range(3, 99),
  }));
  const comparison = new Comparison({ storeSeed: seed, world, clock, steps }, harness);
  comparison.run();

  expect(store.settings.level).toBe(levelServed);
  expect(store.accounts.count).toBeGreaterThan(accounts);
  // Covered rows are found through runs on disk.
  expect(store.indexes.covered.transfers).toBeGreaterThan(transfers + 100);
  expect(store.indexes.covered.usedUpIds).toBeGreaterThan(transfers);
  expect(store.expiries.count).toBeGreaterThan(transfers);
  expect(postsIn(comparison)).toBeGreaterThan(5);
  expect(counts["merges into level 2"]).toBeGreaterThan(0);
  expect(counts["requests that waited for rows"]).toBeGreaterThan(0);
  expect(harness.cuts).toBeGreaterThan(0);
  expect(store.blocksSynced).toBeGreaterThan(50);
});

function postsIn({ ledger }: Comparison): number {
  const posts = [...ledger.transfers.values()].filter(
    ({ flags }) => (flags & TransferFlag.postPendingTransfer) !== 0,
  );
  return posts.length;
}
