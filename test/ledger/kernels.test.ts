/**
 * Three ledgers execute the same requests: with the addon's kernels, with their TypeScript twins, and with the general
 * path alone. Their replies must be the reference ledger's, and their snapshots and checkpoints must be equal.
 */

import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { TransferFlag } from "../../src/protocol/records.ts";
import { positionZero } from "../../src/storage/runs/cut-position.ts";
import type { RunOptions } from "../../src/storage/runs/options.ts";
import {
  accountCodec,
  createResultCodec,
  decodeArray,
  encodeArray,
  transferCodec,
} from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeSettling, makeTransfer } from "../reference/make.ts";
import { encodeRequest, executeRequest, Operation, splitReply } from "../reference/operations.ts";
import { created, type Transfer, TransferStatus } from "../reference/records.ts";
import { everyNthSeed, sweep } from "../support/sweeps.ts";
import { EngineStore } from "./engine-store.ts";
import { operationPulse, StoreHarness } from "./harness.ts";
import { accounts, KernelRequests, max } from "./kernel-requests.ts";

const addon = loadAddon()!;
const { linked, pending, postPendingTransfer, voidPendingTransfer } = TransferFlag;
const runs = { barOps: 2, cutRows: 1500, segmentEntries: 333 };
const second = 1_000_000_000n;

class Ledgers {
  readonly reference = new ReferenceLedger();
  /** Transfers that the kernel created, by their flags. */
  readonly byKernel: number[] = Array(voidPendingTransfer + linked + 1).fill(0);
  private readonly harnesses: StoreHarness<EngineStore>[];
  private id = max - 100_000n;

  constructor(seed: number, options: Partial<RunOptions> = runs, accountIdsMax?: number) {
    const counting: typeof addon = {
      ...addon,
      createPlain: (...values) => {
        const count = addon.createPlain(...values);
        const [events, at] = [values[20], values[21]];
        for (let index = 0; index < count; index += 1) {
          this.byKernel[events[at + 32 * index + 29]! >>> 16]! += 1;
        }
        return count;
      },
    };
    this.harnesses = [counting, null, null].map((kernels) => {
      const harness = new StoreHarness(new EngineStore(seed, options), undefined, accountIdsMax);
      harness.kernels = kernels;
      return harness;
    });
    this.harnesses[0]!.onOperation = (operation, _body, timestamp) => {
      if (operation === operationPulse) this.reference.pulse(timestamp);
    };
    this.restart();
    this.execute(Operation.createAccounts, [encodeArray(accountCodec, accounts)]);
    this.endOp();
  }

  /** Whether the kernel's ledger has every account in its id table. */
  get knowsAllIds(): boolean {
    return this.harnesses[0]!.machine["state"].accountSearch.complete;
  }

  get timestamp(): bigint {
    return this.harnesses[0]!.timestamp;
  }

  /** The next request's first event gets the timestamp after this one. No pulse runs. */
  setClock(time: bigint): void {
    for (const harness of this.harnesses) harness.clock = time;
  }

  pay(debit: number, credit: number, amount: bigint, fields: Partial<Transfer> = {}): Transfer {
    return makeTransfer(++this.id, accounts[debit]!.id, accounts[credit]!.id, amount, fields);
  }

  settle(hold: Transfer, flags: number = postPendingTransfer): Transfer {
    return makeSettling(++this.id, hold.id, hold.amount, flags);
  }

  /** Returns the statuses. */
  create(...batches: Transfer[][]): number[] {
    const encoded = batches.map((batch) => encodeArray(transferCodec, batch));
    const reply = this.execute(Operation.createTransfers, encoded);
    return splitReply(Operation.createTransfers, reply)!
      .flatMap((part) => decodeArray(createResultCodec, part))
      .map(({ status }) => status);
  }

