/**
 * Opens a backup folder for writing. One process writes at a time, under the same lock as a data file's. Readers need no
 * lock, because files never change.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { sectorSize } from "../core/limits.ts";
import { closeDataFile, openDataFile } from "../io/files.ts";
import { BackupError } from "./backup-error.ts";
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
export async function lockFolder(folder: string): Promise<() => void> {
  await writing(folder, () => makeFolder(folder));
  const entries = await listStored(folder, ".", 1);
  if (!isBackupFolder(folder) && !entries.every((entry) => harmless.test(entry))) {
    throw new BackupError(
      `'${folder}' holds other files, or a backup without its backup.json; give a new or empty folder.`,
    );
  }
  const unlock = lock(folder);
  try {
    await writing(folder, async () => {
      await makeFolder(join(folder, draftsName));
      for (const name of await listStored(folder, draftsName, 1)) {
        if (draft.test(name)) await rm(join(folder, name), { force: true });
      }
    });
    return unlock;
  } catch (error) {
    unlock();
    throw error;
  }
}

function lock(folder: string): () => void {
  const path = join(folder, lockName);
  try {
    const creates = existsSync(path) ? {} : { create: { sizeBytes: sectorSize } };
    const file = openDataFile(path, { directIo: false, ...creates });
    return () => closeDataFile(file);
  } catch (error) {
    if (!(error instanceof DataFileError)) throw error;
    const taken =
      error.code === DataFileErrorCode.locked || error.code === DataFileErrorCode.exists;
    if (!taken) throw new BackupError(error.message);
    throw new BackupError(
      `another backup is writing to '${folder}'; wait for it, or give another folder.`,
    );
  }
}
