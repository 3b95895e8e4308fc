/** The same orders in PostgreSQL (books.sql), through a pool of connections. */
import { rejects, strictEqual } from "node:assert";
import { tmpdir } from "node:os";
import pg from "pg";
import { createPostgres } from "../peers/postgres.ts";
import type { Order, Orders } from "./orders.ts";

export interface PostgresBooks {
  /** Posts so many orders in one transaction. */
  order(count: number): Promise<void>;
  /** Checks that all were booked. */
  stop(): Promise<void>;
}

export async function postgresBooks(programs: string, orders: Orders): Promise<PostgresBooks> {
  const database = await createPostgres(programs, tmpdir(), ["books/books.sql"]);
  await database.start();
  // More connections only wait for the lock on the account of the fees.
  const pool = new pg.Pool({ ...database.address, max: 4, idleTimeoutMillis: 0 });
  pool.on("error", () => {});
  const post = async (length: number, next: () => Order): Promise<void> => {
    const values = [JSON.stringify(Array.from({ length }, next))];
    await pool.query({ name: "post", text: "select * from post_entries($1)", values });
  };
  while (orders.funded < orders.wallets) {
    await post(Math.min(5000, orders.wallets - orders.funded), () => orders.nextDeposit());
  }

  const first = orders.next();
  const lines = [{ debit: "wallets:0", credit: "bank", amount: "100000.01 USD" }];
  for (let time = 0; time < 2; time += 1) await post(1, () => first);
  const overdraw = (key: string) => post(1, () => ({ key, entry: { ...first.entry, lines } }));
  await rejects(overdraw(first.key), /key_reused/);
  await rejects(overdraw("another"), /below_minimum/);
  // Opens the merchants.
  await post(Math.ceil(orders.wallets / 10), () => orders.next());
  await pool.query("vacuum analyze");

  return {
    order: (count) => post(count, () => orders.next()),
    async stop() {
      const { rows } = await pool.query<{ fees: string }>(
        "select balance || ' USD' as fees from accounts where name = 'income:fees'",
      );
      strictEqual(rows[0]!.fees, orders.fees);
      await pool.end();
      await database.stop();
    },
  };
}
