/** The API without tokens, over a real server. */
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { parse } from "csv-parse/sync";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { GatewayOptions } from "../../src/edges/gateway/gateway.ts";
import { limits } from "../../src/edges/gateway/limits.ts";
import { routes } from "../../src/edges/gateway/routes.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, type ServerProcess, startFresh } from "../support/processes/server.ts";
import { type Api, bearer, putHead, startGateway } from "./http.ts";

let server: ServerProcess;
let count = 0;
beforeAll(async () => {
  ({ server } = await startFresh());
});
afterAll(cleanUp);

const topUp = { lines: [line("bank", ada, 100)] };
const many = (length: number, memo = "") => ({
  entries: Array.from({ length }, (_, at) => ({ key: `k${at}`, memo, ...topUp })),
});
const eventually = (holds: () => boolean) => until(holds, () => String(holds));

async function shop(options: Partial<GatewayOptions> = {}) {
  const started = await startGateway(server.port, options);
  count += 1;
  const book = `/v1/books/shop-${count}`;
  expect((await started.api.insist("PUT", `${book}/chart`, chart)).status).toBe(204);
  return { ...started, book };
}

function freeze(): () => void {
  const thaw = (): void => server.signal("SIGCONT");
  server.signal("SIGSTOP");
  onTestFinished(thaw);
  return thaw;
}

async function pagesOf(api: Api, path: string) {
  const pages = [(await api.get(path)).body];
  while (pages.at(-1).next) pages.push((await api.get(`${path}&after=${pages.at(-1).next}`)).body);
  return pages.map(({ items }) => items);
}

test("a group keeps its title, tags and freeze, and takes no entry", async () => {
  const { api, book } = await shop();
  const path = `${book}/accounts/wallets`;
  const settings = { title: "Wallets", tags: { kind: "float" }, frozenBelow: true };
  expect((await api.get(path)).outcome).toBe("404 unknown_account");
  expect((await api.send("PATCH", path, settings)).outcome).toBe("204");
  const { body } = await api.get(path);
  expect(body).toMatchObject({ name: "wallets", groupOnly: true, ...settings });
  expect((await api.get(`${book}/accounts?tag=kind=float`)).body.items).toEqual([body]);
  const direct = await api.put(`${book}/entries/a`, { lines: [line("bank", "wallets", 1)] });
  expect(direct.outcome).toBe("422 unknown_account");
  const patching = api.with({ "content-type": "application/merge-patch+json" });
  const removal = { title: null, tags: null, frozenBelow: null };
  expect((await patching.send("PATCH", path, removal)).outcome).toBe("204");
  expect((await api.get(path)).outcome).toBe("404 unknown_account");
});

test("a reused key names the field, and one answer has up to 1 MiB of stored entries", async () => {
  const { api, book } = await shop();
  const large = { ...topUp, data: "x".repeat(16_000) };
  const keys = Array.from({ length: 70 }, (_, at) => `k${at}`);
  await Promise.all(keys.map((key) => api.put(`${book}/entries/${key}`, large)));
  const stored = (await api.get(`${book}/entries/k0`)).body;
  const problem = { status: 422, code: "key_reused", field: "data" };
  expect((await api.put(`${book}/entries/k0`, topUp)).body).toMatchObject({ ...problem, stored });
  for (const atomic of [false, true]) {
    const { results } = (await api.send("POST", `${book}/entries`, { ...many(70), atomic })).body;
    expect(results).toMatchObject(keys.map(() => ({ problem })));
    expect(results[0].problem.stored).toEqual(stored);
    const shown = results.filter((result: { problem: object }) => "stored" in result.problem);
    expect(shown).toHaveLength(Math.floor(limits.pageBytes / JSON.stringify(stored).length));
  }
});

