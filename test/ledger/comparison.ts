/**
 * The state machine beside the reference ledger: random scripts of requests, pauses and restarts,
 * every reply compared byte for byte. Scripts come from fast-check, so a failing one is shrunk to
 * the requests that matter.
 *
 * Queries that leave the line of requests go on between later ones, some for long: their answers have to be those of
 * their own time, or, where they show balances of accounts, those of the moment when they end.
 */
import * as fc from "fast-check";
import { expect } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import {
  accountFilterCodec,
  changeEventsFilterCodec,
  createResultCodec,
  decodeArray,
  encodeArray,
  idCodec,
  queryFilterCodec,
} from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccountFilter, makeQueryFilter } from "../reference/make.ts";
import {
  encodeRequest,
  executeRequest,
  isValidBody,
  Operation,
  splitReply,
} from "../reference/operations.ts";
import { type DrivenStore, LeftQuery, operationPulse, type StoreHarness } from "./harness.ts";
import { RequestMaker, type World } from "./random-requests.ts";

export interface Step {
  readonly seed: number;
  /** 0…99: some restarts and pauses, mostly requests. */
  readonly action: number;
}

export interface Script {
  readonly storeSeed: number;
  readonly world: World;
  /** Nanoseconds. Small clocks let imported timestamps meet real ones. */
  readonly clock: bigint;
  readonly steps: readonly Step[];
  /** The step before which the ledger is raised to the latest level. Default: none. */
  readonly raiseAt?: number | undefined;
}

const queries: ReadonlySet<number> = new Set([
  Operation.getAccountTransfers,
  Operation.getAccountBalances,
  Operation.queryAccounts,
  Operation.queryTransfers,
  Operation.getChangeEvents,
]);

/** So many queries are under way at a time. */
const openMax = 4;

interface OpenQuery {
  readonly query: LeftQuery;
  readonly operation: number;
  readonly body: Uint8Array;
  readonly expected: Uint8Array;
}

export class Comparison {
  readonly ledger = new ReferenceLedger();
  events = 0;
  /** Transfers whose entries were in runs at a restart, and those whose entries were added again. */
  kept = 0;
  addedAgain = 0;
  /** Queries that ended while later requests were executed. */
  overtaken = 0;
  readonly statuses = new Map<string, number>();
  private open: OpenQuery[] = [];
  private readonly random: Prng;

  constructor(
    private readonly script: Script,
    readonly harness: StoreHarness<DrivenStore>,
  ) {
    this.harness.clock = script.clock;
    this.random = new Prng(script.storeSeed);
    this.harness.onOperation = (operation, _body, timestamp) => {
      if (operation === operationPulse) this.ledger.pulse(timestamp);
    };
  }

  run(): void {
    const { harness, script } = this;
    if (harness.store.settings.level.indexesExpiries)
      this.ledger.boundPulses(harness.pulseEntriesMax);
    for (const [index, { seed, action }] of script.steps.entries()) {
      if (index === script.raiseAt) {
        this.endOp();
        harness.raise();
        this.ledger.boundPulses(harness.pulseEntriesMax);
      }
      if (action < 3) {
        this.endOp();
        const { indexes, transfers } = harness.store;
        this.kept += indexes.covered.transfers;
        this.addedAgain += transfers.count - indexes.covered.transfers;
        // Their clients ask again.
        this.open = [];
        harness.restart();
      } else if (action < 12) {
        this.endOp();
        harness.sleep(BigInt(seed % 3_000_000_000));
      } else {
        harness.clock += BigInt(seed % 5000);
        const request = new RequestMaker(seed, script.world, harness.clock, this.ledger).make();
        this.events += request.events;
        this.compare(request.operation, request.body);
        // Otherwise the next request belongs to the same op, as in a group.
        if (action < 80) this.endOp();
        this.goOn();
      }
    }
    this.endOp();
    while (this.open.length > 0) this.goOn();
    this.compareAll();
  }

  private endOp(): void {
    this.harness.endOp();
    this.harness.pulseWhileDue();
    const next = this.ledger.nextExpiry();
    if (next !== null && !this.harness.pulseDue(next)) {
      throw new Error("a pulse would come too late");
    }
    this.ledger.checkInvariants();
  }

  private compare(operation: number, body: Uint8Array): void {
    const valid = isValidBody(operation, body);
    if (!valid) return;
    if (queries.has(operation) && this.open.length < openMax) {
      const asked = this.harness.ask(operation, body);
      const expected = executeRequest(this.ledger, operation, body, this.harness.timestamp);
      if (asked instanceof LeftQuery) this.open.push({ query: asked, operation, body, expected });
      else this.check(operation, asked, expected);
      return;
    }
    const actual = this.harness.execute(operation, body);
    const expected = executeRequest(this.ledger, operation, body, this.harness.timestamp);
    this.check(operation, actual, expected);
    this.countStatuses(operation, expected);
  }

