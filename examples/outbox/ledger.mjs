// This process's connection to the ledger. It outlives restarts of the server.
import { setTimeout as sleep } from "node:timers/promises";
import { openBooks } from "pacioli/books";
import { createClient } from "pacioli/client";

const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: {
    bank: { type: "asset" },
    sales: { type: "income" },
    cashback: { type: "expense" },
    "wallets:*": { type: "liability", min: "0" },
  },
};

const client = createClient({
  cluster_id: BigInt(process.env.LEDGER_CLUSTER ?? 0),
  replica_addresses: (process.env.LEDGER_ADDRESSES ?? "3001").split(","),
  reconnect: true,
  timeoutMs: 5000,
});

/** Repeats the work until the ledger answers. */
export async function patiently(work) {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!["ERR_TIMEOUT", "ERR_UNREACHABLE", "ERR_CLIENT_EVICTED"].includes(error.code))
        throw error;
      console.error(error.message);
      await sleep(1000);
    }
  }
}

export const books = await patiently(() => openBooks(client, { book: "billing" }));
await patiently(() => books.define(chart));
