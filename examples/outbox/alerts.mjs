// Sends the queued alerts. A crash between sending and marking sends an alert again, with the same id.
import { setTimeout as sleep } from "node:timers/promises";
import { db } from "./database.mjs";

/** Replace this with your mail service, and give it `id` as its idempotency key. */
async function send({ id, balance }) {
  console.log(`low balance: ${id} has ${balance}`);
}

for (;;) {
  const { rows } = await db.query(
    "select id, account, balance from alerts where not sent limit 100",
  );
  for (const alert of rows) {
    await send(alert);
    await db.query("update alerts set sent = true where id = $1", [alert.id]);
  }
  if (rows.length === 0) await sleep(200);
}
