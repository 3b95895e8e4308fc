/** What HTTP clients of other languages send and expect: their spellings, and RFC 9110. */
import { once } from "node:events";
import { Socket } from "node:net";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test, vi } from "vitest";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import type { GatewayOptions } from "../../src/edges/gateway/gateway.ts";
import { limits } from "../../src/edges/gateway/limits.ts";
import { ada, bob, chart, line, openShop } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { putHead, startGateway } from "./http.ts";

const book = "/v1/books/main";
const account = `${book}/accounts/${ada}`;
const lines = [line(ada, bob, 1)];
const nulls = (fields: string) => Object.fromEntries(fields.split(" ").map((name) => [name, null]));
const eventually = (holds: () => boolean) => until(holds, () => String(holds));

async function shop(options: Partial<GatewayOptions> = {}) {
  const { ledger, books } = await openShop();
  const started = await startGateway(0, { ledger, ...options });
  const put = async (key: string, entry: object) =>
    (await started.api.put(`${book}/entries/${key}`, entry)).outcome;
  return { ...started, ledger, books, put };
}

test("a generated client captures a whole hold, although it sends its unset lines as []", async () => {
  const { books, put } = await shop();
  await books.post("cart", { lines, hold: {} });
  const capture = { settles: "cart", action: "capture", lines: [], expect: [], force: [] };
  expect([await put("end", capture), await put("end", capture)]).toEqual(["201", "200"]);
  expect((await books.entry("end"))!.lines).toEqual(lines);
});

test("null or empty lines take everything only from a generated client", async () => {
  const { api, books, put } = await shop();
  await books.post("order", { lines });
  for (const key of ["cart", "other"]) await books.post(key, { lines, hold: {} });
  const entries = [
    { reverses: "order", lines: null },
    { reverses: "order", lines: [] },
    { reverses: "order", lines: null, data: { reason: "broken" } },
    { reverses: "order", lines: null, memo: null },
    { reverses: "order", lines: null, memo: null, data: { reason: "broken" } },
    { settles: "cart", lines: null, memo: null, data: null },
    { settles: "cart", lines: null },
    { settles: "cart", action: "capture", lines: null },
    { settles: "cart", action: "capture", lines: [] },
  ];
  for (const entry of entries) {
    expect(await put("k", entry), JSON.stringify(entry)).toBe("400 malformed");
    const list = [
      { key: "k", ...entry },
      { key: "l", lines },
    ];
    const { body } = await api.send("POST", `${book}/entries`, { atomic: true, entries: list });
    expect(body.results).toMatchObject([{ status: 400 }, { status: 422 }]);
  }
  const unset = nulls("lines date memo tags data hold settles action reverses expect force");
  expect(await put("refund", { ...unset, reverses: "order" })).toBe("201");
  expect(await put("refund", entries[0]!)).toBe("200");
  expect(await put("end", { settles: "cart", action: "capture" })).toBe("201");
  expect(await put("end", entries.at(-1)!)).toBe("200");
  expect(await put("free", { settles: "other", action: "release", lines: null })).toBe("201");
  expect(await put("order-undefined", { lines })).toBe("400 malformed");
});

test("a chart that inherits keeps its nulls over HTTP, and a balance has its side", async () => {
  const { api } = await shop();
  const accounts = { "wallets:staff:*": { type: "liability", min: { USD: null }, max: null } };
  await api.put(`${book}/chart`, { accounts });
  const read = (await api.get(`${book}/chart`)).body;
  expect(read).toMatchObject({ inherit: true, accounts });
  expect((await api.put(`${book}/chart?dryRun=true`, read)).body.changes).toEqual([]);
  expect((await api.get(`${book}/accounts/wallets:staff:cy`)).body.min).toEqual({ JPY: "0" });
  const wallets = (what: string) => api.get(`${book}/accounts/wallets/${what}?currency=USD`);
  expect((await wallets("balance")).body.side).toBe("credit");
  expect((await wallets("statement")).body.summary.side).toBe("credit");
  const on = (side: string, what: string) =>
    api.get(`${book}/accounts/wallets/${what}?currency=USD&side=${side}`);
  const turned = { side: "debit", posted: "-100.00 USD" };
  expect((await on("debit", "balance")).body).toMatchObject(turned);
  expect((await on("debit", "statement")).body).toMatchObject({
    items: [{ balance: turned.posted }],
    summary: { side: "debit" },
  });
  expect((await on("left", "balance")).outcome).toBe("400 malformed");
});

