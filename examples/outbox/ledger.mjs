// This process's connection to the ledger. It outlives restarts of the server.
import { openBooks } from "pacioli/books";
import { createClient } from "pacioli/client";

const client = createClient({
  cluster_id: 0n,
  replica_addresses: (process.env.LEDGER_ADDRESSES ?? "3001").split(","),
  reconnect: true,
  timeoutMs: 5000,
});
export const books = await openBooks(client, { book: "billing" });
