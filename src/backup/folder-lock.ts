/**
 * Opens a backup folder for writing. One process writes at a time, under the same lock as a data file's. Readers need no
 * lock, because files never change.
 */

import { join } from "node:path";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { isBackupFolder } from "./identity.ts";
import { draftsName, listStored, makeFolder, writing } from "./stored-files.ts";

const lockName = "writer";

/** What a new folder may already hold: the leftovers of a first attempt, and those of file systems and desktops. */
const harmless = new RegExp(`^\\./(${lockName}(\\.lock.*)?|${draftsName}|lost\\+found|\\..*)$`);

/** The name of an unfinished file. */
const draft = new RegExp(`^${draftsName}/[0-9a-f]{16}$`);

/**
 * Creates the folder if needed, and removes the unfinished files of an earlier process.
 * @returns A function that releases the lock.
 * @throws {BackupError}
 */
export async function lockFolder(folder: Folder): Promise<() => void> {
  await writing(folder.path, () => makeFolder(folder, "."));
  const entries = await listStored(folder, ".", 1);
  if (!isBackupFolder(folder) && !entries.every((entry) => harmless.test(entry))) {
    throw new BackupError(
      `'${folder.path}' holds other files, or a backup without its backup.json; give a new or empty folder.`,
    );
  }
  const lockPath = join(folder.path, lockName);
  const unlock = await writing(lockPath, async () => folder.host.files.lock(lockPath));
  if (unlock === null) {
    throw new BackupError(
      `another backup is writing to '${folder.path}'; wait for it, or give another folder.`,
    );
  }
  try {
    await writing(folder.path, async () => {
      await makeFolder(folder, draftsName);
      for (const name of await listStored(folder, draftsName, 1)) {
        if (draft.test(name)) await folder.host.files.remove(join(folder.path, name));
      }
    });
    return unlock;
  } catch (error) {
    unlock();
    throw error;
  }
}
