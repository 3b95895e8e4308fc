// This process's connection to PostgreSQL. If it breaks, the process ends, and its supervisor starts it again.
import pg from "pg";

export const db = new pg.Client(process.env.DATABASE_URL);
await db.connect();

export async function transaction(work) {
  await db.query("begin");
  try {
    await work();
    await db.query("commit");
  } catch (error) {
    await db.query("rollback");
    throw error;
  }
}
