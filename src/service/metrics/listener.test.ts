// @module-tag quick
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { ask, samplesIn } from "../../../test/monitoring/scrape.ts";
import { metricsConnectionsMax } from "../../core/limits.ts";
import { headerBytesMax, type ListenerOptions, MetricsListener } from "./listener.ts";
import { addGauge, createRegistry } from "./registry.ts";

const host = "127.0.0.1";

async function listen(options: Partial<ListenerOptions> = {}) {
  const said: string[] = [];
  const listener = await MetricsListener.start({
    address: { host, port: 0 },
    registry: createRegistry(),
    live: () => null,
    ready: () => "opening: not yet",
    log: (_, text) => said.push(text),
    deadlineMs: 600_000,
    ...options,
  });
  onTestFinished(() => listener.close());
  return { listener, port: listener.port, said };
}

/** Connects and sends the text. `answer` resolves when the listener has closed the connection. */
async function open(port: number, text = ""): Promise<{ socket: Socket; answer: Promise<string> }> {
  const socket = connect(port, host);
  await once(socket, "connect");
  let received = "";
  socket.on("error", () => {});
  socket.on("data", (chunk) => {
    received += chunk;
  });
  socket.write(text);
  return { socket, answer: new Promise((resolve) => socket.on("close", () => resolve(received))) };
}

const exchange = async (port: number, text: string) => (await open(port, text)).answer;
const request = (line: string, headers = "") => `${line} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`;

test("answers its three paths, and explains anything else", async () => {
  const { port, said } = await listen();
  expect(said).toEqual([`metrics at http://${host}:${port}/metrics`]);
  expect(await ask(port, "/livez")).toEqual({ status: 200, text: "ok\n" });
  expect(await ask(port, "/readyz?verbose")).toEqual({ status: 503, text: "opening: not yet\n" });
  expect(await exchange(port, request("GET /metrics"))).toMatch(
    /^HTTP\/1.1 200 .*Content-Type: text\/plain; version=0.0.4.*\nprocess_start_time_seconds \d/s,
  );
  expect(await exchange(port, request("HEAD /metrics"))).toMatch(/^HTTP\/1.1 200 .*\r\n\r\n$/s);
  expect(await ask(port, "/<b>")).toEqual({
    status: 404,
    text: "the paths are /metrics, /livez and /readyz\n",
  });
  expect(await exchange(port, request("POST /metrics"))).toMatch(/^HTTP\/1.1 405 .*Allow: GET/s);
  expect(await exchange(port, "\x16\x03\x01 not HTTP\r\n\r\n")).toMatch(/^HTTP\/1.1 400 /);
});

test("limits the size of headers", async () => {
  const { port } = await listen();
  const withHeader = (size: number) => request("GET /livez", `X: ${"x".repeat(size)}\r\n`);
  expect(await exchange(port, withHeader(headerBytesMax - 100))).toMatch(/^HTTP\/1.1 200 /);
  expect(await exchange(port, withHeader(headerBytesMax))).toMatch(/^HTTP\/1.1 431 /);
});

test("a connection gets one request", async () => {
  let probes = 0;
  const { port } = await listen({ live: () => `probe ${++probes}` });
  await exchange(port, request("GET /livez").repeat(20));
  expect(probes).toBe(1);
});

test("a request with an unknown expectation is the connection's one request too", async () => {
  let probes = 0;
  const { port } = await listen({ live: () => `probe ${++probes}` });
  const { socket, answer } = await open(port, request("GET /livez", "Expect: more\r\n").repeat(20));
  socket.end();
  expect(await answer).not.toContain("HTTP/1.1 417");
  expect(probes).toBe(1);
});

test("a request that is never finished ends at its deadline", async () => {
  const { port } = await listen({ deadlineMs: 50 });
  expect(await exchange(port, "GET /metr")).toBe("");
});

test("idle connections give way to a probe, oldest first, and end with the listener", async () => {
  const { listener, port } = await listen();
  const idle = [];
  for (let count = 0; count < metricsConnectionsMax; count += 1) idle.push(await open(port));
  expect((await ask(port, "/livez")).status).toBe(200);
  expect(await idle[0]!.answer).toBe("");
  idle[1]!.socket.write(request("GET /livez"));
  expect(await idle[1]!.answer).toMatch(/^HTTP\/1.1 200 /);
  listener.close();
  await Promise.all(idle.map(({ answer }) => answer));
});

test("scrapes that wait share a rendering, and a later one gets new values", async () => {
  const registry = createRegistry();
  let renderings = 0;
  addGauge(registry, { name: "renderings", help: "So far" }, () => ++renderings);
  let release = (): void => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { port } = await listen({ registry, beforeScrape: () => held });
  const waiting = [];
  for (let count = 0; count < 8; count += 1)
    waiting.push(await open(port, request("GET /metrics")));
  // Probes do not wait. After two round trips, the listener has read the earlier requests.
  for (const _ of [1, 2]) expect((await ask(port, "/livez")).status).toBe(200);
  release();
  for (const { answer } of waiting) expect(await answer).toContain("\nrenderings 1\n");
  expect(samplesIn((await ask(port, "/metrics")).text)["renderings"]).toBe(2);
});

test("a metric that throws costs one answer and one log line", async () => {
  const registry = createRegistry();
  let failures = 2;
  addGauge(registry, { name: "broken", help: "Twice" }, () => {
    if (failures-- > 0) throw new Error("no value");
    return 1;
  });
  const { port, said } = await listen({ registry });
  for (const status of [500, 500, 200]) expect((await ask(port, "/metrics")).status).toBe(status);
  expect(said.slice(1)).toEqual([expect.stringMatching(/could not answer.*no value/)]);
});
