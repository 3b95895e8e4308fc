/** The feed on the storage engine without caches, with restarts and power cuts, against the reference ledger. */
import { expect, test } from "vitest";
import { readEvents } from "../../src/client/feed/events.ts";
import { memoryOf } from "../../src/client/fields.ts";
import type { FeedEvent, FeedOptions } from "../../src/client/index.ts";
import { markOf } from "../../src/protocol/feed.ts";
import { Rig } from "../books/rig.ts";
import { RequestMaker } from "../ledger/random-requests.ts";
import {
  BookOperation,
  decodeBookRequest,
  decodeResults,
  encodeBookRequest,
  Kind,
  second,
} from "../reference/books/wire.ts";
import { accountCodec, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, isValidBody, Operation } from "../reference/operations.ts";
import { AccountFlag, ChangeEventType, TransferFlag } from "../reference/records.ts";
import { firstInCi, nightlyTest, sized, sweep } from "../support/sweeps.ts";

const readFeed = 243;
const types = ["account", "transfer", "expiry", "record"];
const noBalances = {
  debits_pending: 0n,
  debits_posted: 0n,
  credits_pending: 0n,
  credits_posted: 0n,
};
const memory = (bytes: Uint8Array) =>
  memoryOf(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.length);

interface Expected {
  type: string;
  timestamp: bigint;
  data: object;
  book?: string;
}

const byTime = (a: Expected, b: Expected) =>
  Number(a.timestamp - b.timestamp) || types.indexOf(a.type) - types.indexOf(b.type);

class World extends Rig {
  /** In commit order. */
  readonly committed: Expected[] = [];
  /** Replaces the room that the client asks for. */
  rows: number | null = null;
  private readonly noted = { accounts: 0, changes: 0, cells: 0 };
  private lastId = 1_000_000n;

  override submit(operation: number, body: Uint8Array): Uint8Array {
    const reply = super.submit(operation, body);
    const { ledger, model, noted } = this;
    const events: Expected[] = [];
    for (const account of [...ledger.accounts.values()].slice(noted.accounts)) {
      const data = { ...account, ...noBalances, flags: account.flags & ~AccountFlag.closed };
      events.push({ type: "account", timestamp: data.timestamp, data });
    }
    for (const { type, timestamp, transfer } of ledger.changes.slice(noted.changes))
      events.push({
        type: type === ChangeEventType.expired ? "expiry" : "transfer",
        timestamp,
        data: transfer,
      });
    for (const [book, { records }] of model.byName)
      for (const { kind, time } of records.filter(({ row }) => row >= noted.cells))
        events.push({ type: "record", timestamp: time, book, data: { type: kind } });
    Object.assign(noted, {
      accounts: ledger.accounts.size,
      changes: ledger.changes.length,
      cells: model.cells,
    });
    this.committed.push(...events.sort(byTime));
    return reply;
  }

  private create(operation: number, event: Uint8Array): void {
    this.submit(operation, encodeRequest(operation, [event]));
  }

  /** An import takes the earliest time that its table allows, which is mostly behind the other tables. */
  step(imports: boolean): void {
    const { random, harness, ledger, committed } = this;
    const open = (id: bigint, fields = {}) =>
      this.create(Operation.createAccounts, accountCodec.encode(makeAccount(id, fields)));
    const move = (fields: object) =>
      this.create(
        Operation.createTransfers,
        transferCodec.encode(makeTransfer(this.lastId, 901n, 902n, 1n, fields)),
      );
    const earliest = (type: string) =>
      (committed.filter((event) => event.type === type).at(-1)?.timestamp ?? 0n) + 1n;
    if (committed.length === 0) for (const id of [901n, 902n]) open(id);
    this.lastId += 1n;
    const choice = random.below(imports ? 7 : 5);
    if (choice < 4) {
      const plain = new RequestMaker(
        random.below(2 ** 30),
        { accounts: 12, transfers: 5000, imports: 0 },
        // It still marks a few events as imported. Their times lie in the future, so they fail.
        2n * harness.clock,
        ledger,
      );
      const { operation, body } = choice < 2 ? this.workload.nextOrBundle() : plain.make();
      if (choice < 2 || isValidBody(operation, body)) this.submit(operation, body);
    } else if (choice === 4) move({ flags: TransferFlag.pending, timeout: 1 });
    else if (choice === 5) move({ flags: TransferFlag.imported, timestamp: earliest("transfer") });
    else open(this.lastId, { flags: AccountFlag.imported, timestamp: earliest("account") });
    this.sleep(BigInt(random.below(3)) * second);
    if (random.chance(0.02)) this.restart();
  }

