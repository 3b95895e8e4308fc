// @module-tag quick
/** Which session makes way in a full table, by what the members know of their clients' connections. */
import { expect, test } from "vitest";
import { returnTicks, unknownTicks } from "../../src/consensus/clients/presence.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, type Node } from "./cluster.ts";
import { isRaised, reach } from "./schedules.ts";

/** A cluster with six sessions. */
class Fleet extends Cluster {
  private lastId = 1;

  constructor(replicaCount: number, options: ClusterOptions = {}) {
    const setUp = (node: Node): void => {
      node.connected = new Set();
      options.setUp?.(node);
    };
    super(replicaCount, { ...options, setUp });
    reach(this, () => isRaised(this));
    this.pass(returnTicks);
  }

  pass(ticks: number): void {
    for (let tick = 0; tick < ticks; tick += 1) this.tick();
  }

  get followers(): Node[] {
    return this.nodes.filter((node) => node !== this.primary);
  }

  /** Connects a new client, which sends its `register`. */
  knock(nodes = this.nodes): TestClient {
    const client = new TestClient(++this.lastId);
    this.others.push(client);
    for (const node of nodes) node.connected!.add(client.id);
    this.primary!.receive(client.register(), fromClient);
    return client;
  }

  join(nodes = this.nodes): TestClient {
    const client = this.knock(nodes);
    expect(this.until(() => client.session !== 0)).toBe(true);
    return client;
  }

  close({ id }: TestClient, nodes = this.nodes): void {
    for (const node of nodes) node.connected!.delete(id);
  }

  /** Far faster than the members report. */
  runJobs(count = 20): void {
    for (let job = 0; job < count; job += 1) this.close(this.join());
  }

  has({ id }: TestClient): boolean {
    const running = this.nodes.filter(({ up }) => up);
    expect(this.until(() => this.level(running.map(({ index }) => index)))).toBe(true);
    const slots = running.map(({ replica }) =>
      replica.sessions.find(Uint32Array.of(id, 0, 0, 0), 0),
    );
    expect(new Set(slots).size).toBe(1);
    return slots[0] !== -1;
  }
}

test("a quiet client survives short jobs", () => {
  const fleet = new Fleet(3);
  let hasReports = false;
  fleet.loses = (_from, _to, bytes) => {
    hasReports ||= bytes[frame.at.command] === Command.fitness && bytes.length > 256;
    return false;
  };
  const service = fleet.join();
  fleet.runJobs();
  expect([fleet.has(service), hasReports]).toEqual([true, true]);
});

test.each([0, 2])(
  "so does one that has lost all connections but that to other member %i",
  (kept) => {
    const fleet = new Fleet(3, { standbyCount: 1 });
    const service = fleet.join();
    fleet.close(
      service,
      fleet.nodes.filter((node) => node !== fleet.followers[kept]),
    );
    fleet.pass(1000);
    expect(fleet.nodes.map(({ replica }) => replica.presence.connectedCount)).toEqual([1, 1, 1, 1]);
    fleet.runJobs();
    expect(fleet.has(service)).toBe(true);
  },
);

test("a client that only the failed primary knew has a minute to show itself", () => {
  const fleet = new Fleet(3);
  const old = fleet.primary!;
  const service = fleet.join([old]);
  for (let job = 0; job < 10; job += 1) fleet.close(fleet.join([old]));
  fleet.pass(20);
  old.stop();
  fleet.pass(unknownTicks / 2);
  fleet.runJobs();
  expect(fleet.has(service)).toBe(true);
  fleet.pass(unknownTicks / 2);
  fleet.runJobs(1);
  expect(fleet.has(service)).toBe(false);
});

test("who is gone stays known while all replicas restart in turn", () => {
  const fleet = new Fleet(3);
  const service = fleet.join();
  fleet.runJobs();
  for (const node of fleet.nodes) {
    fleet.close(service, [node]);
    node.restart();
    fleet.pass(500);
  }
  fleet.runJobs();
  expect(fleet.has(service)).toBe(true);
});

test.each([undefined, 3])(
  "after a start, clients may return before others take their place (limit %s)",
  (sessionsMax) => {
    const fleet = new Fleet(1, {
      setUp: (node) => Object.assign(node, { sessionsMax }),
    });
    const [node, service] = [fleet.primary!, fleet.join()];
    fleet.runJobs();
    fleet.close(service);
    node.restart();
    fleet.pass(10);
    const early = fleet.knock();
    fleet.pass(returnTicks);
    expect(early.session).toBe(0);
    node.connected!.add(service.id);
    fleet.runJobs();
    expect([fleet.has(service), node.replica.sessions.count]).toEqual([true, sessionsMax ?? 6]);
  },
);

test.each([undefined, 3])(
  "the last write of a killed client does not save its session (limit %s)",
  (sessionsMax) => {
    const fleet = new Fleet(3, { setUp: (node) => Object.assign(node, { sessionsMax }) });
    const clients = Array.from({ length: sessionsMax ?? 6 }, () => fleet.join());
    const killed = clients.at(-1)!;
    fleet.primary!.receive(killed.request(Operation.noop, new Uint8Array(0)), fromClient);
    fleet.close(killed);
    fleet.join();
    expect(killed.number).toBe(1);
    expect(clients.filter((client) => !fleet.has(client))).toEqual([killed]);
  },
);

test("a half-open connection counts until it ends, and a client that has just lost its own goes last", () => {
  const fleet = new Fleet(3);
  const [service, vanished] = [fleet.join(), fleet.join()];
  fleet.runJobs();
  expect(fleet.has(vanished)).toBe(true);
  for (const client of [vanished, service]) {
    fleet.close(client);
    fleet.pass(100);
  }
  fleet.runJobs(5);
  expect([fleet.has(service), fleet.has(vanished)]).toEqual([true, false]);
});

test("after a start, the idlest client is not the first to go, even if it has not named itself", () => {
  const fleet = new Fleet(1, { format: { clientsMax: 8 } });
  const service = fleet.join();
  fleet.runJobs();
  fleet.close(service);
  fleet.primary!.restart();
  fleet.pass(2 * returnTicks);
  fleet.runJobs();
  expect(fleet.has(service)).toBe(true);
});

test("if all are connected, the idlest makes way", () => {
  const fleet = new Fleet(3);
  const clients = Array.from({ length: 7 }, () => fleet.join());
  expect(clients.filter((client) => !fleet.has(client))).toEqual([clients[0]]);
});
