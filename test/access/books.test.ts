/** Rights and posters of books, on real servers. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type NewEntry, openBooks } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { post } from "../../src/books/writes/post.ts";
import { type ClientInitArgs, createClient } from "../../src/client/index.ts";
import { type SendRequest, senderOf, withSender } from "../../src/client/raw-requests.ts";
import { paddingShift, writeEnvelopeHead } from "../../src/protocol/books/envelope.ts";
import { cellWords, EntryFlag, ItemKind } from "../../src/protocol/books/format.ts";
import { allocateWords, WordWriter } from "../../src/protocol/books/words.ts";
import { bundleFor, Operation } from "../../src/protocol/operations.ts";
import { emptyRequest } from "../books/empty-request.ts";
import { ada, all, chart, codeOf, line } from "../books/shop.ts";
import { makeHello } from "../interop/messages.ts";
import { scrape } from "../monitoring/scrape.ts";
import { encodeBundle } from "../reference/books/bundles.ts";
import { writeCredentials } from "../support/certificates.ts";
import { preventOverlap } from "../support/pace.ts";
import { ClusterProcesses, freePorts } from "../support/processes/cluster.ts";
import { ConnectorProcess } from "../support/processes/connector.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { digestOf, reload, SecurityFolder, Visitor } from "./secured.ts";

/** The name, its rights, and whether it may read, post to and change the book "main". */
const callers = [
  ["owner", { admin: "all" }, "yyy"],
  ["writer", { write: "all" }, "yy-"],
  ["reader", { read: "all" }, "y--"],
  ["tenant", { admin: [1, 1_000_000_001] }, "---"],
  ["keeper", { books: { main: "admin" } }, "yyy"],
  ["shop", { books: { "*": "read", main: "post" } }, "yy-"],
  ["disputes", { books: { main: "force" } }, "yy-"],
  ["auditor", { books: { "*": "read" } }, "y--"],
  ["neighbour", { books: { Main: "admin", main2: "admin" } }, "---"],
] as const;
const identities = [
  ...callers.map(([name, rights]) => ({ name, tokens: [digestOf(name)], ...rights })),
  { name: "local", plain: true, certificates: ["app"], books: { main: "post" } },
];
const { readBook, postEntries, changeBook } = Operation;
const entry = { lines: [line("bank", ada, 1)] };
const forbidden = { code: "ERR_FORBIDDEN", outcome: "none" };

let files: SecurityFolder;
let server: ServerProcess;
let tls: { ca: string; cert: string; key: string };
let plain: number;
let metrics: number;

function connect(ports: readonly number[], options: Pick<ClientInitArgs, "tls" | "token"> = {}) {
  const client = createClient({ cluster_id: 0n, replica_addresses: ports, ...options });
  onTestFinished(() => client.destroy());
  return client;
}

const booksOf = (token: string) =>
  openBooks(connect([server.port], { tls, token }), { by: "given" });

beforeAll(async () => {
  files = await SecurityFolder.make([0, 1, 2]);
  const { cert, key } = await files.authority.issue({ name: "app", usage: "client" });
  tls = { ca: files.authority.ca, cert, key };
  [plain, metrics] = (await freePorts(2)) as [number, number];
  const args = [...files.withAccess(identities), `--plain=${plain}`, `--metrics=${metrics}`];
  server = await ServerProcess.start(freshDataFile(), { args });
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: [server.port],
    tls,
    token: "keeper",
  });
  await (await openBooks(client)).define(chart);
  client.destroy();
});
afterAll(cleanUp);

test.each(callers)("%s with %j: %s", async (by, _, expected) => {
  const visitor = await Visitor.enter(server.port, tls, { hello: makeHello(by) });
  const kinds: string[] = [];
  for (const operation of [readBook, postEntries, changeBook]) {
    const request = visitor.build(operation, emptyRequest({ by, verified: true }));
    kinds.push((await visitor.answerTo(request)).kind);
  }
  expect(kinds).toEqual([...expected].map((sign) => (sign === "y" ? "reply" : "rejection")));
});

test.each(callers)("the feeds of %s", async (token, _, expected) => {
  const client = connect([server.port], { tls, token });
  const outcomes = [{}, { book: "main" }].map((options) =>
    client.readEvents(options).then(
      () => "ok",
      ({ code }) => code,
    ),
  );
  const allowed = [["owner", "writer", "reader"].includes(token), expected[0] === "y"];
  expect(await Promise.all(outcomes)).toEqual(allowed.map((may) => (may ? "ok" : forbidden.code)));
});

