// @module-tag quick
/** How queries share their places, over runs that do as they are told. */
import { expect, test } from "vitest";
import { plainBuffer } from "../../../test/support/plain-buffer.ts";
import { type Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, queriesRunningMax, replySlotSize } from "../../core/limits.ts";
import { Request } from "../../ledger/request.ts";
import { Progress } from "../../ledger/slice.ts";
import type { StateMachine } from "../../ledger/state-machine.ts";
import { ReplyFields, writeReply } from "../../wire/build.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { ClientSessions } from "./client-sessions.ts";
import { awaySlicesMax, OpenQueries } from "./open-queries.ts";

const clients = queriesRunningMax + 4;

class World {
  readonly state = { status: Status.normal as number, view: 3 };
  readonly sessions = new ClientSessions(clients, plainBuffer(clients * replySlotSize));
  readonly pool = new MessagePool(plainBuffer, { small: 2, large: 1 });
  readonly queries: OpenQueries;
  /** Clients in the order of their slices, and of their answers. */
  readonly slices: number[] = [];
  readonly answered: number[] = [];
  /** Clients without a connection. */
  readonly away = new Set<number>();
  starved = 0;
  lines = 0;
  /** How the next slices end, by client. */
  readonly progress = new Map<number, number>();
  /** The end of a read, by client. */
  readonly fetched = new Map<number, () => void>();

  constructor() {
    const stateMachine = {
      createQueryRun: (onFetched: () => void) => {
        let client = 0;
        return {
          endsInLine: false,
          begin: (request: Request) => {
            client = request.operation;
            this.fetched.set(client, onFetched);
          },
          step: () => {
            this.slices.push(client);
            return this.progress.get(client) ?? Progress.more;
          },
          finish: () => 16,
        };
      },
      visit: () => true,
    };
    this.queries = new OpenQueries({
      stateMachine: stateMachine as unknown as StateMachine,
      sessions: this.sessions,
      replyPool: this.pool,
      onReply: (reply: Message) => {
        expect(reply.words[frame.word.size]).toBe(headerSize + 16);
        this.answered.push(reply.words[replyHeader.word.client]!);
      },
      onStarved: () => {
        this.starved += 1;
      },
      reaches: (words, at) => !this.away.has(words[at]!),
    });
    this.queries.serve(this.state as unknown as ReplicaState, () => {
      this.lines += 1;
    });
  }

  /** A query of this client leaves the line. */
  add(client: number, bodySize = 64): void {
    const reply = plainBuffer(replySlotSize);
    const fields = new ReplyFields();
    fields.client[0] = client;
    fields.requestChecksum[0] = 100 + client;
    fields.operation = 145;
    writeReply(reply.bytes, reply.words, 0, fields);
    const slot = this.sessions.register(reply.words, replyHeader.word.client, client);
    this.sessions.setReply(slot, reply, false);
    const request = new Request();
    request.operation = client;
    request.byteLength = bodySize;
    this.queries.add(reply.words, request);
  }

  turns(count: number): boolean {
    let more = false;
    for (let turn = 0; turn < count; turn += 1) more = this.queries.flush();
    return more;
  }
}

test("some take turns, slice by slice; others wait for their places", () => {
  const world = new World();
  expect(world.turns(1)).toBe(false);
  for (let client = 1; client <= clients; client += 1) world.add(client);
  expect(world.turns(3 * queriesRunningMax)).toBe(true);
  const running = Array.from({ length: queriesRunningMax }, (_, index) => index + 1);
  expect(new Set(world.slices)).toEqual(new Set(running));
  for (const client of running) {
    expect(world.slices.filter((slice) => slice === client)).toHaveLength(3);
  }
  for (let client = 1; client <= clients; client += 1) world.progress.set(client, Progress.done);
  expect(world.turns(2 * clients)).toBe(false);
  expect(world.answered.toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: clients }, (_, index) => index + 1),
  );
});

