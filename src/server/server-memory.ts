/** Derives a replica's memory settings from the server's options and the system's capabilities. */
import { pageSize } from "../core/limits.ts";
import type { LogProblem } from "../core/log.ts";
import { canDiscard, discardPages, reserveSparse } from "../native/system/memory.ts";
import { processLimit } from "../native/system/process-limits.ts";
import type { SparseMemory } from "../storage/options.ts";
import { filterCacheBytesDefault } from "../storage/runs/options.ts";
import { isLoopback } from "../wire/address-ranges.ts";
import {
  type MemoryOptions,
  memoryBeside,
  memoryDefault,
  memoryDevelopment,
  memoryWith,
} from "./compose.ts";
import { cachesMisfit, memoryBytes, spareBytes } from "./room.ts";
import type { ServerOptions } from "./server-options.ts";
import { wordArena } from "./word-arena.ts";

const mebibyte = 2 ** 20;
/** A container without a limit sees all of its host's memory, most of which belongs to others. Bytes. */
const gridDefaultMax = 2048 * mebibyte;

/** The most members that have one host, as far as their addresses show it. */
function membersPerHost({ addresses, standbys }: ServerOptions): number {
  const hosts = [...addresses, ...standbys].map(({ host }) =>
    isLoopback(host) ? "localhost" : host,
  );
  return Math.max(1, ...hosts.map((host) => hosts.filter((other) => other === host).length));
}

/** A rehearsal and the early commits take about 330 MiB at once, for which the system would kill a smaller server. */
export function hasRoomToRehearse(options: ServerOptions, available = memoryBytes()): boolean {
  return spareBytes(0, available / membersPerHost(options)) >= 0;
}

/** A quarter of what the other caches leave of this replica's share of the memory. It is committed as it fills. */
function gridDefault(
  options: ServerOptions,
  accountsBytes: number,
  availableBytes: number,
): number {
  if (options.development) return memoryDevelopment.cacheGridBytes;
  // Without the addon, accounts have no budget, and may need all of the memory.
  if (!canDiscard()) return memoryDefault.cacheGridBytes;
  // Under such a limit, untouched memory counts too.
  if (processLimit("address space") !== null) return memoryDefault.cacheGridBytes;
  const { cacheFiltersBytes = filterCacheBytesDefault, backupSpoolBytes = 0 } = options;
  const others = accountsBytes + cacheFiltersBytes + backupSpoolBytes;
  const spare = spareBytes(others, availableBytes / membersPerHost(options));
  const quarter = Math.floor(spare / 4 / mebibyte) * mebibyte;
  return Math.max(memoryDefault.cacheGridBytes, Math.min(gridDefaultMax, quarter));
}

/**
 * @param memberCount - Replicas and standbys of the cluster.
 * @param warn - Called if the machine has too little memory.
 */
export function memoryOf(
  options: ServerOptions,
  memberCount: number,
  warn: LogProblem,
  availableBytes = memoryBytes(),
): MemoryOptions {
  const gridBytes = gridBytesOf(options, availableBytes);
  const misfit = misfitOf({ ...options, cacheGridBytes: gridBytes }, 1, availableBytes);
  if (misfit !== null && options.reopened !== true) warn(misfit, "memory_low");
  const { cacheAccountsBytes, cacheFiltersBytes } = options;
  const memory = memoryWith(presetOf(options), gridBytes, cacheAccountsBytes);
  return memoryBeside(memberCount - 1, { ...memory, cacheFiltersBytes });
}

function presetOf({ development }: ServerOptions): MemoryOptions {
  return development ? memoryDevelopment : memoryDefault;
}

function gridBytesOf(options: ServerOptions, available: number): number {
  return options.cacheGridBytes ?? gridDefault(options, accountsBytesOf(options, 1), available);
}

/** @param tables - Of accounts. Each has a cache of its own. */
function accountsBytesOf(options: ServerOptions, tables: number): number {
  const { cacheAccountsBytes = presetOf(options).cacheAccountsBytes } = options;
  // Changed accounts count towards the account cache, but may exceed it.
  return Math.max(tables * cacheAccountsBytes, (options.levels?.changedPagesMax ?? 0) * pageSize);
}

function misfitOf(options: ServerOptions, tables: number, available: number): string | null {
  const caches = gridBytesOf(options, available) + accountsBytesOf(options, tables);
  // Time-ordered ids leave the filter cache nearly empty, so its default is no reason to warn.
  return cachesMisfit(caches + (options.cacheFiltersBytes ?? 0), available);
}

/** For a ledger that has books: a warning if the cache of their accounts does not fit beside the others, or null. */
export function booksMisfit(options: ServerOptions, available = memoryBytes()): string | null {
  const misfit = misfitOf(options, 2, available);
  return misfit === null ? null : `books use --cache-accounts twice; ${misfit}`;
}

/** Memory whose pages are committed and discarded individually; null if the system cannot discard pages. */
export function sparseMemoryOf(
  options: Pick<ServerOptions, "cacheAccountsBytes">,
  warn: LogProblem,
): SparseMemory | null {
  // No pages are committed in advance.
  if (canDiscard()) {
    return { allocateWords: wordArena(reserveSparse, () => {}), discard: discardPages };
  }
  if (options.cacheAccountsBytes !== undefined) {
    warn(
      "--cache-accounts has no effect without the addon: all accounts stay in memory",
      "option_ignored",
    );
  }
  return null;
}
