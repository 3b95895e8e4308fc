/** The manual's nginx configuration, and its examples in Python, Go and JavaScript. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { ada, line } from "../books/shop.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  freshDataFile,
  killAtCleanUp,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { Api, startGateway } from "./http.ts";
import { book, env, inProject, run, startBook, startNginx } from "./nginx.ts";

afterAll(cleanUp);

const entry = { lines: [line("bank", ada, 1)] };
const pathOf = (key: string): string => `${book}/entries/${encodeURIComponent(key)}`;

test.each(["/ledger", ""])(
  "keys, ETags, the document and the console pass nginx at '%s/'",
  async (prefix) => {
    const { port } = await startBook();
    const { api, url } = await startNginx(port, (config) => config.replaceAll("/ledger", prefix));
    for (const key of ["INV/2026/1", "x/../y", "a//b", "100%", "a%2Fb", "a+b c?d#e", "Zoë"])
      expect(await api.put(prefix + pathOf(key), entry)).toMatchObject({
        status: 201,
        body: { key },
      });
    const chart = `${prefix}${book}/chart`;
    const { etag } = (await api.with({ "accept-encoding": "gzip" }).get(chart)).headers;
    expect((await api.with({ "if-match": etag! }).put(chart, { zone: "UTC" })).status).toBe(204);
    const [server] = (await api.get(`${prefix}/openapi.json`)).body.servers;
    expect(new URL(server.url, `${url}${prefix}/openapi.json`).href).toBe(`${url}${prefix}/`);
    const page = await fetch(url + prefix);
    const script = /src="([^"]+)"/.exec(await page.text())![1]!;
    expect((await api.get(new URL(script, page.url).pathname)).status).toBe(200);
  },
);

test("a proxy that decodes paths cannot change a key that the body states", async () => {
  const { port, direct } = await startBook();
  const { api } = await startNginx(port, (config) =>
    config.replace("pacioli$ledger_uri", "pacioli/"),
  );
  const put = async (key: string) =>
    (await api.put(`/ledger${pathOf(key)}`, { key, ...entry })).outcome;
  expect([await put("x/../y"), await put("z")]).toEqual(["400 key_mismatch", "201"]);
  expect((await direct.get(`${book}/entries`)).body.items).toMatchObject([{ key: "z" }]);
});

test("a gateway without tokens serves nobody through nginx, whatever Host says", async () => {
  const server = await ServerProcess.start(freshDataFile());
  const { gateway, api: direct } = await startGateway(server.port);
  const { url } = await startNginx(Number(new URL(gateway.url).port));
  const anonymous = new Api(url, { host: "localhost" });
  expect((await direct.get("/v1/status")).status).toBe(200);
  expect((await anonymous.get("/ledger/v1/status")).status).toBe(403);
});

test("the comments' lines for another machine use HTTPS, and verify the gateway", async () => {
  const [authority, other] = [await makeAuthority(), await makeAuthority("Other CA")];
  const https = await authority.issue({ name: "web", dns: ["gateway.example.com"] });
  const { gateway } = await startGateway(1, { https, tls: { ca: authority.ca } });
  const port = Number(new URL(gateway.url).port);
  async function statusWith(ca: string): Promise<number> {
    const path = writeCredentials(temporaryFolder(), "gateway", { ca }).ca;
    const { url } = await startNginx(port, (config) =>
      config
        .replace(/^ +proxy_(bind|pass) .*/gm, "")
        .replaceAll("# proxy_", "proxy_")
        .replace("/etc/pacioli/gateway-ca.pem", path),
    );
    return (await fetch(`${url}/ledger/livez`)).status;
  }
  expect([await statusWith(authority.ca), await statusWith(other.ca)]).toEqual([200, 502]);
});

test("the example reader begins now, survives a 502, and misses nothing", async () => {
  const { port, gateway, direct, start } = await startBook();
  const { secureUrl, trust } = await startNginx(port);
  const args = [inProject("examples/http/follow.mjs"), `${secureUrl}/ledger${book}`];
  const reader = spawn(process.execPath, args, { env: { ...env, ...trust } });
  killAtCleanUp(reader);
  let output = "";
  for (const stream of [reader.stdout, reader.stderr])
    stream.on("data", (chunk) => {
      output += chunk;
    });
  const said = (text: string) =>
    until(
      () => output.includes(text),
      () => output,
      reader,
    );
  await said('"position"');
  await gateway.stop(0);
  await said("status 502");
  reader.kill("SIGSTOP");
  await start();
  await direct.put(pathOf("missed"), entry);
  reader.kill("SIGCONT");
  await said('"missed"');
  await direct.put(pathOf("live"), entry);
  await said('"live"');
  reader.kill();
  expect(output.match(/(?<="key":")\w+/g)).toEqual(["missed", "live"]);
});

const examples = {
  Python: async () => ["python3", inProject("examples/http/post.py")],
  async Go() {
    const program = join(temporaryFolder(), "post");
    await run("go", ["build", "-o", program, inProject("examples/http/post.go")]);
    return [program];
  },
};

test.each(firstInCi(1, ["Python", "Go"]))(
  "the %s example books once, although its answers get lost",
  async (name) => {
    const { direct } = await startBook();
    const faults: ((response: ServerResponse) => void)[] = [
      (response) => response.destroy(),
      (response) => response.writeHead(503, { "retry-after": "0" }).end(),
      (response) =>
        response.writeHead(201, { "content-length": 99 }).write("{", () => response.destroy()),
    ];
    let attempts = 0;
    const lossy = createServer(async (request, response) => {
      attempts += 1;
      const authorized = direct.with({ authorization: request.headers.authorization ?? "" });
      const { status, body } = await authorized.put(request.url!, await buffer(request));
      const fault = faults.shift();
      if (fault) fault(response);
      else response.writeHead(status).end(JSON.stringify(body));
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void lossy.close());
    await once(lossy, "listening");
    const { secureUrl, trust } = await startNginx((lossy.address() as AddressInfo).port);
    const [program, ...args] = await examples[name]();
    const post = (amount: string) =>
      run(program!, [...args, `${secureUrl}/ledger${book}`, "INV/2026/1", amount], trust);
    expect(JSON.parse(await post("1.5000 USD"))).toMatchObject({
      key: "INV/2026/1",
      replayed: true,
    });
    await expect(post("2 USD")).rejects.toThrow(/refused: .*key_reused/i);
    expect(attempts).toBe(5);
    for (const refusal of [401, 422]) {
      for (const status of [504, refusal])
        faults.push((response) => response.writeHead(status).end("no"));
      await expect(post("1.50 USD")).rejects.toThrow(/outcome ?unknown[:;]/i);
    }
    expect((await direct.get(`${book}/accounts/${ada}/balance?currency=USD`)).body.posted).toBe(
      "1.50 USD",
    );
  },
);
