/** Keeps a command that serves a data file from acknowledging writes that the next reboot erases. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { memoryFileSystem } from "../native/system/page-cache.ts";
import { CommandError } from "./command-error.ts";

/** For a file that is about to be created, its folder counts. @throws {CommandError} */
export function checkDurable(path: string, { creates }: { readonly creates: boolean }): void {
  const memory = memoryFileSystem(creates && !existsSync(path) ? dirname(path) : path);
  if (memory === null) return;
  throw new CommandError(
    `'${path}' is stored in memory (${memory}), so a reboot would erase acknowledged writes; move it to a disk, or add ` +
      "--development if its data may be lost.",
  );
}
