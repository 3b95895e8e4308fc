/** Sessions with several requests in flight: order, at most once, and replies that outlast every fault. */

import { describe, expect, test } from "vitest";
import type { Message } from "../../src/bus/message-pool.ts";
import { pipelineRequestQueueMax } from "../../src/core/limits.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { Command, frame, prepareHeader, replyHeader } from "../../src/wire/header.ts";
import { lanesMax, stopsWindow } from "../../src/wire/window.ts";
import { chartItem, entryItem, times } from "../books/items.ts";
import { BookOperation, dayAt, encodeBookRequest, type Item } from "../reference/books/wire.ts";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation, splitReply } from "../reference/operations.ts";
import { tinyFormat } from "../replica/harness.ts";
import { TestClient } from "../replica/test-client.ts";
import { outliveSessions } from "../simulator/canaries/windows.ts";
import { hex } from "../simulator/checkers/prepare.ts";
import { ClientSession } from "../simulator/clients/session.ts";
import { ClientWindow } from "../simulator/clients/window.ts";
import { Cluster, type ClusterOptions, fromClient, fromReplica } from "./cluster.ts";
import { copyOf, restore } from "./copies.ts";
import { isRaised, reach } from "./schedules.ts";

const clientId = 77;
const { createAccounts, lookupAccounts } = Operation;

/** The client takes a reply only when the test says so. */
class World extends Cluster {
  readonly session = new ClientSession(
    Uint32Array.of(clientId, 0, 0, 0),
    tinyFormat.cluster,
    ownRelease,
    0,
  );
  readonly window = new ClientWindow(this.session);
  /** By the checksum of the request. */
  private readonly replies = new Map<string, Uint8Array>();
  private accounts = 1000n;

  constructor(replicaCount = 3, options: ClusterOptions = {}) {
    super(replicaCount, { grouping: true, ...options });
    this.askTimes(2);
    reach(this, () => isRaised(this));
    this.session.hear(this.give([this.session.register()])[0]!);
  }

  override onReply(message: Message): boolean {
    if (message.words[replyHeader.word.client] !== clientId) return super.onReply(message);
    this.replies.set(
      hex(message.bytes, replyHeader.at.requestChecksum),
      message.bytes.slice(0, message.size),
    );
    return true;
  }

  /** Creates new accounts. */
  write(count = 1): Uint8Array {
    const events = encodeArray(
      accountCodec,
      times(count, () => makeAccount(++this.accounts)),
    );
    return this.window.begin(createAccounts, encodeRequest(createAccounts, [events]))!;
  }

  /** Looks up the account that was asked for last. */
  read(waits = false): Uint8Array {
    const id = new Uint8Array(BigUint64Array.of(this.accounts, 0n).buffer);
    return this.window.begin(lookupAccounts, encodeRequest(lookupAccounts, [id]), waits)!;
  }

  toBook(operation: number, item: Item, chartVersion: number, rows = 500): Uint8Array {
    const head = { rows, chartVersion, book: "main", today: dayAt(this.time.now), poster: "" };
    return this.window.begin(operation, encodeBookRequest({ ...head, items: [item] }))!;
  }

  /** Sends each once, and returns the replies that have come soon after. */
  give(requests: readonly Uint8Array[], node = this.primary!, from = fromClient) {
    this.replies.clear();
    for (const request of requests) node.receive(request, from);
    return this.await(requests);
  }

  await(requests: readonly Uint8Array[], seconds = 0.3) {
    const replies = () => requests.map((request) => this.replies.get(hex(request, 0)));
    this.until(() => !replies().includes(undefined), seconds);
    return replies();
  }
}

type Replies = readonly (Uint8Array | undefined)[];
const fates = (replies: Replies): string =>
  replies.map((reply) => (reply ? (stopsWindow(reply) ? "stops" : "ok") : "-")).join(" ");
const allOk = times(lanesMax, () => "ok").join(" ");
/** A repeated reply may have a later view. */
const contents = (replies: Replies) => replies.map((reply) => reply?.subarray(128));
const found = (reply: Uint8Array | undefined): boolean =>
  splitReply(lookupAccounts, reply!.subarray(256))![0]!.length > 0;