test("an entry is created, repeated, refused or malformed", async () => {
  const { api, book } = await shop();
  const put = async (key: string, entry: unknown) =>
    (await api.put(`${book}/entries/${key}`, entry)).outcome;
  expect(await put("a?dryRun=true", topUp)).toBe("200");
  expect(await put("a", topUp)).toBe("201");
  expect(await put("a", topUp)).toBe("200");
  expect(await put("a", { ...topUp, memo: "other" })).toBe("422 key_reused");
  expect((await api.put(`${book}/entries/b`, { lines: [line(ada, bob, 101)] })).body).toMatchObject(
    {
      status: 422,
      code: "below_minimum",
      account: ada,
      line: 0,
    },
  );
  const numeric = { lines: [...topUp.lines, { debit: ada, credit: bob, amount: 1 }] };
  expect((await api.put(`${book}/entries/b`, numeric)).body).toMatchObject({
    status: 400,
    line: 1,
  });
  for (const entry of [
    { ...topUp, note: "x" },
    { ...topUp, memo: 7 },
    { ...topUp, hold: { seconds: "9" } },
    { lines: [line("bank", ada, "1.001 USD")] },
    Buffer.from('{"lines":[],"data":12345678901234567890}'),
    Buffer.from('{"lines":[],"memo":"é"}', "latin1"),
    undefined,
  ]) {
    expect(await put("b", entry)).toBe("400 malformed");
  }
  for (const query of ["dry=true", "dryRun=1", "dryRun=true&dryRun=false"]) {
    expect(await put(`b?${query}`, topUp)).toBe("400 malformed");
  }
  expect((await api.get(`${book}/entries/b`)).outcome).toBe("404 entry_not_found");
  expect((await api.send("DELETE", `${book}/entries/a`)).headers.allow).toBe("GET, HEAD, PUT");
});

test("keys and names keep every character", async () => {
  const { api, book } = await shop();
  for (const key of [
    "a/b",
    "a%2Fb",
    "%25",
    "100%",
    ".",
    "..",
    "../x.csv",
    "a+b c;d?e#f&=",
    "Zoë 💶",
    "é".repeat(128),
  ]) {
    const escaped = encodeURIComponent(key);
    const name = `wallets:${key.slice(0, 50)}`;
    const entry = { lines: [line("bank", name, 1)], tags: { t: key } };
    expect(await api.put(`${book}/entries/${escaped}`, entry)).toMatchObject({
      status: 201,
      body: { key },
    });
    expect((await api.get(`${book}/entries/${escaped}`)).body.key).toBe(key);
    for (const filter of ["key", "tag=t"]) {
      expect((await api.get(`${book}/entries?${filter}=${escaped}`)).body.items).toMatchObject([
        { key },
      ]);
    }
    const balance = `${book}/accounts/${encodeURIComponent(name)}/balance?currency=USD`;
    expect((await api.get(balance)).body.posted).toBe("1.00 USD");
  }
  for (const key of ["100%", "%ff", "é", "a#b", ""]) {
    expect((await api.put(`${book}/entries/${key}`, topUp)).outcome, key).toBe("400 malformed");
    expect((await api.get(`${book}/entries?key=${key}`)).outcome, key).toBe("400 malformed");
  }
});

test("a missing parameter or field is named", async () => {
  const { api, book } = await shop();
  const balance = await api.get(`${book}/accounts/bank/balance`);
  expect(balance.outcome).toBe("400 malformed");
  expect(balance.body.detail).toContain("the query needs 'currency' (such as USD)");
  const entry = await api.put(`${book}/entries/a`, { lines: [{ amount: "1 USD" }] });
  expect(entry.body).toMatchObject({ code: "malformed", line: 0 });
  expect(entry.body.detail).toContain("lines/0 in the body needs 'debit' and 'credit'");
});

test("a bulk has a result for each entry, in order", async () => {
  const { api, book } = await shop();
  const pay = { key: "pay", lines: [line(ada, bob, 60)] };
  const entries = [pay, { key: "in", ...topUp }, pay, pay, { ...pay, date: "soon" }];
  const { results } = (await api.send("POST", `${book}/entries`, { entries })).body;
  expect(results).toMatchObject([422, 201, 201, 200, 400].map((status) => ({ status })));
  expect((await api.send("POST", `${book}/entries`, many(1001))).outcome).toBe("413 too_large");
});

test("a bulk keeps its order when another gateway has just added a currency", async () => {
  const { api, book } = await shop();
  const other = await startGateway(server.port);
  await other.api.put(`${book}/chart`, { currencies: { EUR: 2 } });
  const entries = [
    { key: "cart", hold: {}, lines: [line("bank", ada, "5 EUR")] },
    { key: "typo", lines: [line("bank", ada, "5 ERU")] },
    { key: "order", settles: "cart" },
  ];
  const { results } = (await api.send("POST", `${book}/entries`, { entries })).body;
  expect(results).toMatchObject([201, 422, 201].map((status) => ({ status })));
});

