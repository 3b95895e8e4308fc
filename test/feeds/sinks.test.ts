/** The feeds against real PostgreSQL and RabbitMQ. They share one file, because these servers are slow to start. */
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";
import { once } from "node:events";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Message } from "amqplib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type HoldAction, openBooks } from "../../src/books/index.ts";
import { brokerOf } from "../../src/cli/commands/amqp.ts";
import {
  type ChangeEvent,
  ChangeEventType,
  type ExtendedClient,
  TransferFlags,
} from "../../src/client/index.ts";
import { saslPrepared } from "../../src/edges/feeds/postgres/saslprep.ts";
import { SecurityFolder } from "../access/secured.ts";
import { ask } from "../monitoring/scrape.ts";
import { releasedMain } from "../releases/released.ts";
import { writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest, sized, sweep } from "../support/sweeps.ts";
import {
  allEvents,
  chart,
  clientOf,
  command,
  fails,
  freshLedger,
  ids,
  newPath,
  oddText,
  pay,
  Receiver,
  succeeds,
  untilExpiries,
} from "./harness.ts";
import { Child, Postgres, password, Rabbit } from "./services.ts";
import { addUndone, expectViews, fill } from "./varied-books.ts";

const {
  pending,
  post_pending_transfer: post,
  void_pending_transfer: cancel,
  imported,
} = TransferFlags;
const progressQueue = "tigerbeetle.internal.progress.0";
const lines = (amount: string) => [
  { debit: "bank", credit: "wallets:ada", amount: `${amount} USD` },
];

let postgres: Postgres;
let rabbit: Rabbit;
beforeAll(async () => {
  [postgres, rabbit] = await Promise.all([Postgres.create(), Rabbit.create()]);
});
afterAll(async () => {
  await postgres?.kill();
  await cleanUp();
});

async function database(schema: string) {
  const client = await postgres.connect();
  onTestFinished(() => client.end());
  await client.query(`set search_path = ${schema}`);
  return async (text: string) => (await client.query({ text, rowMode: "array" })).rows;
}

/** Waits for the feed. Then the tables must have each event once and in order, and sum to the ledger's balances. */
async function expectCopy(client: ExtendedClient, schema: string, feed: Child): Promise<void> {
  const sql = await database(schema);
  const events = await allEvents(client);
  await feed.says("delivering to");
  await feed.until(
    async () => (await sql("select cursor from feed"))[0]![0] === events.at(-1)!.cursor,
  );
  const rows = await sql(`select seq::int, 'account', timestamp from accounts
    union all select seq::int, 'transfer', timestamp from transfers
    union all select seq::int, 'expiry', timestamp from expiries
    union all select seq::int, 'record', timestamp from records order by 1`);
  expect(rows).toEqual(
    events.map(({ type, timestamp }, index) => [index + 1, type, String(timestamp)]),
  );
  const columns = [
    "id",
    "debits_pending",
    "debits_posted",
    "credits_pending",
    "credits_posted",
  ] as const;
  const accounts = await client.queryAccounts({});
  expect(
    await sql(`select ${columns} from balances join accounts using (id) order by seq`),
  ).toEqual(accounts.map((account) => columns.map((name) => String(account[name]))));
}