  /** One of the queries that are under way takes some slices. */
  private goOn(): void {
    if (this.open.length === 0) return;
    const index = this.random.below(this.open.length);
    const { query, operation, body, expected } = this.open[index]!;
    for (let slices = this.random.below(4); slices > 0 && query.reply === null; slices -= 1) {
      query.step();
    }
    if (query.reply === null) return;
    this.open.splice(index, 1);
    this.overtaken += 1;
    const { ledger, harness } = this;
    const now = query.endsInLine
      ? executeRequest(ledger, operation, body, harness.timestamp)
      : expected;
    this.check(operation, query.reply, now);
  }

  private check(operation: number, actual: Uint8Array, expected: Uint8Array): void {
    if (Buffer.compare(actual, expected) !== 0) {
      expect({ operation, reply: describe(operation, actual) }).toEqual({
        operation,
        reply: describe(operation, expected),
      });
      throw new Error(`operation ${operation}: replies differ`);
    }
  }

  private countStatuses(operation: number, reply: Uint8Array): void {
    if (operation !== Operation.createAccounts && operation !== Operation.createTransfers) return;
    for (const part of splitReply(operation, reply)!) {
      for (const { status } of decodeArray(createResultCodec, part)) {
        const key = `${operation}/${status}`;
        this.statuses.set(key, (this.statuses.get(key) ?? 0) + 1);
      }
    }
  }

  /** The whole state, as far as any request can show it. */
  private compareAll(): void {
    const { world } = this.script;
    const query = (operation: number, filter: Uint8Array): void => {
      this.compare(operation, encodeRequest(operation, [filter]));
      this.harness.endOp();
    };
    for (const flags of [0, 1]) {
      const filter = queryFilterCodec.encode(makeQueryFilter({ flags }));
      query(Operation.queryAccounts, filter);
      query(Operation.queryTransfers, filter);
    }
    for (let id = 1n; id <= BigInt(world.accounts); id += 1n) {
      const filter = accountFilterCodec.encode(makeAccountFilter({ account_id: id }));
      query(Operation.getAccountTransfers, filter);
      query(Operation.getAccountBalances, filter);
    }
    const all = { timestamp_min: 0n, timestamp_max: 0n, limit: 2730 };
    query(Operation.getChangeEvents, changeEventsFilterCodec.encode(all));
    const ids: bigint[] = [];
    for (let id = 1n; id <= BigInt(world.transfers); id += 1n) ids.push(id);
    query(Operation.lookupTransfers, encodeArray(idCodec, ids));
  }
}

function describe(operation: number, reply: Uint8Array): unknown {
  if (operation !== Operation.createAccounts && operation !== Operation.createTransfers) {
    return Buffer.from(reply).toString("hex");
  }
  return splitReply(operation, reply)?.map((part) => decodeArray(createResultCodec, part));
}

const step: fc.Arbitrary<Step> = fc.record({
  seed: fc.integer({ min: 0, max: 0x7fff_ffff }),
  action: fc.integer({ min: 0, max: 99 }),
});

export function scripts(world: World, clock: bigint, steps: number): fc.Arbitrary<Script> {
  const script = fc.record({
    storeSeed: fc.integer({ min: 0, max: 0xffff }),
    world: fc.constant(world),
    clock: fc.constant(clock),
    steps: fc.array(step, { minLength: steps, maxLength: steps, size: "max" }),
  });
  // A third stay at level 1, a third are raised at once, and a third in the middle.
  return script.map((one) => ({ ...one, raiseAt: [undefined, 0, steps >> 1][one.storeSeed % 3] }));
}

export interface Totals {
  events: number;
  overtaken: number;
  kept: number;
  addedAgain: number;
  readonly statuses: Map<string, number>;
}

export async function check(
  script: fc.Arbitrary<Script>,
  seed: number,
  runs: number,
  create: (script: Script) => StoreHarness<DrivenStore>,
  onEnd: () => void = () => {},
): Promise<Totals> {
  const totals: Totals = { events: 0, overtaken: 0, kept: 0, addedAgain: 0, statuses: new Map() };
  await fc.assert(
    fc.property(script, (one) => {
      const comparison = new Comparison(one, create(one));
      comparison.run();
      onEnd();
      totals.events += comparison.events;
      totals.overtaken += comparison.overtaken;
      totals.kept += comparison.kept;
      totals.addedAgain += comparison.addedAgain;
      for (const [key, count] of comparison.statuses) {
        totals.statuses.set(key, (totals.statuses.get(key) ?? 0) + count);
      }
    }),
    { seed, numRuns: runs, endOnFailure: false },
  );
  return totals;
}
