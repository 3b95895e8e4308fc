/**
 * Clean-up that never hides a failure. On a volume that has failed, closing and removing fail too, and an exception
 * here would replace the cause, or end a program that embeds the ledger.
 *
 * Invariant: nothing depends on these calls. What must be durable was synced before, and what stays behind is what a
 * crash would leave.
 */
import { closeSync, rmSync } from "node:fs";

/** The descriptor is free even if the system reports an error. Closing one twice is a bug, and throws. */
export function closeQuietly(fd: number): void {
  try {
    closeSync(fd);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EBADF") throw error;
  }
}

/** Removes a temporary file, or a temporary folder with its content. */
export function discardTree(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch {
    // The caller reports the first failure.
  }
}
