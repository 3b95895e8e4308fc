/**
 * Clusters in memory whose disks fill up (src/server/cluster-room.ts). Each replica has a real `GridGrowth` on a
 * simulated volume. A replica that stops by itself fails the test.
 */
import { expect, test, vi } from "vitest";
import { TransferFlags } from "../../src/client/records.ts";
import { type Condition, healthOf } from "../../src/consensus/health.ts";
import { blockSize } from "../../src/core/limits.ts";
import { Errno } from "../../src/io/io.ts";
import { startReserve } from "../../src/server/grid-growth.ts";
import { Command } from "../../src/wire/header.ts";
import {
  accountCodec,
  decodeArray,
  encodeArray,
  idCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation, splitReply } from "../reference/operations.ts";
import type { Account, Transfer } from "../reference/records.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient } from "./cluster.ts";
import { isRaised, reach, said, wait } from "./schedules.ts";
import { gridAt, mebibyte, small, Volume } from "./volume.ts";

const batchSize = 2000;

class World extends Cluster {
  readonly volumes: readonly Volume[];
  readonly writer: TestClient;
  /** Transfers that were sent. Each moves one unit from account 1 to account 2. */
  sent = 0;

  /** @param limits - Of the files, in the order in which their replicas will lead. */
  constructor(...limits: number[]) {
    super(3, { stopped: true });
    this.volumes = this.nodes.map((node) => new Volume(node));
    // The first primary is replica 1.
    for (const [turn, limit] of limits.entries()) this.volumes[(turn + 1) % 3]!.limitBytes = limit;
    for (const node of this.nodes) node.start();
    reach(this, () => this.level([0, 1, 2]) && isRaised(this));
    expect(this.primary!.index).toBe(1);
    this.writer = this.connect();
    const accounts = encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]);
    this.build(this.writer, Operation.createAccounts, accounts);
    expect(this.answers(this.writer)).toBe(true);
  }

  conditionOf(index: number): Condition | null {
    const node = this.nodes[index]!;
    if (!node.up) return null;
    return healthOf(node.replica, {
      diskFull: node.driver.servesOnlyReads,
      isConnected: (peer) => this.nodes[peer]!.up,
      lagOf: () => 0,
      conditionOf: () => null,
    }).condition;
  }

  get conditions(): (Condition | null)[] {
    return this.nodes.map(({ index }) => this.conditionOf(index));
  }

  private build(client: TestClient, operation: number, events: Uint8Array): void {
    client.request(operation, encodeRequest(operation, [events]));
  }

  /** Repeats the client's request to the primary and to a follower, as clients do. */
  answers(client: TestClient, seconds = 3): boolean {
    for (let waited = 0; waited < seconds && client.inFlight !== null; waited += 0.5) {
      const primary = this.primary?.index ?? 0;
      const copy = client.inFlight;
      this.nodes[primary]!.receive(copy, fromClient);
      if (waited > 0) this.nodes[(primary + 1) % 3]!.receive(copy, fromClient);
      this.until(() => client.inFlight === null, 0.5);
    }
    return client.inFlight === null;
  }

  newClient(): TestClient {
    const client = new TestClient(2 + this.others.length);
    this.others.push(client);
    client.register();
    return client;
  }

  connect(): TestClient {
    const client = this.newClient();
    expect(this.answers(client, 10), "a session begins").toBe(true);
    return client;
  }

  payer(reader: TestClient): Account {
    this.build(reader, Operation.lookupAccounts, encodeArray(idCodec, [1n]));
    expect(this.answers(reader, 10), "a read is answered").toBe(true);
    const [found] = splitReply(Operation.lookupAccounts, this.lastReply!.body)!;
    return decodeArray(accountCodec, found!)[0]!;
  }

  /** Returns whether the batch was answered. */
  write(count = batchSize, fields: Partial<Transfer> = {}): boolean {
    const transfer = encodeArray(transferCodec, [makeTransfer(0n, 1n, 2n, 1n, fields)]);
    const events = Buffer.alloc(count * transfer.length, transfer);
    for (let index = 0; index < count; index += 1) {
      this.sent += 1;
      events.writeUInt32LE(this.sent, index * transfer.length);
    }
    this.build(this.writer, Operation.createTransfers, events);
    return this.answers(this.writer);
  }

  /** Writes until a batch has to wait. */
  fill(): void {
    for (let batches = 0; this.write(); batches += 1) expect(batches).toBeLessThan(150);
  }

  /** Writes until the condition holds. Each batch is answered. */
  writeUntil(done: () => boolean): void {
    for (let batches = 0; !done(); batches += 1) {
      expect(this.write(), "a write is answered").toBe(true);
      expect(batches).toBeLessThan(400);
    }
  }

  /** All but the waiting batch is booked. */
  expectReads(reader = this.connect()): void {
    expect(this.payer(reader).debits_posted).toBe(BigInt(this.sent - batchSize));
  }

  /** Gives these replicas room. The waiting batch is then booked once, and they all take part. */
  expectResumes(indexes = [0, 1, 2]): void {
    for (const index of indexes) this.volumes[index]!.limitBytes = Number.POSITIVE_INFINITY;
    expect(this.answers(this.writer, 10), "the waiting write is answered").toBe(true);
    expect(this.write()).toBe(true);
    expect(this.payer(this.writer).debits_posted).toBe(BigInt(this.sent));
    reach(this, () => this.level(indexes));
    reach(this, () => indexes.every((index) => this.conditionOf(index) === "ready"));
  }

  /** Logs ops for a client that has no other use, as new sessions do. */
  idleOps(client: TestClient, count: number): boolean {
    for (let op = 0; op < count; op += 1) {
      client.request(Operation.noop, new Uint8Array(0));
      if (!this.answers(client)) return false;
    }
    return true;
  }
}

