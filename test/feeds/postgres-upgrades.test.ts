// @module-tag nightly
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect } from "vitest";
import { type HoldAction, openBooks } from "../../src/books/index.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { chart, command, fails, freshLedger, succeeds } from "./harness.ts";
import { database, expectCopy } from "./postgres-copy.ts";
import { Postgres, password } from "./services.ts";
import { addUndone, expectViews, fill } from "./varied-books.ts";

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

/**
 * Copies the ledger into a schema as release 0.2.0 left it. That release wrote the same rows as today's feed, in
 * fewer columns. Its tables and views are frozen in schema-0.2.0.sql.
 */
async function fillOldSchema(at: string, schema: string): Promise<void> {
  await succeeds(command(["feed", at, `--to=${postgres.url()}`, "--schema=source", "--once"]));
  const sql = await database(postgres, schema);
  await sql(`create schema ${schema}`);
  await sql(readFileSync("test/feeds/schema-0.2.0.sql", "utf8"));
  const tables = await sql(`select table_name::text, string_agg(quote_ident(column_name), ',')
    from information_schema.columns join information_schema.tables using (table_schema, table_name)
    where table_schema = '${schema}' and table_type = 'BASE TABLE' group by 1`);
  for (const [table, columns] of tables)
    await sql(`insert into ${table} (${columns}) select ${columns} from source.${table}`);
  await sql("drop schema source cascade");
}

nightlyTest(
  "a schema of release 0.2.0 gets the new columns, and parts of holds count once",
  async () => {
    const { client, at } = await freshLedger();
    const books = await openBooks(client);
    await books.define(chart);
    for (const key of ["card", "freed"]) await books.post(key, { hold: {}, lines: lines("50.00") });
    const args = (url = postgres.url()) => ["feed", at, `--to=${url}`, "--schema=old", "--once"];
    await fillOldSchema(at, "old");
    const sql = await database(postgres, "old");
    await sql(`create role writer login password '${password}'; grant usage on schema old to writer;
      grant select, insert, update on all tables in schema old to writer`);
    const asWriter = args(postgres.url().replace("feed:", "writer:"));
    await fails(command(asWriter), "once as the owner");
    await succeeds(command(args()));
    await books.post("plain", { lines: lines("1.00") });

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
    await expectCopy(postgres, client, "old", feed);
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
    await fillOldSchema(at, "views");
    const sql = await database(postgres, "views");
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
    await expectCopy(postgres, client, "views", feed);
    expect(await feed.stop()).toBe(0);
    expect(await sql(`${rows} order by 1, 2 limit ${before.length}`)).toEqual(before);
    for (const [index, books] of all.entries()) await expectViews(books, names[index]!, sql);

    const [, query] = /```sql\n(.*?)```/s.exec(readFileSync("docs/feeds.md", "utf8"))!;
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
  "the views of the last release come to count bounces, and keep their grants, options and dependents",
  async () => {
    const { client, at } = await freshLedger();
    const books = await openBooks(client);
    await books.define(chart);
    const args = (url = postgres.url()) => ["feed", at, `--to=${url}`, "--schema=last", "--once"];
    await succeeds(command(args()));
    const sql = await database(postgres, "last");
    await sql(`drop view reversible_lines, entry_details;
      ${readFileSync("test/feeds/views-0.6.0.sql", "utf8")}
      create view mine as select key, state, amount from entry_details left join reversible_lines using (seq, key);
      create role clerk login password '${password}'; grant usage on schema last to clerk;
      grant select, insert, update on all tables in schema last to clerk`);
    const back = (amount: string) =>
      lines(amount).map((line) => ({ ...line, debit: line.credit, credit: line.debit }));
    await books.post("order", { lines: lines("100.00") });
    await books.post("refund", { reverses: "order" });
    await books.post("bounce", { reverses: "refund" });
    await books.post("other", { reverses: "order", lines: back("70.00") });

    const asClerk = args(postgres.url().replace("feed:", "clerk:"));
    await fails(command(asClerk), "once as the owner");
    await succeeds(command(args()));
    await succeeds(command(asClerk));
    expect(await sql("select * from mine order by key")).toEqual([
      ["bounce", "posted", "30.00"],
      ["order", "partly_reversed", "30.00"],
      ["other", "posted", "70.00"],
      ["refund", "reversed", null],
    ]);
    expect(
      await sql(`select reloptions, has_table_privilege('clerk', oid, 'select')
        from pg_class where oid = 'entry_details'::regclass`),
    ).toEqual([[["security_barrier=true"], true]]);
  },
);
