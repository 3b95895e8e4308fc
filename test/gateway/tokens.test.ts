/** The cluster judges each caller's token. The gateway's certificate is an administrator's here, and must not count. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { listBooks } from "../../src/books/reads/list-books.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { limits } from "../../src/edges/gateway/limits.ts";
import type { Route } from "../../src/edges/gateway/route.ts";
import { routes } from "../../src/edges/gateway/routes.ts";
import { digestOf, reload, SecurityFolder } from "../access/secured.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { type Api, bearer, putHead, startGateway } from "./http.ts";

const identity = (name: string, rights: object) => ({ name, tokens: [digestOf(name)], ...rights });
const identities = [
  identity("owner", { admin: "all", certificates: ["gateway"] }),
  identity("reader", { read: "all" }),
  identity("neighbour", { books: { other: "admin" } }),
  { name: "shop", tokens: ["one", "two"].map(digestOf), books: { main: "post" }, sessions: 1 },
];
const book = "/v1/books/main";
const entry = { lines: [line("bank", ada, 1)] };

let files: SecurityFolder;
let server: ServerProcess;
let tls: TlsOptions;
beforeAll(async () => {
  files = await SecurityFolder.make();
  tls = (await files.client("gateway")) as TlsOptions;
  server = await ServerProcess.start(freshDataFile(), { args: files.withAccess(identities) });
});
afterAll(cleanUp);

async function start(sessionsMax = 8) {
  const started = await startGateway(server.port, { tls, sessionsMax });
  const as = (token: string): Api => started.api.with(bearer(token));
  await as("owner").put(`${book}/chart`, chart);
  await as("owner").put(`${book}/entries/first`, entry);
  return { ...started, as };
}

async function grant(...more: object[]): Promise<void> {
  files.withAccess([...identities, ...more]);
  await reload(server);
}

const bodies: Record<string, object> = {
  defineChart: { currencies: { EUR: 2 } },
  lockPeriod: { through: "2024-01-01" },
  postEntry: entry,
  postEntries: { entries: [{ key: "bulk", ...entry }] },
  updateAccount: { title: "Ada" },
};

test("every route, with no token, a read-only one, one for another book and a revoked one", async () => {
  const { api, as } = await start();
  const [transfer] = (await as("owner").get("/v1/transfers")).body.items;
  async function expectAll(caller: Api, wanted: (route: Route) => number): Promise<void> {
    const statuses: Record<string, number> = {};
    for (const route of routes) {
      const id = route.path.startsWith("/v1/transfers") ? transfer.id : transfer.debit_account_id;
      const params: Record<string, string> = {
        book: "main",
        key: "first",
        name: ada,
        kind: "income",
        id,
      };
      const path = route.path.replace(/\{(\w+)\}/g, (_, name) => params[name]!);
      const query = route.query?.["currency"] ? "?currency=USD" : "";
      statuses[route.id] = (await caller.send(route.method, path + query, bodies[route.id])).status;
    }
    expect(statuses).toEqual(Object.fromEntries(routes.map((route) => [route.id, wanted(route)])));
  }
  await expectAll(api, () => 401);
  await expectAll(as("reader"), ({ method }) => (method === "GET" ? 200 : 403));
  await expectAll(as("neighbour"), ({ id }) =>
    id === "getStatus" || id === "listBooks" ? 200 : 403,
  );
  expect((await as("neighbour").get("/v1/books")).body).toEqual({ items: [], complete: true });
  expect((await as("one").get("/v1/books")).body.items).toEqual([{ name: "main" }]);
  await grant(identity("leaver", { admin: "all" }));
  await expectAll(as("leaver"), ({ method, id }) =>
    method === "GET" || id.startsWith("postEntr") ? 200 : 204,
  );
  expect((await as("reader").get(`${book}/entries/bulk`)).body).toMatchObject({
    by: "leaver",
    verified: true,
  });
  await grant();
  await expectAll(as("leaver"), () => 401);
});

test("only a token that may read a book learns what a reused key has", async () => {
  const { as } = await start();
  const reuse = async (token: string) =>
    (await as(token).put(`${book}/entries/first`, { lines: [line("bank", bob, 1)] })).body;
  const told = { field: "lines[0].credit", stored: entry };
  await grant(identity("leaver", { books: { main: "post" } }));
  expect([await reuse("one"), await reuse("leaver")]).toMatchObject([told, told]);
  await grant(identity("leaver", { books: { other: "post" } }));
  for (const token of ["neighbour", "leaver"]) {
    const problem = await reuse(token);
    expect(problem.status).toBe(403);
    expect(JSON.stringify(problem)).not.toContain(ada);
  }
  await grant();
});

test("a token lists exactly its books, and cannot take them for all", async () => {
  const { as, gateway } = await start();
  const names = ["hidden", "eu", "x".repeat(64), "us"];
  for (const name of names) await as("owner").put(`/v1/books/${name}/chart`, chart);
  await grant(identity("tenant", { books: { us: "read", eu: "post", absent: "admin" } }));
  expect((await as("tenant").get("/v1/books")).body).toEqual({
    items: [{ name: "eu" }, { name: "us" }],
    complete: true,
  });
  expect((await as("reader").get("/v1/books")).body.items).toEqual(
    ["main", ...names].map((name) => ({ name })),
  );
  const all = gateway.admission.bearers
    .get("tenant")!
    .withClient((client) => listBooks(senderOf(client)!));
  await expect(all).rejects.toMatchObject({ code: "ERR_FORBIDDEN" });
});

test("a new token is served among more wrong ones than are checked at once", async () => {
  const { as } = await start();
  const wrong = Array.from({ length: 3 * limits.strangers }, (_, at) =>
    as(`wrong-${at}`).get(`${book}/chart`),
  );
  expect((await as("one").put(`${book}/entries/among`, entry)).status).toBe(201);
  for (const { status } of await Promise.all(wrong)) expect(status).toBe(401);
});

test("an entry that may not force gets its own 403, also in a bulk", async () => {
  const { as } = await start();
  await grant(identity("disputes", { books: { main: "force" } }));
  const forced = { ...entry, force: [{ account: ada, past: ["limits"] }] };
  const entries = [entry, forced, entry].map((one, at) => ({ key: `mixed-${at}`, ...one }));
  const post = (token: string) => as(token).send("POST", `${book}/entries`, { entries });
  expect((await as("one").put(`${book}/entries/forced`, forced)).outcome).toBe("403 forbidden");
  expect((await post("reader")).outcome).toBe("403 forbidden");
  expect((await post("one")).body.results).toMatchObject([
    { status: 201 },
    { status: 403, problem: { detail: expect.stringContaining("the right 'force'") } },
    { status: 201 },
  ]);
  expect((await post("disputes")).body.results).toMatchObject([
    { status: 200 },
    { status: 201, entry: { ...forced, by: "disputes" } },
    { status: 200 },
  ]);
});

test("a cached chart tells nothing after the right to read it has ended", async () => {
  const { as } = await start();
  await grant(identity("mover", { books: { main: "post" } }));
  const tooExact = { lines: [line("bank", ada, "1.001 USD")] };
  const both = async () => [
    (await as("mover").put(`${book}/entries/x`, tooExact)).status,
    (await as("mover").send("POST", `${book}/entries`, { entries: [{ key: "x", ...tooExact }] }))
      .status,
  ];
  expect(await both()).toEqual([400, 200]);
  await grant(identity("mover", { books: { other: "post" } }));
  expect(await both()).toEqual([403, 403]);
});

test("tokens that evict each other get right answers", async () => {
  const { as } = await start();
  for (const [at, token] of ["one", "two", "one", "two"].entries()) {
    const answer = await as(token).put(`${book}/entries/e${at}`, { lines: [line("bank", bob, 1)] });
    expect(answer).toMatchObject({ status: 201, body: { by: "shop" } });
  }
  expect((await as("one").get(`${book}/accounts/${bob}/balance?currency=USD`)).body.posted).toBe(
    "4.00 USD",
  );
  const overdraft = await as("two").put(`${book}/entries/much`, { lines: [line(bob, ada, 9)] });
  expect(overdraft.outcome).toBe("422 below_minimum");
});

test("sessions are bounded, and a wrong token displaces none", async () => {
  const { as, gateway } = await start(2);
  for (const token of ["reader", "one", "wrong"]) await as(token).get(`${book}/chart`);
  await until(
    () => gateway.admission.workBytes === 0,
    () => "an idle gateway",
  );
  expect([...gateway.admission.bearers.keys()]).toEqual(["reader", "one"]);
  server.signal("SIGSTOP");
  onTestFinished(() => server.signal("SIGCONT"));
  const busy = ["reader", "one"].map((token) => as(token).get(`${book}/chart`));
  await until(
    () => gateway.admission.workBytes === 2 * limits.callBytes,
    () => "two requests",
  );
  expect((await as("owner").get(`${book}/chart`)).outcome).toBe("503 overloaded");
  server.signal("SIGCONT");
  expect(await Promise.all(busy)).toMatchObject([{ status: 200 }, { status: 200 }]);
});

test("one token cannot take all room, and a wrong one is refused before its body", async () => {
  const { api, as, gateway } = await start();
  const begin = (token: string) =>
    api.raw(
      putHead(
        `${book}/entries/x`,
        limits.bodyBytes - limits.callBytes,
        `authorization: Bearer ${token}\r\nconnection: close\r\n`,
      ),
    );
  expect(await begin("wrong").answer).toContain('"status":401');
  for (let count = 0; count < 16; count += 1) begin("owner");
  await until(
    () => gateway.admission.workBytes === limits.workBytes / 2,
    () => "half the room",
  );
  expect((await as("owner").get(`${book}/chart`)).status).toBe(429);
  expect((await as("reader").get(`${book}/chart`)).status).toBe(200);
});

test("a server without an access file serves nobody through the gateway", async () => {
  const open = await ServerProcess.start(freshDataFile(), { args: files.tls });
  const { api, logged } = await startGateway(open.port, { tls });
  for (const path of ["/v1/accounts", "/v1/status"]) {
    expect((await api.with(bearer("any")).get(path)).status).toBe(401);
  }
  expect(logged.join()).toContain("start it with --access");
});

test("only an administrator of the book changes a shared limit", async () => {
  const { as } = await start();
  await grant(identity("forcer", { books: { limited: "force" } }));
  const root = "/v1/books/limited";
  const shared = { "wallets:*": { side: "credit", max: "10" } };
  await as("owner").put(`${root}/chart`, { ...chart, shared });
  const higher = { revision: 1, shared: { "wallets:*": { max: "20" } } };
  const changes = async (token: string) => [
    (await as(token).put(`${root}/chart`, higher)).status,
    (await as(token).put(`${root}/chart`, { shared: { wallets: { side: "credit" } } })).status,
    (await as(token).send("PATCH", `${root}/accounts/${ada}`, { shared: { max: "30" } })).status,
  ];
  for (const token of ["reader", "forcer"]) {
    expect(await changes(token)).toEqual([403, 403, 403]);
    expect((await as(token).get(`${root}/accounts/${ada}`)).body.shared.max).toBe("10");
  }
  expect(await changes("owner")).toEqual([200, 204, 204]);
});