test("records have the verified name, and a forbidden call ends no other", async () => {
  const client = connect([server.port], { tls, token: "shop" });
  const books = await openBooks(client, { by: "owner" });
  await books.define(chart);
  await expect(books.lock({ through: "2024-01-01" })).rejects.toMatchObject({
    ...forbidden,
    message: expect.stringContaining("identity 'shop' needs the right 'admin' for the book 'main'"),
  });
  await expect(client.lookupAccounts([1n])).rejects.toMatchObject(forbidden);
  const poster = { by: "shop", verified: true };
  expect(await books.post("sale", entry)).toMatchObject(poster);
  expect(await (await booksOf("owner")).post("sale", entry)).toMatchObject({
    ...poster,
    replayed: true,
  });
  expect((await all(books.records()))[0]).toMatchObject({
    type: "chart",
    by: "keeper",
    verified: true,
  });
});

test("a caller that may not change the chart can still confirm it after an unknown outcome", async () => {
  const client = connect([server.port], { tls, token: "shop" });
  const stop = new AbortController();
  const send: SendRequest = (request) => {
    if (request.operation === changeBook) queueMicrotask(() => stop.abort());
    return senderOf(client)!(request);
  };
  const books = await openBooks(withSender(Object.assign(send, { lineage: () => 0 }), client));
  const changed = { currencies: { CHF: 2 } };
  await expect(books.define(changed, { signal: stop.signal })).rejects.toMatchObject({
    outcome: "unknown",
  });
  expect(await books.define(chart)).toMatchObject({ changes: [] });
  await expect(books.define(changed)).rejects.toMatchObject(forbidden);
});

test("only an administrator posts a copy, whose expected version is not checked", async () => {
  const stale = { ...entry, expect: [{ account: ada, version: "2020-01-01T00:00:00Z" }] };
  const copyAs = async (token: string) => {
    const channel = new Channel(senderOf(connect([server.port], { tls, token }))!, "main", "");
    await channel.readChart();
    // The copy is not the first item of its request.
    const [, copy] = await Promise.all([
      post(channel, `before the copy of ${token}`, entry),
      post(channel, "copy", stale, undefined, stale.lines),
    ]);
    return copy;
  };
  for (const token of ["shop", "writer", "disputes"]) {
    await expect(copyAs(token)).rejects.toMatchObject({
      ...forbidden,
      message: expect.stringContaining("needs the right 'admin'"),
    });
  }
  expect(await copyAs("keeper")).toMatchObject({ key: "copy", replayed: false });
});

test.each(callers.filter(([, , rights]) => rights[1] === "y"))(
  "%s may force only with that right, and its other entries are booked either way",
  async (token) => {
    const books = await booksOf(token);
    const forced: NewEntry = { ...entry, force: [{ account: ada, past: ["frozen"] }] };
    const calls = [
      books.post(`${token} before`, entry),
      books.post(`${token} forced`, forced),
      books.post(`${token} tried`, forced, { dryRun: true }),
      books.post(`${token} after`, entry),
    ];
    const booked = { replayed: false };
    const denied = { ...forbidden, message: expect.stringContaining("needs the right 'force'") };
    const outcome = ["owner", "keeper", "disputes"].includes(token) ? booked : denied;
    expect(await Promise.all(calls.map((call) => call.catch((error) => error)))).toMatchObject([
      booked,
      outcome,
      outcome,
      booked,
    ]);
    const many = [entry, forced, entry].map((each, at) => ({ key: `${token} ${at}`, entry: each }));
    expect(await books.postMany(many)).toMatchObject([
      { status: "booked" },
      outcome === booked ? { status: "booked" } : { status: "refused", code: "ERR_FORBIDDEN" },
      { status: "booked" },
    ]);
  },
);

test.each([
  ["shop", EntryFlag.hasLines, "reply"],
  ["shop", EntryFlag.forces, "rejection"],
  ["disputes", EntryFlag.forces, "reply"],
])("padding hides no flag: %s with %i gets a %s", async (by, flags, kind) => {
  const writer = new WordWriter().open(allocateWords(cellWords));
  writeEnvelopeHead(writer, { rows: 1, items: 1, book: "main", poster: { by, verified: true } });
  for (const word of [ItemKind.paddedEntry, 3, 2 << paddingShift, 0, flags]) writer.word(word);
  const visitor = await Visitor.enter(server.port, tls, { hello: makeHello(by) });
  const answer = await visitor.answerTo(visitor.build(postEntries, writer.memory.bytes));
  expect(answer.kind).toBe(kind);
});

