import { expect, onTestFinished } from "vitest";
import type { ExtendedClient } from "../../src/client/index.ts";
import { allEvents } from "./harness.ts";
import type { Child, Postgres } from "./services.ts";

export async function database(postgres: Postgres, schema: string) {
  const client = await postgres.connect();
  onTestFinished(() => client.end());
  await client.query(`set search_path = ${schema}`);
  return async (text: string) => (await client.query({ text, rowMode: "array" })).rows;
}

/** Waits for the feed. Then the tables must have each event once and in order, and sum to the ledger's balances. */
export async function expectCopy(
  postgres: Postgres,
  client: ExtendedClient,
  schema: string,
  feed: Child,
): Promise<void> {
  const sql = await database(postgres, schema);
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
