/**
 * On Windows, a virus scanner or indexer opens each new file for a moment, and the file cannot be renamed or removed
 * meanwhile. Such a call is repeated for about 5 s.
 *
 * Invariant: only calls that change a name are repeated, never a write or a sync.
 */
import { setTimeout } from "node:timers/promises";
import { platform } from "../native/system/platform.ts";
import { sleep } from "./locks/sleep.ts";

const pauseFirstMs = 10;
const pauseLastMs = 2560;

export function whenFreeSync(change: () => void): void {
  for (let pauseMs = pauseFirstMs; ; pauseMs *= 2) {
    try {
      change();
      return;
    } catch (error) {
      if (!mayBeBusy(error) || pauseMs > pauseLastMs) throw error;
    }
    sleep(pauseMs);
  }
}

export async function whenFree(change: () => Promise<void>): Promise<void> {
  for (let pauseMs = pauseFirstMs; ; pauseMs *= 2) {
    try {
      return await change();
    } catch (error) {
      if (!mayBeBusy(error) || pauseMs > pauseLastMs) throw error;
    }
    await setTimeout(pauseMs);
  }
}

export function mayBeBusy(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return platform.openFilesKeepNames && (code === "EPERM" || code === "EACCES" || code === "EBUSY");
}