  private execute(operation: number, batches: Uint8Array[]): Uint8Array {
    const body = encodeRequest(operation, batches);
    const replies = this.harnesses.map((harness) => harness.execute(operation, body));
    const expected = executeRequest(this.reference, operation, body, this.timestamp);
    expect(replies.map((reply) => Buffer.compare(reply, expected))).toEqual([0, 0, 0]);
    this.expectEqual((harness) => harness["takeSnapshot"]());
    return expected;
  }

  private expectEqual(read: (harness: StoreHarness<EngineStore>) => unknown): void {
    const [native, twin, general] = this.harnesses.map(read);
    expect(native).toEqual(general);
    expect(twin).toEqual(general);
  }

  endOp(): void {
    for (const harness of this.harnesses) harness.endOp();
  }

  pulse(): void {
    for (const harness of this.harnesses) harness.pulseWhileDue();
  }

  raise(): void {
    for (const harness of this.harnesses) harness.raise();
    this.reference.boundPulses();
  }

  /** Compares all checkpoints so far. A checkpoint's root covers every row, index entry and block address. */
  restart(): void {
    for (const harness of this.harnesses) harness.restart();
    this.harnesses[2]!.machine["creates"]["plain"].allows = () => false;
    this.expectEqual((harness) => harness.store["roots"]);
  }
}

function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

test.each(everyNthSeed(3, 3))("equal replies and checkpoints, seed %i", sweep, (seed) => {
  // With an origin, account rows are too large for the slots of the id table.
  const origin = {
    ...positionZero,
    transfers: 2 ** 32 - 700,
    usedUpIds: 0,
    accounts: 2 ** 30 - 350,
  };
  const ledgers = new Ledgers(seed, seed % 3 === 2 ? { ...runs, origin } : runs);
  const random = new Prng(seed);
  const requests = new KernelRequests(random);
  const statuses = new Set<number>();
  for (let op = 0; op < 40; op += 1) {
    if (op === 20) ledgers.raise();
    if (op === 30) ledgers.restart();
    // Pending transfers expire, and the timestamps of the batch cross a multiple of 2^32.
    if (op % 8 === 7) ledgers.setClock(((ledgers.timestamp + second) | 0xffff_ffffn) - 20n);
    // The requests of a group share an op.
    const group = random.range(1, 2);
    for (let request = 0; request < group; request += 1) {
      const counts = [random.range(1, 900 / group), random.below(40)];
      for (const status of ledgers.create(...counts.map((count) => requests.batch(count)))) {
        statuses.add(status);
      }
    }
    ledgers.endOp();
    if (random.chance(0.5)) ledgers.pulse();
  }
  ledgers.restart();
  expect(ledgers.byKernel[0], "transfers by the kernel").toBeGreaterThan(2000);
  expect(ledgers.byKernel[pending], "pending transfers").toBeGreaterThan(1000);
  expect(ledgers.byKernel[postPendingTransfer], "posts").toBeGreaterThan(200);
  expect(ledgers.byKernel[voidPendingTransfer], "voids").toBeGreaterThan(200);
  expect([...statuses]).toEqual(
    expect.arrayContaining([
      TransferStatus.exceeds_credits,
      TransferStatus.exceeds_debits,
      TransferStatus.overflows_debits_posted,
      TransferStatus.debit_account_already_closed,
      TransferStatus.credit_account_already_closed,
      TransferStatus.pending_transfer_expired,
      TransferStatus.pending_transfer_already_posted,
      TransferStatus.pending_transfer_already_voided,
      TransferStatus.pending_transfer_not_pending,
      TransferStatus.pending_transfer_has_different_amount,
      TransferStatus.exceeds_pending_transfer_amount,
      TransferStatus.id_already_failed,
    ]),
  );
});