describe("PostgreSQL", () => {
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
    await untilExpiries(client, 1);
    await feeds[0]!.until(async () => (await books.entry("late"))!.state === "expired");
    await expectCopy(client, "pacioli", feeds[0]!);

    const sql = await database("pacioli");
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
    const stored = oddText.replace("\0", "\ufffd");
    const odd = await sql(`select key, memo, tags, record->'entry'->'data', exact
      from entries join records using (seq) where exact is not null`);
    expect(odd).toEqual([
      ["odd\\", stored, { a: "\\b" }, { "\ufffd": stored }, expect.any(String)],
    ]);
    expect(JSON.parse(odd[0]![4]).entry.memo).toBe(oddText);
    for (const feed of feeds)
      expect([await feed.stop(), feed.stderr]).toEqual([
        0,
        expect.not.stringMatching(/warn|s3cret/),
      ]);
  });

  nightlyTest(
    "a schema of release 0.2.0 gets the new columns, and parts of holds count once",
    async () => {
      const { client, at } = await freshLedger();
      const books = await openBooks(client);
      await books.define(chart);
      for (const key of ["card", "freed"])
        await books.post(key, { hold: {}, lines: lines("50.00") });
      const args = (url = postgres.url()) => ["feed", at, `--to=${url}`, "--schema=old", "--once"];
      const released = releasedMain("29dae8f3");
      const runReleased = () => succeeds(new Child(process.execPath, [released, ...args()], {}));
      await runReleased();
      const sql = await database("old");
      await sql(`create role writer login password '${password}'; grant usage on schema old to writer;
      grant select, insert, update on all tables in schema old to writer`);
      const asWriter = args(postgres.url().replace("feed:", "writer:"));
      await fails(command(asWriter), "once as the owner");
      await succeeds(command(args()));
      await books.post("plain", { lines: lines("1.00") });
      await runReleased();

      const part = (action: HoldAction, amount: string) =>
        books.post(action, { settles: "card", action, lines: lines(amount) });
      await part("capture-part", "20.00");
      await part("release-part", "10.00");
      await part("increase", "7.00");
      await books.post("end", { settles: "freed", action: "release" });
      const force = [{ account: "bank", past: ["frozen" as const] }];
      const payout = { debit: "wallets:ada", credit: "bank", amount: "all USD", memo: "a\tb" };
      await books.post("out", { force, lines: [{ ...payout, upTo: "bank", floor: "5 USD" }] });
      // As release 0.3.0 has left the schema. A role that cannot add the newer views works without them.
      await sql("drop view reversible_lines, account_balances, list_entries");
      for (const list of ["ab", "cde"]) {
        const entry = { hold: {}, lines: lines("0.00") };
        await books.postMany(
          [...list].map((key) => ({ key, entry })),
          { atomic: true },
        );
      }
      const feed = command(asWriter.slice(0, -1));
      await expectCopy(client, "old", feed);
      expect(await feed.stop()).toBe(0);
      await succeeds(command(args()));
      expect(
        await sql(
          "select string_agg(key || position || size, ' ' order by seq) from list_entries group by list order by list",
        ),
      ).toEqual([["a02 b12"], ["c03 d13 e23"]]);
      expect(await sql("select key, amount from held_lines where amount > 0")).toEqual([
        ["card", "27.00"],
      ]);
      expect(
        await sql(`select key, amount, action, force, lines.memo
        from lines join entries using (seq, key, hold) where not hold order by seq`),
      ).toEqual([
        ["plain", "1.00", null, null, null],
        ["capture-part", "20.00", "capture-part", null, null],
        ["out", "16.00", null, force, "a\tb"],
      ]);
    },
  );

  nightlyTest(
    "a schema that release 0.2.0 has filled keeps every row, and its views agree with the books",
    async () => {
      const { client, at } = await freshLedger();
      const names = ["main", "side"];
      const all = await Promise.all(names.map((book) => openBooks(client, { book })));
      const fillAll = (round: 0 | 1) =>
        Promise.all(all.map((books, index) => fill(books, 10 * index + 1, round)));
      await fillAll(0);
      const args = ["feed", at, `--to=${postgres.url()}`, "--schema=views"];
      await succeeds(
        new Child(process.execPath, [releasedMain("29dae8f3"), ...args, "--once"], {}),
      );
      const sql = await database("views");
      // A row that was written again would have another xmin.
      const tables = ["accounts", "transfers", "expiries", "records", "entries", "lines"];
      const rows = tables
        .map((table) => `select seq, '${table}', xmin::text from ${table}`)
        .join(" union all ");
      const before = await sql(`${rows} order by 1, 2`);
      expect(before.length).toBeGreaterThan(1000);

      const feed = command(args);
      await fillAll(1);
      for (const name of names) await addUndone(client, name);
      for (const books of all)
        await feed.until(async () => (await books.entry("late1"))!.state === "expired");
      await expectCopy(client, "views", feed);
      expect(await feed.stop()).toBe(0);
      expect(await sql(`${rows} order by 1, 2 limit ${before.length}`)).toEqual(before);
      for (const [index, books] of all.entries()) await expectViews(books, names[index]!, sql);

      const [, query] = /```sql\n(.*?)```/s.exec(readFileSync("docs/postgresql.md", "utf8"))!;
      const statement = await sql(query!.replaceAll("pacioli.", ""));
      expect([...new Set(statement.map(([, account]) => account))]).toEqual([
        "x:a:fee",
        "x:100%s",
        "é'.:tax",
      ]);
      for (const [type, account, , currency, amount] of statement) {
        const { posted } = await all[0]!.balance(account, currency, { exact: true });
        expect(type === "income" ? Number(amount) : 0 - amount).toBe(Number.parseFloat(posted));
      }
    },
  );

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
    await expectCopy(client, "faults", feed);
    const sql = await database("faults");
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
    await expectCopy(client, "faults", feed);
    expect(fault).toBe("");

    await sql(
      "delete from transfers; update feed set (cursor, seq) = (select cursor, seq from earlier)",
    );
    await expectCopy(client, "faults", feed);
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
    const sql = await database("public");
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
    const sql = await database("public");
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
      succeeds(
        command(["feed", at, `--to=${postgres.url()}?${query}`, "--schema=limits", "--once"]),
      );
    await feed("");
    const sql = await database("limits");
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
});

