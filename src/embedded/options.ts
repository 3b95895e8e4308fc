/**
 * Checks the options of `openLedger` before anything is opened or created. The engine starts later, where an error
 * would crash the process instead of reaching the caller's `catch`.
 */
import { checkCallback, checkTimeout } from "../client/call.ts";
import { shown } from "../client/fields.ts";
import { refuseUnknown } from "../client/options.ts";
import {
  changedPagesLimit,
  formatLevel,
  levelLatest,
  levelServed,
  unservedLevelAdvice,
} from "../core/format-level.ts";
import { pageSize } from "../core/limits.ts";
import { blockCacheSizeMax } from "../storage/grid/block-cache.ts";
import { filterCacheBytesMax } from "../storage/runs/options.ts";
import type { LedgerOptions } from "./ledger.ts";
import { ledgerOptionNames } from "./option-names.ts";

/**
 * @returns A copy, because the caller may change its object while the file is being created.
 * @throws {TypeError | RangeError} when an option is invalid.
 */
export function checkLedgerOptions(given: LedgerOptions, isInMemory: boolean): LedgerOptions {
  const options = { ...given };
  refuseUnknown("openLedger", options, ledgerOptionNames);
  checkTimeout(options.timeoutMs, "timeoutMs", Number.POSITIVE_INFINITY);
  checkCallback(options.onRequest, "onRequest");
  checkCallback(options.onFailure, "onFailure");
  checkCallback(options.now, "now");
  if (options.now && !isInMemory)
    throw new TypeError(
      'now is only for ":memory:": a file keeps its timestamps, so it uses the real clock',
    );
  return {
    ...options,
    cacheGridBytes: bytesOf(options.cacheGridBytes, "cacheGridBytes", blockCacheSizeMax),
    cacheAccountsBytes: bytesOf(
      options.cacheAccountsBytes,
      "cacheAccountsBytes",
      Number.MAX_SAFE_INTEGER,
    ),
    levelMax: levelOf(options.levelMax),
    changedAccountsBytes: bytesOf(
      options.changedAccountsBytes,
      "changedAccountsBytes",
      changedPagesLimit * pageSize,
      2 ** 20,
    ),
    cacheFiltersBytes: bytesOf(options.cacheFiltersBytes, "cacheFiltersBytes", filterCacheBytesMax),
  };
}

function levelOf(value: unknown): number | undefined {
  if (value === undefined || value === null) return undefined;
  const allowed = `levelMax must be a whole number from ${levelServed.number} to ${levelLatest.number}`;
  if (typeof value !== "number") throw new TypeError(`${allowed}, got ${shown(value)}`);
  if (formatLevel(value) === null) throw new RangeError(`${allowed}, got ${value}`);
  if (value < levelServed.number) throw new RangeError(`levelMax: ${value} ${unservedLevelAdvice}`);
  return value;
}

function bytesOf(value: unknown, name: string, max: number, min = 0): number | undefined {
  if (value === undefined || value === null) return undefined;
  const allowed = `${name} must be a number of bytes, ${min} to ${max}`;
  if (typeof value !== "number") throw new TypeError(`${allowed}, got ${shown(value)}`);
  if (!(value >= min && value <= max)) throw new RangeError(`${allowed}, got ${value}`);
  return value;
}
