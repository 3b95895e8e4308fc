/** The check of ids and balances passes every correct ledger, and names each planted fault. Runs and chunks are tiny. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { RecordIndex } from "../../src/ledger/books/record-index.ts";
import { recordConstants } from "../../src/ledger/record-constants.ts";
import { runKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import { filterWords, type RunKernels } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import { PendingStatus } from "../../src/protocol/records.ts";
import { verifyDerived } from "../../src/server/at-rest/derived/check.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import type { Run } from "../../src/storage/runs/run.ts";
import { chartItem, entryItem, one, times } from "../books/items.ts";
import { Rig } from "../books/rig.ts";
import { BookOperation, second } from "../reference/books/wire.ts";
import { accountCodec, encodeArray, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { type Transfer, TransferFlag } from "../reference/records.ts";
import { firstInCi } from "../support/sweeps.ts";
import { Comparison } from "./comparison.ts";
import { EngineStore } from "./engine-store.ts";
import { StoreHarness } from "./harness.ts";

const runs = { barOps: 1, cutRows: 20, blockEntriesShort: 12, blockEntriesLong: 4 };

function check({ engine, file }: EngineStore) {
  let isRead = false;
  const progress = new Map<string, number>();
  const work = verifyDerived(
    engine,
    () => {
      isRead = true;
    },
    ["ids", "balances"],
    (step, done, all) => progress.set(step, done / all),
    { chunkRows: 50, slicesMax: 40 },
  );
  for (;;) {
    isRead = false;
    const step = work.next();
    if (step.done) {
      const { ids, balances } = step.value;
      return { ids: ids!.ids, faults: [...ids!.faults, ...balances!.faults], progress };
    }
    file.until(() => isRead);
  }
}

const unfinishedRuns = ({ engine }: EngineStore) =>
  [...engine.indexes.ids.runs()].filter(({ complete, blocks }) => !complete && blocks > 0);

describe("a correct ledger passes", () => {
  const large = 2 ** 32 - 9;
  test.each(
    firstInCi(1, [
      { name: "at level 1 and after a raise", first: {}, raiseAt: 90 },
      {
        name: "with rows beyond 2^32",
        first: { transfers: large, usedUpIds: large, accounts: large },
      },
    ]),
  )("after each restart amid random requests, $name", ({ first, raiseAt }) => {
    const random = new Prng(7);
    const store = new EngineStore(1, { ...runs, origin: { ...positionZero, ...first } });
    const harness = new StoreHarness(store);
    const restart = harness.restart.bind(harness);
    const met = new Set<string>();
    harness.restart = () => {
      restart();
      const { faults, ids, progress } = check(store);
      expect(faults).toEqual([]);
      const tables = [store.transfers, store.usedUpIds, store.accounts];
      expect(ids).toBe(tables.reduce((sum, { count, firstRow }) => sum + count - firstRow, 0));
      expect([...progress.values()]).toEqual([1, 1]);
      for (const { level } of unfinishedRuns(store)) met.add(level === 0 ? "cut" : "merge");
      if (store.expiries.count > store.expiries.firstRow) met.add("expiry");
    };
    const world = { accounts: 40, hotAccounts: 8, transfers: 3000, eventsMax: 30, imports: 0.1 };
    const steps = times(160, (step) => ({
      seed: random.below(2 ** 31),
      action: step % 20 === 19 ? 0 : random.range(3, 99),
    }));
    const clock = 1_795_000_000_000_000_000n;
    new Comparison({ storeSeed: 1, world, clock, steps, raiseAt }, harness).run();
    expect([...met]).toEqual(expect.arrayContaining(["merge", "expiry"]));
  });

  test("amid random requests to books, at level 4 and after a raise", () => {
    const rig = new Rig(3, { cutRows: 60, level: 4 });
    for (let step = 1; step <= 120; step += 1) {
      if (step === 50) rig.raise(levelLatest.number);
      const { operation, body } = rig.workload.next();
      rig.submit(operation, body);
      rig.sleep(second);
      if (step % 15 === 0) expect(check(rig.harness.store).faults).toEqual([]);
    }
    expect(rig.harness.store.books.accountKeys.covered).toBeGreaterThan(0);
  });
});

/** Four accounts. Its filters come out empty while `spoilsFilters` says so. */
class Ledger extends StoreHarness<EngineStore> {
  private ids = 0n;