test("several read at once; the next slice of each comes with the end of its read", () => {
  const world = new World();
  for (const client of [1, 2]) {
    world.add(client);
    world.progress.set(client, Progress.reading);
    expect(world.turns(5)).toBe(false);
  }
  expect(world.slices).toEqual([1, 2]);
  world.progress.set(2, Progress.more);
  world.fetched.get(2)!();
  expect(world.slices).toEqual([1, 2, 2]);
  expect(world.turns(1)).toBe(true);
  expect(world.slices, "the turn has had its slice").toEqual([1, 2, 2]);
  world.turns(2);
  expect(world.slices).toEqual([1, 2, 2, 2, 2]);
});

test("queries get the line in the order in which they asked", () => {
  const world = new World();
  for (const client of [2, 1]) {
    world.add(client);
    world.progress.set(client, Progress.line);
    world.turns(2);
    world.progress.set(client, Progress.done);
  }
  for (const answered of [[2], [2, 1]]) {
    expect(world.queries.wantsLine).toBe(true);
    world.queries.visit(() => {});
    world.turns(3);
    expect(world.answered).toEqual(answered);
  }
  expect(world.queries.wantsLine).toBe(false);
});

test("a query that needs the line goes on after its visit", () => {
  const world = new World();
  world.add(1);
  world.progress.set(1, Progress.line);
  expect(world.turns(3)).toBe(false);
  expect([world.lines, world.queries.wantsLine]).toEqual([1, true]);
  expect(world.queries.visit(() => assert(false, "it was done at once"))).toBe(true);
  expect(world.queries.wantsLine).toBe(false);
  world.progress.set(1, Progress.done);
  world.turns(1);
  expect(world.answered).toEqual([1]);
});

test("a change of view drops them, also those that read", () => {
  const world = new World();
  for (const client of [1, 2, 3]) world.add(client);
  world.progress.set(1, Progress.reading);
  world.progress.set(2, Progress.reading);
  world.progress.set(3, Progress.reading);
  world.turns(4);
  const readers = [...world.slices];
  world.state.view += 1;
  for (const reader of readers) world.fetched.get(reader)!();
  world.turns(9);
  expect(world.slices).toEqual(readers);
  expect(world.answered).toEqual([]);
  world.add(4);
  world.progress.set(4, Progress.done);
  world.turns(2);
  expect(world.answered).toEqual([4]);
});

test("an answer waits for a free message, and is not made anew", () => {
  const world = new World();
  const taken = [world.pool.get(headerSize)!, world.pool.get(headerSize)!];
  world.add(1);
  world.progress.set(1, Progress.done);
  expect(world.turns(3), "there is nothing to be done at once").toBe(false);
  expect(world.starved).toBe(1);
  for (const message of taken) world.pool.unref(message);
  world.turns(1);
  expect([world.slices, world.answered]).toEqual([[1], [1]]);
});

test("filters that wait take a bounded amount of memory", () => {
  const world = new World();
  const mebibyte = 1024 * 1024;
  for (let client = 1; client <= clients; client += 1) world.add(client, mebibyte);
  for (let client = 1; client <= clients; client += 1) world.progress.set(client, Progress.done);
  world.turns(3 * clients);
  expect(world.answered).toHaveLength(4);
});

test("the query of a client that is gone for long is stopped; one that comes back gets its answer", () => {
  const world = new World();
  for (const client of [1, 2, 3]) world.add(client);
  world.away.add(2).add(3);
  world.turns(3 * awaySlicesMax);
  expect(world.slices.filter((client) => client === 2)).toHaveLength(awaySlicesMax);
  world.away.delete(3);
  world.slices.length = 0;
  world.turns(30);
  expect(new Set(world.slices)).toEqual(new Set([1, 3]));
  for (const client of [1, 3]) world.progress.set(client, Progress.done);
  expect(world.turns(6)).toBe(false);
  expect(world.answered.toSorted()).toEqual([1, 3]);
});
