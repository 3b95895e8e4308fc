// @module-tag quick
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { allocateOnHeap } from "../../src/ledger/indexes/slabs.ts";
import { LedgerState } from "../../src/ledger/ledger-state.ts";
import { PendingStatus } from "../../src/protocol/records.ts";
import { MemoryStore } from "./memory-store.ts";

test("pending transfers are found among those of any other status", () => {
  const random = new Prng(4);
  const store = new MemoryStore(1);
  const table = store.pendingStatus;
  const state = new LedgerState(store, {
    allocateWords: allocateOnHeap,
    seed: 0,
    accountIdsMax: 0,
  });
  const others = [0, 0, 0, 0, 2, 3, 4];
  const statuses = Array.from({ length: 2000 }, () =>
    random.chance(0.05) ? PendingStatus.pending : others[random.below(others.length)]!,
  );
  for (const status of statuses) {
    const row = table.append();
    table.touch(row);
    table.slabBytes[row >>> table.slabShift]![row & ((1 << table.slabShift) - 1)] = status;
  }
  for (let times = 0; times < 2000; times += 1) {
    const from = random.below(statuses.length);
    const end = from + random.below(Math.min(100, statuses.length - from) + 1);
    const found = statuses.slice(from, end).indexOf(PendingStatus.pending);
    expect(state.nextPending(from, end)).toBe(found < 0 ? end : from + found);
  }
});