  constructor(spoilsFilters: (filters: Uint32Array) => boolean = () => false) {
    const real = runKernels();
    const buildFilter: RunKernels["buildFilter"] = (filters, at, ...rest) => {
      real.buildFilter(filters, at, ...rest);
      if (spoilsFilters(filters)) filters.fill(0, at, at + filterWords);
    };
    const kernels = Object.create(real, { buildFilter: { value: buildFilter } });
    super(new EngineStore(1, { ...runs, kernels }));
    const accounts = encodeArray(
      accountCodec,
      times(4, (at) => makeAccount(BigInt(at + 1))),
    );
    this.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, [accounts]));
  }

  send(...transfers: Transfer[]): void {
    const body = encodeRequest(Operation.createTransfers, [encodeArray(transferCodec, transfers)]);
    this.submit(Operation.createTransfers, body);
  }

  /** The ids rise, so no lookup would ever load a filter by itself. */
  grow(ops: number): this {
    for (let op = 0; op < ops; op += 1)
      this.send(...times(10, () => makeTransfer(1000n + this.ids++, 1n, 2n, 5n)));
    return this;
  }

  faults(): string[] {
    this.restart();
    return check(this.store).faults;
  }

  /** Adds to one word of an account's balances. */
  miscount(row: number, word: number, amount: number): void {
    const { accounts } = this.store;
    accounts.want(row);
    if (!this.store.bring(() => {})) while (this.store.deliver());
    accounts.touch(row);
    accounts.slabWords[0]![32 * row + recordConstants.accountBalancesWord + word]! += amount;
  }
}

describe("it finds", () => {
  const index = 'the index "transfer ids"';

  test("a wrong filter of a complete run", () => {
    let built = 0;
    // The first filter is that of transfers.
    const ledger = new Ledger(() => ++built === 1).grow(4);
    expect(ledger.faults()).toEqual([`lookups in ${index} miss 4 of its ids`]);
  });

  test("a wrong filter that a merge has written, before any lookup uses it", () => {
    let output: Run | undefined;
    const ledger = new Ledger((filters) => filters === output?.newFilters);
    while (output === undefined)
      output = ledger
        .grow(1)
        .store.engine.indexes.ids.merges.find(({ level }) => level === 1)?.output;
    while (output.filterRefs.length === 0) ledger.grow(1);
    expect(check(ledger.store).faults).toEqual([
      `an unfinished run of ${index} has wrong entries or filters`,
    ]);
  });

  test.each([
    ["is missing", () => {}],
    ["has the wrong id", (add: (id: number) => void) => add(77)],
  ])("an entry that %s", (_, instead) => {
    const ledger = new Ledger();
    const { ids } = ledger.store.engine.indexes;
    const add = ids.addLong.bind(ids);
    vi.spyOn(ids, "addLong").mockImplementationOnce((row) =>
      instead((id) => add(row, Uint32Array.of(id, 0, 0, 0), 0)),
    );
    ledger.send(makeTransfer(5n, 1n, 2n, 1n));
    expect(ledger.grow(6).faults()).toEqual([`${index} does not have the ids of its rows`]);
  });

  test.each([
    ["in memory", 0],
    ["in another run", 4],
    ["merged with the first", 30],
  ])("a transfer that was booked twice, whose second id is %s", (_, opsAfter) => {
    const ledger = new Ledger().grow(4);
    vi.spyOn(ledger.store.engine.indexes, "findIds").mockImplementationOnce((...all) => {
      all[3].fill(0);
      return true;
    });
    ledger.send(makeTransfer(1000n, 1n, 2n, 5n));
    expect(ledger.grow(opsAfter).faults()).toEqual([
      `${index} has ids that belong to several rows`,
    ]);
  });

  test("the key of an entry that its index lacks", () => {
    const rig = new Rig(1, { cutRows: 20 });
    rig.harness.kernels = null;
    rig.restart();
    rig.send(BookOperation.change, chartItem());
    const post = (key: number) => rig.send(BookOperation.post, entryItem(`${key}`, [one]));
    post(0);
    const bug = vi.spyOn(RecordIndex.prototype, "addKey").mockReturnValueOnce();
    onTestFinished(() => bug.mockRestore());
    times(20, (key) => post(key + 1));
    expect(check(rig.harness.store).faults).toEqual([
      'the index "record keys" does not have the ids of its rows',
    ]);
  });

  test.each([0, 4, 8, 12, 15])("a balance that is wrong in word %i", (word) => {
    const ledger = new Ledger().grow(1);
    ledger.miscount(1, word, 1);
    expect(check(ledger.store).faults).toEqual([
      "the balances of account 2 differ from its transfers",
    ]);
  });

  test("an amount on the wrong account, although debits equal credits", () => {
    const ledger = new Ledger().grow(1);
    ledger.miscount(0, 4, -5);
    ledger.miscount(3, 4, 5);
    expect(check(ledger.store).faults).toEqual([
      "the balances of account 1 differ from its transfers",
      "the balances of account 4 differ from its transfers",
    ]);
  });

  test.each([
    ["a hold that counts as voided, but was posted", 0, PendingStatus.voided],
    ["a hold that counts as expired, but was posted", 0, PendingStatus.expired],
    ["a post that counts as pending", 1, PendingStatus.pending],
  ])("%s", (_, row, status) => {
    const ledger = new Ledger();
    ledger.send(
      makeTransfer(5n, 1n, 2n, 9n, { flags: TransferFlag.pending }),
      makeSettling(6n, 5n, 4n, TransferFlag.postPendingTransfer),
    );
    expect(check(ledger.store).faults).toEqual([]);
    ledger.store.pendingStatus.slabBytes[0]![row] = status;
    expect(check(ledger.store).faults).toEqual([expect.stringMatching(/^the statuses of pending/)]);
  });
});
