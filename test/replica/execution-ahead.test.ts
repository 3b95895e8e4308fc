/**
 * A cluster of one executes an op while its prepare is being written. Until the write has ended nobody
 * may see anything of it: not its client, who may ask again, not a query, and nobody after a crash.
 */
import { expect, test } from "vitest";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";
import { formatMemoryFile, Harness, TestTime } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

class World {
  readonly io: MemoryFileIo = formatMemoryFile(1, { ordered: true });
  readonly harness = new Harness(this.io, new Log(), new TestTime());
  readonly writer = new TestClient(1);
  readonly reader = new TestClient(2);

  constructor() {
    expect(this.harness.open()).toBe(true);
    for (const client of [this.writer, this.reader]) {
      this.harness.deliver(client.register());
      this.harness.settle();
      client.accept(this.harness.replies.pop()!);
    }
  }

  get accounts(): number {
    return this.harness.parts.storage.accounts.count;
  }

  /** The change is executed, and its prepare not yet written. */
  executeAhead(): Uint8Array {
    const { harness } = this;
    const account = encodeArray(accountCodec, [makeAccount(1n)]);
    const body = encodeRequest(Operation.createAccounts, [account]);
    const request = this.writer.request(Operation.createAccounts, body);
    harness.deliver(request);
    const { writes } = this.io;
    expect(harness.replica.flush(), "the write has to be handed to the disk first").toBe(true);
    expect(this.accounts).toBe(0);
    expect(harness.replica.flush()).toBe(false);
    expect(this.accounts).toBe(1);
    expect(this.io.writes).toBe(writes);
    return request;
  }
}

test("its client is answered when the write has ended, once, however often it asks", () => {
  const world = new World();
  const { harness } = world;
  const { op } = harness.replica;
  const request = world.executeAhead();
  for (let again = 0; again < 3; again += 1) {
    harness.deliver(request);
    harness.replica.flush();
    harness.replica.tick();
  }
  expect(harness.replies).toEqual([]);
  expect([harness.replica.op, harness.replica.commitMin]).toEqual([op + 1, op]);

  harness.settle();
  expect(harness.replies.map((reply) => reply.op)).toEqual([op + 1]);
  expect(harness.replica.commitMin).toBe(op + 1);
});

test("a query that comes meanwhile, or is repeated, waits for it", () => {
  const world = new World();
  const { harness, reader } = world;
  const ids = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16).fill(1)]);
  const old = reader.request(Operation.lookupAccounts, ids);
  harness.deliver(old);
  harness.settle();
  reader.accept(harness.replies.pop()!);

  world.executeAhead();
  harness.deliver(old);
  harness.replica.flush();
  harness.replica.tick();
  expect(harness.replies).toEqual([]);
  harness.settle();
  const clients = harness.replies.map(({ client }) => client);
  expect(clients).toEqual([world.writer.id, reader.id]);
});

test("when the write fails the replica ends, and nobody was told", () => {
  const world = new World();
  const { harness, io } = world;
  io.failAtWrite = io.writes + 1;
  world.executeAhead();
  harness.settle();
  expect(harness.fatal).toMatch(/journal/);
  expect(harness.replies).toEqual([]);
});

test("when power fails before the write has ended, the start after it has nothing of it", () => {
  const world = new World();
  const { op } = world.harness.replica;
  world.executeAhead();
  // Each seed leaves other sectors of the write in flight, some of them none.
  const left = [...Array(12).keys()].map((seed) => world.io.afterCrash(seed));
  const ends = left.map((io) => {
    const harness = new Harness(io, new Log(), new TestTime());
    expect(harness.open()).toBe(true);
    const { accounts } = harness.parts.storage;
    expect(accounts.count > 0).toBe(harness.replica.op > op);
    return harness.replica.op;
  });
  expect(ends).toContain(op);
});