test("a hold changes in parts, and a release needs no empty list", async () => {
  const { api, book } = await shop();
  const put = (key: string, entry: object) => api.put(`${book}/entries/${key}`, entry);
  const part = (action: string, sum: number) =>
    put(`${action}-${sum}`, { settles: "card", action, lines: [line(ada, bob, sum)] });
  const balance = async () => (await api.get(`${book}/accounts/${bob}/balance?currency=USD`)).body;
  await put("top-up", topUp);
  await put("card", { hold: {}, lines: [line(ada, bob, 50)] });
  await part("capture-part", 20);
  expect((await part("release-part", 5)).body.state).toBe("adjusted");
  expect((await part("capture-part", 26)).outcome).toBe("422 exceeds_hold");
  expect((await api.get(`${book}/entries/card`)).body.remaining).toEqual([line(ada, bob, 25)]);
  expect(await balance()).toMatchObject({ posted: "20.00 USD", incoming: "25.00 USD" });
  await put("end", { settles: "card", action: "release" });
  expect(await balance()).toMatchObject({ posted: "20.00 USD", incoming: "0.00 USD" });
});

test("exact settings come back as a list, which keeps them exact", async () => {
  const { api, book } = await shop();
  const account = `${book}/accounts/${ada}`;
  const gift = async (key: string) =>
    (await api.put(`${book}/entries/${key}`, { lines: [line("bank", `${ada}:new`, 1)] })).outcome;
  await api.send("PATCH", account, { frozen: true, exact: true });
  const { body } = await api.get(account);
  expect(body.exact).toEqual(["frozen"]);
  await api.send("PATCH", account, { ...body, title: "Ada" });
  expect(await gift("first")).toBe("201");
  await api.send("PATCH", account, { frozen: true, exact: null });
  expect(await gift("second")).toBe("422 account_frozen");
});

test("the ledger works out amounts, and a frozen branch refuses them", async () => {
  const { api, book } = await shop();
  const put = (key: string, ...lines: object[]) => api.put(`${book}/entries/${key}`, { lines });
  await api.put(`${book}/entries/top-up`, topUp);
  const capped = { ...line(ada, bob, 30), upTo: ada, floor: "90 USD", memo: "Voucher" };
  expect((await put("buy", capped, line("bank", bob, "rest"))).body.lines).toEqual([
    { ...line(ada, bob, 10), memo: "Voucher" },
    line("bank", bob, 20),
  ]);
  const all = line(ada, "bank", "all USD");
  expect((await put("out", all)).body).toMatchObject({ status: 400, line: 0 });
  expect((await put("out", { ...all, upTo: ada })).body.lines).toEqual([line(ada, "bank", 90)]);
  await api.send("PATCH", `${book}/accounts/${ada}`, { frozenBelow: true });
  expect((await api.get(`${book}/accounts/${ada}`)).body.frozenBelow).toBe(true);
  expect((await put("gift", line("bank", `${ada}:new`, 1))).outcome).toBe("422 account_frozen");
});

test("settings, locks, lists, reports and CSV", async () => {
  const { api, book } = await shop();
  await api.send("POST", `${book}/entries`, many(250, "=1+1"));
  await api.send("PATCH", `${book}/accounts/${ada}`, { title: "Ada" });
  await api.put(`${book}/lock`, { through: "2024-01-31" });
  expect((await api.get(`${book}/lock`)).body).toEqual({ through: "2024-01-31" });
  expect((await api.get(`${book}/accounts?under=wallets`)).body.items).toMatchObject([
    { title: "Ada" },
  ]);
  const pages = await pagesOf(api, `${book}/entries?order=newest&limit=120`);
  expect(pages.map(({ length }) => length)).toEqual([120, 120, 10]);
  expect(pages.flat()).toMatchObject(many(250, "=1+1").entries.reverse());
  const csv = api.with({ accept: "text/csv" });
  const rows = parse((await csv.get(`${book}/accounts/${ada}/statement?currency=USD`)).body);
  expect(rows[250]!.slice(1)).toEqual([
    "k249",
    "100.00",
    "25000.00",
    "USD",
    "'=1+1",
    "24900.00",
    "",
    "bank",
  ]);
  expect((await csv.get(`${book}/accounts/none/statement?currency=USD`)).status).toBe(404);
  const report = `${book}/reports/trial-balance?currency=USD`;
  expect((await csv.get(report)).body).toContain("\n,total,,25000.00,25000.00,,USD,");
  const reports = await Promise.all(Array.from({ length: 8 }, () => api.get(`${report}&limit=1`)));
  for (const { body } of reports)
    expect(body).toMatchObject({ rows: [{ account: "bank" }], omitted: 1 });
});

test("the gateway refuses a misspelt guard, and a dry run names the branches that need a side", async () => {
  const { api, book } = await shop();
  const dryRun = await api.put(`${book}/chart?dryRun=true`, {
    accounts: { "income:due": { type: "asset" } },
  });
  expect(dryRun.body).toMatchObject({ needSide: ["income"] });
  const entry = {
    lines: [line("bank", ada, 100)],
    expect: [{ account: "wallets:Ada", max: "5 USD" }],
  };
  expect((await api.put(`${book}/entries/k`, entry)).outcome).toBe("400 malformed");
});

