// Lists the worker's entries whose rows PostgreSQL has lost, as after a failover to a standby that lagged.
import { db } from "./database.mjs";
import { books } from "./ledger.mjs";

let lost = 0;
for await (const { key, lines } of books.entries()) {
  // The worker adds "/" and a number to the key of a row. An empty entry only closes the key of a refused row.
  const [, rowKey] = /^([^/]+)\/\d+$/.exec(key) ?? [];
  if (rowKey === undefined || lines.length === 0) continue;
  const { rowCount } = await db.query("select from outbox where key = $1", [rowKey]);
  if (rowCount === 1) continue;
  console.log(`${key} is booked, but has no row`);
  lost += 1;
}
process.exit(lost === 0 ? 0 : 1);
