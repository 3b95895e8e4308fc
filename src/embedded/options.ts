/**
 * Checks the options of `openLedger` before anything is opened or created. The engine starts later, where an error
 * would crash the process instead of reaching the caller's `catch`.
 */
import { checkCallback, checkTimeout } from "../client/call.ts";
import { shown } from "../client/fields.ts";
import { warnOfUnknown } from "../client/options.ts";
import { blockCacheSizeMax } from "../storage/grid/block-cache.ts";
import type { LedgerOptions } from "./ledger.ts";

const names: Readonly<Record<keyof LedgerOptions, true>> = {
  timeoutMs: true,
  onRequest: true,
  largeJournal: true,
  cacheGridBytes: true,
  cacheAccountsBytes: true,
  onFailure: true,
};

/**
 * @returns A copy, because the caller may change its object while the file is being created.
 * @throws {TypeError | RangeError} when an option is invalid.
 */
export function checkLedgerOptions(given: LedgerOptions): LedgerOptions {
  const options = { ...given };
  warnOfUnknown("openLedger", options, Object.keys(names));
  checkTimeout(options.timeoutMs, "timeoutMs", Number.POSITIVE_INFINITY);
  checkCallback(options.onRequest, "onRequest");
  checkCallback(options.onFailure, "onFailure");
  return {
    ...options,
    cacheGridBytes: bytesOf(options.cacheGridBytes, "cacheGridBytes", blockCacheSizeMax),
    cacheAccountsBytes: bytesOf(
      options.cacheAccountsBytes,
      "cacheAccountsBytes",
      Number.MAX_SAFE_INTEGER,
    ),
  };
}

function bytesOf(value: unknown, name: string, max: number): number | undefined {
  if (value === undefined || value === null) return undefined;
  const allowed = `${name} must be a number of bytes, 0 to ${max}`;
  if (typeof value !== "number") throw new TypeError(`${allowed}, got ${shown(value)}`);
  if (!(value >= 0 && value <= max)) throw new RangeError(`${allowed}, got ${value}`);
  return value;
}
