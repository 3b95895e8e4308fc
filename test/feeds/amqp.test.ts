import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { brokerOf } from "../../src/cli/commands/amqp.ts";
import { TransferFlags } from "../../src/client/index.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  amqpArgs,
  bodies,
  brokerChannel,
  consume,
  expectedBody,
  freshQueue,
  progressQueue,
} from "./amqp-queues.ts";
import { command, fails, freshLedger, ids, pay, untilExpiries } from "./harness.ts";
import { Rabbit } from "./services.ts";

const { pending, imported } = TransferFlags;
/** TigerBeetle's job declares its progress queue with these arguments, and names no type. */
const progressLimits = {
  "x-max-length": 1,
  "x-max-length-bytes": 0,
  "x-overflow": "drop-head",
  "x-single-active-consumer": true,
};

let rabbit: Rabbit;
beforeAll(async () => {
  rabbit = await Rabbit.create();
});
afterAll(cleanUp);

test("it continues exactly after TigerBeetle's progress, and sends imports that precede a sent expiry", async () => {
  const { client, at } = await freshLedger();
  const wide = {
    amount: 2n ** 53n - 1n,
    user_data_64: 2n ** 53n,
    user_data_128: 2n ** 128n - 1n,
    code: 65_535,
  };
  await pay(client, ...ids(1, 4), {
    id: 5n,
    flags: pending,
    timeout: 1,
    user_data_32: 2 ** 32 - 1,
    ...wide,
  });
  await untilExpiries(client, 1);
  const events = await client.getChangeEvents({});
  // No double holds an odd timestamp.
  const last = events.findIndex(({ timestamp }) => timestamp % 2n === 1n);
  const channel = await freshQueue(rabbit, "moved");
  await channel.assertQueue(progressQueue, { arguments: progressLimits });
  const headers = {
    release: "0.17.9",
    timestamp: { "!": "int64", value: events[last]!.timestamp },
  };
  channel.sendToQueue(progressQueue, Buffer.alloc(0), { headers });
  await channel.waitForConfirms();

  const messages = await consume(rabbit, "moved");
  await channel.assertExchange("bücher", "direct");
  await channel.bindQueue("moved", "bücher", "moved");
  const args = [
    ...amqpArgs(rabbit, at, "moved"),
    "--publish-exchange=bücher",
    "--event-count-max=1",
    "--requests-per-second-limit=100",
  ];
  const expected = events.slice(last + 1).map(expectedBody);
  const first = command(args);
  await first.until(() => bodies(messages).includes(expected.at(-1)!));
  const expiry = events.at(-1)!.timestamp;
  expect(messages.at(-1)!.properties).toEqual({
    contentType: "application/json",
    deliveryMode: 2,
    appId: "tigerbeetle",
    timestamp: Number(expiry / 10n ** 9n),
    headers: {
      event_type: "two_phase_expired",
      ledger: 1,
      transfer_code: 65_535,
      debit_account_code: 1,
      credit_account_code: 2,
    },
  });
  expect(await fails(command(args), "another job publishes")).toMatch(
    /has ended;.*wait about 30 s/,
  );
  expect(await first.stop()).toBe(0);

  await pay(
    client,
    { id: 6n, flags: imported, timestamp: expiry - 1n },
    { id: 7n, flags: imported, timestamp: expiry },
  );
  await pay(client, { id: 8n });
  const all = await client.getChangeEvents({});
  expected.push(...all.filter(({ transfer_id }) => transfer_id > 5n).map(expectedBody));
  await fails(command([...args, `--timestamp-last=${2n ** 62n}`]), "is in the future");
  for (const [more, wanted] of [
    [[], expected],
    [["--timestamp-last=0"], all.map(expectedBody)],
  ] as const) {
    const job = command([...args, ...more]);
    await job.until(() => bodies(messages).includes(wanted.at(-1)!));
    expect(await job.stop()).toBe(0);
    expect(bodies(messages.splice(0))).toEqual(wanted);
  }
  await fails(command(amqpArgs(rabbit, (await freshLedger()).at, "moved")), "lacks the last event");
});

