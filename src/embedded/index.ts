/**
 * `pacioli` and `pacioli/embedded`: a client, and a durable ledger without a server. See docs/embedded.md. The first
 * `openLedger` call loads the engine, so an application that only talks to a server does not pay for it.
 */
export * from "../client/index.ts";
export type { BackupOptions, BackupResult, Ledger, LedgerOptions } from "./ledger.ts";
export { openLedger } from "./open-ledger.ts";