  page(options: FeedOptions) {
    return readEvents(async (make) => {
      const { operation, events, write, read } = make();
      const body = new Uint8Array(128 * events);
      write(memory(body), 0);
      const { rows } = this;
      const sent = rows === null ? body : encodeBookRequest({ ...decodeBookRequest(body)!, rows });
      const reply = this.read(operation, sent);
      return read(memory(reply), 0, reply.length / 128);
    }, options);
  }

  /** Adds the rest of the feed to `events`. */
  async drain(events: FeedEvent[], options: FeedOptions = {}): Promise<FeedEvent[]> {
    for (let next: bigint | undefined; ;) {
      const page = await this.page({ ...options, after: events.at(-1)?.cursor });
      if (next !== undefined) expect(page.events[0]!.timestamp).toBe(next);
      events.push(...page.events);
      if (options.book === undefined)
        expect(events.length + page.remaining).toBeGreaterThanOrEqual(this.committed.length);
      if (page.remaining === 0) return events;
      next = page.nextTimestamp;
    }
  }
}

function expectCausal(events: readonly FeedEvent[]): void {
  const seen = new Set(["transfer 0"]);
  const early = events.filter(({ type, data }) => {
    if (type === "record") return false;
    seen.add(`${type} ${data.id}`);
    if (type === "account") return false;
    const needs = [`account ${data.debit_account_id}`, `account ${data.credit_account_id}`];
    return ![...needs, `transfer ${data.pending_id}`, `transfer ${data.id}`].every((name) =>
      seen.has(name),
    );
  });
  expect(early).toEqual([]);
}

const seeds = Array.from(
  { length: sized(3, 40) },
  (_, seed) => [seed + 1, seed % 2 === 1, seed % 4 >= 2] as const,
);

test.each(firstInCi(1, seeds))(
  "seed %i, imports: %s, shrunken budgets: %s",
  sweep,
  async (seed, imports, shrunken) => {
    const world = new World(seed, { shrunken });
    const { random, committed } = world;
    const slow: FeedEvent[] = [];
    const live: FeedEvent[] = [];
    for (let step = 0; step < 400; step += 1) {
      world.step(imports);
      await world.drain(live);
      const { events } = await world.page({ after: slow.at(-1)?.cursor, limit: random.below(12) });
      slow.push(...events.slice(0, random.below(12)));
    }
    await world.drain(slow, { limit: 100 });
    const late = await world.drain([]);
    for (const type of types)
      expect(late.filter((event) => event.type === type).length, type).toBeGreaterThan(20);
    expect(live).toMatchObject(committed);
    expect(late).toMatchObject([...committed].sort(byTime));
    expect(await world.drain([], { limit: 7 })).toEqual(late);
    const idsOf = (events: FeedEvent[]) => events.map(({ id }) => id);
    expect(new Set(idsOf(late)).size).toBe(late.length);
    for (const events of [slow, late]) {
      expectCausal(events);
      expect(idsOf([...events].sort(byTime))).toEqual(idsOf(late));
      if (!imports) expect(events).toEqual(live);
    }
    if (imports) expect(idsOf(live)).not.toEqual(idsOf(late));
    expect((await world.page({ after: "now" })).cursor).toBe(late.at(-1)!.cursor);
    expect(world.model.byName.size).toBeGreaterThan(1);
    for (const book of world.model.byName.keys()) {
      const own = late.filter((event) => event.type === "record" && event.book === book);
      expect(idsOf(await world.drain([], { book, limit: 30 }))).toEqual(idsOf(own));
    }
  },
);

