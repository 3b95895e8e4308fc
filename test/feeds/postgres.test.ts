/** `pacioli feed` against a real PostgreSQL. */
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";
import { once } from "node:events";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { TransferFlags } from "../../src/client/index.ts";
import { saslPrepared } from "../../src/edges/feeds/postgres/saslprep.ts";
import { SecurityFolder } from "../access/secured.ts";
import { ask } from "../monitoring/scrape.ts";
import { writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  chart,
  command,
  fails,
  freshLedger,
  ids,
  newPath,
  oddText,
  pay,
  succeeds,
  untilExpiries,
} from "./harness.ts";
import { database, expectCopy } from "./postgres-copy.ts";
import { Postgres, password } from "./services.ts";

const { pending, post_pending_transfer: post, void_pending_transfer: cancel } = TransferFlags;
const lines = (amount: string) => [
  { debit: "bank", credit: "wallets:ada", amount: `${amount} USD` },
];

let postgres: Postgres;
beforeAll(async () => {
  postgres = await Postgres.create();
});
afterAll(async () => {
  await postgres?.kill();
  await cleanUp();
});

test("two runners copy every kind of event once, with exact amounts and any text", async () => {
  const { client, at } = await freshLedger();
  const feeds = [0, 1].map(() => command(["feed", at, `--to=${postgres.url()}`]));
  for (const feed of feeds) await feed.says("delivering to");
  expect(readFileSync(`/proc/${feeds[0]!.process.pid}/cmdline`, "utf8")).not.toContain(password);
  const wide = {
    id: 2n ** 128n - 2n,
    debit_account_id: 3n,
    credit_account_id: 4n,
    amount: 2n ** 128n - 1n,
    user_data_128: 2n ** 127n,
    user_data_64: 2n ** 64n - 1n,
    user_data_32: 2 ** 32 - 1,
    code: 65_535,
  };
  await pay(client, wide, ...ids(1, 3).map(({ id }) => ({ id, flags: pending })), {
    id: 4n,
    flags: pending,
    timeout: 1,
  });
  await pay(
    client,
    { id: 5n, pending_id: 1n, flags: post, amount: 3n },
    { id: 6n, pending_id: 2n, flags: cancel },
  );
  const books = await openBooks(client);
  await books.define(chart);
  await books.post("odd\\", {
    lines: lines("100.00"),
    memo: oddText,
    tags: { a: "\\b" },
    data: { "\0": oddText },
  });
  for (const key of ["open", "part", "all", "freed", "anew"])
    await books.post(key, { hold: {}, lines: lines("7.00") });
  await books.post("late", { hold: { seconds: 1 }, lines: lines("9.00") });
  await books.post("a", { settles: "part", lines: lines("2.50") });
  await books.post("b", { settles: "all" });
  await books.post("c", { settles: "freed", lines: [] });
  await books.post("d", { settles: "anew", hold: {}, lines: lines("1.00") });
  await books.post("e", { reverses: "a" });
  await books.post("f", { settles: "open", action: "capture-part", lines: lines("0.25") });
  await books.update("wallets", { title: "Replaced" });
  await books.update("wallets", { title: "Wallets", tags: { kind: "float" }, frozen: true });
  await untilExpiries(client, 1);
  await feeds[0]!.until(async () => (await books.entry("late"))!.state === "expired");
  await expectCopy(postgres, client, "pacioli", feeds[0]!);

  const sql = await database(postgres, "pacioli");
  const [row] = await sql(`select ${Object.keys(wide)} from transfers order by seq`);
  expect(row!.map(String)).toEqual(Object.values(wide).map(String));
  expect(
    await sql("select from transfers where extract(epoch from time) * 1e6 <> timestamp / 1000"),
  ).toEqual([]);
  const { posted } = await books.balance("bank", "USD");
  expect(await sql("select sum(amount) || ' USD' from postings where account = 'bank'")).toEqual([
    [posted],
  ]);
  expect(await sql("select key, amount from held_lines order by seq")).toEqual([
    ["open", "6.75"],
    ["d", "1.00"],
  ]);
  expect(await sql("select name, title, tags, frozen from named_groups")).toEqual([
    ["wallets", "Wallets", { kind: "float" }, true],
  ]);
  expect(await sql("select from named_accounts where account = 'wallets'")).toEqual([]);
  const stored = oddText.replace("\0", "\ufffd");
  const odd = await sql(`select key, memo, tags, record->'entry'->'data', exact
      from entries join records using (seq) where exact is not null`);
  expect(odd).toEqual([["odd\\", stored, { a: "\\b" }, { "\ufffd": stored }, expect.any(String)]]);
  expect(JSON.parse(odd[0]![4]).entry.memo).toBe(oddText);
  for (const feed of feeds)
    expect([await feed.stop(), feed.stderr]).toEqual([0, expect.not.stringMatching(/warn|s3cret/)]);
});