describe("writes", () => {
  test("a full window shares one op, however often it is sent, and then slides", () => {
    const world = new World();
    const { op } = world.primary!.replica;
    const writes = times(lanesMax, () => world.write());
    const replies = world.give([...writes, ...writes]).slice(0, lanesMax);
    expect(fates(replies)).toBe(allOk);
    expect(world.primary!.replica.op).toBe(op + 1);
    world.window.hear(replies[0]!);
    expect(fates(world.give([world.write()]))).toBe("ok");
    expect(world.give(writes)).toEqual([undefined, ...replies.slice(1)]);
  });

  test("one never executes without its predecessor, and may be replaced with it", () => {
    const world = new World();
    const [first, , third] = times(3, () => world.write());
    expect(fates(world.give([third!, first!, third!]))).toBe("- ok -");
    // As after a rejection of the second.
    world.window.flights.length = 1;
    expect(fates(world.give([world.write(), third!]))).toBe("ok -");
  });

  const entry = entryItem("sale", [{ debit: "0 a", credit: "0 b", amount: 1n }]);
  test.each<[string, (world: World) => Uint8Array]>([
    ["an outdated chart", (world) => world.toBook(BookOperation.post, entry, 2)],
    ["an entry without room", (world) => world.toBook(BookOperation.post, entry, 1, 1)],
    ["a large reply", (world) => world.write(2048)],
  ])("%s stops the window, also in a replay", (_, stopper) => {
    const world = new World(1);
    const chart = chartItem(1, { a: { type: "asset" }, b: { type: "asset" } });
    world.window.hear(world.give([world.toBook(BookOperation.change, chart, 0)])[0]!);
    const writes = [stopper(world), world.write(), world.write()];
    expect(fates(world.give(writes))).toBe("stops - -");
    world.nodes[0]!.restart();
    reach(world, () => world.primary !== null);
    const replies = world.give(writes);
    expect(fates(replies)).toBe("stops - -");
    expect(found(world.give([world.read()])[0])).toBe(false);
    world.window.hear(replies[0]!);
    expect(fates(world.give([world.write(), ...writes.slice(1)]))).toBe("ok - -");
  });

  test("a new window is queued once while the rest of a stopped one is being replicated", () => {
    const world = new World(3, { grouping: false });
    const { op } = world.primary!.replica;
    world.loses = (_from, _to, bytes) =>
      bytes[frame.at.command] === Command.prepare && bytes[prepareHeader.at.op]! > op + 1;
    world.window.hear(world.give([world.write(2048), world.write()])[0]!);
    const next = world.write();
    world.give([next, next]);
    expect(world.primary!.replica.op).toBe(op + 3);
    world.loses = () => false;
    expect(fates(world.await([next], 3))).toBe("ok");
  });

  test("a client that takes no replies cannot make its window grow", () => {
    const world = new World();
    const writes = times(40, () => {
      world.window.flights = world.window.flights.slice(-1);
      return world.write();
    });
    const { counters } = world.primary!.replica.primary;
    const before = counters.requests;
    expect(fates(world.give(writes))).toBe(`${allOk} stops${" -".repeat(31)}`);
    expect(counters.requests - before).toBe(2 * lanesMax);
  });

  test.each([false, true])("an eviction ends the window; with the canary: %s", (isPlanted) => {
    const world = new World(3, { format: { clientsMax: 1 } });
    if (isPlanted) for (const { parts } of world.nodes) outliveSessions(parts!);
    world.primary!.receive(new TestClient(9).register(), fromClient);
    expect(fates(world.give([world.write(), world.write()]))).toBe(
      isPlanted ? "stops stops" : "stops -",
    );
  });

  test("a follower keeps a whole window for the next primary", () => {
    const world = new World();
    const next = world.nodes[(world.primary!.index + 1) % 3]!;
    reach(world, () => world.level([next.index]));
    world.primary!.stop();
    const writes = times(lanesMax, () => world.write());
    world.give(writes, next);
    expect(fates(world.await(writes, 30))).toBe(allOk);
  });

  test("extra requests leave half of the queue to other clients", () => {
    const world = new World(3, { grouping: false, format: { clientsMax: 8 } });
    const { primary } = world.primary!.replica;
    const windows = times(5, (index) => {
      const client = new TestClient(10 + index);
      world.others.push(client);
      world.primary!.receive(client.register(), fromClient);
      reach(world, () => client.inFlight === null);
      const session = new ClientSession(
        Uint32Array.of(client.id, 0, 0, 0),
        tinyFormat.cluster,
        ownRelease,
        0,
      );
      session.session = client.session;
      session.takeContext(world.lastReply!.bytes);
      return new ClientWindow(session);
    });
    const body = encodeRequest(createAccounts, [new Uint8Array(128)]);
    const before = primary.counters.requests;
    for (const window of windows)
      times(lanesMax, () =>
        world.primary!.receive(window.begin(createAccounts, body)!, fromClient),
      );
    expect(primary.counters.requests - before).toBe(pipelineRequestQueueMax / 2 + 1);
  });
});