test("a guard and an upTo keep their side, and a guard without one says what to add", async () => {
  const { api, books, put } = await shop();
  const [seller, earnings, owes] = ["sellers:bob", "sellers:bob:earnings", "sellers:bob:owes"];
  await books.define({
    accounts: { [earnings]: { type: "liability" }, [owes]: { type: "asset" } },
  });
  await books.post("fee", { lines: [line(owes, "bank", 30)] });
  await books.post("sale", { lines: [line("bank", earnings, 100)] });
  const guard = { account: seller, min: "0.00 USD" };
  const payout = (amount: number, side: string | null) => ({
    lines: [line(earnings, "bank", amount)],
    expect: [{ ...guard, side }],
  });
  expect((await api.put(`${book}/entries/out`, payout(100, null))).body).toMatchObject({
    status: 400,
    code: "malformed",
    detail: expect.stringMatching(/\bside\b.*"credit"/),
  });
  expect(await put("out", payout(100, "credit"))).toBe("422 expectation_failed");
  expect(await put("out", payout(50, "left"))).toBe("400 malformed");

  const stream = await api.insistOnStream(`${book}/events?after=now`);
  const stated = { expect: [{ ...guard, side: "credit" }] };
  expect((await api.put(`${book}/entries/out`, payout(50, "credit"))).body).toMatchObject(stated);
  expect((await api.get(`${book}/entries/out`)).body).toMatchObject(stated);
  const rest = { ...line(earnings, "bank", "all USD"), upTo: seller, side: "credit" };
  const { body } = await api.put(`${book}/entries/rest`, { lines: [rest] });
  expect(body.lines).toEqual([line(earnings, "bank", 20)]);
  const entries: object[] = [];
  for await (const text of createInterface({ input: stream }))
    if (text.includes('"entry":') && entries.push(JSON.parse(text.slice(6)).data.entry) === 2)
      break;
  stream.destroy();
  expect(entries).toMatchObject([stated, { lines: [rest] }]);
});

test("an entry is the same with null for its unset fields, and with more zeros", async () => {
  const { api, books, put } = await shop();
  const unset = nulls("key lines date memo tags data hold settles action reverses expect force");
  const spelt = [{ ...line(ada, bob, "1.0000 USD"), ...nulls("upTo floor side memo") }];
  await books.post("cart", { lines, hold: {} });
  expect(
    await put("cart", { ...unset, lines: spelt, hold: { seconds: null }, tags: { a: null } }),
  ).toBe("200");
  expect(await put("end", { settles: "cart", lines: [], expect: [], force: [] })).toBe(
    "400 malformed",
  );
  expect(await put("end", { ...unset, settles: "cart" })).toBe("201");
  expect((await books.entry("cart"))!.state).toBe("settled");
  await books.post("old", { lines, data: null });
  const entries = [
    { ...unset, key: "end", settles: "cart" },
    { key: "old", lines, data: null },
  ];
  expect((await api.send("POST", `${book}/entries`, { entries })).body.results).toMatchObject([
    { status: 200 },
    { status: 200 },
  ]);
  expect(
    await put("yen", { lines: [line("bank", ada, "100.00 JPY"), line("bank", ada, "10 JPY")] }),
  ).toBe("201");
  expect((await books.balance(ada, "JPY")).posted).toBe("110 JPY");
  for (const entry of [
    { lines: [line(ada, bob, "1.0010 USD")] },
    { lines, note: null },
    { lines: [null] },
    { key: "bad" },
    unset,
  ])
    expect(await put("bad", entry)).toBe("400 malformed");
});

test("empty lines release a hold, unless a null beside an empty list shows a generated client", async () => {
  const { books, put } = await shop();
  await books.post("cart", { lines, hold: {} });
  const lists = { lines: [], expect: [] };
  expect(await put("end", { settles: "cart", ...lists, memo: null })).toBe("400 malformed");
  expect(await put("end", { settles: "cart", ...lists })).toBe("201");
  expect((await books.entry("cart"))!.state).toBe("released");
});