nightlyTest(
  "the command line of the systemd unit becomes ready with the sample access file",
  async () => {
    const { tls, folder, authority } = await SecurityFolder.make();
    const path = newPath();
    await succeeds(command(["format", "--cluster=0", "--development", path]));
    const server = await ServerProcess.start(path, {
      args: [...tls, `--access=${process.cwd()}/deploy/access.json`],
    });
    writeCredentials(folder, "feed", {
      ca: authority.ca,
      ...(await authority.issue({ name: "feed" })),
    });
    const port = (await freePorts(1))[0]!;
    const variables: Record<string, number> = {
      CLUSTER: 0,
      ADDRESSES: server.port,
      FEED_METRICS: port,
    };
    const unit = readFileSync("deploy/pacioli-feed.service", "utf8").replaceAll("\\\n", "");
    const line = /(?<=pacioli\.mjs ).*/
      .exec(unit)![0]
      .replace(/\$\{(\w+)\}/g, (_, name) => String(variables[name]))
      .replace("ca.pem", "feed-ca.pem")
      .replaceAll("/etc/pacioli/tls", folder);
    const env = {
      PACIOLI_FEED_TO: postgres.url().replace(`:${password}`, ""),
      PGPASSWORD: password,
    };
    const feed = command([...line.split(/ +/), "--schema=unit"], { env });
    await feed.says("delivering to");
    feed.process.kill("SIGHUP");
    expect((await ask(port, "/readyz")).status).toBe(200);
    expect(await feed.stop()).toBe(0);
    await server.kill();
  },
);

