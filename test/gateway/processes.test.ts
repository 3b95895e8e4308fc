/** The commands that serve HTTP, as real processes. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { digestOf, SecurityFolder } from "../access/secured.ts";
import { ada, chart, line } from "../books/shop.ts";
import { scrape } from "../monitoring/scrape.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { tlsArguments } from "../support/processes/connector.ts";
import { untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { serveHttp } from "./command.ts";
import { Api, startGateway } from "./http.ts";

afterAll(cleanUp);

const book = "/v1/books/main";
const shell = (script: string): string =>
  execFileSync("sh", ["-ec", script.replace(/^curl /gm, "curl -fsS --noproxy '*' ")], {
    encoding: "utf8",
    stdio: "pipe",
  });

test("development serves the manual's curl examples, although its HTTP port is busy", async () => {
  const { api: busy } = await startGateway((await freePorts(1))[0]!);
  const file = join(temporaryFolder(), "0.pacioli");
  const served = await serveHttp([
    "development",
    "--port=0",
    `--file=${file}`,
    `--http=${busy.port}`,
  ]);
  expect(served.output.stdout).toMatch(
    /^listening on 127.0.0.1:\d+\n\nThis is a development server/,
  );
  expect(served.output.stdout).toContain(`port ${busy.port} is not available`);
  const run = (page: string): string =>
    shell(
      /^(book=|curl )[^`]*/m
        .exec(readFileSync(page, "utf8"))![0]
        .replace(/http:\/\/[^/]+/g, served.url),
    );
  expect(run("docs/guide/start.md")).toContain('"available":"12.50 USD"');
  expect(run("docs/gateway.md")).toMatch(
    /order,-49.99,50.01,USD,,100.00,,"wallets:bob, fees"\n.*refund,49.99,100.00,USD,,50.01,,"wallets:bob, fees"\n$/,
  );
  expect(await served.stop()).toBe(0);
  const demo = await pacioliHere(["development", "--demo", "--port=0", `--file=${file}`]);
  expect(demo.stderr).toContain("--demo would add generated entries");
});

test("it refuses to listen beyond loopback without tokens or encryption", async () => {
  const { ca } = writeCredentials(temporaryFolder(), "test", { ca: (await makeAuthority()).ca });
  const exposed = ["gateway", "--listen=0.0.0.0:0", `--addresses=${await freePorts(1)}`];
  expect((await pacioliHere([...exposed, "--behind-proxy"])).stderr).toContain("could move money");
  expect((await pacioliHere([...exposed, `--tls-ca=${ca}`])).stderr).toContain("unencrypted");
  for (const half of ["--behind-proxy", "--insecure"])
    expect((await pacioliHere([...exposed, `--tls-ca=${ca}`, half])).stderr).toContain(
      "unencrypted",
    );
  expect((await pacioliHere([...exposed, "--insecure"])).stderr).toContain("could move money");
});

test("Without tokens, only --insecure allows a proxy.", async () => {
  const file = `--file=${join(temporaryFolder(), "0.pacioli")}`;
  const gateway = ["gateway", file, "--development", "--listen=0", "--behind-proxy"];
  expect((await pacioliHere(gateway)).stderr).toMatch(
    /reaches the proxy could move money.*--insecure/,
  );
  for (const command of [gateway, ["development", file, "--port=0"]]) {
    const served = await serveHttp([...command, "--insecure"]);
    const proxy = new Api(served.url, { "x-forwarded-for": "192.0.2.7" });
    expect((await proxy.get("/v1/status")).status).toBe(200);
    expect(await served.stop()).toBe(0);
  }
});

