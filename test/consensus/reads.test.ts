/** Reads that skip the log: who may answer them, when, and what they do to sessions. */
import { expect, test } from "vitest";
import { Command, frame } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, fromReplica, type Node } from "./cluster.ts";

const lookUp = (client: TestClient): Uint8Array =>
  client.request(
    Operation.lookupAccounts,
    encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]),
  );
const write = (client: TestClient): Uint8Array => client.request(Operation.noop, new Uint8Array(0));

class World extends Cluster {
  constructor(options: ClusterOptions = {}) {
    super(3, options);
    this.askTimes(2);
  }

  member(afterPrimary: number): Node {
    return this.nodes[(this.primary!.index + afterPrimary) % 3]!;
  }

  newClient(): TestClient {
    const client = new TestClient(2 + this.others.length);
    this.others.push(client);
    return client;
  }

  join(): TestClient {
    const client = this.newClient();
    this.primary!.receive(client.register(), fromClient);
    expect(this.answers(client)).toBe(true);
    return client;
  }

  answers(client: TestClient, seconds = 0.3): boolean {
    return this.until(() => client.inFlight === null, seconds);
  }

  read(client: TestClient, node: Node): boolean {
    node.receive(lookUp(client), fromClient);
    return this.answers(client);
  }

  /** Collects the messages with this command that reach the primary, or would. */
  tap(command: number, loses = false): Uint8Array[] {
    const { index } = this.primary!;
    const seen: Uint8Array[] = [];
    this.loses = (_from, to, bytes) => {
      if (to !== index || bytes[frame.at.command] !== command) return false;
      seen.push(bytes);
      return loses;
    };
    return seen;
  }

  hasSession({ id }: TestClient): boolean {
    return this.primary!.replica.sessions.find(Uint32Array.of(id, 0, 0, 0), 0) !== -1;
  }
}

test("waiting reads share a round, spare copies cost none, and a write may follow", () => {
  const world = new World();
  const clients = [world.join(), world.join(), world.join()];
  const { op } = world.primary!.replica;
  const confirmations = world.tap(Command.readIndex);
  for (const client of clients) world.primary!.receive(lookUp(client), fromClient);
  world.tick();
  expect(clients.map(({ inFlight }) => inFlight)).toEqual([null, null, null]);
  for (const { lastRequest } of clients) world.member(1).receive(lastRequest!, fromClient);
  world.tick();
  expect(confirmations).toHaveLength(2);
  world.primary!.receive(write(clients[0]!), fromClient);
  expect(world.answers(clients[0]!)).toBe(true);
  expect(world.lastReply!.op).toBe(op + 1);
});

test("a deposed primary counts neither a standby nor old confirmations, and answers as a follower", () => {
  const world = new World({ standbyCount: 1 });
  const reader = world.join();
  const old = world.primary!;
  const confirmations = world.tap(Command.readIndex);
  expect(world.read(reader, old)).toBe(true);
  for (const { index } of [world.member(1), world.member(2)]) {
    world.cutBetween(index, old.index);
    world.cutBetween(index, 3);
  }
  expect(world.until(() => world.primary !== null && world.primary !== old)).toBe(true);
  world.ask();
  const { op } = world.lastReply!;
  expect(old.replica.isNormalPrimary).toBe(true);
  expect(world.read(reader, old)).toBe(false);
  for (const message of confirmations) old.receive(message, fromReplica);
  expect(world.answers(reader)).toBe(false);
  world.cut.clear();
  expect(world.answers(reader, 10)).toBe(true);
  expect(world.lastReply!.op).toBe(op);
});

test("a new primary answers only after it has committed what the old one acknowledged", () => {
  const world = new World();
  const reader = world.join();
  world.ask();
  const { op } = world.lastReply!;
  world.primary!.stop();
  world.lost.add(Command.prepareOk);
  expect(world.until(() => world.primary !== null)).toBe(true);
  expect(world.primary!.replica.commitMax).toBeLessThan(op);
  expect(world.read(reader, world.primary!)).toBe(false);
  world.lost.clear();
  expect(world.answers(reader, 5)).toBe(true);
  expect(world.lastReply!.op).toBe(op);
});

test.each(["follower", "standby"])("a %s that lags catches up before it answers", (role) => {
  const world = new World({ standbyCount: 1 });
  const node = role === "standby" ? world.nodes[3]! : world.member(1);
  world.loses = (_from, to, bytes) =>
    to === node.index && bytes[frame.at.command] === Command.prepare;
  const reader = world.join();
  reader.readsHere = true;
  expect(world.read(reader, node)).toBe(false);
  const forwarded = world.tap(Command.request);
  expect(world.answers(reader, 5)).toBe(true);
  expect(world.lastReply!.op).toBe(reader.session);
  expect(forwarded).toEqual([]);
});

test("a follower answers an unmarked read when it is repeated, and a malformed one never", () => {
  const world = new World();
  const reader = world.join();
  world.ask();
  world.lost.add(Command.request);
  expect(world.read(reader, world.member(1))).toBe(false);
  world.member(1).receive(reader.inFlight!, fromClient);
  expect(world.answers(reader)).toBe(true);
  world.lost.clear();
  reader.readsHere = true;
  world.member(1).receive(reader.request(Operation.queryAccounts, new Uint8Array(4)), fromClient);
  expect(world.answers(reader)).toBe(false);
  expect(world.evictions).toMatchObject([{ client: reader.id, reason: 5 }]);
});

test("a primary that gets no confirmations gives up, and the read is answered", () => {
  const world = new World();
  const old = world.primary!;
  world.tap(Command.readIndex, true);
  world.lookUp();
  expect(world.primary).not.toBe(old);
  expect(old.notes.join("\n")).toContain("no quorum confirms its view for reads");
});

test.each([
  { at: 0, failover: false },
  { at: 2, failover: false },
  { at: 0, failover: true },
  { at: 2, failover: true },
  { at: 0, failover: false, sessionsMax: 4 },
])("a client that only reads outlasts idle ones: %j", ({ at, failover, sessionsMax }) => {
  const world = new World({
    format: { clientsMax: sessionsMax === undefined ? 4 : 6 },
    setUp: (node) => Object.assign(node, { sessionsMax }),
  });
  const reader = world.join();
  const idle = [world.client, world.join(), world.join()];
  reader.readsHere = true;
  expect(world.read(reader, world.member(at))).toBe(true);
  if (failover) world.primary!.stop();
  world.until(() => false, 2);
  // They share the pipeline, so each is prepared before the previous one has evicted a session.
  const newcomers = idle.map(() => world.newClient());
  for (const client of newcomers) world.primary!.receive(client.register(), fromClient);
  expect(newcomers.every((client) => world.answers(client))).toBe(true);
  expect([reader, ...idle].map((client) => world.hasSession(client))).toEqual([
    true,
    false,
    false,
    false,
  ]);
  world.join();
  expect(world.hasSession(reader)).toBe(false);
});