test("a backlog of more than one reply is published once and in order", async () => {
  const { client, at } = await freshLedger();
  const transfers = ids(1, 2800);
  await pay(client, ...transfers);
  await freshQueue(rabbit, "backlog");
  const messages = await consume(rabbit, "backlog");
  const published = () => bodies(messages).map((body) => JSON.parse(body).transfer.id);
  const job = command(amqpArgs(rabbit, at, "backlog"));
  await job.until(() => published().includes(transfers.length));
  expect(await job.stop()).toBe(0);
  expect(published()).toEqual(transfers.map(({ id }) => Number(id)));
});

test("it stops if a policy has removed its progress, until the operator says where to continue", async () => {
  const { client, at } = await freshLedger();
  await pay(client, ...ids(1, 3));
  const channel = await brokerChannel(rabbit, "tidy");
  await channel.assertQueue("events");
  const args = amqpArgs(rabbit, at, "events").map((arg) =>
    arg.replace("--vhost=/", "--vhost=tidy"),
  );
  async function publish(...more: string[]): Promise<string> {
    const job = command([...args, ...more]);
    await job.says("delivering to");
    expect(await job.stop()).toBe(0);
    return job.stderr;
  }
  expect(await publish()).toMatch(/no progress.*delivered: 3\n/s);
  const hasExpired = async () => (await channel.checkQueue(progressQueue)).messageCount === 0;
  await until(hasExpired, () => "the progress to expire");
  await fails(command(args), "is gone; exempt that queue");
  // The policy `expires` does this.
  await channel.deleteQueue(progressQueue);
  await fails(command(args), "is gone; exempt that queue");
  const [second] = await client.lookupTransfers([2n]);
  expect(await publish(`--timestamp-last=${second!.timestamp}`)).toContain("delivered: 1\n");
});

test("an idle job renews its progress", async () => {
  const { client, at } = await freshLedger();
  await pay(client, ...ids(1, 3));
  const channel = await freshQueue(rabbit, "renewed");
  const first = command([...amqpArgs(rabbit, at, "renewed"), "--amqp-timeout-seconds=6"]);
  await first.says("delivering to");
  await channel.deleteQueue(progressQueue);
  const model = await rabbit.connect();
  onTestFinished(() => model.close());
  await first.until(async () =>
    (await model.createChannel())
      .on("error", () => {})
      .checkQueue(progressQueue)
      .then(
        ({ messageCount }) => messageCount === 1,
        () => false,
      ),
  );
  expect(await first.stop()).toBe(0);
  const second = command(amqpArgs(rabbit, at, "renewed"));
  await second.says("delivering to");
  expect(await second.stop()).toBe(0);
  expect((await channel.checkQueue("renewed")).messageCount).toBe(3);
});

nightlyTest(
  "it runs where queues are quorum by default, also if a job has left a progress queue without a type",
  async () => {
    const { client, at } = await freshLedger();
    const channel = await brokerChannel(rabbit, "quorum");
    await channel.assertQueue("events");
    const seen: number[] = [];
    await channel.consume(
      "events",
      (message) => seen.push(JSON.parse(String(message!.content)).transfer.id),
      { noAck: true },
    );
    const args = amqpArgs(rabbit, at, "events").map((arg) =>
      arg.replace("--vhost=/", "--vhost=quorum"),
    );
    async function publish(id: number, ...more: string[]): Promise<number[]> {
      await pay(client, { id: BigInt(id) });
      const job = command([...args, ...more]);
      await job.until(() => seen.includes(id) && job.stderr.includes("delivering to"));
      expect(await job.stop()).toBe(0);
      return seen.splice(0);
    }
    async function leaveQuorumQueue(): Promise<void> {
      await channel.deleteQueue(progressQueue);
      await channel.deleteExchange(progressQueue);
      await channel.assertQueue(progressQueue, { arguments: progressLimits });
    }
    expect(await publish(1)).toEqual([1]);
    expect(await publish(2)).toEqual([2]);
    await leaveQuorumQueue();
    expect(await publish(3)).toEqual([1, 2, 3]);

    await leaveQuorumQueue();
    channel.sendToQueue(progressQueue, Buffer.alloc(0));
    await channel.waitForConfirms();
    await fails(command(args), "say once where to continue");
    const [last] = await client.lookupTransfers([3n]);
    expect(await publish(4, `--timestamp-last=${last!.timestamp}`)).toEqual([4]);
  },
);