const allFull = ["disk_full", "disk_full", "disk_full"];
const any = Number.POSITIVE_INFINITY;

test("three full replicas answer new clients, also after restarts, and resume when there is room", () => {
  const world = new World(small, small, small);
  world.fill();
  expect(world.sent).toBeGreaterThan(2 * batchSize);
  expect(world.conditions).toEqual(allFull);
  const reader = world.connect();
  world.expectReads(reader);
  // Several checkpoints.
  expect(world.idleOps(reader, 40)).toBe(true);
  for (let round = 0; round < 2; round += 1) {
    for (const node of world.nodes) node.crash(round);
    for (const node of world.nodes) node.start();
    reach(world, () => world.level([0, 1, 2]));
    expect(world.answers(world.writer)).toBe(false);
    world.expectReads();
    expect(world.conditions).toEqual(allFull);
  }
  for (const { leftBytes } of world.volumes) expect(leftBytes).toBeGreaterThan(startReserve);
  world.expectResumes();
});

test("a follower of a full cluster keeps no write for the time when it leads", () => {
  const world = new World(small, small, small);
  world.fill();
  const { primary } = world;
  primary!.stop();
  reach(world, () => world.primary !== null && world.primary !== primary);
  world.expectReads();
});

test("a full primary drops the writes that it kept before it was full", () => {
  const world = new World(any, small, small);
  const [primary, next] = [world.nodes[1]!, world.nodes[2]!];
  const late = world.connect();
  wait(world, 0.5);
  const account = encodeArray(accountCodec, [makeAccount(3n)]);
  late.request(Operation.createAccounts, encodeRequest(Operation.createAccounts, [account]));
  world.lost.add(Command.request);
  next.receive(late.inFlight!, fromClient);
  world.fill();
  primary.stop();
  reach(world, () => world.primary === next);
  wait(world, 2);
  expect(late.inFlight).not.toBeNull();
});

test("a write whose reply was lost is answered again", () => {
  const world = new World(small, small, small);
  world.fill();
  world.writer.inFlight = world.writer.lastRequest;
  world.writer.number -= 1;
  expect(world.answers(world.writer)).toBe(true);
});

test("no hold expires while writes wait", () => {
  const world = new World(small, small, small);
  expect(world.write(1, { flags: TransferFlags.pending, timeout: 20 })).toBe(true);
  world.fill();
  const reader = world.connect();
  wait(world, 21);
  expect(world.payer(reader).debits_pending).toBe(1n);
  for (const volume of world.volumes) volume.limitBytes = any;
  wait(world, 2);
  expect(world.payer(reader).debits_pending).toBe(0n);
});

test("a little room does not resume writes, and a failing disk stops the replica", () => {
  const world = new World(small, small, small);
  world.fill();
  const [volume, node] = [world.volumes[0]!, world.nodes[0]!];
  for (const each of world.volumes) each.limitBytes = each.fileBytes + mebibyte;
  expect(world.answers(world.writer)).toBe(false);
  node.mayEnd = true;
  volume.error = Errno.io;
  reach(world, () => node.ended !== null, 2);
  expect(node.ended).toMatch(/^growing 'file' failed: error 5 /);
});