async function brokerChannel(vhost?: string) {
  const model = await rabbit.connect(vhost);
  onTestFinished(() => model.close().catch(() => {}));
  return model.createConfirmChannel();
}

async function freshQueue(name: string) {
  const channel = await brokerChannel();
  await channel.deleteQueue(progressQueue);
  await channel.deleteExchange(progressQueue);
  await channel.assertQueue(name, { durable: true });
  return channel;
}

async function consume(queue: string): Promise<Message[]> {
  const messages: Message[] = [];
  await (await brokerChannel()).consume(queue, (message) => messages.push(message!), {
    noAck: true,
  });
  return messages;
}

const amqpArgs = (at: string, key: string) => [
  "amqp",
  at,
  ...rabbit.args,
  `--publish-routing-key=${key}`,
  "--idle-interval-ms=50",
];
const bodies = (messages: readonly Message[]): string[] =>
  messages.map(({ content }) => String(content));

function expectedBody(event: ChangeEvent): string {
  const part = (owner: string, names: string) =>
    Object.fromEntries(
      `id ${names} code flags timestamp`
        .split(" ")
        .map((name) => [name, Reflect.get(event, `${owner}_${name}`)]),
    );
  const userData = "user_data_128 user_data_64 user_data_32";
  const account = `debits_pending debits_posted credits_pending credits_posted ${userData}`;
  const body = {
    timestamp: event.timestamp,
    type: ChangeEventType[event.type],
    ledger: event.ledger,
    transfer: part("transfer", `amount pending_id ${userData} timeout`),
    debit_account: part("debit_account", account),
    credit_account: part("credit_account", account),
  };
  return JSON.stringify(body, (_, value) =>
    typeof value === "bigint" ? (value < 2n ** 53n ? Number : String)(value) : value,
  );
}