test("a merge patch that is sent as plain JSON does not remove the other tags and limits", async () => {
  const { api, books } = await shop();
  const own = { tags: { a: "1", b: "2" }, max: { USD: "900", JPY: "500" } };
  await books.update(ada, own);
  expect((await api.send("PATCH", account, { tags: { a: null } })).outcome).toBe("400 malformed");
  expect(await books.account(ada)).toMatchObject(own);
  await api.send("PATCH", account, { max: { USD: null } });
  expect((await books.account(ada))!.max).toEqual({ JPY: "500" });
});

test("settings that are sent back with a stale version change nothing", async () => {
  const { api, books } = await shop();
  const { body } = await api.get(account);
  await books.update(ada, { frozen: true });
  const { outcome } = await api.send("PATCH", account, { ...body, frozen: false });
  expect(outcome).toBe("422 version_changed");
  expect(await books.account(ada)).toMatchObject({ frozen: true });
});

test("null removes a limit, unless the encoder writes it for all that is unset", async () => {
  const { api, books } = await shop();
  const own = { title: "Ada", min: { USD: "-5.00" }, max: "500" };
  await api.send("PATCH", account, { ...own, min: { USD: "-5.0000" } });
  for (const type of ["application/json", "application/merge-patch+json"]) {
    const body = { ...nulls("name type title tags frozenBelow min max"), frozen: true };
    expect((await api.with({ "content-type": type }).send("PATCH", account, body)).status).toBe(
      204,
    );
    expect(await books.account(ada)).toMatchObject({ ...own, frozen: true });
  }
  await api.send("PATCH", account, nulls("min frozen"));
  expect(await books.account(ada)).toMatchObject({ min: "0", frozen: true });
  const accounts = { "wallets:*": { type: "liability", ...nulls("min max") } };
  expect((await api.put(`${book}/chart`, { zone: null, accounts })).status).toBe(204);
  expect(await books.chart()).toEqual({ ...chart, inherit: true });
  await api.put(`${book}/chart`, {
    revision: 1,
    accounts: { ...accounts, bank: { max: { JPY: "900.00", USD: null } } },
  });
  expect(await books.account(bob)).not.toHaveProperty("min");
  expect((await books.account("bank"))!.max).toEqual({ JPY: "900" });
  expect((await api.put(`${book}/chart`, { accounts: { bank: null } })).status).toBe(400);
});

test("the OpenAPI document offers only plain JSON, so no generated client sends a merge patch by default", async () => {
  const { api } = await shop();
  const { paths } = (await api.get("/openapi.json")).body;
  const { content } = paths["/v1/books/{book}/accounts/{name}"].patch.requestBody;
  expect(Object.keys(content)).toEqual(["application/json"]);
});

test("a merge patch keeps the tags and limits that it does not name", async () => {
  const { api, books } = await shop();
  const merging = api.with({ "content-type": "application/merge-patch+json; charset=utf-8" });
  await books.update(ada, { tags: { a: "1", b: "2" }, max: "500", frozen: true });
  const patches = [
    { tags: { a: null } },
    { tags: { c: "3" } },
    { max: { USD: "900" }, frozen: null },
  ];
  await Promise.all(patches.map((patch) => merging.send("PATCH", account, patch)));
  const { tags, max, frozen } = (await books.account(ada))!;
  expect([tags, max, frozen]).toEqual([{ b: "2", c: "3" }, { USD: "900", JPY: "500" }, false]);
  expect((await merging.put(`${book}/entries/a`, { lines })).status).toBe(415);
  const other = await api.with({ "content-type": "text/plain" }).send("PATCH", account, {});
  expect(other.headers["accept-patch"]).toContain("merge-patch");
});

