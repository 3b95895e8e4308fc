// @module-tag nightly
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { type ChangeEvent, TransferFlags } from "../../src/client/index.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest, sized, sweep } from "../support/sweeps.ts";
import { amqpArgs, bodies, consume, expectedBody, freshQueue } from "./amqp-queues.ts";
import {
  allEvents,
  chart,
  clientOf,
  command,
  ids,
  newPath,
  oddText,
  pay,
  Receiver,
  untilExpiries,
} from "./harness.ts";
import { expectCopy } from "./postgres-copy.ts";
import { Postgres, Rabbit } from "./services.ts";

const { pending, post_pending_transfer: post } = TransferFlags;
const lines = (amount: string) => [
  { debit: "bank", credit: "wallets:ada", amount: `${amount} USD` },
];

let postgres: Postgres;
let rabbit: Rabbit;
beforeAll(async () => {
  [postgres, rabbit] = await Promise.all([Postgres.create(), Rabbit.create()]);
});
afterAll(async () => {
  await postgres?.kill();
  await cleanUp();
});

nightlyTest(
  "nothing is missing or out of order when feeds, sinks and the primary are killed at random",
  sweep,
  async () => {
    const cluster = await ClusterProcesses.start(3);
    const client = await clientOf(cluster.ports);
    const books = await openBooks(client);
    await books.define(chart);
    const receiver = await Receiver.create();
    await freshQueue(rabbit, "chaos");
    const at = `--addresses=${cluster.addresses}`;
    const commands = [
      ["feed", at, `--to=${postgres.url()}`, "--schema=chaos"],
      ["feed", at, `--to=${receiver.url}`, `--cursor-file=${newPath()}`, "--read-from=followers"],
      amqpArgs(rabbit, at, "chaos"),
    ];
    const jobs = commands.map((args) => command(args));
    /** Only `amqp` may end by itself. */
    function supervise(): void {
      if (!jobs[2]!.hasEnded) return;
      expect(jobs[2]!.stderr).toMatch(/pacioli: (cannot deliver|cannot read|another job)/);
      jobs[2] = command(commands[2]!);
    }

    let rounds = 0;
    async function load(): Promise<void> {
      for (let left = 4; left > 0; left -= 1) {
        rounds += 1;
        const id = 100n * BigInt(rounds);
        const holds = [
          { id, flags: pending, timeout: 1 },
          { id: id + 1n, flags: pending },
        ];
        await pay(client, ...holds, ...ids(Number(id) + 3, 40), {
          id: id + 2n,
          pending_id: id + 1n,
          flags: post,
          amount: 4n,
        });
        await books.post(`round-${rounds}`, { lines: lines("1.25"), memo: oddText });
        await sleep(50 * Math.random());
      }
    }
    const faults = [
      ...commands.map((args, index) => async () => {
        await jobs[index]!.stop("SIGKILL");
        jobs[index] = command(args);
      }),
      ...[postgres, receiver, rabbit].map((sink) => () => sink.kill().then(() => sink.start())),
      async () => {
        const views = [...cluster.logs.matchAll(/is the primary now \(view (\d+)/g)].map(
          ([, view]) => Number(view),
        );
        const primary = Math.max(0, ...views) % 3;
        await cluster.kill(primary);
        await load();
        await cluster.startReplica(primary);
      },
    ];
    const left = Array.from({ length: sized(1, 5) }, () => faults).flat();
    while (left.length > 0) {
      const [fault] = left.splice(Math.floor(left.length * Math.random()), 1);
      await jobs[0]!.until(() => {
        supervise();
        return jobs.every(({ stderr }) => stderr.includes("delivering to"));
      });
      expect(
        jobs
          .slice(0, 2)
          .filter(({ hasEnded }) => hasEnded)
          .map(({ stderr }) => stderr),
      ).toEqual([]);
      await Promise.all([load(), sleep(50 + 150 * Math.random()).then(fault)]);
    }
    await untilExpiries(client, rounds);

    await expectCopy(postgres, client, "chaos", jobs[0]!);
    const events = (await allEvents(client)).map(({ id }) => id);
    await jobs[1]!.until(() => receiver.accepted.at(-1) === events.at(-1));
    expect([...new Set(receiver.accepted)]).toEqual(events);

    const changes: ChangeEvent[] = [];
    for (let page = await client.getChangeEvents({}); page.length > 0;) {
      changes.push(...page);
      page = await client.getChangeEvents({ timestamp_min: page.at(-1)!.timestamp + 1n });
    }
    const expected = changes.map(expectedBody);
    const messages = await consume(rabbit, "chaos");
    await until(
      () => {
        supervise();
        return String(messages.at(-1)?.content) === expected.at(-1);
      },
      () => jobs[2]!.stderr,
    );
    expect([...new Set(bodies(messages))]).toEqual(expected);
  },
);