test("a chart has a dry run and a revision, and a balance can be exact", async () => {
  const { api, book } = await shop();
  const put = (body: object, query = "") => api.put(`${book}/chart${query}`, body);
  const open = { revision: 1, accounts: { "wallets:*": { min: null } } };
  const changes = [
    { field: "revision", from: null, to: 1 },
    { field: "min", of: "wallets:*", from: "0", to: null },
  ];
  expect((await put(open, "?dryRun=true")).body).toEqual({ changes, unlimited: [] });
  expect((await put({ revision: 2 })).status).toBe(200);
  expect((await put({ ...open, revision: 1 })).body).toMatchObject({ newerRevision: 2 });
  await api.put(`${book}/lock`, { through: "2024-01-31" });
  const read = (await api.get(`${book}/chart`)).body;
  expect(read).toEqual({ ...chart, inherit: true, revision: 2, lockedThrough: "2024-01-31" });
  expect((await put(read)).body).toEqual({ changes: [], unlimited: [] });
  const account = `${book}/accounts/${ada}`;
  expect((await api.send("PATCH", account, (await api.get(account)).body)).status).toBeLessThan(
    300,
  );

  await api.put(`${book}/entries/gift`, { lines: [line("bank", `${ada}:bonus`, 5)] });
  const posted = async (query: string) =>
    (await api.get(`${account}/balance?currency=USD${query}`)).body.posted;
  expect([await posted(""), await posted("&exact=true")]).toEqual(["5.00 USD", "0.00 USD"]);
  const pasted = { lines: [line("bank", `${ada}\u200b`, 1)] };
  expect((await api.put(`${book}/entries/pasted`, pasted)).outcome).toBe("400 malformed");
});

test("plain records page in both directions", async () => {
  const { api, book } = await shop();
  await api.send("POST", `${book}/entries`, many(6));
  const [last] = (await api.get("/v1/transfers?order=newest&limit=1")).body.items;
  expect((await api.get(`/v1/transfers/${last.id}`)).body).toEqual(last);
  const account = `/v1/accounts/${last.debit_account_id}`;
  expect((await api.get(account)).body.debits_posted).toBe("60000");
  const oldest = await pagesOf(api, `/v1/transfers?ledger=${last.ledger}&limit=3`);
  expect(oldest.map(({ length }) => length)).toEqual([3, 3]);
  expect((await pagesOf(api, `${account}/transfers?order=newest&limit=4`)).flat()).toEqual(
    oldest.flat().reverse(),
  );
  expect((await api.get(`/v1/accounts/${2n ** 128n}`)).status).toBe(400);
});

test("a server below the served level gives 409, and the status shows when it is gone", async () => {
  const main = releasedMain(lastRelease);
  const old = await startFresh({
    release: { name: lastRelease, main },
    main,
    args: ["--level-max=7"],
  });
  const { api } = await startGateway(old.server.port);
  const problem = { code: "format_level", detail: expect.stringContaining("--level-max=8") };
  expect(await api.put("/v1/books/main/chart", chart)).toMatchObject({
    status: 409,
    body: problem,
  });
  for (const path of ["/v1/books", "/v1/accounts"])
    expect((await api.get(path)).outcome).toBe("409 format_level");
  await old.server.kill();
  expect((await api.get("/v1/status")).body).toMatchObject({
    healthy: false,
    replicas: [{ health: "unreachable" }],
  });
});

test("a foreign page can neither read nor post", async () => {
  const { api, book, gateway } = await shop();
  for (const headers of [
    { host: "localhost.example" },
    { host: "shop.example", origin: "http://shop.example" },
    { origin: "http://127.0.0.1:1" },
    { origin: "null" },
    { "sec-fetch-site": "same-site" },
  ]) {
    expect((await api.with(headers).get(`${book}/chart`)).status).toBe(403);
    expect((await api.with(headers).put(`${book}/entries/a`, topUp)).status).toBe(403);
  }
  const form = api.with({ "content-type": "text/plain" });
  expect((await form.send("POST", `${book}/entries`, many(1))).status).toBe(415);
  expect((await api.with(bearer("t")).put(`${book}/entries/a`, topUp)).outcome).toBe(
    "400 token_unchecked",
  );
  expect((await api.with({ origin: gateway.url }).put(`${book}/entries/a`, topUp)).status).toBe(
    201,
  );
});

