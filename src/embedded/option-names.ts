/** The names of the options of `openLedger`. `openBooks` needs them without loading the engine. */
import type { LedgerOptions } from "./ledger.ts";

const names: Readonly<Record<keyof LedgerOptions, true>> = {
  timeoutMs: true,
  onRequest: true,
  largeJournal: true,
  cacheGridBytes: true,
  cacheAccountsBytes: true,
  levelMax: true,
  changedAccountsBytes: true,
  cacheFiltersBytes: true,
  onFailure: true,
  now: true,
};

export const ledgerOptionNames = Object.keys(names) as readonly (keyof LedgerOptions)[];