nightlyTest(
  "with TLS, it verifies the broker, shows its certificate and continues after a restart",
  async () => {
    expect(
      [brokerOf("h", false), brokerOf("h", true), brokerOf("h:7", true)].map(({ port }) => port),
    ).toEqual([5672, 5671, 7]);
    const { client, at } = await freshLedger();
    await freshQueue(rabbit, "secure");
    const messages = await consume(rabbit, "secure");
    const { port, ca, cert, key } = rabbit.tls;
    const others = amqpArgs(rabbit, at, "secure").filter((arg) => !arg.startsWith("--host="));
    const job = (host: string, ...more: string[]) =>
      command([...others, `--host=${host}:${port}`, ...more]);
    const files = [`--amqp-tls-ca=${ca}`, `--amqp-tls-cert=${cert}`, `--amqp-tls-key=${key}`];
    await fails(job("127.0.0.1", "--amqp-tls"), "certificate");
    await fails(job("localhost", ...files), "does not match");
    await fails(job("127.0.0.1", files[0]!), "cannot deliver");
    for (const first of [1, 301]) {
      await pay(client, ...ids(first, 300));
      const running = job("127.0.0.1", ...files);
      await running.until(
        () => messages.length >= first + 299 && running.stderr.includes("delivering to"),
      );
      expect(await running.stop()).toBe(0);
    }
    expect(bodies(messages)).toEqual((await client.getChangeEvents({})).map(expectedBody));
  },
);

nightlyTest("what the broker does not take ends the job, and is no progress", async () => {
  const { client, at } = await freshLedger();
  await pay(client, ...ids(1, 3));
  const channel = await freshQueue(rabbit, "unused");
  await channel.assertQueue("full", {
    arguments: { "x-max-length": 1, "x-overflow": "reject-publish" },
  });
  await fails(command(amqpArgs(rabbit, at, "nowhere")), "no queue is bound");
  await fails(
    command([...amqpArgs(rabbit, at, "unused"), "--publish-exchange=none"]),
    "no exchange 'none'",
  );
  await fails(command(amqpArgs(rabbit, at, "full")), "nacked");
  await fails(command([...amqpArgs(rabbit, at, "unused"), "--password=s3cret"]), "ACCESS_REFUSED");
  expect(await channel.get(progressQueue)).toBe(false);
  const elsewhere = amqpArgs(rabbit, at, "unused").map((arg) =>
    arg.replace(/^--vhost=.*/, "--vhost=none"),
  );
  await fails(command(elsewhere), "refuses the virtual host");
  const timestamp = { "!": "int64", value: 1n };
  for (const [headers, words] of [
    [{ release: "0.17.9", timestamp: "1" }, "is malformed"],
    [{ release: "0.17.9", timestamp, pacioli: "2 3" }, "is malformed"],
    [{ release: "99.0.0", timestamp }, "is from the later release 99.0.0"],
  ] as const) {
    channel.sendToQueue(progressQueue, Buffer.alloc(0), { headers });
    await channel.waitForConfirms();
    await fails(command(amqpArgs(rabbit, at, "unused")), words);
  }
});
