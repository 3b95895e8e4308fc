/** Options of a running server that several commands share. */

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { LevelOptions } from "../consensus/levels/level-options.ts";
import {
  changedPagesLimit,
  formatLevel,
  levelLatest,
  levelServed,
  unservedLevelAdvice,
} from "../core/format-level.ts";
import { pageSize } from "../core/limits.ts";
import { platform } from "../native/system/platform.ts";
import { spoolBytesMax, spoolBytesMin } from "../server/backup-source/spool.ts";
import { logFormats, logLevels } from "../service/log-lines.ts";
import { blockCacheSizeMax } from "../storage/grid/block-cache.ts";
import { filterCacheBytesMax } from "../storage/runs/options.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";
import { choice, flag, integer, type Option, type OptionValues, onOff, size } from "./options.ts";

const backends = ["auto", "uring", "portable"] as const;

/** The option `--level-max`. A level that is only replayed gets advice instead of the range. */
export function levelMaxOption(spec: {
  help: string;
  defaultText: string;
}): Option<number | undefined> {
  const option = integer({ ...spec, min: levelServed.number, max: levelLatest.number });
  const parse: typeof option.parse = (given, name) => {
    if ((formatLevel(Number(given)) ?? levelServed).number < levelServed.number)
      throw new CommandError(`--${name}=${given} ${unservedLevelAdvice}.`);
    return option.parse(given, name);
  };
  return { ...option, parse };
}

/** Options of every server. */
export const commonOptions = {
  backend: choice(backends, {
    help: "I/O backend for files and sockets; auto uses io_uring if the kernel allows it",
    initial: "auto",
  }),
  "direct-io": onOff({
    help: "Bypass the page cache; turn off only if the file system lacks Direct I/O",
    initial: platform.directIo,
  }),
  "request-grouping": onOff({
    help: "Let waiting requests share a journal write",
    initial: true,
  }),
  "level-max": levelMaxOption({
    help: "Highest format level to raise to. After a raise, earlier releases cannot open the file",
    defaultText: "what format was given; else the latest",
  }),
  "changed-accounts": size({
    help: "Memory for changed accounts that wait for a checkpoint; the primary sets it for the cluster",
    min: 2 ** 20,
    max: changedPagesLimit * pageSize,
    defaultText: "the current value; at first 1GiB",
  }),
  "log-level": choice(logLevels, { help: "Least severe messages to print", initial: "info" }),
  log: choice(logFormats, {
    help: "Messages as text or as one JSON object a line",
    initial: "pretty",
  }),
};

/** Options of `start`, which `development` does not have. */
export const startOptions = {
  ...commonOptions,
  development: flag(
    "Use small caches to save memory, and allow a data file in memory, as on tmpfs",
  ),
  "cache-grid": size({
    help: "Memory for blocks read from the data file",
    min: 2 ** 20,
    max: blockCacheSizeMax,
    defaultText: "128MiB to 2GiB, by the available memory; with --development 16MiB",
  }),
  "cache-accounts": size({
    help: "Memory for accounts, beyond those that a request touches and those of --changed-accounts",
    min: 2 ** 20,
    max: 2 ** 40,
    defaultText: "1GiB; with --development 64MiB",
  }),
  "cache-filters": size({
    help: "Most memory for the filters that speed up random ids",
    min: 2 ** 20,
    max: filterCacheBytesMax,
    defaultText: "1GiB",
  }),
  "backup-spool": size({
    help: "Memory for recent ops that a backup has not fetched yet. If given, it fills from the start",
    min: spoolBytesMin,
    max: spoolBytesMax,
    defaultText: "256MiB, once a backup connects; with --development 32MiB",
  }),
};

/** Converts the common options to the server's settings. */
export function commonSettings(values: OptionValues<typeof commonOptions>) {
  return {
    backend: values.backend,
    drive: "owned",
    directIo: values["direct-io"],
    grouping: values["request-grouping"],
    levels: levelOptions(values["level-max"], values["changed-accounts"]),
  } as const;
}

function levelOptions(max: number | undefined, changedBytes: number | undefined): LevelOptions {
  if (changedBytes === undefined) return { max };
  return { max, changedPagesMax: Math.floor(changedBytes / pageSize) };
}

/** @throws {CommandError} */
export function oneAddress(list: readonly SocketAddress[]): SocketAddress {
  if (list.length !== 1) {
    throw new CommandError(
      `${list.length} addresses are given, but only one server runs; give one.`,
    );
  }
  return list[0]!;
}

/**
 * Resolves a host name, for code that connects only to IP addresses.
 * @throws {CommandError}
 */
export async function numericAddress({ host, port }: SocketAddress): Promise<SocketAddress> {
  if (isIP(host) !== 0) return { host, port };
  try {
    return { host: (await lookup(host)).address, port };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new CommandError(
      `the name '${host}' cannot be looked up (${code}); check its spelling, or give the IP address.`,
    );
  }
}