test.each(everyNthSeed(3, 3))("the same with many chains, seed %i", sweep, (seed) => {
  const ledgers = new Ledgers(seed);
  const random = new Prng(seed);
  const requests = new KernelRequests(random);
  const link = (one: Transfer): Transfer =>
    random.chance(0.5) ? { ...one, flags: one.flags | linked } : one;
  for (let op = 0; op < 40; op += 1) {
    if (op === 20) ledgers.raise();
    ledgers.create(requests.batch(random.range(1, 300)).map(link));
    ledgers.endOp();
  }
  ledgers.restart();
  for (const flags of [0, pending, postPendingTransfer, voidPendingTransfer]) {
    expect(ledgers.byKernel[flags | linked], `linked, with flags ${flags}`).toBeGreaterThan(0);
  }
});

// With 0 the id table is emptied before every request. With 300 it keeps some accounts, and the older table others.
test.each([0, 300])("equal results with room for %i of the account ids", (accountIdsMax) => {
  // Small runs, so that the ids of most accounts are only on disk.
  const ledgers = new Ledgers(1, { ...runs, cutRows: 200 }, accountIdsMax);
  const random = new Prng(4);
  const requests = new KernelRequests(random);
  for (let op = 0; op < 24; op += 1) {
    if (op === 4) ledgers.raise();
    if (op === 16) ledgers.restart();
    ledgers.create(requests.batch(random.range(1, 400)));
    expect(ledgers.knowsAllIds).toBe(false);
    ledgers.endOp();
  }
  ledgers.restart();
  for (const flags of [0, pending, postPendingTransfer, voidPendingTransfer]) {
    expect(ledgers.byKernel[flags], `by the kernel, with flags ${flags}`).toBeGreaterThan(30);
  }
});

test("the kernel takes chains, and the plain transfers between them", () => {
  const ledgers = new Ledgers(1);
  // The last link of a chain has no flag, and the second chain fails there.
  const chain = (credit: number): Transfer[] => [
    ledgers.pay(0, 1, 1n, { flags: linked }),
    ledgers.pay(0, credit, 1n),
  ];
  const plain = (): Transfer[] => times(300, () => ledgers.pay(0, 1, 1n));
  ledgers.create([...chain(1), ...plain(), ...chain(0), ...plain()]);
  expect(ledgers.reference.transfers.size).toBe(602);
  expect([ledgers.byKernel[0], ledgers.byKernel[linked]]).toEqual([601, 1]);
  ledgers.restart();
});

function chainOf(transfers: Transfer[]): Transfer[] {
  return transfers.map((one, index) =>
    index + 1 < transfers.length ? { ...one, flags: one.flags | linked } : one,
  );
}

test("a chain that breaks at any event leaves no balance, hold or id behind", () => {
  const ledgers = new Ledgers(1);
  const held = { flags: pending, timeout: 9 };
  const holds = times(2, () => ledgers.pay(0, 1, 2n ** 64n + 5n, held));
  ledgers.create(holds);
  // Account 3 has a limit, and spends what the chain gives it.
  const links = [
    ledgers.pay(0, 3, 2n ** 64n),
    ledgers.pay(3, 1, 2n ** 64n - 1n, { ...held, timeout: 1 }),
    { ...ledgers.settle(holds[0]!), amount: 7n },
    ledgers.settle(holds[1]!, voidPendingTransfer),
    ledgers.pay(3, 2, 1n),
  ];
  for (let at = 0; at <= links.length; at += 1) {
    const broken = chainOf(links.toSpliced(at, 0, ledgers.pay(3, 0, 2n ** 65n)));
    const statuses = ledgers.create([ledgers.pay(0, 1, 1n), ...broken]);
    expect(statuses[1 + at]).toBe(TransferStatus.exceeds_credits);
  }
  expect(ledgers.create(chainOf([...links, links[0]!]))).not.toContain(created);
  expect(ledgers.create(chainOf(links).slice(0, -1))).not.toContain(created);
  expect(ledgers.create(chainOf(links))).toEqual(links.map(() => created));
  expect(ledgers.byKernel[linked | voidPendingTransfer]).toBe(1);
  ledgers.restart();
});

