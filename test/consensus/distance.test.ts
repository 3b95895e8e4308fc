/** Counts the round trips and writes of concurrent requests, in simulated time in which computing is free. */
import { expect, test } from "vitest";
import { Volume } from "../../bench/mix/volume.ts";
import { Prng } from "../../src/core/prng.ts";
import { chartItem, entryItem, one } from "../books/items.ts";
import {
  BookOperation,
  decodeResults,
  encodeBookRequest,
  type Item,
} from "../reference/books/wire.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient, fromReplica, type Node } from "./cluster.ts";

interface Load {
  readonly perSecond: number;
  readonly roundTripMs: number;
  readonly writeMs?: number;
  readonly iops?: number;
  /** The requests are reads at the primary (0) or at a follower (1). */
  readonly readsAt?: number;
  /** Holds of a book expire all the time, and the writes are entries. */
  readonly holds?: boolean;
}

const requestCount = 600;

const toBook = (item: Item): Uint8Array =>
  encodeBookRequest({
    rows: 20,
    chartVersion: 1,
    today: 1,
    book: "main",
    poster: "",
    items: [item],
  });

class TimedCluster extends Cluster {
  private nowMs = 0;
  private readonly events: { atMs: number; node: Node; happen: () => void }[] = [];

  constructor() {
    super(3, { grouping: true, format: { clientsMax: 64, slotCount: 64, checkpointInterval: 22 } });
    this.askTimes(2);
    for (let id = 2; id < 62; id += 1) {
      const client = new TestClient(id);
      this.others.push(client);
      this.primary!.receive(client.register(), fromClient);
      this.until(() => client.inFlight === null);
    }
    this.until(() => false, 1);
  }

  private after(ms: number, node: Node, happen: () => void): void {
    const atMs = this.nowMs + ms;
    const index = this.events.findLastIndex((event) => event.atMs <= atMs) + 1;
    this.events.splice(index, 0, { atMs, node, happen });
  }

  /** Only the journal takes time, because checkpoints are far more frequent here than in a server. */
  private drive(node: Node, { writeMs = 0, iops = 0 }: Load): void {
    const { io } = node;
    const volume = Object.assign(new Volume(), { limits: { writeMs, iops } });
    const layout = node.replica.journal["layout"];
    const enqueue = io["enqueue"].bind(io);
    io["enqueue"] = (operation) => {
      const { fileAt, content, length } = operation;
      if (content === null || fileAt < layout.headerRingAt || fileAt >= layout.repliesAt)
        return enqueue(operation);
      this.after(volume.endMs("write", length, this.nowMs) - this.nowMs, node, () =>
        enqueue(operation),
      );
    };
    const tick = (): void => {
      node.tick();
      this.after(10, node, tick);
    };
    this.after(node.index, node, tick);
  }

  /** For the next three seconds, one falls due every 20 ms. */
  private hold(): void {
    const book = (operation: number, item: Item): void => {
      this.answer(this.client.request(operation, toBook(item)));
      expect(decodeResults(this.lastReply!.body)).toMatchObject([{ status: "ok" }]);
    };
    book(BookOperation.change, chartItem(1, { a: { type: "asset" }, b: { type: "asset" } }));
    for (let cart = 0; cart < 150; cart += 1)
      book(
        BookOperation.post,
        entryItem(`cart ${cart}`, [one], { date: 1, hold: true, seconds: 3 }),
      );
  }

  run(load: Load): { medianMs: number; requestsPerOp: number } {
    const { perSecond, roundTripMs, readsAt, holds } = load;
    if (holds) this.hold();
    const node = this.nodes[(this.primary!.index + (readsAt ?? 0)) % 3]!;
    const [beganNs, firstOp, random] = [this.time.now, node.replica.op, new Prng(1)];
    const operation = readsAt === undefined ? Operation.createAccounts : Operation.lookupAccounts;
    const body = encodeRequest(operation, [new Uint8Array(readsAt === undefined ? 128 : 16)]);
    const sentMs = new Map<TestClient, number>();
    const latenciesMs: number[] = [];
    for (const each of this.nodes) this.drive(each, load);
    this.loses = (_, to, bytes) => {
      this.after(roundTripMs / 2, this.nodes[to]!, () =>
        this.nodes[to]!.receive(bytes, fromReplica),
      );
      return true;
    };
    const arrive = (): void => {
      const client = this.others.find(({ inFlight }) => inFlight === null)!;
      client.readsHere = readsAt !== undefined;
      sentMs.set(client, this.nowMs);
      const request =
        holds && readsAt === undefined
          ? client.request(
              BookOperation.post,
              toBook(entryItem(`${this.nowMs}`, [one], { date: 1 })),
            )
          : client.request(operation, body);
      node.receive(request, fromClient);
      this.after((-1000 * Math.log((random.u32() + 1) / 2 ** 32)) / perSecond, node, arrive);
    };
    this.after(0, node, arrive);
    while (latenciesMs.length < requestCount) {
      const event = this.events.shift()!;
      this.nowMs = event.atMs;
      this.time.now = beganNs + BigInt(Math.round(1e6 * event.atMs));
      event.happen();
      while (event.node.driver.flush() || event.node.io.step()) {
        // Each step may submit more.
      }
      for (const [client, atMs] of sentMs)
        if (client.inFlight === null && sentMs.delete(client)) latenciesMs.push(this.nowMs - atMs);
    }
    const medianMs = latenciesMs.sort((a, b) => a - b)[requestCount / 2]!;
    return { medianMs, requestsPerOp: requestCount / (node.replica.op - firstOp) };
  }
}

test.each<[string, number, Load]>([
  ["a read at the primary", 1.1, { perSecond: 200, roundTripMs: 40, readsAt: 0 }],
  ["a read at a follower", 2.2, { perSecond: 200, roundTripMs: 40, readsAt: 1 }],
  ["a write over long links", 1.15, { perSecond: 200, roundTripMs: 40 }],
  ["an entry while holds expire", 1.15, { perSecond: 200, roundTripMs: 40, holds: true }],
  ["a read while holds expire", 1.15, { perSecond: 200, roundTripMs: 40, readsAt: 0, holds: true }],
  ["a write over links of half a tick", 1.2, { perSecond: 1000, roundTripMs: 5, writeMs: 0.1 }],
  ["a write on disks as slow as the links", 4.2, { perSecond: 100, roundTripMs: 40, writeMs: 40 }],
  ["a write where both take 2 ms", 3.9, { perSecond: 300, roundTripMs: 2, writeMs: 2 }],
])("%s takes less than %f round trips", (_, limit, load) => {
  expect(new TimedCluster().run(load).medianMs / load.roundTripMs).toBeLessThan(limit);
});

test.each<Load>([
  { perSecond: 10_000, roundTripMs: 0.2, writeMs: 0.2, iops: 3000 },
  { perSecond: 1000, roundTripMs: 2, writeMs: 1, iops: 300 },
])("requests gather in the queue, and do not pile up before $iops I/Os a second", (load) => {
  const { medianMs, requestsPerOp } = new TimedCluster().run(load);
  expect(requestsPerOp).toBeGreaterThan(5);
  expect((medianMs / 1000) * load.iops!, "the I/Os that a request waits for").toBeLessThan(5);
});
