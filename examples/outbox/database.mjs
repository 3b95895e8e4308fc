// This process's connection to PostgreSQL. If it breaks, the process ends, and its supervisor starts it again.
import pg from "pg";

export const db = new pg.Client(process.env.DATABASE_URL);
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
