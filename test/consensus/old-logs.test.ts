/** A log below format level 8 is replayed and raised before anything is served. Release 0.6.0 writes these logs. */
import { describe, expect, test } from "vitest";
import { healthOf } from "../../src/consensus/health.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { startReserve } from "../../src/server/grid-growth.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { Command, prepareHeader } from "../../src/wire/header.ts";
import { levelsHeader } from "../../src/wire/levels-message.ts";
import { accountCodec, decodeArray, encodeArray, idCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, splitReply } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { openSuperblock } from "../wal/harness.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";
import { newClient } from "./copies.ts";
import { expectRaised, heldAt, isUpgrade, levelsOf, runLastRelease, upgrade } from "./raising.ts";
import { begin, commandOf, opOf, otherClient, reach, wait } from "./schedules.ts";
import { gridAt, mebibyte, Volume } from "./volume.ts";

const [served, latest] = [levelServed.number, levelLatest.number];
const oldLevels = [1, 2, 3, 4, 5, 6, 7];

/** The account that `begin` has created. */
const knownId = 1n;

function lookUp(client: TestClient, id = knownId): Uint8Array {
  const body = encodeRequest(Operation.lookupAccounts, [encodeArray(idCodec, [id])]);
  return client.request(Operation.lookupAccounts, body);
}

function create(client: TestClient, id: bigint): Uint8Array {
  const events = encodeArray(accountCodec, [makeAccount(id)]);
  return client.request(
    Operation.createAccounts,
    encodeRequest(Operation.createAccounts, [events]),
  );
}

function idsFound({ lastReply }: Cluster): bigint[] {
  const [found] = splitReply(Operation.lookupAccounts, lastReply!.body)!;
  return decodeArray(accountCodec, found!).map(({ id }) => id);
}

function isReady({ replica, driver }: Node): boolean {
  const around = { isConnected: () => true, lagOf: () => 0, conditionOf: () => null };
  return healthOf(replica, { ...around, diskFull: driver.servesOnlyReads }).condition === "ready";
}

function stopAll({ nodes }: Cluster): void {
  for (const node of nodes) node.stop();
}

describe.each(oldLevels)("a cluster with a log of level %i", (level) => {
  test("rises to level 8 without an absent member, and to level 9 when that returns", () => {
    const [cluster, one, two, absent] = begin(3, heldAt(level));
    cluster.askTimes(8);
    cluster.lookUp();
    stopAll(cluster);
    upgrade(one, two);
    cluster.answer(lookUp(cluster.client));
    expect(idsFound(cluster)).toEqual([knownId]);
    cluster.ask();
    wait(cluster, 5);
    expect(levelsOf(cluster)).toBe(`${served}/${served} ${served}/${served}`);
    upgrade(absent);
    expectRaised(cluster);
  });

  test.each([
    ["before it is logged", (bytes: Uint8Array) => commandOf(bytes) === Command.levels, 0],
    ["before it commits", (bytes: Uint8Array) => isUpgrade(bytes, served), 1],
  ])("serves nothing while the raise is delayed %s", (_, delays, opsAdded) => {
    const [cluster, one, two] = begin(3, heldAt(level));
    const clients = [1, 2, 3, 4].map(() => otherClient(cluster).client);
    const newcomer = new TestClient(9);
    cluster.others.push(newcomer);
    wait(cluster, 1);
    const head = one.replica.op;
    stopAll(cluster);
    const loggedBelow: number[] = [];
    let isDelayed = true;
    cluster.loses = (_from, _to, bytes) => {
      const isNew = commandOf(bytes) === Command.prepare && opOf(bytes) > head;
      if (isNew && bytes[prepareHeader.at.level]! < served) loggedBelow.push(opOf(bytes));
      return isDelayed && delays(bytes);
    };
    upgrade(one, two);
    reach(cluster, () => one.opened && two.opened);
    // Both members keep these two requests, because neither leads yet.
    expect(cluster.primary).toBe(null);
    for (const request of [create(clients[0]!, 100n), newcomer.register()])
      for (const node of [one, two]) node.receive(request, fromClient);
    reach(cluster, () => cluster.level([one.index, two.index]));
    const primary = cluster.primary!;
    const follower = primary === one ? two : one;
    wait(cluster, 0.5);
    primary.receive(create(clients[1]!, 101n), fromClient);
    primary.receive(lookUp(clients[2]!), fromClient);
    clients[3]!.readsHere = true;
    follower.receive(lookUp(clients[3]!), fromClient);
    if (opsAdded === 0) primary.replica.pulses.fillTo(head + 1);
    wait(cluster, 0.5);

    const waiting = () => [...clients, newcomer].filter(({ inFlight }) => inFlight !== null);
    expect([primary.replica.op, waiting().length]).toEqual([head + opsAdded, 5]);
    expect([primary, follower].map(isReady)).toEqual([false, false]);
    isDelayed = false;
    // No client repeats its request.
    reach(cluster, () => waiting().length === 0, 3);
    reach(cluster, () => isReady(primary) && isReady(follower));
    expect([loggedBelow, cluster.evictions]).toEqual([[], []]);
  });
});

