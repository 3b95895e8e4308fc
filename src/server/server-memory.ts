/** Derives a replica's memory settings from the server's options and the system's capabilities. */
import { pageSize } from "../core/limits.ts";
import type { LogProblem } from "../core/log.ts";
import { allocateSparse, canDiscard, discardPages } from "../native/memory.ts";
import type { SparseMemory } from "../storage/options.ts";
import {
  type MemoryOptions,
  memoryBeside,
  memoryDefault,
  memoryDevelopment,
  memoryWith,
} from "./compose.ts";
import { cachesMisfit, memoryBytes } from "./room.ts";
import type { ServerOptions } from "./server-options.ts";
import { wordArena } from "./word-arena.ts";

/**
 * @param memberCount - Replicas and standbys of the cluster.
 * @param warn - Called if the machine has too little memory.
 */
export function memoryOf(
  options: ServerOptions,
  memberCount: number,
  warn: LogProblem,
): MemoryOptions {
  const misfit = cachesMisfit(cacheBytes(options, 1), memoryBytes());
  if (misfit !== null && options.reopened !== true) warn(misfit, "memory_low");
  return memoryBeside(memberCount - 1, cachesOf(options));
}

function cachesOf(options: ServerOptions): MemoryOptions {
  const { development, cacheGridBytes, cacheAccountsBytes, cacheFiltersBytes } = options;
  const preset = development ? memoryDevelopment : memoryDefault;
  return { ...memoryWith(preset, cacheGridBytes, cacheAccountsBytes), cacheFiltersBytes };
}

/** @param accountTables - Each has a cache of its own. */
function cacheBytes(options: ServerOptions, accountTables: number): number {
  const { cacheGridBytes, cacheAccountsBytes, cacheFiltersBytes } = cachesOf(options);
  // Changed accounts count towards the account cache, but may exceed it.
  const changedBytes = (options.levels?.changedPagesMax ?? 0) * pageSize;
  const accountsBytes = Math.max(accountTables * cacheAccountsBytes, changedBytes);
  // Time-ordered ids leave the filter cache nearly empty, so its default is no reason to warn.
  return cacheGridBytes + accountsBytes + (cacheFiltersBytes ?? 0);
}

/** For a ledger that has books: a warning if the cache of their accounts does not fit beside the others, or null. */
export function booksMisfit(options: ServerOptions, available = memoryBytes()): string | null {
  const misfit = cachesMisfit(cacheBytes(options, 2), available);
  return misfit === null ? null : `books use --cache-accounts twice; ${misfit}`;
}

/** Memory whose pages are committed and discarded individually; null if the system cannot discard pages. */
export function sparseMemoryOf(
  options: Pick<ServerOptions, "cacheAccountsBytes">,
  warn: LogProblem,
): SparseMemory | null {
  // No pages are committed in advance.
  if (canDiscard()) {
    return { allocateWords: wordArena(allocateSparse, () => {}), discard: discardPages };
  }
  if (options.cacheAccountsBytes !== undefined) {
    warn(
      "--cache-accounts has no effect without the addon: all accounts stay in memory",
      "option_ignored",
    );
  }
  return null;
}
