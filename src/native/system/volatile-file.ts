/**
 * Keeps a ledger in a file, and a backup, from reporting writes as safe that the next reboot erases. The temporary
 * folder is exempt: tests keep their files there, and many systems empty it at a reboot even if it is on a disk.
 */
import { existsSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { memoryFileSystem } from "./page-cache.ts";

/** Returns null if the file or folder may take writes. For a file that is about to be created, its folder counts. */
export function volatileText(path: string, content = "acknowledged writes"): string | null {
  const place = existsSync(path) ? path : dirname(path);
  const memory = memoryFileSystem(place);
  if (memory === null) return null;
  const inside = (folder: string): string => join(realpathSync(folder), "/");
  const temporary = [tmpdir(), "/tmp"].filter((folder) => existsSync(folder)).map(inside);
  if (temporary.some((folder) => inside(place).startsWith(folder))) return null;
  return (
    `'${path}' is stored in memory (${memory}), so a reboot would erase ${content}; move it to a disk, or ` +
    "into the temporary folder ($TMPDIR) if its data may be lost"
  );
}
