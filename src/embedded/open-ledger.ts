/** Loads the engine only when a ledger is opened. */
import type { Ledger, LedgerOptions } from "./ledger.ts";

/**
 * Opens the data file, and creates it if it does not exist. Every write is on stable storage before its call resolves.
 *
 * With `":memory:"` as the path, nothing is persisted. Such a ledger opens within milliseconds, gives the same results,
 * and is discarded by `close()`. Use it for tests.
 * @param path - The file's path, or a `file:` URL such as `new URL("books.pacioli", import.meta.url)`.
 * @throws {Error} with a one-sentence message when the file is in use, is damaged, or belongs to a cluster of several
 *   replicas.
 */
export async function openLedger(path: string | URL, options?: LedgerOptions): Promise<Ledger> {
  const ledger = await import("./ledger.ts");
  return ledger.openLedger(path, options);
}

export interface LedgerShare {
  readonly ledger: Ledger;
  /** Call it once. Closes the ledger unless others still share it. */
  release(): Promise<void>;
}

/** Like `openLedger`, but all callers that name the same file get the same ledger. */
export async function shareLedger(
  path: string | URL,
  options: LedgerOptions,
): Promise<LedgerShare> {
  const shared = await import("./shared-ledger.ts");
  return shared.shareLedger(path, options);
}
