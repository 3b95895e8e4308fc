/**
 * Feeds on a test host reach their sinks by name, through silent links, moves and slow lookups. The ledger and the
 * sinks run outside the test network. A relay on a host stands for each, and reaches it through a Unix socket.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { type Host, type HostOptions, packetsFrom, TestNetwork } from "../support/hosts.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, mainScript } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import { freshLedger, pay, Receiver, secret } from "./harness.ts";
import { Postgres, password, Rabbit } from "./services.ts";

let postgres: Postgres | undefined;
afterAll(async () => {
  await postgres?.kill();
  await cleanUp();
});

/** Serves a port of this machine as port 4000 of the host. */
async function relay(network: TestNetwork, host: Host, port: number): Promise<Host> {
  const path = join(network.folder, host.name);
  const server = createServer((near) => {
    const far = connect(port, "127.0.0.1").on("error", () => near.destroy());
    near
      .on("error", () => far.destroy())
      .pipe(far)
      .pipe(near);
  });
  await once(server.listen(path), "listening");
  onTestFinished(() => void server.close());
  const inside = host.node(`
    import { connect, createServer } from "node:net";
    createServer((near) => {
      const far = connect(${JSON.stringify(path)}).on("error", () => near.destroy());
      near.on("error", () => far.destroy()).pipe(far).pipe(near);
    }).listen(4000, () => console.log("listening"));`);
  await inside.untilLog(/listening/);
  return host;
}

async function setUp(sink: { port: number; args: string }, options?: HostOptions) {
  const [network, { server, client }] = await Promise.all([TestNetwork.open(), freshLedger()]);
  onTestFinished(async () => {
    for (const each of network.hosts) await each.vanish();
  });
  const host = await relay(network, await network.host("feed", "10.0.0.9", options), server.port);
  const env = ["env", `PACIOLI_WEBHOOK_SECRET=${secret}`, process.execPath, mainScript];
  return {
    network,
    host,
    client,
    sinkAt: async (address: string) =>
      relay(network, await network.host(address, address), sink.port),
    start: () =>
      host.start(...env, ...sink.args.split(" "), "--addresses=4000", "--log-level=debug"),
  };
}

let schemas = 0;
const sinks = {
  async webhook() {
    const args = "feed --timeout-seconds=2 --to=http://sink:4000 --cursor-file=cursor";
    return { port: Number(new URL((await Receiver.create()).url).port), args };
  },
  async PostgreSQL() {
    postgres ??= await Postgres.create();
    schemas += 1;
    const to = postgres.url(4000).replace("127.0.0.1", "sink");
    return {
      port: postgres.port,
      args: `feed --timeout-seconds=2 --to=${to} --schema=s${schemas}`,
    };
  },
};

describe("on a test host", needs("testHosts"), () => {
  for (const [kind, create] of Object.entries(sinks)) {
    describe(`a ${kind} feed`, () => {
      test("passes an address that accepts connections and never answers", async () => {
        const { network, sinkAt, start } = await setUp(await create());
        const [hung] = await Promise.all([sinkAt("10.0.0.1"), sinkAt("10.0.0.2")]);
        hung.drop("tcp flags & psh == psh");
        network.setNames({ sink: ["10.0.0.1", "10.0.0.2"] });
        await start().untilLog(/no answer within.*delivering to/s);
      });

      nightlyTest(
        "survives a silent link and a move to two addresses, while lookups outlast its timeout",
        async () => {
          const nameServers = ["10.0.0.53", "10.0.0.54"];
          const { network, host, client, sinkAt, start } = await setUp(await create(), {
            nameServers,
          });
          (await network.nameServer("10.0.0.53")).drop("udp dport 53");
          await network.nameServer("10.0.0.54");
          const [old] = await Promise.all([sinkAt("10.0.0.1"), sinkAt("10.0.0.3")]);
          network.setNames({ sink: "10.0.0.1" });
          const feed = start();
          await feed.untilLog(/delivered: 4/);
          network.forgetConnections(host);
          await pay(client, { id: 1n });
          await feed.untilLog(/delivered: 5/);
          await old.vanish();
          network.setNames({ sink: ["10.0.0.2", "10.0.0.3"] });
          await pay(client, { id: 2n });
          await feed.untilLog(/delivered: 6/);
        },
      );
    });
  }

  nightlyTest(
    "an AMQP job ends on a silent link, and the next gets the lock, even if the broker asks for no heartbeats",
    async () => {
      const rabbit = await Rabbit.create("heartbeat = 0");
      const login = `--host=sink:4000 --vhost=/ --user=feed --password=${password}`;
      const args = `amqp ${login} --publish-routing-key=events --amqp-timeout-seconds=15`;
      const nameServers = ["10.0.0.53", "10.0.0.54"];
      const { network, host, sinkAt, start } = await setUp(
        { port: rabbit.port, args },
        { nameServers },
      );
      (await network.nameServer("10.0.0.53")).drop("udp dport 53");
      await network.nameServer("10.0.0.54");
      const [old] = await Promise.all([sinkAt("10.0.0.1"), sinkAt("10.0.0.2")]);
      network.setNames({ sink: "10.0.0.1" });
      const job = start();
      await job.untilLog(/delivering to/);
      old.drop(...packetsFrom(host));
      host.drop(...packetsFrom(old));
      expect(await job.ended).toBe(1);
      expect(job.log).toContain("Heartbeat timeout");
      const broker = await rabbit.connect();
      onTestFinished(() => broker.close());
      const isFree = async () =>
        (await broker.createChannel())
          .on("error", () => {})
          .checkQueue("tigerbeetle.internal.locker.0")
          .then(
            () => false,
            ({ code }) => code === 404,
          );
      await until(isFree, () => "the broker to free the lock");
      network.setNames({ sink: ["10.0.0.1", "10.0.0.2"] });
      await start().untilLog(/delivering to/);
    },
  );
});
