/**
 * Feeds on a test host reach their sinks by name, through silent links, moves, slow lookups and proxies, and send
 * nothing there in the clear unless they may. The ledger and the sinks run outside the test network. A relay on a host
 * stands for each, and reaches it through a Unix socket.
 */
import { once } from "node:events";
import http from "node:http";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import {
  type Host,
  type HostOptions,
  type HostProcess,
  packetsFrom,
  TestNetwork,
} from "../support/hosts.ts";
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

/** Serves a port of this machine as a port of the host. */
async function relay(network: TestNetwork, host: Host, port: number, as = 4000): Promise<Host> {
  const path = join(network.folder, `${host.name}-${as}`);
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
    }).listen(${as}, () => console.log("listening"));`);
  await inside.untilLog(/listening/);
  return host;
}

async function setUp(sink: { port: number; args: string }, options?: HostOptions) {
  const [network, { server, client }] = await Promise.all([TestNetwork.open(), freshLedger()]);
  onTestFinished(async () => {
    for (const each of network.hosts) await each.vanish();
  });
  const host = await relay(network, await network.host("feed", "10.0.0.9", options), server.port);
  const env = [
    "env",
    `PACIOLI_WEBHOOK_SECRET=${secret}`,
    "PACIOLI_INSECURE=1",
    process.execPath,
    mainScript,
  ];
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

describe("beyond loopback", needs("testHosts"), () => {
  /** The feed's host has the names `near`, `far` and `both`. Each serves this port of the machine as port 4001. */
  async function around(port: number) {
    const { network, host } = await setUp({ port, args: "" });
    const far = await network.host("far", "10.0.0.1");
    await Promise.all([host, far].map((each) => relay(network, each, port, 4001)));
    network.setNames({ near: "127.0.0.1", far: "10.0.0.1", both: ["127.0.0.1", "10.0.0.1"] });
    const env = ["env", "-i", `HOME=${network.folder}`, `PACIOLI_WEBHOOK_SECRET=${secret}`];
    let runs = 0;
    /** Words in capitals are variables. Each webhook has a new cursor file. */
    function run(line: string): HostProcess {
      const words = line.replace("CURSOR", `--cursor-file=cursor-${runs++}`).split(" ");
      const [variables, args] = [/^[A-Z]/, /^[^A-Z]/].map((kind) =>
        words.filter((word) => kind.test(word)),
      );
      return host.start(
        ...env,
        ...variables!,
        process.execPath,
        mainScript,
        ...args!,
        "--addresses=4000",
      );
    }
    return { network, far, run };
  }

  async function isRefused(job: HostProcess, advice: RegExp): Promise<void> {
    await job.untilLog(/pacioli: |retrying|delivering/);
    expect(job.log).not.toMatch(/retrying|delivering|s3cret/);
    expect(await job.ended).toBe(1);
    expect(job.log).toMatch(advice);
    expect(job.log).toContain("--insecure");
  }

  async function delivers(job: HostProcess): Promise<void> {
    await job.untilLog(/delivering to|retrying/);
    expect(job.log).not.toContain("retrying");
    await job.kill();
  }

  async function portOf(server: Server): Promise<number> {
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    return (server.address() as AddressInfo).port;
  }

  async function credentialsOfFar(folder: string) {
    const authority = await makeAuthority();
    const issued = await authority.issue({ name: "far", dns: ["far"] });
    return { ...issued, files: writeCredentials(folder, "far", { ca: authority.ca, ...issued }) };
  }

  test("PostgreSQL must have a verified certificate, unless the operator does without", async () => {
    const own = await Postgres.create();
    onTestFinished(() => own.kill());
    const { network, run } = await around(own.port);
    const feed = (host: string, more = "") =>
      run(`feed --to=${own.url(4001).replace("127.0.0.1", host)}${more}`);
    for (const host of ["far", "10.0.0.1", "both"])
      await isRefused(feed(host), /no TLS.*sslmode=disable/);
    await isRefused(feed("near", "?host=far PGSSLMODE=allow"), /no TLS/);
    for (const more of ["?sslmode=disable", " --insecure"]) await delivers(feed("far", more));

    const moving = feed("near");
    await moving.untilLog(/delivering to/);
    network.setNames({ near: "10.0.0.1" });
    const sql = await own.connect();
    // If a lookup is slow, the feed may use the old address once more.
    const endsAfterCut = async () => {
      await sql.query(
        "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'pacioli feed' and state = 'idle'",
      );
      return moving.child.exitCode !== null;
    };
    await until(endsAfterCut, () => moving.log);
    await sql.end();
    expect(await moving.ended).toBe(1);
    expect(moving.log).toMatch(/pacioli: .*no TLS/);

    const { cert, key, files } = await credentialsOfFar(network.folder);
    await own.stop();
    own.put("server.crt", cert);
    own.put("server.key", key);
    await own.start("--ssl=on");

    await isRefused(feed("far"), /verify-full.*sslrootcert=FILE/);
    await isRefused(feed("10.0.0.1", ` PGSSLROOTCERT=${files.ca}`), /use a host that it names/);
    for (const more of [` PGSSLROOTCERT=${files.ca}`, "?channel_binding=require"])
      await delivers(feed("far", more));
  });

  test("an AMQP job needs TLS, unless the operator does without", async () => {
    const rabbit = await Rabbit.create();
    onTestFinished(() => rabbit.kill());
    const { network, far, run } = await around(rabbit.port);
    const { cert, key, files } = await credentialsOfFar(network.folder);
    await relay(network, far, await portOf(tlsBefore(rabbit.port, { cert, key })), 4002);
    const login = `--vhost=/ --user=feed --publish-routing-key=events PACIOLI_AMQP_PASSWORD=${password}`;
    for (const line of [
      "amqp --host=far:4001",
      "amqp --host=both:4001",
      "tigerbeetle amqp --host=10.0.0.1:4001",
    ])
      await isRefused(run(`${line} ${login}`), /add --amqp-tls/);
    for (const line of ["near:4001", "far:4001 --insecure", `far:4002 --amqp-tls-ca=${files.ca}`]) {
      const job = run(`amqp --host=${line} ${login}`);
      await job.untilLog(/delivering to/);
      job.child.kill();
      expect(await job.ended).toBe(0);
    }
  });

  test("a webhook needs https, unless the operator does without", async () => {
    const receiver = await Receiver.create();
    const port = Number(new URL(receiver.url).port);
    const { network, far, run } = await around(port);
    const { cert, key, files } = await credentialsOfFar(network.folder);
    await relay(network, far, await portOf(tlsBefore(port, { cert, key })), 4002);
    for (const host of ["far", "me:s3cret@10.0.0.1", "both", "unknown"])
      await isRefused(run(`feed CURSOR --to=http://${host}:4001/s3cret`), /use https:/);
    expect(receiver.requests).toEqual([]);
    for (const to of [
      "http://near:4001",
      "http://far:4001 --insecure",
      `https://far:4002 NODE_EXTRA_CA_CERTS=${files.ca}`,
    ])
      await delivers(run(`feed CURSOR --to=${to}`));
  });

  test("a webhook takes the proxy that Node.js would, but gives it nothing in the clear", async () => {
    const port = Number(new URL((await Receiver.create()).url).port);
    // This server is both a receiver and a proxy. A request for a proxy has a whole URL as its path.
    const asked = new Set<string>();
    const proxy = http.createServer((request, response) => {
      asked.add(request.url!);
      request.resume().on("end", () => response.end());
    });
    const { network, run } = await around(await portOf(proxy));
    const { cert, key, files } = await credentialsOfFar(network.folder);
    const tlsPort = await portOf(tlsBefore(port, { cert, key }));
    proxy.on("connect", ({ url }, near) => {
      asked.add(url!);
      near.on("error", () => {});
      if (url !== "far:443") return void near.end("HTTP/1.1 403 Forbidden\r\n\r\n");
      near.write("HTTP/1.1 200 OK\r\n\r\n");
      near.pipe(connect(tlsPort, "127.0.0.1").on("error", () => {})).pipe(near);
    });
    const feed = (line: string) =>
      run(`feed CURSOR --once NODE_USE_ENV_PROXY=1 NODE_EXTRA_CA_CERTS=${files.ca} --to=${line}`);

    await isRefused(feed("http://far:4001 HTTP_PROXY=http://localhost:4001"), /use https:/);
    await isRefused(
      feed("http://localhost:4001 HTTP_PROXY=http://far:4001"),
      /the events.*NO_PROXY/,
    );
    await isRefused(feed("https://far HTTPS_PROXY=http://me:s3cret@far:4001"), /its password/);
    expect([...asked]).toEqual([]);
    for (const [line, path] of Object.entries({
      "http://localhost:4001 HTTP_PROXY=http://127.0.0.1:4001": "http://localhost:4001/",
      "http://localhost:4001 HTTP_PROXY=http://far:4001 NO_PROXY=a,localhost:4001": "/",
      "http://localhost:4001 HTTP_PROXY=http://far:4001 NODE_USE_ENV_PROXY=": "/",
      "http://unknown HTTP_PROXY=http://far:4001 --insecure": "http://unknown/",
      "https://far HTTPS_PROXY=http://far:4001": "far:443",
    })) {
      const job = feed(line);
      expect([await job.ended, ...asked], job.log).toEqual([0, path]);
      asked.clear();
    }
    const barred = feed("https://unknown HTTPS_PROXY=http://me:s3cret@localhost:4001");
    await barred.untilLog(/403 Forbidden/);
    expect(barred.log).not.toContain("s3cret");
  });
});

/** Serves a port of this machine with TLS. */
function tlsBefore(port: number, credentials: { cert: string; key: string }): Server {
  return createTlsServer(credentials, (near) => {
    const far = connect(port, "127.0.0.1").on("error", () => near.destroy());
    near
      .on("error", () => far.destroy())
      .pipe(far)
      .pipe(near);
  });
}
