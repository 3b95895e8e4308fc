/**
 * The differences between operating systems that matter to this program. Those of locks are in io/locks/.
 *
 * | | Linux | macOS | Windows |
 * |---|---|---|---|
 * | Writes around the page cache | O_DIRECT | F_NOCACHE only drops pages: not used | the addon cannot check it: not used |
 * | Making a write durable | fdatasync | F_FULLFSYNC (flush.ts) | FlushFileBuffers |
 * | Making a new name durable | fsync of its folder | the same | the same, if the file system allows it |
 * | Asking a process to stop | SIGTERM | SIGTERM | no signal does: SIGTERM ends it at once |
 */
import { constants } from "node:fs";

export interface PlatformRules {
  /** Direct I/O is available, and servers use it unless it is disabled. Ask here before you use `O_DIRECT`. */
  readonly directIo: boolean;
  /** Every folder can be synced. Otherwise it is only tried. */
  readonly syncsFolders: boolean;
  /** The syncs of node:fs may succeed although the drive was not flushed. */
  readonly hidesFlushErrors: boolean;
  /** Another program that has a file open can keep it from being renamed or removed. */
  readonly openFilesKeepNames: boolean;
  /** The system's copy of a file fails before it writes if the file cannot fit. */
  readonly copyChecksSpace: boolean;
  /** Memory that was never touched counts against no limit. */
  readonly overcommits: boolean;
  /** Discarded pages read as zeros. */
  readonly discardZeroes: boolean;
  /** Commands run in `sh`, not in cmd.exe. */
  readonly posixShell: boolean;
  /** A signal can ask a process to stop. Otherwise the process stops when its channel to the parent closes. */
  readonly stopsBySignal: boolean;
}

/**
 * @param name - As in `process.platform`.
 * @param directFlag - The O_DIRECT flag of `open`; undefined if the system has none. Node.js also has one on Windows.
 */
export function platformRules(name: string, directFlag: number | undefined): PlatformRules {
  const windows = name === "win32";
  return {
    directIo: !windows && directFlag !== undefined,
    syncsFolders: !windows,
    hidesFlushErrors: name === "darwin",
    openFilesKeepNames: windows,
    copyChecksSpace: windows,
    overcommits: !windows,
    discardZeroes: name === "linux",
    posixShell: !windows,
    stopsBySignal: !windows,
  };
}

export const platform: PlatformRules = platformRules(process.platform, constants.O_DIRECT);