test("chains cross the ends of blocks and sheets", () => {
  const ledgers = new Ledgers(1);
  for (const length of [7, 255, 256, 257]) {
    const chain = (lastCredit: number): Transfer[] =>
      chainOf([...times(length - 1, () => ledgers.pay(0, 1, 1n)), ledgers.pay(0, lastCredit, 1n)]);
    const statuses = ledgers.create([1, 0, 1].flatMap(chain));
    expect(statuses.filter((status) => status === created)).toHaveLength(2 * length);
    ledgers.endOp();
  }
  ledgers.restart();
});

test("limits, overflow, amounts and time are exact to the unit", () => {
  const ledgers = new Ledgers(1);
  const createdOf = (batch: Transfer[]): number =>
    ledgers.create(batch).filter((status) => status === created).length;
  // Accounts 3 and 4 have limits: each gets 10, of which 4 are held, so six of twelve payments fit.
  ledgers.create([ledgers.pay(0, 3, 10n), ledgers.pay(4, 0, 10n)]);
  ledgers.create([3, 0].map((debit) => ledgers.pay(debit, debit ? 0 : 4, 4n, { flags: pending })));
  const either = (index: number): Partial<Transfer> => ({ flags: (index % 2) * pending });
  expect(createdOf(times(12, (index) => ledgers.pay(3, 0, 1n, either(index))))).toBe(6);
  expect(createdOf(times(12, (index) => ledgers.pay(0, 4, 1n, either(index))))).toBe(6);

  // Each of the four balances overflows alone.
  for (const [index, full] of [10, 15].entries()) {
    ledgers.create([ledgers.pay(full, full + 1, max - 4n, either(index))]);
    expect(createdOf(times(4, (index) => ledgers.pay(full, 0, 2n, either(index))))).toBe(2);
    expect(createdOf(times(4, (index) => ledgers.pay(0, full + 1, 2n, either(index))))).toBe(2);
  }

  // A void must name the pending amount. A post may name less.
  for (const [flags, expected] of [
    [voidPendingTransfer, 1],
    [postPendingTransfer, 2],
  ] as const) {
    const fives = times(3, () => ledgers.pay(0, 1, 5n, { flags: pending }));
    ledgers.create(fives);
    const amounts = fives.map((hold, index) => ({ ...hold, amount: BigInt(4 + index) }));
    expect(createdOf(amounts.map((hold) => ledgers.settle(hold, flags)))).toBe(expected);
  }

  // The posts come in reverse order, so the eleventh has the timestamp at which its pending transfer expires.
  const holds = times(21, () => ledgers.pay(0, 1, 1n, { flags: pending, timeout: 1 }));
  ledgers.create(holds);
  ledgers.setClock(ledgers.timestamp - 21n + second);
  expect(createdOf(holds.reverse().map((hold) => ledgers.settle(hold)))).toBe(10);

  const fields = { flags: pending, timeout: 4e9 };
  ledgers.setClock(2n ** 63n - 1n - 4n * second * second - 10n);
  expect(createdOf(times(21, () => ledgers.pay(0, 1, 1n, fields)))).toBe(10);
  ledgers.restart();
});

test("a post does not find a pending transfer that its chain has undone", () => {
  const ledgers = new Ledgers(1);
  // The chain is open where the second block of 256 events begins. Another transfer then takes the row.
  const hold = ledgers.pay(0, 1, 5n, { flags: pending | linked });
  const statuses = ledgers.create([
    ...times(255, () => ledgers.pay(0, 1, 1n, { flags: linked })),
    ...[hold, ledgers.pay(0, 0, 1n)],
    ...[ledgers.pay(0, 1, 5n, { flags: pending }), ledgers.pay(0, 1, 1n, { flags: linked })],
    ...[ledgers.pay(0, 1, 1n), ledgers.settle(hold)],
  ]);
  expect(statuses.at(-1)).toBe(TransferStatus.pending_transfer_not_found);
  ledgers.restart();
});
