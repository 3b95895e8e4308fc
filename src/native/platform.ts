/**
 * The differences between operating systems that matter to this program. No other module checks the system's name.
 *
 * | | Linux | macOS | Windows |
 * |---|---|---|---|
 * | Writes around the page cache | O_DIRECT | F_NOCACHE only drops pages: not used | not through Node.js |
 * | Making a write durable | fdatasync | F_FULLFSYNC, which Node.js calls for fsync | FlushFileBuffers |
 * | Making a new name durable | fsync of its folder | the same | a folder cannot be synced; NTFS logs its changes |
 * | Asking a process to stop | SIGTERM | SIGTERM | no signal does: SIGTERM ends it at once |
 */
import { constants } from "node:fs";

export interface PlatformRules {
  /** Direct I/O is available, and servers use it unless it is disabled. */
  readonly directIo: boolean;
  readonly syncsFolders: boolean;
  /** A signal can ask a process to stop. Otherwise the process stops when its channel to the parent closes. */
  readonly stopsBySignal: boolean;
}

/**
 * @param name - As in `process.platform`.
 * @param directFlag - The O_DIRECT flag of `open`; undefined if the system has none.
 */
export function platformRules(name: string, directFlag: number | undefined): PlatformRules {
  const windows = name === "win32";
  return {
    directIo: directFlag !== undefined,
    syncsFolders: !windows,
    stopsBySignal: !windows,
  };
}

export const platform: PlatformRules = platformRules(process.platform, constants.O_DIRECT);
