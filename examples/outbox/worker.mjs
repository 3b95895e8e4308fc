// Posts the outbox's rows, and records what the ledger decided. The keys make every step safe to repeat.
import { setTimeout as sleep } from "node:timers/promises";
import { Refused } from "pacioli/books";
import { db, transaction } from "./database.mjs";
import { books, patiently } from "./ledger.mjs";

/** Returns the code of the refusal, or undefined if the list is booked. */
async function attempt(list) {
  try {
    const results = await books.postMany(list, { atomic: true });
    return results.find(({ code }) => code !== undefined && code !== "other_refused")?.code;
  } catch (error) {
    if (error instanceof Refused) return error.code; // The list as a whole is wrong.
    throw error;
  }
}

/** Returns why the row will never be booked, or undefined if it is booked. */
async function decide({ key, entries }) {
  const list = entries.map((entry, index) => ({ key: `${key}/${index}`, entry }));
  const code = await attempt(list);
  if (code === undefined) return undefined;

  // An earlier attempt may still be on its way. An empty entry under its first key shuts it out.
  try {
    await books.post(list[0].key, { lines: [], tags: { refused: code } });
    return code;
  } catch (error) {
    if (error.code !== "key_reused") throw error;
  }
  // The key is taken: by that attempt, or by the empty entry of a worker that then crashed.
  const again = await attempt(list);
  return again && ((await books.entry(list[0].key)).tags?.refused ?? again);
}

/**
 * Returns the next rows once PostgreSQL can no longer lose them. It may show a commit before its disk or its standby
 * has it. So this writes the rows again, and waits for that commit, which comes later in the same log.
 */
async function durableRows() {
  let rows;
  // If the wait for a standby is cancelled, the commit succeeds with only a warning. Warnings have codes of class 01.
  const warnings = [];
  const onNotice = ({ code, message }) => code.startsWith("01") && warnings.push(message);
  db.on("notice", onNotice);
  await transaction(async () => {
    await db.query("set local synchronous_commit = on; set local client_min_messages = warning");
    ({ rows } = await db.query(`
      with next as (select id from outbox where status = 'waiting' order by id limit 100 for update),
        written as (update outbox set status = status where id in (select id from next) returning id, key, entries)
      select * from written order by id`));
  });
  db.off("notice", onNotice);
  if (warnings.length > 0)
    throw new Error(`the rows may not be durable (${warnings[0]}); start the worker again`);
  return rows;
}

for (;;) {
  const rows = await durableRows();
  for (const row of rows) {
    const reason = await patiently(() => decide(row));
    await db.query("update outbox set status = $2, reason = $3 where id = $1", [
      row.id,
      reason === undefined ? "booked" : "refused",
      reason,
    ]);
  }
  if (rows.length === 0) await sleep(200);
}