nightlyTest("a page ends with its waits or its room, and the next continues there", async () => {
  const world = new World(6);
  for (let step = 0; step < 60; step += 1) world.step(false);
  // They pack badly, so they fill several blocks on the disk.
  const wide = () => [0, 1, 2, 3].reduce((sum) => (sum << 32n) + BigInt(world.random.u32()), 0n);
  const transfers = Array.from({ length: 7000 }, () =>
    transferCodec.encode(
      makeTransfer(wide(), 901n, 902n, wide() >> 16n, { user_data_128: wide() }),
    ),
  );
  world.submit(Operation.createTransfers, encodeRequest(Operation.createTransfers, transfers));
  const { readBudgets } = world.harness;
  const expected = [...world.committed].sort(byTime);
  Object.assign(readBudgets, { waitsMax: Number.POSITIVE_INFINITY, chunkRowsMax: 500 });
  expect((await world.page({})).events).toMatchObject(expected);
  for (const [waitsMax, rows] of [
    [0, null],
    [1, null],
    [Number.POSITIVE_INFINITY, 30],
  ] as const) {
    // A clean restart empties the caches. After a power cut, the replay would bring the rows back into memory.
    for (let cuts = -1; cuts !== world.harness.cuts; world.restart()) cuts = world.harness.cuts;
    readBudgets.waitsMax = waitsMax;
    world.rows = rows;
    expect((await world.page({})).events.length, `${waitsMax} waits`).toBeLessThan(expected.length);
    expect(await world.drain([])).toMatchObject(expected);
  }
  // Each request counts its own waits, and these items need no disk.
  readBudgets.waitsMax = 1;
  const empty = { kind: Kind.readEntry, content: [] };
  expect(world.send(BookOperation.read, empty, empty)).toEqual(["malformed", "malformed"]);
});

test("wrong requests get a status, and only the first cell of a record is a position", async () => {
  const world = new World(5);
  const { random, model } = world;
  for (let step = 0; step < 100; step += 1) world.step(true);
  const ask = (content: number[], { kind = 48, book = "", rows = 8190 } = {}) => {
    const reply = world.read(readFeed, world.bodyOf([{ kind, content }], { book, rows }));
    expect(reply.length).toBeLessThanOrEqual(128 * rows);
    return decodeResults(reply)![0]?.status;
  };
  const start = (limit: number) => [...Array(9).fill(0), limit];
  expect([ask(start(8001)), ask([]), ask([...start(1), 0]), ask(start(1), { kind: 1 })]).toEqual(
    Array(4).fill("malformed"),
  );
  expect(ask(start(1), { book: "nobody's" })).toBe("unknown_book");
  expect(ask(start(1), { rows: 1 })).toBeUndefined();
  for (let rows = 2; rows < 60; rows += 1) expect(ask(start(8000), { rows })).toBe("ok");
  expect(decodeResults(world.read(readFeed, world.bodyOf([])))).toEqual([]);
  for (let round = 0; round < 300; round += 1) {
    const content = start(5);
    content[random.below(9)] = world.workload.pick([
      random.range(1, 200),
      2 ** 21,
      2 ** 31,
      2 ** 32 - 1,
    ]);
    expect(ask(content), `${content}`).toBe("outdated");
  }
  // With the check that the cell would have as a record.
  let inner = 0;
  for (const { row, words } of model.byName.get("main")!.records) {
    for (let cell = 0; 32 * cell + 6 <= words.length; cell += 1) {
      const check = markOf(3, Uint32Array.from(words), 32 * cell + 4);
      expect(ask([0, 0, 0, 0, 0, 0, row + cell + 1, 0, check, 1], { book: "main" })).toBe(
        cell === 0 ? "ok" : "outdated",
      );
      inner += Math.sign(cell);
    }
  }
  expect(inner).toBeGreaterThan(10);
});