describe("amqp", () => {
  test("it continues exactly after TigerBeetle's progress, and sends imports that precede a sent expiry", async () => {
    const { client, at } = await freshLedger();
    const wide = {
      amount: 2n ** 53n - 1n,
      user_data_64: 2n ** 53n,
      user_data_128: 2n ** 128n - 1n,
      code: 65_535,
    };
    await pay(client, ...ids(1, 4), {
      id: 5n,
      flags: pending,
      timeout: 1,
      user_data_32: 2 ** 32 - 1,
      ...wide,
    });
    await untilExpiries(client, 1);
    const events = await client.getChangeEvents({});
    // No double holds an odd timestamp.
    const last = events.findIndex(({ timestamp }) => timestamp % 2n === 1n);
    const channel = await freshQueue("moved");
    const limits = {
      "x-max-length": 1,
      "x-max-length-bytes": 0,
      "x-overflow": "drop-head",
      "x-single-active-consumer": true,
    };
    await channel.assertQueue(progressQueue, { arguments: limits });
    const headers = {
      release: "0.17.9",
      timestamp: { "!": "int64", value: events[last]!.timestamp },
    };
    channel.sendToQueue(progressQueue, Buffer.alloc(0), { headers });
    await channel.waitForConfirms();

    const messages = await consume("moved");
    await channel.assertExchange("bücher", "direct");
    await channel.bindQueue("moved", "bücher", "moved");
    const args = [
      ...amqpArgs(at, "moved"),
      "--publish-exchange=bücher",
      "--event-count-max=1",
      "--requests-per-second-limit=100",
    ];
    const expected = events.slice(last + 1).map(expectedBody);
    const first = command(args);
    await first.until(() => bodies(messages).includes(expected.at(-1)!));
    const expiry = events.at(-1)!.timestamp;
    expect(messages.at(-1)!.properties).toEqual({
      contentType: "application/json",
      deliveryMode: 2,
      appId: "tigerbeetle",
      timestamp: Number(expiry / 10n ** 9n),
      headers: {
        event_type: "two_phase_expired",
        ledger: 1,
        transfer_code: 65_535,
        debit_account_code: 1,
        credit_account_code: 2,
      },
    });
    expect(await fails(command(args), "another job publishes")).toMatch(
      /has ended;.*wait about 30 s/,
    );
    expect(await first.stop()).toBe(0);

    await pay(
      client,
      { id: 6n, flags: imported, timestamp: expiry - 1n },
      { id: 7n, flags: imported, timestamp: expiry },
    );
    await pay(client, { id: 8n });
    const all = await client.getChangeEvents({});
    expected.push(...all.filter(({ transfer_id }) => transfer_id > 5n).map(expectedBody));
    await fails(command([...args, `--timestamp-last=${2n ** 62n}`]), "is in the future");
    for (const [more, wanted] of [
      [[], expected],
      [["--timestamp-last=0"], all.map(expectedBody)],
    ] as const) {
      const job = command([...args, ...more]);
      await job.until(() => bodies(messages).includes(wanted.at(-1)!));
      expect(await job.stop()).toBe(0);
      expect(bodies(messages.splice(0))).toEqual(wanted);
    }
    await fails(command(amqpArgs((await freshLedger()).at, "moved")), "lacks the last event");
  });

  test("a backlog of more than one reply is published once and in order", async () => {
    const { client, at } = await freshLedger();
    const transfers = ids(1, 2800);
    await pay(client, ...transfers);
    await freshQueue("backlog");
    const messages = await consume("backlog");
    const published = () => bodies(messages).map((body) => JSON.parse(body).transfer.id);
    const job = command(amqpArgs(at, "backlog"));
    await job.until(() => published().includes(transfers.length));
    expect(await job.stop()).toBe(0);
    expect(published()).toEqual(transfers.map(({ id }) => Number(id)));
  });

  test("it stops if a policy has removed its progress, until the operator says where to continue", async () => {
    const { client, at } = await freshLedger();
    await pay(client, ...ids(1, 3));
    const channel = await brokerChannel("tidy");
    await channel.assertQueue("events");
    const args = amqpArgs(at, "events").map((arg) => arg.replace("--vhost=/", "--vhost=tidy"));
    async function publish(...more: string[]): Promise<string> {
      const job = command([...args, ...more]);
      await job.says("delivering to");
      expect(await job.stop()).toBe(0);
      return job.stderr;
    }
    expect(await publish()).toMatch(/no progress.*delivered: 3\n/s);
    const hasExpired = async () => (await channel.checkQueue(progressQueue)).messageCount === 0;
    await until(hasExpired, () => "the progress to expire");
    await fails(command(args), "is gone; exempt that queue");
    // The policy `expires` does this.
    await channel.deleteQueue(progressQueue);
    await fails(command(args), "is gone; exempt that queue");
    const [second] = await client.lookupTransfers([2n]);
    expect(await publish(`--timestamp-last=${second!.timestamp}`)).toContain("delivered: 1\n");
  });

  test("an idle job renews its progress", async () => {
    const { client, at } = await freshLedger();
    await pay(client, ...ids(1, 3));
    const channel = await freshQueue("renewed");
    const first = command([...amqpArgs(at, "renewed"), "--amqp-timeout-seconds=6"]);
    await first.says("delivering to");
    await channel.deleteQueue(progressQueue);
    const model = await rabbit.connect();
    onTestFinished(() => model.close());
    await first.until(async () =>
      (await model.createChannel())
        .on("error", () => {})
        .checkQueue(progressQueue)
        .then(
          ({ messageCount }) => messageCount === 1,
          () => false,
        ),
    );
    expect(await first.stop()).toBe(0);
    const second = command(amqpArgs(at, "renewed"));
    await second.says("delivering to");
    expect(await second.stop()).toBe(0);
    expect((await channel.checkQueue("renewed")).messageCount).toBe(3);
  });

  nightlyTest(
    "it runs where queues are quorum by default, also after release 0.2.0 has tried",
    async () => {
      const { client, at } = await freshLedger();
      const channel = await brokerChannel("quorum");
      await channel.assertQueue("events");
      const seen: number[] = [];
      await channel.consume(
        "events",
        (message) => seen.push(JSON.parse(String(message!.content)).transfer.id),
        { noAck: true },
      );
      const args = amqpArgs(at, "events").map((arg) => arg.replace("--vhost=/", "--vhost=quorum"));
      async function publish(id: number, ...more: string[]): Promise<number[]> {
        await pay(client, { id: BigInt(id) });
        const job = command([...args, ...more]);
        await job.until(() => seen.includes(id) && job.stderr.includes("delivering to"));
        expect(await job.stop()).toBe(0);
        return seen.splice(0);
      }
      const released = [releasedMain("29dae8f3"), ...args, `--password=${password}`];
      async function leaveQuorumQueue(): Promise<void> {
        await channel.deleteQueue(progressQueue);
        await channel.deleteExchange(progressQueue);
        await fails(new Child(process.execPath, released, {}), "quorum queues");
      }
      expect(await publish(1)).toEqual([1]);
      expect(await publish(2)).toEqual([2]);
      await leaveQuorumQueue();
      expect(await publish(3)).toEqual([1, 2, 3]);

      await leaveQuorumQueue();
      channel.sendToQueue(progressQueue, Buffer.alloc(0));
      await channel.waitForConfirms();
      await fails(command(args), "say once where to continue");
      const [last] = await client.lookupTransfers([3n]);
      expect(await publish(4, `--timestamp-last=${last!.timestamp}`)).toEqual([4]);
    },
  );

  nightlyTest(
    "with TLS, it verifies the broker, shows its certificate and continues after a restart",
    async () => {
      expect(
        [brokerOf("h", false), brokerOf("h", true), brokerOf("h:7", true)].map(({ port }) => port),
      ).toEqual([5672, 5671, 7]);
      const { client, at } = await freshLedger();
      await freshQueue("secure");
      const messages = await consume("secure");
      const { port, ca, cert, key } = rabbit.tls;
      const others = amqpArgs(at, "secure").filter((arg) => !arg.startsWith("--host="));
      const job = (host: string, ...more: string[]) =>
        command([...others, `--host=${host}:${port}`, ...more]);
      const files = [`--amqp-tls-ca=${ca}`, `--amqp-tls-cert=${cert}`, `--amqp-tls-key=${key}`];
      await fails(job("127.0.0.1", "--amqp-tls"), "certificate");
      await fails(job("localhost", ...files), "does not match");
      await fails(job("127.0.0.1", files[0]!), "cannot deliver");
      for (const first of [1, 301]) {
        await pay(client, ...ids(first, 300));
        const running = job("127.0.0.1", ...files);
        await running.until(
          () => messages.length >= first + 299 && running.stderr.includes("delivering to"),
        );
        expect(await running.stop()).toBe(0);
      }
      expect(bodies(messages)).toEqual((await client.getChangeEvents({})).map(expectedBody));
    },
  );

  nightlyTest("what the broker does not take ends the job, and is no progress", async () => {
    const { client, at } = await freshLedger();
    await pay(client, ...ids(1, 3));
    const channel = await freshQueue("unused");
    await channel.assertQueue("full", {
      arguments: { "x-max-length": 1, "x-overflow": "reject-publish" },
    });
    await fails(command(amqpArgs(at, "nowhere")), "no queue is bound");
    await fails(
      command([...amqpArgs(at, "unused"), "--publish-exchange=none"]),
      "no exchange 'none'",
    );
    await fails(command(amqpArgs(at, "full")), "nacked");
    await fails(command([...amqpArgs(at, "unused"), "--password=s3cret"]), "ACCESS_REFUSED");
    expect(await channel.get(progressQueue)).toBe(false);
    const elsewhere = amqpArgs(at, "unused").map((arg) =>
      arg.replace(/^--vhost=.*/, "--vhost=none"),
    );
    await fails(command(elsewhere), "refuses the virtual host");
    const timestamp = { "!": "int64", value: 1n };
    for (const [headers, words] of [
      [{ release: "0.17.9", timestamp: "1" }, "is malformed"],
      [{ release: "0.17.9", timestamp, pacioli: "2 3" }, "is malformed"],
      [{ release: "99.0.0", timestamp }, "is from the later release 99.0.0"],
    ] as const) {
      channel.sendToQueue(progressQueue, Buffer.alloc(0), { headers });
      await channel.waitForConfirms();
      await fails(command(amqpArgs(at, "unused")), words);
    }
  });
});