describe("a member beside servers that keep the cluster below level 8", () => {
  /** Makes the reports of these nodes look like those of 0.5.0. */
  function poseAsOlder(cluster: Cluster, ...nodes: Node[]): void {
    cluster.loses = (from, _to, bytes) => {
      if (commandOf(bytes) !== Command.levels || !nodes.includes(cluster.nodes[from]!))
        return false;
      for (const field of ["supported", "max"] as const) bytes[levelsHeader.at[field]] = 7;
      sealHeader(bytes, new Uint32Array(bytes.buffer), 0);
      return false;
    };
  }

  test.each([
    ["0.6.0 that is held back", false],
    ["a release before 0.6.0", true],
  ])("stops if they run %s, and its file can go back", (_, areOlder) => {
    const [cluster, primary, other, member] = begin(3, heldAt(7));
    if (areOlder) poseAsOlder(cluster, primary, other);
    member.mayEnd = true;
    upgrade(member);
    reach(cluster, () => member.ended !== null);
    expect(member.ended).toMatch(
      /^replica \d keeps the cluster below format level 8, the lowest that this release serves: start the earlier release here again/,
    );
    member.stop();
    expect(openSuperblock(member.io).fileVersion).toBe(7);
    cluster.askTimes(2);
    expect(levelsOf(cluster)).toBe("7/7 7/7");
    runLastRelease(member, 7);
    member.start();
    expectRaised(cluster, 7);
  });

  test("waits for a server of 0.6.0 that holds the raise back only because it has just started", () => {
    const [cluster, primary, other, member] = begin(3, heldAt(7));
    for (const node of [primary, other]) {
      runLastRelease(node);
      node.restart();
      node.replica.levels.backups = { level: Number.POSITIVE_INFINITY, mayReturn: true };
    }
    upgrade(member);
    wait(cluster, 3);
    expect(levelsOf(cluster)).toBe("7/7 7/7 7/7");
    primary.replica.levels.backups = { level: Number.POSITIVE_INFINITY, mayReturn: false };
    other.replica.levels.backups = primary.replica.levels.backups;
    expectRaised(cluster, served);
  });

  test("warns of a member of 0.6.0 that is held below level 8, if its own file is marked already", () => {
    const [cluster, one, two, held] = begin(3, heldAt(7));
    stopAll(cluster);
    upgrade(one, two);
    wait(cluster, 1);
    held.start();
    wait(cluster, 3);
    expect(one.problems.filter(({ code }) => code === "peer_outdated")).toEqual([
      { code: "peer_outdated", text: expect.stringContaining("is held at format level 7") },
    ]);
  });

  test("only warns of a release before 0.6.0, once, if its own file is marked already", () => {
    const [cluster, one, two, old] = begin(3, heldAt(7));
    stopAll(cluster);
    upgrade(one, two);
    cluster.ask();
    poseAsOlder(cluster, old);
    // The old member learns nothing that would make it follow.
    const pose = cluster.loses;
    cluster.loses = (from, to, bytes) =>
      to === old.index
        ? commandOf(bytes) !== Command.ping && commandOf(bytes) !== Command.pong
        : pose(from, to, bytes);
    old.start();
    wait(cluster, 10);
    cluster.ask();
    for (const { problems } of [one, two]) {
      expect(problems.filter(({ code }) => code === "peer_outdated")).toEqual([
        { code: "peer_outdated", text: expect.stringContaining(`replica ${old.index} runs a`) },
      ]);
    }
  });
});

test.each([1, 3].flatMap((count) => oldLevels.map((level) => [count, level] as const)))(
  "%i replicas with full disks raise a log of level %i, and then serve reads",
  (replicaCount, level) => {
    const [cluster] = begin(replicaCount, heldAt(level));
    cluster.askTimes(8);
    stopAll(cluster);
    for (const node of cluster.nodes) {
      // The file holds its blocks, and cannot grow.
      const bytes = gridAt + startReserve + (replicaCount === 1 ? -mebibyte : 2 * mebibyte);
      Object.assign(new Volume(node), { fileBytes: bytes, limitBytes: bytes });
    }
    const areFull = () => cluster.nodes.every(({ driver }) => driver.servesOnlyReads);
    // The members must know that they are full before they can elect a primary.
    cluster.loses = () => true;
    upgrade(...cluster.nodes);
    if (replicaCount === 1) {
      // A single server learns that its disk is full when a growth is refused during its start.
      cluster.nodes[0]!.driver.extend(mebibyte, () => {});
      cluster.nodes[0]!.disk!.step();
    }
    reach(cluster, areFull);
    cluster.loses = () => false;
    newClient(cluster);
    cluster.ask();
    cluster.answer(lookUp(cluster.client));
    expect(idsFound(cluster)).toEqual([knownId]);
    expect(cluster.primary!.replica.levels.level).toBeGreaterThanOrEqual(served);
    expect(areFull()).toBe(true);
  },
);

