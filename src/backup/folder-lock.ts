/**
 * Opens a backup folder for writing. One process writes at a time, under the same lock as a data file's. Readers need no
 * lock, because files never change, and they find a segment again that was joined meanwhile.
 */

import { dirname, join, resolve } from "node:path";
import { codeOf } from "../native/system/file-errors.ts";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { isBackupFolder } from "./identity.ts";
import { identityName, notesName } from "./names.ts";
import {
  draftsName,
  hexOf,
  listStored,
  makeFolder,
  statStored,
  syncFolder,
  writing,
} from "./stored-files.ts";

const lockName = "writer";

/** What a new folder may already hold: the leftovers of a first attempt, and those of file systems and desktops. */
const harmless = new RegExp(`^\\./(${lockName}(\\.lock.*)?|${draftsName}|lost\\+found|\\..*)$`);

/** The name of an unfinished file, or of a temporary data file and its lock. */
const draft = new RegExp(`^${draftsName}/[0-9a-f]{16}(\\..*)?$`);

/**
 * Creates the folder if needed, and removes the unfinished files of an earlier process.
 * @returns A function that releases the lock.
 * @throws {BackupError}
 */
export async function lockFolder(folder: Folder): Promise<() => void> {
  await writing(folder.path, () => makeFolder(folder, "."));
  const volatile = folder.host.files.volatileText(folder.path);
  if (volatile !== null) throw new BackupError(`${volatile}.`);
  const entries = await listStored(folder, ".", 1);
  if (!isBackupFolder(folder) && !entries.every((entry) => harmless.test(entry))) {
    throw new BackupError(
      `'${folder.path}' holds other files, or a backup without its backup.json; give a new or empty folder.`,
    );
  }
  await checkOwner(folder);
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
      await syncFolders(folder);
      if (!isBackupFolder(folder)) await syncParents(folder);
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

/**
 * Only their owner can read a backup's files, so one run as root would lock the scheduled runs out. A new file shows
 * whom this process writes as, also on a share that maps users.
 */
async function checkOwner(folder: Folder): Promise<void> {
  const { path, host } = folder;
  const owner = statStored(folder, identityName)?.uid;
  if (owner === undefined) return;
  const probe = join(path, `${lockName}.${hexOf(host.randomWords(2))}`);
  let writer: number;
  try {
    const file = await writing(path, () => host.files.open(probe, "create"));
    writer = (await writing(path, () => file.stat().finally(() => file.close()))).uid;
  } catch (error) {
    // The backup must still get as far as pruning.
    if (error instanceof BackupError && error.isDiskFull) return;
    throw error;
  }
  await writing(path, () => host.files.remove(probe));
  if (writer === owner) return;
  throw new BackupError(
    `'${path}' is a backup of user ${owner}, who could not read what user ${writer} adds to it; run the command ` +
      `with "sudo -u '#${owner}'", or take the folder over with 'chown -R'.`,
  );
}

/** A process that was killed may have left names that are not durable yet, and this one is about to rely on them. */
async function syncFolders(folder: Folder): Promise<void> {
  const inner = [
    ...(await listStored(folder, "blocks", 1)),
    ...(await listStored(folder, "log", 1)),
  ];
  for (const name of [".", "bases", "blocks", "ends", "log", notesName, ...inner]) {
    if (statStored(folder, name)?.isFile() === false) await syncFolder(folder, name);
  }
}

/** A killed process, or the user, may have just created the folder and its parents. A power loss would take it all. */
async function syncParents(folder: Folder): Promise<void> {
  for (let path = resolve(folder.path); path !== dirname(path); path = dirname(path)) {
    try {
      await syncFolder(folder, dirname(path));
    } catch (error) {
      // No backup has created a folder that it may not open.
      if (!["EACCES", "EPERM", "EROFS", "ERR_ACCESS_DENIED"].includes(codeOf(error))) throw error;
    }
  }
}
