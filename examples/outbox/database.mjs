// This process's connection to PostgreSQL. If it breaks, the process ends, and its supervisor starts it again.
import pg from "pg";

const connectionString = process.env.DATABASE_URL;
const isLocal = /^(\/.*|localhost|127\.0\.0\.1|\[?::1\]?)$/.test(
  new pg.Client(connectionString).host,
);
// By default, node-postgres sends the password without TLS. An sslmode in the URL overrides this.
const ssl = isLocal || process.env.PGSSLMODE === "disable" ? undefined : true;

export const db = new pg.Client({ connectionString, ssl });
await db.connect();

export async function transaction(work) {
  await db.query("begin");
  try {
    await work();
    // If `work` has caught an SQL error, PostgreSQL rolls back here and reports no error.
    const { command } = await db.query("commit");
    if (command !== "COMMIT") {
      throw new Error(
        "rolled back after a failed statement; rethrow its error, or use a savepoint",
      );
    }
  } catch (error) {
    await db.query("rollback");
    throw error;
  }
}