describe.each(["read", "write"])("a %s in a log of level 3 whose reply was lost", (kind) => {
  const cases = ["in a checkpoint", "committed", "uncommitted"].flatMap((state) =>
    ["the primary", "a follower"].map((where) => [state, where] as const),
  );

  test.each(cases)("and that is %s is answered by %s after the raise", (state, where) => {
    const [cluster, first] = begin(3, heldAt(3));
    const { client } = otherClient(cluster);
    // The cluster gives no reply to a client that it does not list.
    cluster.others.length = 0;
    const request = kind === "read" ? lookUp(client) : create(client, 100n);
    if (state === "uncommitted") cluster.lost.add(Command.prepareOk);
    const op = first.replica.op + 1;
    first.receive(request, fromClient);
    wait(cluster, 0.1);
    expect([first.replica.op, first.replica.commitMin === op]).toEqual([
      op,
      state !== "uncommitted",
    ]);
    if (state === "in a checkpoint") cluster.askTimes(12);
    stopAll(cluster);
    cluster.lost.clear();
    upgrade(...cluster.nodes);
    reach(cluster, () => levelsOf(cluster) === Array(3).fill(`${latest}/${latest}`).join(" "));
    wait(cluster, 1);

    cluster.others.push(client);
    const primary = cluster.primary!;
    const head = primary.replica.op;
    const asked = where === "the primary" ? primary : cluster.nodes[(primary.index + 1) % 3]!;
    // Only the member that is asked can answer. A follower takes the first copy of a read for a spare one.
    cluster.lost.add(Command.request);
    for (let sent = 0; sent < 2 && client.inFlight !== null; sent += 1) {
      asked.receive(request, fromClient);
      wait(cluster, 0.1);
    }
    expect([client.inFlight, primary.replica.op]).toEqual([null, head]);
    if (kind === "read") expect(idsFound(cluster)).toEqual([knownId]);
    else expect(cluster.lastReply!.op).toBe(op);

    for (const next of [() => create(client, 101n), () => lookUp(client, 101n)]) {
      primary.receive(next(), fromClient);
      reach(cluster, () => client.inFlight === null, 1);
    }
    expect([idsFound(cluster), cluster.evictions]).toEqual([[101n], []]);
  });
});

test.each([1, 3])("a start of %i replicas runs no read that an old log holds", (replicaCount) => {
  const [cluster] = begin(replicaCount, heldAt(3));
  cluster.lookUp();
  stopAll(cluster);
  upgrade(...cluster.nodes);
  const executed = new Set<number>();
  for (const { replica } of cluster.nodes) {
    const { stateMachine } = replica;
    const prefetch = stateMachine.prefetch.bind(stateMachine);
    stateMachine.prefetch = (...request) => {
      if (request[0] !== Operation.pulse) executed.add(request[0]);
      return prefetch(...request);
    };
  }
  reach(cluster, () => cluster.nodes.every(({ replica }) => replica.levels.level === latest));
  expect([...executed]).toEqual([Operation.createAccounts]);
});

describe("the first request to a new ledger", () => {
  /** The tick in which it is answered. It is sent once, to one member, as soon as that is open and `sentAt` has come. */
  function answeredAt(cluster: Cluster, to: number, sentAt: number): number {
    const node = cluster.nodes[to]!;
    let ticks = 0;
    for (; !node.opened || ticks < sentAt; ticks += 1) cluster.tick();
    node.receive(cluster.client.register(), fromClient);
    for (; cluster.client.session === 0 && ticks < 300; ticks += 1) cluster.tick();
    expect(cluster.client.session, `the request of tick ${sentAt} is answered`).not.toBe(0);
    return ticks;
  }

  test.each([
    [1, 0],
    [3, 0],
    [3, 1],
  ])("of %i replicas, sent to replica %i, waits no longer than with 0.6.0", (count, to) => {
    for (let sentAt = 0; sentAt <= 20; sentAt += 1) {
      const before = answeredAt(new Cluster(count, heldAt(served)), to, sentAt);
      expect(answeredAt(new Cluster(count), to, sentAt)).toBeLessThanOrEqual(before);
    }
  });
});