test("A gateway without tokens refuses what a proxy has forwarded.", async () => {
  const { api, book } = await shop();
  const names =
    "forwarded via x-forwarded-for x-forwarded-host x-forwarded-proto x-real-ip x-client-ip " +
    "true-client-ip cf-connecting-ip x-envoy-external-address";
  for (const name of names.split(" ")) {
    const proxy = api.with({ [name]: "192.0.2.7" });
    expect((await proxy.get(`${book}/chart`)).outcome, name).toBe("403 foreign_host");
    expect((await proxy.get("/")).status, name).toBe(403);
    expect((await proxy.get("/openapi.json")).status, name).toBe(200);
    expect((await proxy.put(`${book}/entries/a`, topUp)).status, name).toBe(403);
  }
  const direct = await api.with({ "x-request-id": "1" }).put(`${book}/entries/a`, topUp);
  expect(direct.status).toBe(201);
  expect(direct.headers["cache-control"]).toBe("no-store, no-transform");
});

test.each([
  [false, "403"],
  [true, "200"],
])("With insecure %s, a request as from a bare proxy_pass gets %s.", async (insecure, status) => {
  const { api, book } = await shop({ insecure });
  const socket = connect(api.port, "127.0.0.1");
  socket.write(`GET ${book}/chart HTTP/1.0\r\nHost: 127.0.0.1:${api.port}\r\n\r\n`);
  expect(
    Buffer.concat(await socket.toArray())
      .toString()
      .split(" ")[1],
  ).toBe(status);
});

test("a silent cluster gives 503, and a repetition finds the outcome", async () => {
  const { api, book } = await shop({ timeoutMs: 1000 });
  await api.insist("GET", `${book}/chart`);
  await api.insist("PUT", `${book}/entries/first`, topUp);
  const thaw = freeze();
  expect(await api.put(`${book}/entries/a`, topUp)).toMatchObject({
    outcome: "503 outcome_unknown",
    headers: { "retry-after": "1" },
  });
  expect((await api.send("POST", `${book}/entries`, many(2))).outcome).toBe("503 unavailable");
  thaw();
  expect((await api.insist("PUT", `${book}/entries/a`, topUp)).status).toBe(200);
  expect((await api.insist("GET", `${book}/entries`)).body.items).toHaveLength(2);
});

