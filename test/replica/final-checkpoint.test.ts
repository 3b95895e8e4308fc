/** The checkpoint that a cluster of one writes before a clean stop: when it does, and what a fault in it leaves. */
import { expect, test } from "vitest";
import { finalCheckpointOp } from "../../src/consensus/final-checkpoint.ts";
import { healthOf } from "../../src/consensus/health.ts";
import { pageSize } from "../../src/core/limits.ts";
import { WindDown, type WindDownOptions, windDownMs } from "../../src/server/wind-down.ts";
import { chartItem, entryItem, one, times } from "../books/items.ts";
import {
  BookOperation,
  dayAt,
  encodeBookRequest,
  type Item,
  rowsMax,
} from "../reference/books/wire.ts";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { Crash, type MemoryFileIo } from "../wal/memory-file-io.ts";
import { CrashRun } from "./crash-run.ts";
import { formatAnew, Harness, TestTime, tinyFormat } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

const interval = 56;
const format = { ...tinyFormat, slotCount: 144, checkpointInterval: interval };

/** An op with 100 accounts passes it; two with one account each do not. */
const replayBytesMin = 10_000;

function begin(harness: Harness, options: Partial<WindDownOptions> = {}): WindDown | null {
  return WindDown.begin({
    parts: harness.parts,
    nowMs: () => harness.time.monotonicMs(),
    roomBytes: () => Number.POSITIVE_INFINITY,
    copiedOp: () => Number.POSITIVE_INFINITY,
    expectsBackup: false,
    log: (text) => harness.notes.push(text),
    replayBytesMin,
    ...options,
  });
}

/** Runs loop turns as the server does. Returns whether the server would stop now. */
function turns(harness: Harness, windDown: WindDown): boolean {
  for (let turn = 0; turn < 1000 && harness.fatal === null; turn += 1) {
    windDown.flush();
    harness.pump(1);
  }
  return windDown.tick();
}

class Served {
  readonly file = formatAnew(format);
  readonly time = new TestTime();
  readonly client = new TestClient(1);
  harness = this.open();
  private lastId = 0n;

  constructor() {
    this.ask(this.client.register());
  }

  open(): Harness {
    this.harness = new Harness(this.file, new Log(), this.time);
    expect(this.harness.open()).toBe(true);
    return this.harness;
  }

  ask(request: Uint8Array): Uint8Array {
    this.harness.deliver(request);
    this.harness.settle();
    const reply = this.harness.replies.pop()!;
    if (this.client.inFlight !== null) this.client.accept(reply);
    return reply.body;
  }

  send(operation: number, items: Item[]): void {
    const head = { rows: rowsMax, chartVersion: 1, today: dayAt(this.time.now), book: "main" };
    this.ask(this.client.request(operation, encodeBookRequest({ ...head, poster: "", items })));
  }

  request(accounts: number): Uint8Array {
    const events = Array.from({ length: accounts }, () => makeAccount(++this.lastId));
    const body = encodeRequest(Operation.createAccounts, [encodeArray(accountCodec, events)]);
    return this.client.request(Operation.createAccounts, body);
  }
}

test("pulses lead to a checkpoint, and the next start replays nothing and knows the last reply", () => {
  const served = new Served();
  const request = served.request(100);
  const reply = served.ask(request);
  const { harness, time } = served;
  time.now += 5_000_000_000n;
  expect(turns(harness, begin(harness)!)).toBe(true);
  expect([harness.replica.op, harness.parts.superblock.checkpointOp]).toEqual([interval, interval]);
  // A backup may have been told that no later op precedes the clock.
  const [low, high] = harness.replica.lastTimestamp;
  expect((BigInt(high!) << 32n) + BigInt(low!)).toBeGreaterThan(time.now);
  harness.stop();

  expect(served.open().notes).toEqual([]);
  expect(served.harness.parts.storage.accounts.count).toBe(100);
  expect(begin(served.harness)).toBe(null);
  expect(served.ask(request)).toEqual(reply);
  served.ask(served.request(1));
  expect(served.harness.parts.storage.accounts.count).toBe(101);
});