nightlyTest(
  "nothing is missing or out of order when feeds, sinks and the primary are killed at random",
  sweep,
  async () => {
    const cluster = await ClusterProcesses.start(3);
    const client = await clientOf(cluster.ports);
    const books = await openBooks(client);
    await books.define(chart);
    const receiver = await Receiver.create();
    await freshQueue("chaos");
    const at = `--addresses=${cluster.addresses}`;
    const commands = [
      ["feed", at, `--to=${postgres.url()}`, "--schema=chaos"],
      ["feed", at, `--to=${receiver.url}`, `--cursor-file=${newPath()}`, "--read-from=followers"],
      amqpArgs(at, "chaos"),
    ];
    const jobs = commands.map((args) => command(args));
    /** Only `amqp` may end by itself. */
    function supervise(): void {
      if (!jobs[2]!.hasEnded) return;
      expect(jobs[2]!.stderr).toMatch(/pacioli: (cannot deliver|cannot read|another job)/);
      jobs[2] = command(commands[2]!);
    }

    let rounds = 0;
    async function load(): Promise<void> {
      for (let left = 4; left > 0; left -= 1) {
        rounds += 1;
        const id = 100n * BigInt(rounds);
        const holds = [
          { id, flags: pending, timeout: 1 },
          { id: id + 1n, flags: pending },
        ];
        await pay(client, ...holds, ...ids(Number(id) + 3, 40), {
          id: id + 2n,
          pending_id: id + 1n,
          flags: post,
          amount: 4n,
        });
        await books.post(`round-${rounds}`, { lines: lines("1.25"), memo: oddText });
        await sleep(50 * Math.random());
      }
    }
    const faults = [
      ...commands.map((args, index) => async () => {
        await jobs[index]!.stop("SIGKILL");
        jobs[index] = command(args);
      }),
      ...[postgres, receiver, rabbit].map((sink) => () => sink.kill().then(() => sink.start())),
      async () => {
        const views = [...cluster.logs.matchAll(/is the primary now \(view (\d+)/g)].map(
          ([, view]) => Number(view),
        );
        const primary = Math.max(0, ...views) % 3;
        await cluster.kill(primary);
        await load();
        await cluster.startReplica(primary);
      },
    ];
    const left = Array.from({ length: sized(1, 5) }, () => faults).flat();
    while (left.length > 0) {
      const [fault] = left.splice(Math.floor(left.length * Math.random()), 1);
      await jobs[0]!.until(() => {
        supervise();
        return jobs.every(({ stderr }) => stderr.includes("delivering to"));
      });
      expect(
        jobs
          .slice(0, 2)
          .filter(({ hasEnded }) => hasEnded)
          .map(({ stderr }) => stderr),
      ).toEqual([]);
      await Promise.all([load(), sleep(50 + 150 * Math.random()).then(fault)]);
    }
    await untilExpiries(client, rounds);

    await expectCopy(client, "chaos", jobs[0]!);
    const events = (await allEvents(client)).map(({ id }) => id);
    await jobs[1]!.until(() => receiver.accepted.at(-1) === events.at(-1));
    expect([...new Set(receiver.accepted)]).toEqual(events);

    const changes: ChangeEvent[] = [];
    for (let page = await client.getChangeEvents({}); page.length > 0; ) {
      changes.push(...page);
      page = await client.getChangeEvents({ timestamp_min: page.at(-1)!.timestamp + 1n });
    }
    const expected = changes.map(expectedBody);
    const messages = await consume("chaos");
    await until(
      () => {
        supervise();
        return String(messages.at(-1)?.content) === expected.at(-1);
      },
      () => jobs[2]!.stderr,
    );
    expect([...new Set(bodies(messages))]).toEqual(expected);
  },
);