test("a CSV download that fails halfway does not look complete", async () => {
  const { api: patient, book } = await shop();
  await patient.send("POST", `${book}/entries`, many(240, "m".repeat(4000)));
  const { api } = await startGateway(server.port, { timeoutMs: 1500 });
  const response = await api.insistOnStream(`${book}/entries?format=csv`);
  freeze();
  let text = "";
  response.on("data", (chunk) => {
    text += chunk;
  });
  await expect(finished(response)).rejects.toThrow("aborted");
  expect(text.split("\n").at(-2)).toMatch(/^"INCOMPLETE/);
  expect(() => parse(text)).toThrow("Quote Not Closed");
});

test("large and slow requests are refused", async () => {
  const { api } = await startGateway(server.port);
  const path = "/v1/books/main/entries/a";
  expect(
    await api.raw(putHead(path, limits.bodyBytes + 1, "connection: close\r\n")).answer,
  ).toContain('"status":413');
  const chunked = api.with({ "transfer-encoding": "chunked" });
  expect((await chunked.put(path, Buffer.alloc(limits.bodyBytes + 1, " "))).status).toBe(413);
  expect(await api.raw(putHead(path + "a".repeat(limits.headerBytes), 0)).answer).toContain(
    '"status":431',
  );
  const hasty = await startGateway(server.port, { requestMs: 100 });
  for (const start of ["PUT /v1", `${putHead(path, 9)}{`]) {
    expect(await hasty.api.raw(start).answer).toContain('"status":408');
  }
  await eventually(() => hasty.gateway.admission.workBytes === 0);
  expect(hasty.logged).toEqual([]);
});

test("bytes after a complete request do not turn its answer into a 4xx", async () => {
  const { api, book } = await shop();
  expect(await api.raw(`${putHead(`${book}/entries/a`, 12)}{"lines":[]}\0\0\0`).answer).toBe("");
});

test("work is bounded, also when its callers hang up, and its room returns", async () => {
  const { api, book, gateway, logged } = await shop();
  const thaw = freeze();
  // These wait for the cluster. A report that only waits for its place would leave when its caller does.
  const reads = ["entries", "accounts"].map(
    (path) => `GET ${book}/${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`,
  );
  const { socket, answer } = api.raw(reads.join("").repeat(70));
  await eventually(() => gateway.admission.workBytes === limits.workBytes);
  socket.end();
  await answer;
  expect((await api.put(`${book}/entries/a`, topUp)).outcome).toBe("503 overloaded");
  expect((await api.get("/livez")).status).toBe(200);
  thaw();
  await eventually(() => gateway.admission.workBytes === 0);
  expect((await api.put(`${book}/entries/a`, topUp)).status).toBe(201);
  expect((await api.get(`${book}/reports/income?currency=USD`)).status).toBe(200);
  expect(logged).toEqual([]);
});

const listHead = (book: string, length: string): string =>
  `POST ${book}/entries HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n${length}\r\n\r\n`;
const chunkOf = (text: string): string => `${text.length.toString(16)}\r\n${text}\r\n`;

test.each([
  ["with", {}],
  ["without", { "transfer-encoding": "chunked" }],
])("a hundred lists of 50 %s a stated length fit one token's room", async (_, headers) => {
  const { api, book, gateway } = await shop();
  await eventually(() => gateway.admission.workBytes === 0);
  const list = many(50, "m".repeat(500));
  const weight = limits.callBytes + JSON.stringify(list).length + 50 * limits.entryBytes;
  expect(100 * weight).toBeLessThan(limits.workBytes / 2);
  const thaw = freeze();
  const answers = Array.from({ length: 100 }, () =>
    api.with(headers).send("POST", `${book}/entries`, list),
  );
  await eventually(() => gateway.admission.workBytes === 100 * weight);
  thaw();
  expect(new Set((await Promise.all(answers)).map(({ status }) => status))).toEqual(new Set([200]));
  await eventually(() => gateway.admission.workBytes === 0);
});

test("short bodies with many entries fill the room, and a list that does not fit books nothing", async () => {
  const { api, book, gateway } = await shop();
  await eventually(() => gateway.admission.workBytes === 0);
  const entries = Array.from({ length: limits.bulkEntries }, () => ({ key: "a", lines: [] }));
  const weight =
    limits.callBytes + JSON.stringify({ entries }).length + entries.length * limits.entryBytes;
  const fitting = Math.floor(limits.workBytes / weight);
  const { socket } = api.raw(putHead(`${book}/entries/a`, 2));
  await eventually(() => gateway.admission.workBytes > 0);
  // It stands in for all but one of the lists that fit.
  const [filler] = gateway.admission.visits;
  filler!.grow((fitting - 1) * weight);
  const thaw = freeze();
  const last = api.send("POST", `${book}/entries`, { entries });
  await eventually(() => gateway.admission.workBytes === filler!.weight + weight);
  expect((await api.send("POST", `${book}/entries`, many(1000))).outcome).toBe("503 overloaded");
  thaw();
  expect((await last).status).toBe(200);
  expect((await api.get(`${book}/entries/k0`)).status).toBe(404);
  socket.destroy();
  await eventually(() => gateway.admission.workBytes === 0);
});

test("a body weighs what it states or what has arrived, and never overfills the room", async () => {
  const { api, book, gateway, logged } = await shop();
  const { admission } = gateway;
  await eventually(() => admission.workBytes === 0);
  // What follows the stated length is no part of the body.
  const understated = api.raw(listHead(book, "content-length: 2") + JSON.stringify(many(50)));
  expect(await understated.answer).not.toContain("200 OK");
  await eventually(() => admission.workBytes === 0);
  const stated = limits.bodyBytes - limits.callBytes;
  const overstated = Array.from({ length: limits.workBytes / limits.bodyBytes - 1 }, () =>
    api.raw(listHead(book, `content-length: ${stated}`)),
  );
  const unstated = api.raw(listHead(book, "transfer-encoding: chunked"));
  await eventually(() => admission.workBytes === limits.workBytes - stated);
  unstated.socket.write(chunkOf(" ".repeat(stated)));
  await eventually(() => admission.workBytes === limits.workBytes);
  unstated.socket.write(chunkOf(" ").repeat(2));
  expect(await unstated.answer).toContain('"code":"overloaded"');
  await eventually(() => admission.workBytes === limits.workBytes - limits.bodyBytes);
  for (const { socket } of overstated) socket.destroy();
  await eventually(() => admission.workBytes === 0);
  expect(logged).toEqual([]);
});

test("an answer counts with its size while its caller does not read", async () => {
  const { api, book, gateway } = await shop();
  await api.put(`${book}/entries/a`, {
    lines: [],
    data: "\\".repeat(8000),
    memo: "\u0001".repeat(4000),
  });
  const { socket } = api.raw(
    `GET ${book}/entries/a HTTP/1.1\r\nhost: localhost\r\n\r\n`.repeat(600),
  );
  socket.pause();
  await eventually(() => gateway.admission.workBytes > 601 * limits.callBytes);
  socket.destroy();
  await eventually(() => gateway.admission.workBytes === 0);
});

test("a stop answers the requests in progress", async () => {
  const { api, book, gateway } = await shop();
  await eventually(() => gateway.admission.workBytes === 0);
  const thaw = freeze();
  const answer = api.put(`${book}/entries/a`, topUp);
  await eventually(() => gateway.admission.workBytes > 0);
  const stopped = gateway.stop(600_000);
  expect(gateway.unready()).toBe("stopping");
  setTimeout(thaw, 100);
  expect((await answer).status).toBe(201);
  await stopped;
});

test("the document and the console are served, and other paths are unknown", async () => {
  const { api } = await shop();
  expect((await api.get("/openapi.json")).body.paths).toHaveProperty(["/v1/books"]);
  const { headers, body } = await api.get("/");
  expect(body).toContain("<html");
  expect(headers["content-security-policy"]).toContain("default-src 'none'");
  expect((await api.with({ "if-none-match": headers.etag! }).get("/")).status).toBe(304);
  for (const path of ["/none.js", "/v1/none"])
    expect((await api.get(path)).outcome).toBe("404 unknown_route");
  expect((await api.get("/v1/transfers?order=newest&after=1")).status).toBe(400);
});

test("a page of large entries ends early, and the next continues there", async () => {
  const { api, book } = await shop();
  const { entries } = many(350, "m".repeat(4000));
  for (const some of [entries.slice(0, 175), entries.slice(175)])
    expect((await api.send("POST", `${book}/entries`, { entries: some })).status).toBe(200);
  const pages = await pagesOf(api, `${book}/entries?limit=1000`);
  expect(pages.map(({ length }) => length)).toEqual([300, 50]);
  expect(pages.flat()).toMatchObject(entries);
});

test("a book stays usable after requests for many unknown books", async () => {
  const { api, book } = await shop();
  expect((await api.put(`${book}/entries/a`, topUp)).status).toBe(201);
  for (let other = 0; other < limits.books; other += 1)
    expect((await api.get(`${book}-${other}/chart`)).outcome).toBe("404 unknown_book");
  expect((await api.put(`${book}/entries/a`, topUp)).status).toBe(200);
});

test("a bug in a route is logged, and its caller learns no details", async () => {
  const { api, logged } = await shop();
  const route = routes.find(({ path }) => path === "/v1/books")!;
  const { handle } = route;
  Object.assign(route, { handle: () => Promise.reject(new Error("a detail")) });
  onTestFinished(() => void Object.assign(route, { handle }));
  const response = await api.open("GET", "/v1/books");
  const body = await text(response);
  expect([response.statusCode, JSON.parse(body).code]).toEqual([500, "internal"]);
  expect(body).not.toContain("a detail");
  expect(logged.join("\n")).toContain('a request failed: "Error: a detail');
});

test("refunds name their item, and a bounce gives it back once", async () => {
  const { api, book } = await shop();
  const put = (key: string, entry: object) => api.put(`${book}/entries/${key}`, entry);
  const item = (memo: string, amount: number) => ({ ...line("bank", ada, amount), memo });
  await put("order", { lines: [item("Lamp", 30), item("Chair", 80)] });
  const refund = { reverses: "order", lines: [{ ...line(ada, "bank", 80), memo: "Chair" }] };
  await put("refund", refund);
  const { reversible } = (await api.get(`${book}/entries/order`)).body;
  expect(reversible).toEqual([item("Lamp", 30), item("Chair", 0)]);
  await put("bounce", { reverses: "refund" });
  expect((await api.get(`${book}/entries/order`)).body).toMatchObject({
    state: "posted",
    reversible: [item("Lamp", 30), item("Chair", 80)],
  });
  expect((await put("again", refund)).body).toMatchObject({ state: "posted" });
  expect((await put("third", refund)).body).toMatchObject({
    code: "exceeds_original",
    detail: expect.stringContaining(
      'for "Chair"; only if you mean to pay more than that item, drop its memo',
    ),
  });
});

test("an atomic list is booked whole, repeated, or refused whole", async () => {
  const { api, book } = await shop();
  const post = (entries: object[]) =>
    api.send("POST", `${book}/entries`, { atomic: true, entries });
  const list = (amount: number) => [
    { key: "in", ...topUp },
    { key: "out", lines: [line(ada, bob, amount)] },
  ];
  expect((await post(list(101))).body.results).toMatchObject([
    { status: 422, problem: { code: "other_refused" } },
    { status: 422, problem: { code: "below_minimum", account: ada } },
  ]);
  expect((await api.get(`${book}/entries`)).body.items).toEqual([]);
  const { results } = (await post(list(60))).body;
  const { body: again } = await api.put(`${book}/entries/out`, { lines: [line(ada, bob, 60)] });
  expect(again.reversible).toEqual([line(ada, bob, 60)]);
  expect(results).toMatchObject([
    { status: 201 },
    { status: 201, entry: { ...again, replayed: false } },
  ]);
  expect((await post(list(60))).body.results).toMatchObject([
    { status: 200 },
    { status: 200, entry: again },
  ]);
  expect((await post(many(251).entries)).outcome).toBe("413 too_large");

  const stream = await api.open("GET", `${book}/events?balances=true`);
  let seen = "";
  for await (const chunk of stream) {
    seen += chunk;
    if (/"key":"out".*\n/.test(seen)) break;
  }
  const events = [...seen.matchAll(/^data: (.*)/gm)].map(([, json]) => JSON.parse(json!));
  expect(events.filter(({ type }) => type === "entry")).toMatchObject([
    { listContinues: true, balances: results[0].entry.balances },
    { data: { list: { position: 1, size: 2 } }, balances: again.balances },
  ]);
});

test("an atomic list shows each kind of entry as its repetition does", async () => {
  const { api, book } = await shop();
  const lines = [{ ...line(ada, bob, 4), memo: "Lamp" }, line(ada, "income:fees", 1)];
  const holds = ["capture", "release", "part", "divert"].map((key) => ({ key, lines, hold: {} }));
  const lists = [
    [
      { key: "in", ...topUp, date: "2024-01-10", memo: "é", tags: { a: "b" }, data: { n: [1] } },
      { key: "sale", lines, expect: [{ account: "wallets", min: "0.00 USD", side: "credit" }] },
      ...holds,
    ],
    [
      { key: "captured", settles: "capture" },
      { key: "released", settles: "release", action: "release" },
      { key: "parted", settles: "part", action: "release-part", lines: [line(ada, bob, 1)] },
      { key: "diverted", settles: "divert", lines: [line(ada, "wallets:new", 2)] },
      { key: "refund", reverses: "sale" },
      { key: "sweep", lines: [{ ...line(ada, bob, 999), upTo: ada }] },
      { key: "yen", lines: [line("bank", bob, "7 JPY")], hold: { seconds: 3600 } },
    ],
  ];
  for (const entries of lists) {
    const post = async () =>
      (await api.send("POST", `${book}/entries`, { atomic: true, entries })).body.results;
    const first: { entry: object }[] = await post();
    expect(first).toMatchObject(entries.map(() => ({ status: 201 })));
    expect(await post()).toEqual(
      first.map(({ entry }) => ({ status: 200, entry: { ...entry, replayed: true } })),
    );
  }
});

test("a pattern has a balance, accounts are found by theirs, and a branch limits a line", async () => {
  const { api, book } = await shop();
  await api.put(`${book}/entries/in`, { lines: [line("bank", ada, 100), line("bank", bob, 7)] });
  const sum = await api.get(`${book}/accounts/wallets:*/balance?currency=USD`);
  expect(sum.body).toMatchObject({ posted: "107.00 USD", side: "credit" });
  const path = `${book}/balances?currency=USD`;
  expect(await pagesOf(api, `${path}&match=wallets:*&min=7+USD&limit=1`)).toMatchObject([
    [{ account: ada, available: "100.00 USD" }],
    [{ account: bob, available: "7.00 USD" }],
  ]);
  expect((await api.get(`${path}&max=6.99+USD`)).body).toEqual({ items: [], scanned: 3 });
  for (const [wrong, outcome] of [
    [`${path}&match=walets:*`, "404 unknown_account"],
    [`${path}&min=7+JPY`, "400 malformed"],
    [`${book}/accounts/walets:*/balance?currency=USD`, "404 unknown_account"],
  ] as const)
    expect((await api.get(wrong)).outcome, wrong).toBe(outcome);
  const payout = { ...line(ada, "bank", "all USD"), upTo: "wallets", floor: "50 USD" };
  const guarded = { lines: [payout], expect: [{ account: "wallets", min: "51 USD" }] };
  expect((await api.put(`${book}/entries/out`, guarded)).outcome).toBe("422 expectation_failed");
  const paid = await api.put(`${book}/entries/out`, { lines: [payout] });
  expect(paid.body.lines).toEqual([line(ada, "bank", 57)]);
});
