/** A query that takes long goes on next to later ops: these are answered before it, and it does not see them. */
import { expect, test } from "vitest";
import { Progress } from "../../src/ledger/slice.ts";
import {
  accountCodec,
  decodeArray,
  encodeArray,
  queryFilterCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeQueryFilter, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation, splitReply } from "../reference/operations.ts";
import { formatMemoryFile, Harness, type Reply, TestTime, tinyFormat } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

const batch = 100;

class World {
  /** Queries that have left the line stand still. */
  held = true;
  runs = 0;
  readonly harness: Harness;
  readonly reader = new TestClient(1);
  readonly writer = new TestClient(2);
  private nextId = 1n;

  constructor(seed: number) {
    this.harness = new Harness(formatMemoryFile(seed), new Log(), new TestTime(), {
      onComposed: ({ stateMachine }) => {
        const create = stateMachine.createQueryRun.bind(stateMachine);
        stateMachine.createQueryRun = (onFetched) => {
          const run = create(onFetched);
          const step = run.step.bind(run);
          const begin = run.begin.bind(run);
          run.step = () => (this.held ? Progress.more : step());
          run.begin = (request) => {
            this.runs += 1;
            begin(request);
          };
          return run;
        };
      },
    });
    expect(this.harness.open()).toBe(true);
    this.answer(this.reader, this.reader.register());
    this.answer(this.writer, this.writer.register());
    this.write(
      Operation.createAccounts,
      encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]),
    );
    for (let batches = 0; batches < 12; batches += 1) this.createTransfers();
  }

  /** The one reply that there is after this request. */
  answer(client: TestClient, request: Uint8Array): Reply {
    this.harness.deliver(request);
    this.harness.pump(2000);
    expect(this.harness.replies).toHaveLength(1);
    const reply = this.harness.replies.pop()!;
    client.accept(reply);
    return reply;
  }

  private write(operation: number, events: Uint8Array): void {
    this.answer(this.writer, this.writer.request(operation, encodeRequest(operation, [events])));
  }

  /** Every other one has a 1 in each of two fields; none has both. */
  createTransfers(): void {
    const transfers = Array.from({ length: batch }, () => {
      const id = this.nextId;
      this.nextId += 1n;
      return makeTransfer(id, 1n, 2n, 1n, {
        user_data_64: id % 2n,
        user_data_32: 1 - Number(id % 2n),
      });
    });
    this.write(Operation.createTransfers, encodeArray(transferCodec, transfers));
  }

  get created(): number {
    return Number(this.nextId) - 1;
  }

  /** Asks, and is not answered. */
  ask(fields: Parameters<typeof makeQueryFilter>[0]): Uint8Array {
    const filter = queryFilterCodec.encode(makeQueryFilter(fields));
    const operation = Operation.queryTransfers;
    const query = this.reader.request(operation, encodeRequest(operation, [filter]));
    this.harness.deliver(query);
    this.harness.pump(500);
    expect(this.harness.replies).toHaveLength(0);
    return query;
  }

  release(): Reply[] {
    this.held = false;
    this.harness.settle();
    return this.harness.replies.splice(0);
  }
}

test("ops are answered meanwhile, and the answer is that of the query's op", () => {
  const world = new World(1);
  const before = world.created;
  world.ask({ user_data_64: 1n, limit: 8000 });
  const { commitMin } = world.harness.replica;
  // Checkpoints, cuts and merges among them.
  for (let batches = 0; batches < 20; batches += 1) world.createTransfers();
  expect(world.harness.replica.commitMin).toBeGreaterThan(
    commitMin + 3 * tinyFormat.checkpointInterval,
  );
  const [reply, ...others] = world.release();
  expect(others).toEqual([]);
  expect(reply!.op).toBe(commitMin);
  const [part] = splitReply(Operation.queryTransfers, reply!.body)!;
  const found = decodeArray(transferCodec, part!).map(({ id }) => Number(id));
  expect(found).toEqual(Array.from({ length: before / 2 }, (_, index) => 2 * index + 1));
  world.reader.accept(reply!);
  world.held = true;
  world.ask({ user_data_64: 1n, user_data_32: 1 });
});

test("a request that is repeated joins the query that is under way", () => {
  const world = new World(2);
  const query = world.ask({ user_data_64: 1n, user_data_32: 1 });
  for (let times = 0; times < 5; times += 1) {
    world.harness.deliver(query);
    world.harness.pump(50);
    world.createTransfers();
  }
  expect(world.runs).toBe(1);
  const replies = world.release();
  expect(replies).toHaveLength(1);
  expect(splitReply(Operation.queryTransfers, replies[0]!.body)).toEqual([new Uint8Array(0)]);
  // Afterwards it runs again.
  world.harness.deliver(query);
  world.harness.settle();
  expect(world.runs).toBe(2);
  expect(world.harness.replies).toHaveLength(1);
});

test("a query whose session is pushed out is dropped", () => {
  const world = new World(3);
  world.ask({ user_data_64: 1n, user_data_32: 1 });
  for (let client = 0; client < tinyFormat.clientsMax; client += 1) {
    const other = new TestClient(10 + client);
    world.answer(other, other.register());
  }
  expect(world.release()).toEqual([]);
  expect(world.harness.replica.flush()).toBe(false);
});

test("a replica that stops does not wait for queries", () => {
  const world = new World(4);
  world.ask({ user_data_64: 1n, user_data_32: 1 });
  expect(world.harness.replica.flush()).toBe(true);
  expect(world.harness.tryStop()).toBe(true);
  expect(world.harness.replica.flush()).toBe(false);
  expect(world.harness.replies).toEqual([]);
});