test("a request in progress gets its reply; a later one is not taken, and the replica is not ready", () => {
  const served = new Served();
  const { harness, client } = served;
  served.ask(served.request(100));
  harness.deliver(served.request(1));
  const windDown = begin(harness)!;
  harness.deliver(new TestClient(2).register());
  expect(turns(harness, windDown)).toBe(true);
  expect(harness.replies.map((reply) => reply.client)).toEqual([client.id]);
  const around = { diskFull: false, isConnected: () => false, lagOf: () => 0 };
  const health = healthOf(harness.replica, { ...around, conditionOf: () => null });
  expect(health.condition).toBe("stopping");
});

test("a short log, a log of queries, or a disk with little room stops at once", () => {
  const served = new Served();
  const { harness, client } = served;
  served.ask(served.request(1));
  const ids = encodeRequest(Operation.lookupAccounts, [new Uint8Array(2 * replayBytesMin).fill(1)]);
  served.ask(client.request(Operation.lookupAccounts, ids));
  expect(begin(harness)).toBe(null);
  served.ask(served.request(100));
  expect(finalCheckpointOp(harness.parts)).toBe(null);
  expect(begin(harness, { roomBytes: () => 16 * 2 ** 20 })).toBe(null);
  expect(harness.replica.leaving).toBe(false);
  expect(begin(harness)).not.toBe(null);
});

test("entries count by their work, so a far shorter log of them gets a checkpoint", () => {
  const served = new Served();
  const { harness, client } = served;
  const post = (count: number) => {
    const items = times(count, (key) => entryItem(`${key}`, [one]));
    const head = { rows: rowsMax, chartVersion: 0, today: 0, book: "main", poster: "" };
    served.ask(client.request(BookOperation.post, encodeBookRequest({ ...head, items })));
  };
  post(100);
  expect(finalCheckpointOp(harness.parts)).toBe(null);
  post(1500);
  expect(finalCheckpointOp(harness.parts)).toBe(interval);
});

test("pulses cover the newest entries, and wait for a backup at a checkpoint on their way", () => {
  const served = new Served();
  const { harness } = served;
  served.send(BookOperation.change, [chartItem()]);
  while (harness.replica.op < interval - 2) served.ask(served.request(1));
  served.send(
    BookOperation.post,
    times(5, (key) => entryItem(`${key}`, [one])),
  );
  expect(harness.parts.storage.books.uncoveredCells).toBeGreaterThan(5);
  let copied = harness.replica.op;
  const windDown = begin(harness, { copiedOp: () => copied })!;
  expect(turns(harness, windDown)).toBe(false);
  expect([harness.replica.op, harness.parts.superblock.checkpointOp]).toEqual([interval, 0]);
  copied = 2 * interval;
  expect(turns(harness, windDown)).toBe(true);
  harness.stop();

  expect(served.open().notes).toEqual([]);
  expect(served.harness.parts.storage.books.uncoveredCells).toBe(0);
  expect(begin(served.harness)).toBe(null);
});

test("pulses for the totals of groups wait while a lagging follower holds the primary back", () => {
  const { replica, stateMachine } = new Served().harness.parts;
  const { primary, op } = replica;
  Object.defineProperty(stateMachine, "hasBacklog", { value: true });
  primary["ticksHeld"] = 1;
  primary.pulseIfDue();
  expect(replica.op).toBe(op);
  primary["ticksHeld"] = 0;
  primary.pulseIfDue();
  expect(replica.op).toBe(op + 1);
});

test("the disk needs room for merges and for changed pages, besides the spare", () => {
  const served = new Served();
  served.ask(served.request(100));
  turns(served.harness, begin(served.harness)!);
  served.harness.stop();
  served.open();
  served.ask(served.request(100));
  served.send(BookOperation.change, [chartItem()]);
  served.send(BookOperation.post, [entryItem("first", [one])]);
  const { harness } = served;
  const { accounts, pendingStatus, books } = harness.parts.storage;
  const tables = [accounts, pendingStatus, books.accounts, books.members];
  const pageBytes = 3 * tables.reduce((sum, table) => sum + table.changedPages, 0) * pageSize;
  // In a grid this small, merges may rewrite everything.
  const needed = (gridBytes: number) => gridBytes + pageBytes + 64 * 2 ** 20;
  expect(begin(harness, { roomBytes: (gridBytes) => needed(gridBytes) - 1 })).toBe(null);
  expect(begin(harness, { roomBytes: needed })).not.toBe(null);
});

