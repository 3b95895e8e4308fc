/** Server-sent events, through a gateway to a server that judges tokens. */
import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { limits } from "../../src/edges/gateway/limits.ts";
import { digestOf, reload, SecurityFolder } from "../access/secured.ts";
import { ada, chart, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { type Api, bearer, startGateway } from "./http.ts";

const identity = (name: string, rights: object) => ({ name, tokens: [digestOf(name)], ...rights });
const identities = ["owner", "second", "third"].map((name) => identity(name, { admin: "all" }));
const book = "/v1/books/main";
const fromNow = `${book}/events?after=now`;

let files: SecurityFolder;
let server: ServerProcess;
let tls: TlsOptions;
beforeAll(async () => {
  files = await SecurityFolder.make();
  tls = (await files.client("gateway")) as TlsOptions;
  server = await ServerProcess.start(freshDataFile(), { args: files.withAccess(identities) });
});
afterAll(cleanUp);

async function start(options = {}) {
  const { api, gateway } = await startGateway(server.port, { tls, ...options });
  const as = (token: string): Api => api.with(bearer(token));
  const owner = as("owner");
  const post = (key: string) =>
    owner.insist("PUT", `${book}/entries/${key}`, {
      memo: "a\n\nb",
      lines: [line("bank", ada, 1)],
    });
  await owner.insist("PUT", `${book}/chart`, chart);
  await post("first");
  return { gateway, as, owner, post };
}

/** Returns a function that reads the next message, or undefined at the end. */
async function listen(api: Api, path: string) {
  const input = await api.insistOnStream(path);
  expect(input.headers["content-type"]).toBe("text/event-stream");
  const lines = createInterface({ input })
    .on("error", () => {})
    [Symbol.asyncIterator]();
  return async () => {
    const fields = new Map<string, string>();
    for (let next = await lines.next(); next.value !== ""; next = await lines.next()) {
      if (next.done) return undefined;
      const [name, value] = next.value.split(/: (.*)/);
      fields.set(name, value);
    }
    return {
      id: fields.get("id")!,
      event: fields.get("event"),
      data: JSON.parse(fields.get("data") ?? "null"),
    };
  };
}

test("a stop ends the stream, and Last-Event-ID continues it on another gateway", async () => {
  const [one, other] = [await start(), await start()];
  const first = await listen(one.owner, fromNow);
  const { id } = (await first())!;
  await one.gateway.stop(600_000);
  expect(await first()).toBeUndefined();
  await other.post("missed");
  const second = await listen(other.owner.with({ "last-event-id": id }), fromNow);
  await other.post("live");
  for (const key of ["missed", "live"]) {
    const message = (await second())!;
    expect(message.data).toMatchObject({
      type: "entry",
      cursor: message.id,
      data: { key, entry: { memo: "a\n\nb" } },
    });
  }
  const whole = await listen(other.owner, "/v1/events");
  expect((await whole())!.data).toMatchObject({ type: "record", book: "main", data: { chart } });
  expect((await whole())!.data).toMatchObject({
    type: "account",
    timestamp: expect.stringMatching(/T.*\.\d{9}Z$/),
    data: { debits_posted: "0" },
  });
  const restored = await other.owner.get(`${book}/events?after=${id.replace("-0-", "-1-")}`);
  expect(restored.body).toMatchObject({ status: 409, code: "history_changed", resume: id });
  for (const [path, outcome] of [
    [`/v1/events?after=${id}`, "400 malformed"],
    ["/v1/books/none/events", "404 unknown_book"],
  ] as const)
    expect((await other.owner.get(path)).outcome).toBe(outcome);
});

test("a backlog of several pages arrives once and in order, each entry with its balances", async () => {
  const { owner } = await start();
  const path = "/v1/books/backlog";
  await owner.insist("PUT", `${path}/chart`, chart);
  const keys = Array.from({ length: 520 }, (_, at) => `${at + 1}`);
  const entries = keys.map((key) => ({ key, lines: [line("bank", ada, 1)] }));
  await owner.insist("POST", `${path}/entries`, { entries });
  const next = await listen(owner, `${path}/events?balances=true`);
  const received: unknown[] = [];
  while (received.length < keys.length) {
    const { type, data, balances } = (await next())!.data;
    if (type === "entry") received.push([data.key, balances?.[0].posted]);
  }
  expect(received).toEqual(keys.map((key) => [key, `${key}.00 USD`]));
});

test.each([
  [403, [identity("leaver", { books: { other: "read" } })]],
  [401, []],
])("a stream ends with %i when its right or token is removed", async (status, left) => {
  const { as, post } = await start();
  files.withAccess([...identities, identity("leaver", { books: { main: "read" } })]);
  await reload(server);
  const next = await listen(as("leaver"), fromNow);
  await next();
  files.withAccess([...identities, ...left]);
  await reload(server);
  await post(`secret-${status}`);
  expect(await next()).toMatchObject({ event: "problem", data: { status } });
  expect(await next()).toBeUndefined();
});

test("an outage is reported, and the stream goes on after it", async () => {
  const { owner, post } = await start({ timeoutMs: 1000 });
  const next = await listen(owner, fromNow);
  await next();
  server.signal("SIGSTOP");
  onTestFinished(() => server.signal("SIGCONT"));
  let message = await next();
  expect(message).toMatchObject({ event: "problem", data: { status: 503 } });
  server.signal("SIGCONT");
  await post("after");
  while (message!.data?.type === undefined) message = await next();
  expect(message!.data.data.key).toBe("after");
});

test("streams are bounded, leave room for other tokens and calls, and free their places", async () => {
  const { as, owner, gateway } = await start();
  const fill = (api: Api) =>
    Promise.all(Array.from({ length: limits.streams / 2 }, () => api.open("GET", fromNow)));
  const streams = await fill(owner);
  expect((await owner.get(fromNow)).status).toBe(429);
  streams.push(...(await fill(as("second"))));
  expect((await as("third").get(fromNow)).outcome).toBe("503 overloaded");
  expect((await owner.get(`${book}/chart`)).status).toBe(200);
  for (const stream of streams) expect(stream.destroy().statusCode).toBe(200);
  await until(
    () => gateway.admission.workBytes === 0,
    () => "an idle gateway",
  );
  expect((await owner.get(fromNow)).status).toBe(200);

  const small = await start({ sessionsMax: 2 });
  await listen(small.owner, fromNow);
  expect((await small.as("second").get(fromNow)).outcome).toBe("503 overloaded");
  expect((await small.as("second").get(`${book}/chart`)).status).toBe(200);
});

test("a reader that does not read holds up its own pages, and neither a stop nor a needed place", async () => {
  const { as, owner, gateway } = await start();
  const long = (name: string) => `wallets:${name.repeat(190)}`;
  const lines = Array(1000).fill(line("bank", long("a"), 1));
  // Each of these is half a megabyte of JSON, so one page is more than the sockets hold.
  for (let key = 0; key < 60; key += 1) await owner.put(`${book}/entries/large-${key}`, { lines });
  const reads = vi.spyOn(gateway.admission.bearers.get("owner")!, "withClient");
  (await owner.open("GET", `${book}/events`)).on("error", () => {});
  const next = await listen(as("second"), `${book}/events`);
  while ((await next())!.data.data.key !== "large-59");
  expect(reads).toHaveBeenCalledTimes(1);
  await gateway.stop(600_000);

  const small = await start({ sessionsMax: 2 });
  (await small.owner.open("GET", `${book}/events`)).on("error", () => {});
  await until(
    () =>
      [...small.gateway.admission.visits].some(
        ({ pace }) => pace.lagMs(performance.now()) > limits.readLagMs,
      ),
    () => "the reader to fall behind",
  );
  const other = await listen(small.as("second"), fromNow);
  expect(await other()).toMatchObject({ event: "position" });
});
