// The application. It writes each payment and its outbox row in one transaction, and never talks to the ledger.
// Its requests are lines on standard input, such as "p1 ada top-up 25.00".
import { createInterface } from "node:readline";
import { db, transaction } from "./database.mjs";

/** A customer's text as one part of a name: ":" would begin another part, and "*" stands for any. */
const part = (text) => encodeURIComponent(text.normalize()).replaceAll("*", "%2A");

const entry = (debit, credit, amount) => ({ lines: [{ debit, credit, amount: `${amount} USD` }] });
const entriesOf = {
  "top-up": (wallet, amount) => [entry("bank", wallet, amount)],
  // Two entries, so that each can be reversed on its own.
  purchase: (wallet, amount) => [entry(wallet, "sales", amount), entry("cashback", wallet, "1.00")],
};

async function accept(id, customer, kind, amount) {
  const { rowCount } = await db.query(
    "insert into payments values ($1, $2, $3, $4) on conflict do nothing",
    [id, customer, kind, amount],
  );
  if (rowCount === 0) return; // The request was delivered before.
  const entries = JSON.stringify(entriesOf[kind](`wallets:${part(customer)}`, amount));
  await db.query("insert into outbox (key, entries) values ($1, $2)", [`payment-${id}`, entries]);
}

for await (const request of createInterface({ input: process.stdin })) {
  await transaction(() => accept(...request.split(" ")));
  console.log(`accepted ${request}`);
}
await db.end();