test("HTTPS with tokens, a renewed certificate, metrics and a clean stop", async () => {
  const files = await SecurityFolder.make();
  const { folder, authority } = files;
  const args = files.withAccess([{ name: "app", tokens: [digestOf("secret")], read: "all" }]);
  const server = await ServerProcess.start(freshDataFile(), { args });
  const own = writeCredentials(folder, "gateway", {
    ca: authority.ca,
    ...(await authority.issue({ name: "gateway" })),
  });
  async function renew() {
    const issuer = await makeAuthority();
    return writeCredentials(folder, "web", {
      ca: issuer.ca,
      ...(await issuer.issue({ name: "web", ips: ["127.0.0.1"] })),
    });
  }
  const web = await renew();
  const [metrics] = await freePorts(1);
  const gateway = await serveHttp([
    "gateway",
    "--listen=0",
    "--timeout=30",
    `--addresses=${server.port}`,
    `--metrics=${metrics}`,
    `--https-cert=${web.cert}`,
    `--https-key=${web.key}`,
    ...tlsArguments(own),
  ]);
  const ask = `curl --cacert ${web.ca} -H 'Authorization: Bearer secret' ${gateway.url}/v1/books`;
  expect(shell(ask)).toBe('{"items":[],"complete":true}');
  expect(() => shell(`${ask} --tls-max 1.2`)).toThrow("(35)");
  await renew();
  gateway.child.kill("SIGHUP");
  await gateway.untilSaid("stderr", /reloaded/);
  shell(ask);
  expect(await scrape(metrics!)).toMatchObject({
    'pacioli_gateway_requests_total{operation="listBooks",status="200"}': 2,
    pacioli_gateway_sessions: 1,
  });
  expect(await gateway.stop()).toBe(0);
  expect(gateway.output.stderr).not.toMatch(/warn|secret/i);
});

test("two gateways and the primary are killed under retrying callers: each entry is booked once", async () => {
  const cluster = await ClusterProcesses.start(3);
  const ports = await freePorts(2);
  const start = (at: number) =>
    serveHttp([
      "gateway",
      `--addresses=${cluster.addresses}`,
      `--listen=${ports[at]}`,
      "--timeout=1",
    ]);
  const gateways = await Promise.all([0, 1].map(start));
  const apis = gateways.map(({ url }) => new Api(url));
  // Only the callers retry. The test's own calls go through a gateway with a long timeout.
  const addresses = cluster.ports.map((port) => ({ host: "127.0.0.1", port }));
  const { api: patient } = await startGateway(cluster.ports[0]!, { addresses });
  await untilLevel(cluster.ports, levelLatest.number);
  await patient.put(`${book}/chart`, chart);
  const recorded = new Map<string, string>();
  let [keys, retries, running] = [0, 0, true];
  async function post(number: number): Promise<void> {
    for (let turn = number; ; turn += 1, retries += 1) {
      const answer = await apis[turn % 2]!.put(`${book}/entries/${number}`, {
        lines: [line("bank", ada, 1)],
      }).catch((error) => (/^E(CONN|PIPE)/.test(error.code) ? null : Promise.reject(error)));
      if (answer !== null && answer.status !== 503) {
        expect(turn === number ? [201] : [200, 201]).toContain(answer.status);
        return void recorded.set(String(number), answer.body.recorded);
      }
      await sleep(50);
    }
  }
  const callers = Promise.all(
    Array.from({ length: 16 }, async () => {
      while (running) await post(keys++);
    }),
  );
  function progress(): Promise<unknown> {
    const wanted = recorded.size + 100;
    return Promise.race([
      callers,
      until(
        () => recorded.size >= wanted,
        () => cluster.logs,
      ),
    ]);
  }
  await progress();
  await gateways[0]!.stop("SIGKILL");
  await progress();
  let primary = -1;
  while (primary === -1) {
    const { replicas } = (await apis[1]!.get("/v1/status")).body;
    primary = replicas.findIndex(({ role }: { role: string }) => role === "primary");
  }
  await cluster.kill(primary);
  await progress();
  await gateways[1]!.stop("SIGKILL");
  await start(0);
  await progress();
  running = false;
  await callers;
  expect(retries).toBeGreaterThan(0);
  const booked: [string, string][] = [];
  for (let after = ""; after !== undefined;) {
    const { items, next } = (await patient.get(`${book}/entries?limit=1000${after}`)).body;
    for (const { key, recorded } of items) booked.push([key, recorded]);
    after = next && `&after=${next}`;
  }
  expect(booked.sort()).toEqual([...recorded].sort());
  expect((await patient.get(`${book}/accounts/${ada}/balance?currency=USD`)).body.posted).toBe(
    `${keys}.00 USD`,
  );
});