test("a full follower stops no write, waits through a state sync and a restart, and catches up", () => {
  const world = new World(any, any, small);
  const [node, volume] = [world.nodes[0]!, world.volumes[0]!];
  world.writeUntil(() => world.conditionOf(0) === "disk_full");
  world.writeUntil(() => world.primary!.replica.commitMin > node.replica.commitMin + 8);
  // Its blocks have addresses, but the reserve is not theirs.
  expect(gridAt + node.parts!.storage.grid.sizeBytes + startReserve).toBeLessThanOrEqual(small);
  // The state sync needs more than the whole volume.
  world.writeUntil(() => world.volumes[1]!.fileBytes - world.volumes[1]!.leftBytes > 1.2 * small);
  const reader = world.connect();
  expect(world.idleOps(reader, 20)).toBe(true);
  reach(world, () => said(node, "moving to the cluster's checkpoint"));
  wait(world, 2);
  expect(node.replica.fetching).not.toBeNull();
  expect(world.conditionOf(0)).toBe("disk_full");
  node.restart();
  wait(world, 2);
  expect(world.write()).toBe(true);
  expect(volume.fileBytes).toBeLessThanOrEqual(small);
  world.expectResumes();
  // It can replace either of the others.
  world.primary!.stop();
  expect(world.write() || world.answers(world.writer, 10)).toBe(true);
  expect(world.payer(reader).debits_posted).toBe(BigInt(world.sent));
});

test("a primary with room takes no writes while both followers are full", () => {
  const world = new World(any, small, small);
  wait(world, 1);
  world.fill();
  expect(world.conditions).toEqual(allFull);
  for (const index of [0, 2]) {
    expect(world.volumes[index]!.leftBytes).toBeGreaterThan(startReserve + mebibyte);
  }
  expect(said(world.nodes[1]!, "too few other replicas run and have disk")).toBe(true);
  const reader = world.connect();
  expect(world.idleOps(reader, 40)).toBe(true);
  // A follower that is down, or has just started, does not report that it is full.
  world.nodes[2]!.stop();
  expect(world.answers(world.writer)).toBe(false);
  world.nodes[2]!.start();
  expect(world.answers(world.writer)).toBe(false);
  world.expectReads();
  world.expectResumes([1, 2]);
});

test("a follower that was full counts again only when it is ready", () => {
  const world = new World(any, small, small);
  world.fill();
  // As after a restart, when it has not executed its log yet.
  const hasCaughtUp = vi.spyOn(world.nodes[2]!.replica.follower, "hasCaughtUp", "get");
  hasCaughtUp.mockReturnValue(false);
  world.volumes[2]!.limitBytes = any;
  expect(world.answers(world.writer, 5)).toBe(false);
  hasCaughtUp.mockRestore();
  world.expectResumes([1, 2]);
});

test("with one follower full and the other down, writes wait and reads go on", () => {
  const world = new World(any, any, small);
  world.nodes[2]!.stop();
  world.fill();
  const reader = world.connect();
  expect(world.idleOps(reader, 40)).toBe(true);
  world.expectReads(reader);
  world.nodes[2]!.start();
  world.expectResumes([1, 2]);
});

test("a primary whose grid waits begins no session, and answers those that it has", () => {
  const world = new World(small, small, small);
  const reader = world.connect();
  world.fill();
  // As if merges had used up the headroom.
  for (const { parts } of world.nodes) {
    const { grid } = parts!.storage;
    while (grid.freeSet.high * blockSize < small - gridAt - startReserve) grid.freeSet.acquire();
  }
  const other = world.connect();
  expect(world.idleOps(other, 40)).toBe(false);
  expect(world.answers(world.newClient())).toBe(false);
  world.expectReads(reader);
  world.expectResumes();
});

test("a full primary hands over, and the other two take writes", () => {
  const world = new World(small, any, any);
  world.writeUntil(() => world.conditionOf(1) === "disk_full");
  const { sent } = world;
  world.writeUntil(() => world.sent > sent + 20 * batchSize);
  expect(world.primary!.index).not.toBe(1);
  world.expectResumes();
});