test("a member of a larger cluster, or a server whose expected backup is away, stops at once", () => {
  const served = new Served();
  const { harness } = served;
  served.ask(served.request(100));
  const member = { replicaCount: { value: 3 }, isNormalPrimary: { value: true } };
  const parts = { ...harness.parts, replica: Object.create(harness.replica, member) };
  expect(begin(harness, { parts })).toBe(null);
  expect(begin(harness, { expectsBackup: true })).toBe(null);
  expect(begin(harness)).not.toBe(null);
});

test("a replica that has stopped logs no pulses", () => {
  const served = new Served();
  const { replica } = served.harness;
  served.ask(served.request(100));
  const head = replica.op;
  const windDown = begin(served.harness)!;
  replica.stop();
  windDown.flush();
  expect(replica.op).toBe(head);
});

test("a frozen checkpoint with a short log after it is finished without pulses", () => {
  const served = new Served();
  const { harness } = served;
  while (harness.replica.op < interval + 2) served.ask(served.request(1));
  expect(harness.parts.superblock.checkpointOp).toBe(0);
  expect(turns(harness, begin(harness)!)).toBe(true);
  expect(harness.parts.superblock.checkpointOp).toBe(interval);
  expect(harness.replica.op).toBe(interval + 2);
});

test("it waits for a backup before the pulses and before the checkpoint, but not beyond its time", () => {
  const served = new Served();
  const { harness, time } = served;
  served.ask(served.request(100));
  const head = harness.replica.op;
  let copied = head - 1;
  const windDown = begin(harness, { copiedOp: () => copied })!;
  expect(turns(harness, windDown)).toBe(false);
  expect(harness.replica.op).toBe(head);
  copied = interval - 1;
  expect(turns(harness, windDown)).toBe(false);
  expect([harness.replica.op, harness.parts.superblock.checkpointOp]).toEqual([interval, 0]);
  time.now += BigInt(windDownMs) * 1_000_000n;
  expect(windDown.tick()).toBe(true);
  harness.stop();

  // The next stop completes what this one began.
  const next = served.open();
  expect(next.notes).toEqual([`replaying ops 1 to ${interval}`]);
  expect(turns(next, begin(next)!)).toBe(true);
  expect([next.replica.op, next.parts.superblock.checkpointOp]).toEqual([interval, interval]);
});

test("it ends without the checkpoint when a backup that is expected leaves", () => {
  const served = new Served();
  const { harness } = served;
  served.ask(served.request(100));
  let copied = harness.replica.op;
  const windDown = begin(harness, { copiedOp: () => copied, expectsBackup: true })!;
  expect(turns(harness, windDown)).toBe(false);
  copied = Number.POSITIVE_INFINITY;
  expect(turns(harness, windDown)).toBe(true);
  expect([harness.replica.op, harness.parts.superblock.checkpointOp]).toEqual([interval, 0]);
});

/** Returns false if the checkpoint was durable before that write. */
function faultAtWrite(seed: number, write: number, fault: "cut" | "kill" | "fail"): boolean {
  let file!: MemoryFileIo;
  const wrap = (io: MemoryFileIo) => {
    file = io;
    return Object.assign(io, { beforeCrash() {} });
  };
  const run = new CrashRun({ seed, crashes: 0, roundsLast: 4, eventsMax: 8, wrap });
  const harness = run.run();
  file[fault === "fail" ? "failAtWrite" : "crashAtWrite"] = file.writes + write;
  let struck = true;
  try {
    const durable = turns(harness, begin(harness, { replayBytesMin: 1 })!);
    struck = fault === "fail" && harness.fatal !== null;
    expect(durable || struck).toBe(true);
  } catch (error) {
    if (!(error instanceof Crash)) throw error;
  }
  const left = fault === "kill" ? file.afterKill(write) : file.afterCrash(write);
  const next = new Harness(left, run.judge.log, harness.time);
  expect(next.open(), next.error ?? "").toBe(true);
  run.judge.verify(next);
  run.judge.verifyRepeats(next, run.clients);
  return struck;
}

test.each(["cut", "kill", "fail"] as const)("a %s at any write loses nothing", sweep, (fault) => {
  for (let seed = 1; seed <= sized(1, 4); seed += 1) {
    let write = 1;
    while (faultAtWrite(seed, write, fault)) write += sized(3, 1);
    expect(write).toBeGreaterThan(8);
  }
});
