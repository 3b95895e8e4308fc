/**
 * The state machine on the storage engine without caches, beside the reference model. Every reply is checked. A twin
 * with large caches and no restarts can execute the same ops, and must write the same replies and checkpoints.
 */
import { expect } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { defaultReadBudgets, type ReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import { CrashHarness } from "../ledger/crash-harness.ts";
import { EngineStore } from "../ledger/engine-store.ts";
import { LeftQuery, StoreHarness } from "../ledger/harness.ts";
import { BundleOperation, readBundleFault } from "../reference/books/bundles.ts";
import { readFault } from "../reference/books/reads.ts";
import { deadlineOf } from "../reference/books/rules.ts";
import {
  BookOperation,
  type BookRequest,
  dayAt,
  decodeResults,
  encodeBookRequest,
  type Item,
  rowsMax,
  second,
} from "../reference/books/wire.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { executeRequest, Operation } from "../reference/operations.ts";
import { differenceText } from "../simulator/checkers/difference.ts";
import { FinalState } from "../simulator/checkers/final-state.ts";
import { Money } from "../simulator/checkers/money.ts";
import { BookWorkload } from "../simulator/workload/books.ts";

function fail(reason: string): never {
  throw new Error(reason);
}

/** Each budget is shrunken in about half of the draws, so that each also ends pages alone. */
function drawBudgets(random: Prng): ReadBudgets {
  const { workPerRow, waitsMax, chunkRowsMax } = defaultReadBudgets;
  return {
    workPerRow: random.chance(0.5) ? workPerRow : 2 ** random.range(0, 9) / rowsMax,
    waitsMax: random.chance(0.5) ? waitsMax : random.below(8),
    chunkRowsMax: random.chance(0.3) ? chunkRowsMax : random.range(1, 5),
    waitsMin: random.range(1, 4),
  };
}

export class Rig {
  readonly ledger = new ReferenceLedger();
  readonly model = this.ledger.books;
  readonly random: Prng;
  readonly workload: BookWorkload;
  readonly harness: CrashHarness;
  private readonly twins: StoreHarness<EngineStore>[] = [];
  private readonly budgetRandom: Prng | null;

  /** With `shrunken`, each read draws new budgets. They stay for the writes after it, but the twin keeps the defaults. */
  constructor(
    seed: number,
    {
      cutRows = 200,
      names = 3,
      itemsMax = 8,
      twin = false,
      shrunken = false,
      level = levelLatest.number,
      cacheBytes = 0,
    } = {},
  ) {
    this.budgetRandom = shrunken ? new Prng(seed + 1000) : null;
    const runs = { barOps: 2, cutRows, blockEntriesShort: cutRows, blockEntriesLong: cutRows / 2 };
    const store = (cacheBytes: number) =>
      new EngineStore(seed, runs, undefined, { cacheBytes, opRowsMax: 8192 });
    this.random = new Prng(seed);
    this.harness = new CrashHarness(store(cacheBytes), this.random);
    this.harness.clock = BigInt(Date.UTC(2028, 1, 27) / 1000) * second;
    if (twin) this.twins.push(new StoreHarness(store(2 ** 26)));
    this.raise(level);
    this.ledger.boundPulses();
    this.workload = new BookWorkload(this.random, this.model, {
      names,
      itemsMax,
      now: () => this.harness.clock,
    });
  }

  /** Before its first request to books. */
  dropKernelOfTwin(): void {
    for (const twin of this.twins) {
      twin.kernels = null;
      Object.assign(twin.machine["bookOptions"], { kernels: null });
    }
  }

  raise(level: number): void {
    for (const harness of [this.harness, ...this.twins]) harness.raise(level);
    this.model.level = level;
  }

  /** Outside the log, and unchecked. */
  read = (operation: number, body: Uint8Array): Uint8Array => {
    const { timestamp, readBudgets } = this.harness;
    if (this.budgetRandom !== null) {
      Object.assign(readBudgets, drawBudgets(this.budgetRandom));
      this.harness.opWaits = this.budgetRandom.chance(0.3);
    }
    const reply = this.harness.ask(operation, body);
    this.harness.timestamp = timestamp;
    return reply instanceof LeftQuery ? reply.finish() : reply;
  };

  submit(operation: number, body: Uint8Array, endsOp = true): Uint8Array {
    if (operation === BookOperation.read || operation === BundleOperation.read) {
      const reply = this.read(operation, body);
      const faultOf = operation === BookOperation.read ? readFault : readBundleFault;
      const fault = faultOf(this.model, body, reply);
      return fault === null ? reply : fail(fault);
    }
    const all = [this.harness, ...this.twins];
    for (const twin of this.twins) twin.clock = this.harness.clock;
    const replies = all.map((harness) => harness.execute(operation, body));
    const expected = executeRequest(this.ledger, operation, body, this.harness.timestamp);
    for (const reply of replies)
      if (Buffer.compare(reply, expected) !== 0) fail(differenceText(operation, reply, expected));
    if (endsOp) for (const harness of all) harness.endOp();
    return expected;
  }

  /** A request with the whole room. */
  bodyOf(items: Item[], fields: Partial<BookRequest> = {}): Uint8Array {
    const chartVersion = this.model.byName.get("main")?.charts.length ?? 0;
    return encodeBookRequest({
      rows: rowsMax,
      chartVersion,
      today: dayAt(this.harness.clock),
      book: "main",
      poster: "",
      items,
      ...fields,
    });
  }

  /** Returns the statuses. */
  send(operation: number, ...items: Item[]): string[] {
    return decodeResults(this.submit(operation, this.bodyOf(items)))!.map(({ status }) => status);
  }

  /** Sends the pulses that the ledger asks for. No hold may outlive them. */
  sleep(nanoseconds: bigint): void {
    const { harness, model } = this;
    harness.clock += nanoseconds;
    while (harness.pulseDue(harness.clock)) this.submit(Operation.pulse, new Uint8Array(0));
    for (const hold of model.openHolds)
      if (deadlineOf(hold) <= harness.clock) fail(`${hold.entry.key} has not expired`);
  }

  restart(): void {
    this.harness.restart();
    // A clean restart adds empty ops up to a checkpoint.
    for (const twin of this.twins) while (twin.store.op < this.harness.store.op) twin.endOp();
  }

  /** All plain rows, all books, and the twin's checkpoints, whose checksums cover every block. */
  compareAll(): void {
    new FinalState(this.ledger, new Money(fail), fail).compare("the ledger", this.read);
    for (const { store } of this.twins) {
      expect(store.roots.size).toBeGreaterThan(10);
      expect([...store.roots]).toEqual([...this.harness.store.roots].slice(0, store.roots.size));
    }
  }
}