test("a query takes True, a bare plus in a time, and any tag name", async () => {
  const { api, books, put } = await shop();
  expect([await put("a?dryRun=True", { lines }), await put("a?dryRun=False", { lines })]).toEqual([
    "200",
    "201",
  ]);
  const inAnHour = new Date(Date.now() + 3_600_000).toISOString().slice(0, -1);
  const status = async (time: string) =>
    (await api.get(`${book}/entries/a?knownAt=${time}`)).status;
  expect(await status(`${inAnHour}+00:00`)).toBe(200);
  expect(await status(`${inAnHour.replace("T", "+")}+02`)).toBe(404);
  for (const [at, tags] of [
    { "a=b": "c" },
    { a: "b=c" },
    { "=": "" },
    JSON.parse('{"__proto__":"x"}'),
  ].entries()) {
    await books.post(`t${at}`, { lines, tags });
    await books.update(`wallets:${at}`, { tags });
    const search = async (list: string) =>
      (await api.get(`${book}/${list}?tags=${encodeURIComponent(JSON.stringify(tags))}`)).body
        .items;
    expect(await search("entries")).toMatchObject([{ key: `t${at}` }]);
    expect(await search("accounts")).toMatchObject([{ name: `wallets:${at}` }]);
  }
  expect((await api.get(`${book}/entries?tags=null`)).status).toBe(400);
});

test.each([
  ["PUT", `${book}/chart`, (at: number) => ({ currencies: { [`C${at}`]: 2 } })],
  ["PATCH", account, (at: number) => ({ title: `${at}` })],
])(
  "of many that %s %s with one ETag, on two gateways, exactly one succeeds",
  async (method, path, change) => {
    const { api, ledger } = await shop();
    const apis = [api, (await startGateway(0, { ledger })).api];
    const etag = (await api.get(path)).headers.etag!;
    const cached = api.with({ "if-none-match": `"a,b", W/${etag}` });
    expect(await cached.get(path)).toMatchObject({ status: 304, headers: { etag } });
    for (const headers of [
      { "if-match": `W/${etag}` },
      { "if-match": etag.slice(1, -1) },
      { "if-none-match": "*" },
    ])
      expect((await api.with(headers).send(method, path, change(9))).status).toBe(412);
    const answers = await Promise.all(
      [0, 1, 2, 3].map((at) =>
        apis[at % 2]!.with({ "if-match": `"other", ${etag}` }).send(method, path, change(at)),
      ),
    );
    expect(answers.map(({ status }) => status).sort()).toEqual([204, 412, 412, 412]);
    expect((await cached.get(path)).body).toMatchObject(
      change(answers.findIndex(({ status }) => status === 204)),
    );
  },
);

test("no route ignores a condition", async () => {
  const { api } = await shop();
  const [ifNew, ifThere] = [api.with({ "if-none-match": "*" }), api.with({ "if-match": "*" })];
  for (const [path, body, statuses] of [
    ["/v1/books/new/chart", chart, [412, 204, 412, 204]],
    [`${book}/entries/new`, { lines }, [412, 201, 412, 200]],
  ] as const) {
    for (const [at, caller] of [ifThere, ifNew, ifNew, ifThere].entries())
      expect((await caller.put(path, body)).status).toBe(statuses[at]);
  }
  expect((await ifNew.put(`${book}/entries/top-up`, { lines })).status).toBe(412);
  const stale = api.with({ "if-match": '"stale"' });
  expect((await stale.put(`${book}/lock`, { through: "2024-01-01" })).status).toBe(412);
  expect((await api.get(`${book}/lock`)).body).toEqual({});
  for (const path of ["entries", "entries?format=csv", "events"])
    expect((await stale.get(`${book}/${path}`)).status).toBe(412);
  expect((await stale.get(`${book}/entries/none`)).status).toBe(404);
});

test("HEAD has the status and headers of GET, and ends even for a stream", async () => {
  const { api, gateway, logged } = await shop();
  for (const path of [
    "chart",
    "entries/top-up",
    "entries/none",
    "entries?format=csv",
    "events",
    "reports/income?currency=USD",
  ]) {
    const { status, headers } = await api.get(`${book}/${path}`);
    const head = (await api.open("HEAD", `${book}/${path}`)).resume();
    expect(head.statusCode).toBe(status);
    for (const name of ["content-type", "content-length", "etag"])
      expect(head.headers[name], path).toBe(headers[name]);
  }
  await eventually(() => gateway.admission.workBytes === 0);
  expect(logged).toEqual([]);
});

