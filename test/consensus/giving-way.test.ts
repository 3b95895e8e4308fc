/** Reads that wait for the disk let committed ops pass, and still end while writes never pause. */
import { expect, test } from "vitest";
import { defaultReadBudgets } from "../../src/ledger/books/read-budgets.ts";
import {
  coldChart,
  coldRequests,
  pastCosts,
  pastWallets,
  queryItem,
  topUp,
} from "../books/cold-book.ts";
import { times } from "../books/items.ts";
import { hasSums } from "../reference/books/reads.ts";
import {
  BookOperation,
  blankQuery,
  dayAt,
  decodeResults,
  encodeBookRequest,
  type Item,
  Kind,
  rowsMax,
} from "../reference/books/wire.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, type ClusterOptions, fromClient, type Node } from "./cluster.ts";
import { isRaised, reach } from "./schedules.ts";

const { change, post, read } = BookOperation;
const { waitsMin } = defaultReadBudgets;

/** A postponed read finds there what it has read. */
function giveCache(node: Node): void {
  const { composeReplica } = node.release;
  node.release = {
    ...node.release,
    composeReplica: (options) =>
      composeReplica({ ...options, memory: { ...options.memory, cacheGridBytes: 2 ** 23 } }),
  };
}

class ColdShop extends Cluster {
  readonly today = dayAt(this.time.now);
  readonly readers = times(4, (at) => new TestClient(2 + at));
  /** For each write: the waits of reads since it was committed. */
  readonly delays: number[] = [];
  private delay = 0;

  constructor(replicaCount: number, options: ClusterOptions) {
    super(replicaCount, options);
    this.askTimes(2);
    reach(this, () => isRaised(this));
    for (const reader of this.readers) {
      this.others.push(reader);
      this.primary!.receive(reader.register(), fromClient);
      reach(this, () => reader.inFlight === null);
    }
    this.answer(this.requestOf(this.client, change, coldChart));
    for (const items of coldRequests(this.today))
      this.answer(this.requestOf(this.client, post, ...items));
    this.askTimes(18);
    for (const node of this.nodes) node.restart();
    this.ask();
    reach(this, () => this.level(this.nodes.map(({ index }) => index)));
    const { readTurn } = this.primary!.replica.stateMachine;
    const countWait = readTurn.countWait.bind(readTurn);
    readTurn.countWait = () => {
      if (readTurn.opWaits()) this.delay += 1;
      countWait();
    };
  }

  requestOf(client: TestClient, operation: number, ...items: Item[]): Uint8Array {
    const head = { rows: rowsMax, chartVersion: operation === change ? 0 : 1, book: "main" };
    const body = encodeBookRequest({ ...head, today: this.today, poster: "", items });
    return client.request(operation, body);
  }

  /** Gives each reader its item, and posts one entry after the other until all have their answers. */
  readBesideWrites(items: Item[]): Map<number, Uint8Array> {
    const node = this.primary!;
    const answers = new Map<number, Uint8Array>();
    const write = (): void =>
      node.receive(this.requestOf(this.client, post, topUp(`${this.delays.length}`)), fromClient);
    let mustWrite = false;
    const onReply = this.onReply.bind(this);
    this.onReply = (message) => {
      onReply(message);
      const { client, body } = this.lastReply!;
      if (client === this.client.id) {
        this.delays.push(this.delay);
        this.delay = 0;
        mustWrite = answers.size < items.length;
      } else {
        answers.set(client, body);
      }
      return true;
    };
    const turn = node.turn.bind(node);
    node.turn = () => {
      if (mustWrite) {
        mustWrite = false;
        write();
      }
      turn();
    };
    for (const [at, item] of items.entries())
      node.receive(this.requestOf(this.readers[at]!, read, item), fromClient);
    write();
    reach(this, () => answers.size === items.length && this.client.inFlight === null);
    return answers;
  }
}

test.each([
  ["a single server", 1, {}],
  ["a cluster that holds every op back for a turn", 3, { longPrepareSize: 0 }],
])("%s executes a write before the next cold read", (_, replicaCount, options) => {
  const shop = new ColdShop(replicaCount, options);
  shop.readBesideWrites(times(4, (at) => pastWallets(shop.today, { row: 600 * at })));
  expect(shop.delays.filter((waits) => waits > 0).length).toBeGreaterThan(2);
  expect(Math.max(...shop.delays)).toBeLessThanOrEqual(2 * waitsMin);
});

test("a sum of groups lets writes pass, and is answered with sums", () => {
  const shop = new ColdShop(1, { setUp: giveCache });
  const query = { ...blankQuery, limit: 1000, ...pastCosts(shop.today) };
  const [body] = shop.readBesideWrites([queryItem(Kind.listTotals, query)]).values();
  expect(hasSums(decodeResults(body!)![0]!.content, Kind.listTotals, query, 7)).toBe(true);
  expect(shop.delays.filter((waits) => waits > 0).length).toBeGreaterThan(3);
  expect(Math.max(...shop.delays)).toBeLessThanOrEqual(waitsMin + 1);
});
