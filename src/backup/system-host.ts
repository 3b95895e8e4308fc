/** The real files, clocks and randomness behind host.ts. */

import { randomFillSync } from "node:crypto";
import { constants, openSync, statSync } from "node:fs";
import { mkdir, open, readdir, rename, rm, rmdir, statfs } from "node:fs/promises";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { whenFree } from "../io/busy-files.ts";
import { lockDataFile, unlockDataFile } from "../io/locks/data-file-lock.ts";
import { closeQuietly } from "../native/system/clean-up.ts";
import { syncDirectory } from "../native/system/create-data-file.ts";
import { withFlush } from "../native/system/flush.ts";
import { platform } from "../native/system/platform.ts";
import { volatileText } from "../native/system/volatile-file.ts";
import { BackupError } from "./backup-error.ts";
import { openForDiskReads, readFlags } from "./disk-reads.ts";
import type { Files, Folder, Host } from "./host.ts";

const files: Files = {
  async open(path, purpose) {
    if (purpose === "create") return withFlush(await open(path, "wx", 0o600));
    if (purpose === "read") return open(path, readFlags);
    if (purpose === "check") return openForDiskReads(path);
    if (!platform.directIo) throw Object.assign(new Error("no Direct I/O"), { code: "EINVAL" });
    return open(path, constants.O_WRONLY | constants.O_DIRECT);
  },
  stat: (path) => statSync(path, { throwIfNoEntry: false }) ?? null,
  list: (path) => readdir(path),
  async freeBytes(path) {
    const disk = await statfs(path).catch(() => null);
    return disk === null || disk.blocks === 0 ? Number.POSITIVE_INFINITY : disk.bavail * disk.bsize;
  },
  volatileText: (path) => volatileText(path, "the backup"),
  makeFolder: (path) => mkdir(path, { recursive: true, mode: 0o700 }),
  async syncFolder(path) {
    if (!platform.syncsFolders) return syncDirectory(path);
    const handle = withFlush(await open(path, "r"));
    await handle.sync().finally(() => handle.close().catch(() => {}));
  },
  rename: (from, to) => whenFree(() => rename(from, to)),
  remove: (path) => whenFree(() => rm(path, { force: true })),
  removeFolder: (path) => rmdir(path),
  lock,
};

/** The same lock as a data file's. */
function lock(path: string): (() => void) | null {
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
  try {
    lockDataFile(path, fd);
  } catch (error) {
    closeQuietly(fd);
    if (!(error instanceof DataFileError)) throw error;
    if (error.code === DataFileErrorCode.locked) return null;
    throw new BackupError(error.message);
  }
  return () => {
    unlockDataFile(fd);
    closeQuietly(fd);
  };
}

export const systemHost: Host = {
  files,
  nowNs: () => BigInt(Date.now() + 1) * 1_000_000n,
  monotonicMs: () => performance.now(),
  sleep: (milliseconds, signal) =>
    milliseconds === 0 ? nextTurn() : sleep(milliseconds, undefined, { signal }).catch(() => {}),
  randomWords: (count) => randomFillSync(new Uint32Array(count)),
  // Taking a backup rarely needs a data file, and would load a whole replica's code with it.
  withDraft: async (request, use) => (await import("./system-draft.ts")).withDraft(request, use),
};

export function folderAt(path: string, host = systemHost): Folder {
  return { path, host };
}