test("Accept chooses by weight, and a compressed body is refused as such", async () => {
  const { api } = await shop();
  for (const [accept, type] of Object.entries({
    "text/csv;q=0.1, application/json": "json",
    "application/json;q=0.5, TEXT/CSV": "csv",
    "text/csv; charset=UTF-8": "csv",
    "text/csv;q=0, */*": "json",
    "text/*": "csv",
    "*/*": "json",
    "image/png": "json",
  })) {
    const { headers } = await api.with({ accept }).get(`${book}/entries`);
    expect(headers, accept).toMatchObject({
      "content-type": expect.stringContaining(type),
      vary: "accept",
    });
  }
  const answer = await api
    .with({ "content-encoding": "gzip" })
    .put(`${book}/chart`, Buffer.of(0x1f, 0x8b));
  expect(answer).toMatchObject({ status: 415, headers: { "accept-encoding": "identity" } });
});

test("a read sends nothing more once its caller has hung up", async () => {
  const { ledger, books } = await openShop();
  await books.postMany(
    Array.from({ length: 300 }, (_, at) => ({ key: `${at}`, entry: { lines: [] } })),
  );
  const send = senderOf(ledger)!;
  let before = async (): Promise<void> => {};
  const watched: SendRequest = (request, onQueued) => before().then(() => send(request, onQueued));
  const { api, gateway } = await startGateway(0, {
    ledger: withSender(Object.assign(watched, send), ledger),
  });
  const path = `${book}/entries?limit=1000`;
  expect((await api.get(path)).body.items).toHaveLength(301);
  let requests = 0;
  const { socket, answer } = api.raw(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
  before = () => {
    requests += 1;
    socket.destroy();
    return eventually(() => [...gateway.admission.visits].every(({ ended }) => ended));
  };
  await answer;
  await eventually(() => gateway.admission.workBytes === 0);
  expect(requests).toBe(1);
});

test("silent connections make way for a caller, and one with a request stays", async () => {
  const { api, gateway } = await shop({ connectionsMax: 2 });
  const busy = api.raw(putHead(`${book}/chart`, 2, "connection: close\r\n"));
  await eventually(() => gateway.admission.workBytes > 0);
  const silent = api.raw("");
  await once(silent.socket, "connect");
  expect((await api.get(account)).status).toBe(200);
  expect(await silent.answer).toBe("");
  busy.socket.write("{}");
  expect(await busy.answer).toContain("204");
});

test("with strict, an ambiguous null is refused unless its entry is booked", async () => {
  const { api, books, put } = await shop();
  const refund = { reverses: "order", lines: null };
  await books.post("order", { lines });
  await books.post("cart", { lines, hold: {} });
  const capture = { settles: "cart", action: "capture", lines: [] };
  for (const entry of [refund, capture, { lines: [{ ...lines[0], upTo: null }] }])
    expect(await put("refund?strict=true", entry)).toBe("400 malformed");
  const entries = [
    { key: "plain", lines, memo: null },
    { key: "refund", ...refund },
  ];
  const statuses = async (atomic: boolean | null) => {
    const { body } = await api.send("POST", `${book}/entries?strict=true`, { atomic, entries });
    return body.results.map(({ status }: { status: number }) => status);
  };
  expect(await statuses(true)).toEqual([422, 400]);
  expect(await statuses(null)).toEqual([400, 400]);
  expect(await statuses(false)).toEqual([201, 400]);
  expect(await put("refund", { reverses: "order" })).toBe("201");
  expect(await put("refund?strict=true", refund)).toBe("200");
  expect(await statuses(true)).toEqual([200, 200]);
  expect(await put("end?strict=true", { key: "end", settles: "cart" })).toBe("201");

  for (const query of ["entries?account=", "accounts?under=", "balances?currency=USD&match="])
    expect((await api.get(`${book}/${query}`)).outcome).toBe("400 malformed");
  expect((await api.get(`${book}/entries?account=null`)).body.code).toBe("unknown_account");
  const tagged = ["entries?", "accounts?", "search/entries?", "balances?currency=USD&"];
  const empty = ["search/entries?text=", "search/accounts?text=%20"];
  for (const query of [...empty, ...tagged.map((list) => `${list}tags=%7B%7D`)])
    expect((await api.get(`${book}/${query}`)).body.detail, query).toContain("must not be empty");
  expect((await api.get(`${book}/entries?tag=a=b&tags=%7B%7D`)).outcome).toBe("200");
});

const shared = { "wallets:*": { side: "credit", max: "1000" } } as const;

test("a conditional PUT adds a shared limit, and its connection is not idle during the count", async () => {
  const { api, books } = await shop();
  const pockets = Array.from({ length: 900 }, (_, at) => line("bank", `${ada}:${at}`, 1));
  await books.post("pockets", { lines: pockets });
  const { headers } = await api.get(`${book}/chart`);
  const timers = vi.spyOn(Socket.prototype, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  const defining = api.with({ "if-match": headers.etag! });
  expect((await defining.put(`${book}/chart`, { shared })).status).toBe(204);
  expect(timers.mock.calls.filter(([ms]) => ms === limits.idleMs).length).toBeGreaterThan(2);
  expect((await api.get(`${book}/chart`)).body.shared).toEqual(shared);
  const lifting = { revision: 1, shared: { "wallets:*": { max: null } } };
  expect((await api.put(`${book}/chart?dryRun=true`, lifting)).body).toMatchObject({
    changes: [{ field: "revision" }, { field: "shared.max", to: null }],
  });
  const refused = await api.put(`${book}/entries/more`, { lines: pockets.slice(0, 1) });
  expect(refused.body).toMatchObject({ code: "above_maximum", account: ada });
});

test("the settings of an event can be sent back", async () => {
  const { api } = await shop();
  const settings = { frozen: true, max: "5", branch: { frozen: true } };
  expect((await api.send("PATCH", account, settings)).status).toBe(204);
  expect((await api.get(account)).body).toMatchObject({ frozen: true, max: "5", exact: ["max"] });
});

test("an entry renews a shared branch's ETag for reads, and fails no conditional PATCH", async () => {
  const { api, books } = await shop();
  await books.define({ shared });
  const { body, headers } = await api.get(account);
  expect(body).toMatchObject({ shared: { max: "1000" }, balances: { USD: { held: "0.00 USD" } } });
  const reread = async () =>
    (await api.with({ "if-none-match": headers.etag! }).get(account)).status;
  expect(await reread()).toBe(304);
  await books.post("order", { lines });
  expect(await reread()).toBe(200);
  const patch = async (sent: object) =>
    (await api.with({ "if-match": headers.etag! }).send("PATCH", account, sent)).status;
  expect(await patch({ ...body, shared: { ...body.shared, min: "5" } })).toBe(204);
  expect(await patch(body)).toBe(412);
  await books.define({ revision: 1, shared: { "wallets:*": { max: "2000" } } });
  expect((await api.get(account)).body.shared).toEqual({ side: "credit", min: "5", max: "2000" });
});

test("a shared limit is merged, replaced and removed, but not by an encoder's unset fields", async () => {
  const { api, books } = await shop();
  await books.define({ shared });
  const merging = api.with({ "content-type": "application/merge-patch+json" });
  const after = async (sender: typeof api, patch: object) => {
    expect((await sender.send("PATCH", account, patch)).status).toBe(204);
    return (await books.account(ada))!.shared!.max;
  };
  expect(await after(api, { shared: { max: "500" } })).toBe("500");
  for (const sender of [api, merging]) {
    expect(await after(sender, nulls("name type title min max shared"))).toBe("500");
    expect(await after(sender, { shared: nulls("side min max") })).toBe("500");
  }
  expect(await after(api, { shared: { max: { USD: "7" } } })).toEqual({ USD: "7", JPY: "500" });
  const removal = { shared: { max: { JPY: null } } };
  expect(await after(merging, removal)).toEqual({ USD: "7", JPY: "1000" });
  expect(await after(api, { shared: { max: null } })).toBe("1000");
  await after(api, { shared: { max: "500" } });
  expect(await after(api, { shared: null })).toBe("1000");
});
