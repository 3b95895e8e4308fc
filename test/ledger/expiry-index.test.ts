/**
 * Expiry at format level 2 (docs/protocol/operations.md §12.2): the index on the storage engine, bounded pulses, the
 * raise while transfers are pending, and what a start reads.
 */
import { expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { pipelinePrepareMax } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { eventsMax } from "../../src/protocol/operations.ts";
import {
  accountCodec,
  changeEventsFilterCodec,
  encodeArray,
  transferCodec,
} from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, executeRequest, Operation } from "../reference/operations.ts";
import type { Transfer } from "../reference/records.ts";
import { CrashHarness } from "./crash-harness.ts";
import { EngineStore } from "./engine-store.ts";
import { type DrivenStore, operationPulse, StoreHarness } from "./harness.ts";
import { MemoryStore } from "./memory-store.ts";

const second = 1_000_000_000n;
const never = (1n << 63n) - 1n;

/** A ledger of two accounts beside the reference ledger. Every reply is compared. */
class Pair<Store extends DrivenStore> {
  readonly ledger = new ReferenceLedger();
  pulses = 0;
  private nextId = 1n;
  private comparedUntil = 0n;

  constructor(readonly harness: StoreHarness<Store>) {
    harness.onOperation = (operation, _body, timestamp) => {
      if (operation !== operationPulse) return;
      this.pulses += 1;
      this.ledger.pulse(timestamp);
    };
    const accounts = encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]);
    this.request(Operation.createAccounts, accounts);
  }

  raise(): void {
    this.harness.raise();
    this.ledger.boundPulses(this.harness.pulseEntriesMax);
  }

  /** Creates a pending transfer for each timeout, and returns the ids. */
  hold(timeouts: readonly number[]): bigint[] {
    const holds = timeouts.map((timeout) =>
      makeTransfer(this.id(), 1n, 2n, 1n, { flags: 2, timeout }),
    );
    this.create(holds);
    return holds.map(({ id }) => id);
  }

  void(ids: readonly bigint[]): void {
    const fields = { flags: 8, ledger: 0, code: 0 };
    this.create(
      ids.map((id) => makeTransfer(this.id(), 0n, 0n, 0n, { ...fields, pending_id: id })),
    );
  }

  /** Compares the change events since the last call. No transfer may be overdue. */
  compareEvents(): void {
    const { changes } = this.ledger;
    for (;;) {
      const left = changes.filter(({ timestamp }) => timestamp > this.comparedUntil);
      const filter = { timestamp_min: this.comparedUntil + 1n, timestamp_max: 0n, limit: 2730 };
      this.request(Operation.getChangeEvents, changeEventsFilterCodec.encode(filter));
      this.comparedUntil = left.slice(0, 2730).at(-1)?.timestamp ?? this.comparedUntil;
      if (left.length <= 2730) break;
    }
    expect(this.ledger.nextExpiry() ?? never).toBeGreaterThan(this.harness.timestamp);
  }

  get expired(): number {
    return [...this.ledger.pendingStates.values()].filter((state) => state === "expired").length;
  }

  private id(): bigint {
    this.nextId += 1n;
    return this.nextId;
  }

  private create(transfers: readonly Transfer[]): void {
    this.request(Operation.createTransfers, encodeArray(transferCodec, transfers));
  }

  private request(operation: number, events: Uint8Array): void {
    const { harness } = this;
    const body = encodeRequest(operation, [events]);
    const reply = harness.execute(operation, body);
    const expected = executeRequest(this.ledger, operation, body, harness.timestamp);
    expect(Buffer.compare(reply, expected), `reply to operation ${operation}`).toBe(0);
    harness.endOp();
    harness.pulseWhileDue();
  }
}

function inMemory(pulseEntriesMax?: number): Pair<MemoryStore> {
  return new Pair(new StoreHarness(new MemoryStore(3, 0.5), undefined, undefined, pulseEntriesMax));
}

function same(count: number, timeout: number): number[] {
  return new Array<number>(count).fill(timeout);
}

test("a pulse may examine more entries than a full pipeline adds", () => {
  expect(levelLatest.pulseEntriesMax).toBeGreaterThan(pipelinePrepareMax * eventsMax);
});

test("resolved transfers cause one pulse per budget, and no pulse when they are resolved", () => {
  const pair = inMemory(50);
  pair.raise();
  const ids: bigint[] = [];
  for (let batch = 0; batch < 200; batch += 1) {
    ids.push(...pair.hold([10]));
    pair.harness.sleep(second / 100n);
  }
  pair.pulses = 0;
  pair.void(ids);
  expect(pair.pulses).toBe(0);
  for (let step = 0; step < 1500; step += 1) pair.harness.sleep(second / 100n);
  expect(pair.pulses).toBe(4);
  expect(pair.harness.pulseDue(never)).toBe(false);
});

test("a due transfer behind resolved ones expires with the pulses that follow at once", () => {
  const pair = inMemory(10);
  pair.raise();
  pair.void(pair.hold(same(35, 1)));
  pair.hold([1]);
  pair.pulses = 0;
  pair.harness.sleep(2n * second);
  expect([pair.pulses, pair.ledger.pulses.cutShort, pair.expired]).toEqual([4, 3, 1]);
  pair.compareEvents();
});

test("a new transfer that expires before the position is not missed", () => {
  const pair = inMemory();
  pair.raise();
  pair.void(pair.hold([1, 50, 60]));
  pair.hold([100]);
  pair.harness.sleep(2n * second);
  expect(pair.harness.pulseDue(pair.harness.clock + 90n * second)).toBe(false);
  const state = pair.harness.machine["state"];
  expect(state.pulseRow).toBe(6);
  pair.hold([5]);
  expect(state.pulseRow).toBe(0);
  pair.harness.restart();
  pair.harness.sleep(6n * second);
  expect(pair.expired).toBe(1);
  pair.compareEvents();
});