test("a verified caller cannot name another poster for one entry", async () => {
  const channel = new Channel(
    senderOf(connect([server.port], { tls, token: "owner" }))!,
    "main",
    "",
  );
  const attempt = (by?: string) =>
    codeOf(post(channel, "as shop", entry, undefined, entry.lines, by));
  expect(await attempt("shop")).toBe("malformed");
  expect(await attempt()).toBe("ok");
});

test("not even an administrator writes under another name, or without one", async () => {
  const visitor = await Visitor.enter(server.port, tls, { hello: makeHello("owner") });
  for (const operation of [postEntries, changeBook]) {
    for (const [by, verified] of [
      ["shop", true],
      ["shop", false],
      ["owner", false],
      ["", false],
    ] as const) {
      const answer = await visitor.answerTo(
        visitor.build(operation, emptyRequest({ by, verified })),
      );
      expect(answer).toMatchObject({
        kind: "rejection",
        text: expect.stringContaining("own verified name"),
      });
    }
  }
});

test("the plain listener verifies no name, and a connector its own", async () => {
  const connector = await ConnectorProcess.start(
    [server.port],
    writeCredentials(files.folder, "app", tls),
  );
  for (const [port, by, verified] of [
    [plain, "given", false],
    [connector.ports[0]!, "local", true],
  ] as const) {
    const books = await openBooks(connect([port]), { by: "given" });
    await expect(books.update(ada, { frozen: true })).rejects.toMatchObject(forbidden);
    await books.post(by, entry);
    expect(await books.entry(by)).toMatchObject({ by, verified });
  }
  const visitor = await Visitor.enter(plain, undefined);
  const claim = visitor.build(postEntries, emptyRequest({ by: "local", verified: true }));
  expect(await visitor.answerTo(claim)).toMatchObject({ kind: "rejection" });
});

test("a removed right applies to the next call, and a new name needs a new client", async () => {
  const change = async (changes: object) => {
    files.withAccess(identities.map((one) => (one.name === "shop" ? { ...one, ...changes } : one)));
    await reload(server);
  };
  onTestFinished(() => change({}));
  const books = await booksOf("shop");
  await books.post("before", entry);
  await change({ books: { other: "post" } });
  await expect(books.post("after", entry)).rejects.toMatchObject(forbidden);
  await expect(books.entry("before")).rejects.toMatchObject(forbidden);
  await change({});
  expect(await books.post("after", entry)).toMatchObject({ replayed: false });

  await change({ name: "store" });
  await expect(books.post("renamed", entry)).rejects.toMatchObject({ code: "ERR_FORBIDDEN" });
  // If a copy of that request was lost, the client has begun a session under its new name.
  const second = await books.post("renamed", entry).then(
    ({ by }) => by,
    ({ code }) => code,
  );
  expect(["ERR_CLIENT_EVICTED", "store"]).toContain(second);
  expect(await (await booksOf("shop")).post("renamed", entry)).toMatchObject({
    by: "store",
    verified: true,
  });
});

test("entries are counted by their result, without dry runs", async () => {
  const books = await booksOf("writer");
  const before = await scrape(metrics);
  const overdraft = { lines: [line(ada, "bank", 1000)] };
  await Promise.all([
    books.post("tried", entry, { dryRun: true }),
    ...[1, 2, 3].map(() => books.post("counted", entry)),
    ...[1, 2, 3].map(() => codeOf(books.post("overdraft", overdraft))),
  ]);
  const after = await scrape(metrics);
  const series = [
    ...["booked", "replayed", "refused"].map(
      (result) => `pacioli_entries_total{result="${result}"}`,
    ),
    'pacioli_events_total{operation="post_entries"}',
  ];
  expect(series.map((name) => after[name]! - before[name]!)).toEqual([1, 2, 3, 7]);
});

test("a new cluster serves before its last replica starts, and verifies a certificate's name through every replica", async () => {
  const cluster = await ClusterProcesses.format(3);
  const start = (replica: number) =>
    ServerProcess.start(cluster.files[replica]!, { addresses: cluster.addresses, args: files.tls });
  await Promise.all([start(0), start(1)]);
  await (await openBooks(connect(cluster.ports, { tls }))).define(chart);
  await start(2);
  for (const port of cluster.ports) {
    const books = await openBooks(connect([port], { tls }));
    await books.post(`${port}`, entry);
    expect(await books.entry(`${port}`)).toMatchObject({ by: "app", verified: true });
  }
});