describe("every reply is repeated", () => {
  test("after a power cut at each op of three checkpoints", () => {
    const world = new World(1);
    const writes: Uint8Array[] = [];
    const replies: Uint8Array[] = [];
    for (let op = 0; op < 3 * tinyFormat.checkpointInterval; op += 1) {
      if (op >= lanesMax) world.window.hear(replies[op - lanesMax]!);
      writes.push(world.write());
      replies.push(world.give(writes.slice(-1))[0]!);
      world.nodes[0]!.crash(op);
      world.nodes[0]!.start();
      reach(world, () => world.primary !== null);
      expect(contents(world.give(writes.slice(-lanesMax)))).toEqual(
        contents(replies.slice(-lanesMax)),
      );
    }
  });

  test("by a replica that has synced past their ops", () => {
    const world = new World();
    const absent = world.nodes[(world.primary!.index + 1) % 3]!;
    absent.stop();
    const writes = times(lanesMax, () => world.write());
    const replies = world.give(writes);
    expect(fates(replies)).toBe(allOk);
    world.askTimes(2 * tinyFormat.slotCount);
    absent.start();
    reach(world, () => world.level([absent.index]));
    expect(contents(world.give(writes, absent))).toEqual(contents(replies));
  });
});

test.each([false, true])(
  "a restore evicts only if it loses an answered write: %s",
  (isAnswered) => {
    const world = new World(1);
    const node = world.nodes[0]!;
    const writes = times(3, () => world.write());
    const kept = world.give(writes.slice(0, 1));
    const copy = copyOf(node.io);
    const lost = world.give(writes.slice(1));
    node.stop();
    restore(node, copy);
    node.start();
    reach(world, () => world.primary !== null);
    if (isAnswered) for (const reply of [kept[0], lost[0]]) world.window.hear(reply!);
    world.session.view = node.replica.view;
    // This harness sees only the evictions for forwarded requests.
    const replies = world.give([world.write(), world.read()], node, fromReplica);
    const { noSession } = EvictionReason;
    expect(world.evictions.map(({ reason }) => reason)).toEqual(
      isAnswered ? [noSession, noSession] : [],
    );
    expect(fates(replies)).toBe(isAnswered ? "- -" : "- ok");
    if (!isAnswered) expect(fates(world.give(writes))).toBe("ok ok ok");
  },
);

test.each([
  ["write", (world: World) => world.write()],
  ["read", (world: World) => world.read(true)],
])("a restore evicts a %s whose predecessor was answered meanwhile, and is lost", (_, begin) => {
  const world = new World(1);
  const node = world.nodes[0]!;
  const copy = copyOf(node.io);
  const [first, second] = [world.write(), begin(world)];
  world.window.hear(world.give([first])[0]!);
  node.stop();
  restore(node, copy);
  node.start();
  reach(world, () => world.primary !== null);
  expect(fates(world.give([second], node, fromReplica))).toBe("-");
  expect(world.evictions.map(({ reason }) => reason)).toEqual([EvictionReason.noSession]);
});

describe("reads", () => {
  test.each([0, 1])("all lanes pass a write, and one that names it waits: member %i", (after) => {
    const world = new World();
    const node = world.nodes[(world.primary!.index + after) % 3]!;
    world.session.readsAnywhere = true;
    world.lost.add(Command.prepareOk);
    world.primary!.receive(world.write(), fromClient);
    const reads = times(lanesMax, (lane) => world.read(lane === 0));
    const [waiting, ...passed] = world.give(reads, node);
    expect(waiting).toBeUndefined();
    expect(passed.map(found)).not.toContain(true);
    world.lost.clear();
    expect(found(world.await(reads, 3)[0])).toBe(true);
    // They stay valid although the session has moved on.
    expect(world.give(reads, node).map(found)).not.toContain(false);
  });

  test("one whose write never comes gives its message back, and costs no view", () => {
    const world = new World();
    const { pool, replica } = world.primary!.parts!;
    const state = () => [pool.free(false), replica.view];
    const before = state();
    world.write();
    world.give([world.read(true)]);
    expect(state()).not.toEqual(before);
    world.until(() => false, 11);
    expect(state()).toEqual(before);
  });

  test("those of a client that is behind with its replies hold up no others", () => {
    const world = new World();
    const { bus } = world.primary!.replica.reads["options"];
    bus.isClientBehind = (words, at) => words[at] === clientId;
    const reads = times(lanesMax, () => world.read());
    world.give(reads);
    world.lookUp();
    expect(fates(world.await(reads))).not.toContain("ok");
    bus.isClientBehind = () => false;
    expect(fates(world.await(reads))).toBe(allOk);
  });
});