test("transfers that expire in the same nanosecond keep their order across the raise and the budget", () => {
  const pair = inMemory(1);
  const { harness } = pair;
  harness.sleep(second);
  for (let timeout = 8; timeout > 0; timeout -= 1) {
    if (timeout === 6) pair.raise();
    pair.hold([timeout]);
    harness.clock += second;
  }
  const times = [...pair.ledger.transfers.values()].map(
    ({ timestamp, timeout }) => timestamp + BigInt(timeout) * second,
  );
  expect(new Set(times).size).toBe(1);
  pair.pulses = 0;
  harness.restart();
  harness.sleep(second);
  expect([pair.pulses, pair.expired]).toEqual([6, 8]);
  pair.compareEvents();
});

test("a pulse expires 8,190 from the queue and the index together", () => {
  const pair = inMemory();
  pair.hold(same(300, 1));
  pair.raise();
  pair.hold(same(8000, 1));
  pair.pulses = 0;
  pair.harness.sleep(2n * second);
  expect([pair.pulses, pair.expired]).toEqual([2, 8300]);
  pair.compareEvents();
});

const smallBlocks = { barOps: 1, cutRows: 30, blockEntriesShort: 7, blockEntriesLong: 8 };
/** Blocks longer than a cursor's window, and tails longer than the step of their sorted copies. */
const largeBlocks = { barOps: 2, cutRows: 2500, blockEntriesShort: 600, segmentEntries: 1500 };

test.each([
  {
    name: "small blocks",
    runs: { ...smallBlocks, segmentEntries: 8 },
    batch: 30,
    steps: 80,
    budget: 9,
  },
  { name: "large blocks", runs: largeBlocks, batch: 900, steps: 30, budget: 500 },
])(
  "runs, generations and the queue are merged, across power cuts: $name",
  ({ runs, batch, steps, budget }) => {
    const random = new Prng(batch);
    const store = new EngineStore(batch, runs);
    const harness = new CrashHarness(store, new Prng(batch), budget);
    const pair = new Pair(harness);
    let open: bigint[] = [];
    for (let step = 0; step < steps; step += 1) {
      if (step === steps / 5) pair.raise();
      const timeouts = Array.from({ length: random.range(1, batch) }, () => random.below(12));
      open.push(...pair.hold(timeouts));
      const resolved = new Set(open.filter(() => random.chance(0.4)).slice(0, batch));
      if (resolved.size > 0) pair.void([...resolved]);
      open = open.filter((id) => !resolved.has(id));
      if (random.chance(0.2)) harness.restart();
      if (random.chance(0.6)) harness.sleep(BigInt(random.below(3000)) * 1_000_000n);
    }
    harness.sleep(20n * second);
    pair.compareEvents();
    expect(harness.pulseDue(never)).toBe(false);
    expect(pair.ledger.pulses.cutShort).toBeGreaterThan(3);
    expect(harness.cuts).toBeGreaterThan(0);
    const index = store.engine.summary().indexes[13]!;
    expect(index.name).toBe("transfers by expiry");
    expect(index.entries).toBeGreaterThan((batch * steps) / 5);
  },
);

/** Counts the transfers that a start fetches. */
class CountingStore extends EngineStore {
  rowsFetched = 0;

  override fetch(...call: Parameters<EngineStore["fetch"]>): boolean {
    if (call[0] === this.engine.transfers) this.rowsFetched += call[2];
    return super.fetch(...call);
  }
}

test("memory and starts do not grow with pending transfers, once those before the raise are gone", () => {
  const store = new CountingStore(5, { barOps: 1, cutRows: 50 });
  const pair = new Pair(new StoreHarness(store));
  const start = (): { rows: number; queued: number } => {
    store.rowsFetched = 0;
    pair.harness.restart();
    const derived = store.transfers.count - store.indexes.covered.transfers;
    // One more for the last timestamp.
    const rows = store.rowsFetched - derived - 1;
    return { rows, queued: pair.harness.machine["state"].expiryQueue.count };
  };
  const fill = (timeout: number): void => {
    for (let batch = 0; batch < 5; batch += 1) pair.hold(same(100, timeout));
  };
  fill(0);
  const old = pair.hold([5, 1000, 1000]);
  pair.raise();
  expect(store.engine.summary().indexes.length).toBe(19);
  fill(2000);
  fill(0);
  expect(start()).toEqual({ rows: 3, queued: 3 });
  pair.harness.sleep(10n * second);
  pair.void([old[1]!]);
  expect(start()).toEqual({ rows: 1, queued: 1 });
  pair.harness.sleep(1000n * second);
  expect(start()).toEqual({ rows: 0, queued: 0 });
  pair.harness.sleep(1000n * second);
  expect(pair.expired).toBe(502);
  pair.compareEvents();
});

test("a snapshot that does not fit the level or the tables is refused", () => {
  const pair = inMemory();
  const { machine } = pair.harness;
  const snapshot = (): Uint32Array => {
    const words = new Uint32Array(machine.snapshotWords);
    machine.snapshot(words, 0);
    return words;
  };
  pair.hold([0, 5, 5]);
  const before = snapshot();
  pair.raise();
  const after = snapshot();
  expect([after[0], ...after.subarray(3, 8)]).toEqual([3, 0, 0, 3, 2, 1]);
  expect(machine.restore(before, 0)).toBe(false);
  for (const word of [0, 3, 4, 5, 6, 7]) {
    const damaged = after.slice();
    damaged[word]! += 4;
    expect(machine.restore(damaged, 0), `word ${word}`).toBe(false);
  }
  expect(machine.restore(after, 0)).toBe(true);
});
