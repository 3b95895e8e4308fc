/** Names of the copies that a server saves when its data file was deleted while in use (server/file-watch.ts). */
import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";

export function savedCopyName(fileName: string, processId: number): string {
  return `${fileName}.saved-${processId}`;
}

/** A saved copy beside this path, or null. */
export function findSavedCopy(path: string): string | null {
  const folder = dirname(path);
  try {
    const found = readdirSync(folder).find(
      (name) => name === savedCopyName(basename(path), Number(/\d+$/.exec(name)?.[0])),
    );
    return found === undefined ? null : join(folder, found);
  } catch {
    return null; // Only advice depends on it.
  }
}
