// Follows the feed, adds up what each wallet has spent, and queues an alert when a wallet becomes low.
// The cursor is stored in the transaction of these results, so each event counts exactly once.
import { compare } from "pacioli/books";
import { db, transaction } from "./database.mjs";
import { books } from "./ledger.mjs";

const threshold = "10.00 USD";
const isWallet = (account) => account.startsWith("wallets:");

/** @param events - The entries that were booked together: an atomic list, or a single entry. */
async function apply(events) {
  // A wallet's last balance counts. Those within the list were never visible.
  const balances = new Map(
    events.flatMap((event) => event.balances).map((one) => [one.account, one]),
  );
  for (const [account, { posted }] of balances) {
    if (!isWallet(account)) continue;
    const low = compare(posted, threshold) < 0;
    await db.query("insert into wallets (account) values ($1) on conflict do nothing", [account]);
    const { rowCount: crossed } = await db.query(
      "update wallets set low = $2 where account = $1 and low <> $2",
      [account, low],
    );
    if (crossed && low) {
      const id = `${account} after ${events.at(-1).data.key}`;
      await db.query("insert into alerts values ($1, $2, $3)", [id, account, posted]);
    }
  }
  const posted = events.filter(({ data }) => data.entry.hold === undefined);
  for (const { debit, credit, amount } of posted.flatMap(({ data }) => data.lines)) {
    if (credit !== "sales") continue;
    await db.query("update wallets set spent = spent + $2 where account = $1", [
      debit,
      amount.split(" ")[0],
    ]);
  }
}

/** Fails if a second reader has got ahead, so that it cannot count the same events. */
async function moveCursor(from, to) {
  const { rowCount } = await db.query(
    "update feed set cursor = $2 where cursor is not distinct from $1",
    [from, to],
  );
  if (rowCount !== 1) throw new Error("another reader has moved the cursor; start this one again");
}

// The lock waits for a commit that a killed reader may have left on its way.
let { cursor } = (await db.query("select cursor from feed for update")).rows[0];
let events = [];
for await (const event of books.events({ after: cursor, balances: true })) {
  if (event.type !== "entry") continue;
  events.push(event);
  if (event.listContinues) continue;
  await transaction(async () => {
    await moveCursor(cursor, event.cursor);
    await apply(events);
  });
  cursor = event.cursor;
  events = [];
}