test("it survives a lost commit answer, a cut, a refusal and a database that went back", async () => {
  const { client, at } = await freshLedger();
  let fault = "";
  const proxy = createServer((near) => {
    const far = connect(postgres.port, "127.0.0.1");
    for (const socket of [near, far]) {
      socket.setNoDelay().on("error", () => {});
      socket.on("close", () => [near.destroy(), far.destroy()]);
    }
    let hasCopied = false;
    near.pipe(far);
    near.on("data", (bytes) => {
      if (fault !== "cut" || bytes.length < 10_000) return;
      fault = "";
      near.resetAndDestroy();
    });
    far.on("data", (bytes) => {
      hasCopied ||= fault === "silence" && bytes.includes("COPY");
      if (hasCopied && bytes.includes("COMMIT")) fault = "";
      else near.write(bytes);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  const url = postgres.url((proxy.address() as AddressInfo).port);
  const feed = command(["feed", at, `--to=${url}`, "--schema=faults", "--timeout-seconds=3"]);
  await expectCopy(postgres, client, "faults", feed);
  const sql = await database(postgres, "faults");
  await sql("create table earlier as select * from feed");

  fault = "silence";
  await pay(client, { id: 1n });
  await feed.until(() => fault === "");
  await feed.says("no answer within 3 s");
  await sql("alter table transfers add constraint small check (id < 10)");
  fault = "cut";
  await pay(client, ...ids(2, 3000));
  await feed.says("violates check constraint");
  await sql("alter table transfers drop constraint small");
  await expectCopy(postgres, client, "faults", feed);
  expect(fault).toBe("");

  await sql(
    "delete from transfers; update feed set (cursor, seq) = (select cursor, seq from earlier)",
  );
  await expectCopy(postgres, client, "faults", feed);
  expect(await feed.stop()).toBe(0);
  expect(feed.stderr).not.toContain("duplicate key");

  await fails(
    command(["feed", at, `--to=${url.replace("-pw", "")}`]),
    "password authentication failed",
  );
  await sql("update feed set version = version + 1");
  await fails(command(["feed", at, `--to=${url}`, "--schema=faults"]), "is of a later release");
  await sql("create database latin encoding 'LATIN1' template template0");
  await fails(
    command(["feed", at, `--to=${url.replace(/postgres$/, "latin")}`]),
    "cannot hold every text",
  );
});

/** What PostgreSQL stores of a password. */
function verifierOf(text: string, salt: string, iterations: number): string {
  const salted = pbkdf2Sync(text, Buffer.from(salt, "base64"), iterations, 32, "sha256");
  const key = (name: string) => createHmac("sha256", salted).update(`${name} Key`).digest();
  const stored = createHash("sha256").update(key("Client")).digest("base64");
  return `SCRAM-SHA-256$${iterations}:${salt}$${stored}:${key("Server").toString("base64")}`;
}

test("the feed prepares a password for SCRAM as the server does", async () => {
  const sql = await database(postgres, "public");
  await sql("create role prepared");
  // Each has a character that normalization would change.
  const passwords = [
    ...["x²", "e\u0301", "a\u00a0b\u200b", "a\u00adb", "\u00ad", "❤\ufe0f", "א²ב", "ℵa"],
    ...["😀²", "☕\ufe0f", "🈚", "ᵃ", "a\u0340", "²\t", "²\ue000", "א²", "אa²ב", "²\u200e"],
  ];
  for (const text of passwords) {
    await sql(`alter role prepared password '${text}'`);
    const [row] = await sql("select rolpassword from pg_authid where rolname = 'prepared'");
    const [, iterations, salt] = row![0].split(/[$:]/);
    expect(verifierOf(saslPrepared(text), salt, Number(iterations)), text).toBe(row![0]);
  }
});

test("it logs in with an emoji in the password, and with many iterations", async () => {
  const { at } = await freshLedger();
  const sql = await database(postgres, "public");
  await sql("create role hardened superuser login");
  const to = postgres.url().replace(`feed:${password}`, "hardened");
  const feed = (PGPASSWORD: string) =>
    command(["feed", at, `--to=${to}`, "--schema=hardened", "--once"], { env: { PGPASSWORD } });
  await sql("alter role hardened password '😀²'");
  await succeeds(feed("😀²"));
  const verifier = verifierOf("x2", "c2FsdHNhbHQ=", 600_000);
  // With `alter role`, the server would compute all iterations, to see whether the password is empty.
  const store = (text: string) =>
    sql(`update pg_authid set rolpassword = '${text}' where rolname = 'hardened'`);
  await store(verifier);
  await succeeds(feed("x²"));
  await store(verifier.replace("$600000:", "$10000001:"));
  await fails(feed("x²"), "lower scram_iterations");
});

test("a password file leaves only JSON in the log, also if others may read it", async () => {
  const { at } = await freshLedger();
  const env = { PGPASSFILE: newPath() };
  const text = `*:*:other:feed:wrong\n127.0.0.1:${postgres.port}:postgres:feed:${password}\n`;
  writeFileSync(env.PGPASSFILE, text, { mode: 0o600 });
  const to = postgres.url().replace(`:${password}`, "");
  const args = ["feed", at, `--to=${to}`, "--schema=pgpass", "--once", "--log=json"];
  const feed = command(args, { env });
  await succeeds(feed);
  expect(feed.stderr).toMatch(/^(\{.*\}\n)+$/);
  chmodSync(env.PGPASSFILE, 0o644);
  expect(await fails(command(args, { env }), "it needs a password")).toMatch(/^.*0600.*\n$/);
});

test("the server gets the time limits of the URL, and otherwise the feed's own", async () => {
  const { client, at } = await freshLedger();
  const feed = (query: string) =>
    succeeds(command(["feed", at, `--to=${postgres.url()}?${query}`, "--schema=limits", "--once"]));
  await feed("");
  const sql = await database(postgres, "limits");
  await sql(`alter table transfers add limits text default
      current_setting('statement_timeout') || ' ' || current_setting('idle_in_transaction_session_timeout')`);
  const cases = Object.entries({
    "": "30s 30s",
    "statement_timeout=25000&idle_in_transaction_session_timeout=0": "25s 0",
    "options=-c%20statement_timeout%3D2min": "2min 30s",
    "options=--idle-in-transaction-session-timeout%3D40s": "30s 40s",
  });
  for (const [index, [query, limits]] of cases.entries()) {
    await pay(client, { id: BigInt(index + 1) });
    await feed(query);
    expect(await sql(`select limits from transfers where id = ${index + 1}`)).toEqual([[limits]]);
  }
});

// A stand-in answers with the code and the texts of PgBouncer 1.18.
test.each([
  ["password authentication failed", "cannot use"],
  ["SASL authentication failed", "cannot use"],
  ["no such database: reports", "cannot use"],
  ["no more connections allowed (max_client_conn)", "retrying"],
])("after PgBouncer's '%s', the feed says '%s'", async (text, words) => {
  const fields = `SFATAL\0C08P01\0M${text}\0\0`;
  const pooler = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () =>
      socket.end(`E\0\0\0${String.fromCharCode(4 + fields.length)}${fields}`),
    );
  });
  await once(pooler.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void pooler.close());
  const to = `${postgres.url((pooler.address() as AddressInfo).port)}?sslmode=disable`;
  const feed = command(["feed", `--addresses=${(await freePorts(1))[0]}`, `--to=${to}`]);
  await feed.says(text);
  expect(feed.stderr).toContain(words);
  if (words === "retrying") expect(await feed.stop()).toBe(0);
  else expect(await feed.ended).toBe(1);
});