test("the dry run of a lock or an update needs the right of the real call", async () => {
  const dry = { dryRun: true };
  const [shop, keeper] = [await booksOf("shop"), await booksOf("keeper")];
  await expect(shop.lock({ through: "2020-01-31" }, dry)).rejects.toMatchObject(forbidden);
  await expect(shop.update(ada, { title: "Dry" }, dry)).rejects.toMatchObject(forbidden);
  const records = await all(keeper.records());
  await keeper.lock({ through: "2020-01-31", reopen: true }, dry);
  await keeper.update(ada, { title: "Dry" }, dry);
  expect(await all(keeper.records())).toEqual(records);
});

test("the right to post is not enough to force within a list", async () => {
  const books = await booksOf("shop");
  const force = [{ account: ada, past: ["limits" as const] }];
  const list = [
    { key: "listed", entry },
    { key: "listed-forced", entry: { ...entry, force } },
  ];
  expect(await books.postMany(list, { atomic: true })).toMatchObject([
    { code: "other_refused" },
    { code: "ERR_FORBIDDEN" },
  ]);
  expect(await books.entry("listed")).toBeUndefined();
});

test("one forbidden section rejects its bundle, whether or not its book exists", async () => {
  const visitor = await Visitor.enter(server.port, tls, { hello: makeHello("neighbour") });
  const own = { by: "neighbour", verified: true };
  const answerTo = (operation: number, book: string, poster = own) => {
    const bodies = [emptyRequest(own, "main2"), emptyRequest(poster, book)];
    const bundle = encodeBundle(bodies.map((body) => ({ operation, body })));
    return visitor.answerTo(visitor.build(bundleFor(operation), bundle));
  };
  for (const operation of [readBook, postEntries, changeBook]) {
    expect(await answerTo(operation, "Main")).toMatchObject({ kind: "reply" });
    for (const book of ["main", "none"]) {
      const text = expect.stringMatching(`needs the right '\\w+' for the book '${book}'$`);
      expect(await answerTo(operation, book)).toMatchObject({
        kind: "rejection",
        text,
        subBatches: [1],
      });
    }
  }
  const forged = await answerTo(postEntries, "Main", { by: "owner", verified: true });
  expect(forged).toMatchObject({ kind: "rejection" });
});

test("a client that loses one book changes and learns nothing there, and keeps its others", async () => {
  preventOverlap();
  const allow = async (books: object) => {
    files.withAccess([...identities, { name: "host", tokens: [digestOf("host")], books }]);
    await reload(server);
  };
  await allow({ "*": "admin" });
  const client = connect([server.port], { tls, token: "host" });
  const names = ["a", "b", "lost", "c"];
  const books = await Promise.all(names.map((book) => openBooks(client, { book, chart })));
  const inAll = (call: (each: (typeof books)[number]) => Promise<unknown>) =>
    Promise.all(books.map((each) => call(each).catch((error) => error)));
  await inAll((each) => each.post("first", entry));
  await allow({ a: "post", b: "post", c: "post" });
  const before = await scrape(metrics);
  const denied = { ...forbidden, message: expect.stringContaining("for the book 'lost'") };
  const butLost = (answer: object) => names.map((name) => (name === "lost" ? denied : answer));
  const posted = inAll((each) => each.post("second", entry));
  await books[3]!.post("tried", entry, { dryRun: true });
  expect(await posted).toMatchObject(butLost({ by: "host", replayed: false }));
  const after = await scrape(metrics);
  expect(await inAll((each) => each.balance(ada, "USD"))).toMatchObject(
    butLost({ posted: "2.00 USD" }),
  );
  const series = [
    'entries_total{result="booked"}',
    'events_total{operation="post_entries"}',
    'requests_total{operation="post_entries"}',
  ];
  expect(series.map((name) => after[`pacioli_${name}`]! - before[`pacioli_${name}`]!)).toEqual([
    3, 4, 2,
  ]);
  await allow({ "*": "read" });
  expect(await books[2]!.entry("second")).toBeUndefined();
});

test("a forbidden lock fails none of the entries around it", async () => {
  const books = await booksOf("shop");
  await books.post("alone", entry);
  const calls = [
    books.post("before the lock", entry),
    books.lock({ through: "2024-01-01" }),
    books.post("after the lock", entry),
  ];
  const booked = { replayed: false };
  expect(await Promise.all(calls.map((call) => call.catch((error) => error)))).toMatchObject([
    booked,
    forbidden,
    booked,
  ]);
});
