/** Where a server saves its data file if that was deleted while in use (server/file-watch.ts). */
import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

/** The file's folder or, if that was deleted too, its nearest existing ancestor. */
export function savingFolder(path: string): string {
  let folder = dirname(resolve(path));
  while (!existsSync(folder) && folder !== dirname(folder)) folder = dirname(folder);
  return folder;
}

/** A name that is free in the saving folder. Process ids repeat, above all in containers. */
export function savedCopyName(path: string, processId: number): string {
  const folder = savingFolder(path);
  const first = `${basename(path)}.saved-${processId}`;
  let name = first;
  for (let count = 2; existsSync(join(folder, name)); count += 1) name = `${first}-${count}`;
  return name;
}

/** A sentence about the newest saved copy of a missing data file, or null if there is none. */
export function savedCopyText(path: string): string | null {
  const folder = savingFolder(path);
  const prefix = `${basename(path)}.saved-`;
  try {
    const [newest] = readdirSync(folder)
      .filter((name) => name.startsWith(prefix) && /^\d+(-\d+)?$/.test(name.slice(prefix.length)))
      .map((name) => ({ path: join(folder, name), time: statSync(join(folder, name)).mtime }))
      .sort((a, b) => b.time.getTime() - a.time.getTime());
    if (newest === undefined) return null;
    // An older state of a replica would forget what it has acknowledged since.
    return (
      `A deleted file of this name was saved as '${newest.path}' at ${newest.time.toISOString()}; ` +
      "use it only if it is this replica's and the replica has not run since."
    );
  } catch {
    return null; // Only advice depends on it.
  }
}
