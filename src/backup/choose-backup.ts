/**
 * Decides which backup a folder stands for. A copy may hold several: after a restore, a new backup begins under the
 * old path, and the tool that copies it lays its files over the old ones. Their names keep them apart.
 *
 * Invariant: without an explicit id, a backup is chosen only if `backup.json` and the backups' ages agree on it.
 */

import { join } from "node:path";
import { BackupError } from "./backup-error.ts";
import { identityOfBase } from "./bases.ts";
import type { Folder } from "./host.ts";
import { backupIdText, type Identity, isBackupFolder, readIdentity } from "./identity.ts";
import { backupIdOf, identityName, type Stored, type StoredMoment } from "./names.ts";
import { draftsName, statStored } from "./stored-files.ts";

interface Chosen {
  readonly identity: Identity;
  /** `backup.json` is missing or damaged. */
  readonly lacksIdentity: boolean;
  readonly otherIds: readonly string[];
}

/**
 * @param wanted - An id from the user, or the identity that a running backup knows.
 * @throws {BackupError}
 */
export async function chooseBackup(
  folder: Folder,
  bases: readonly StoredMoment[],
  log: readonly Stored[],
  wanted: string | Identity | undefined,
): Promise<Chosen> {
  let hasDiskError = false;
  const stated = await readIdentity(folder, ({ cause }) => {
    hasDiskError = cause !== undefined;
  });
  const found = new Set([...bases, ...log].map(backupIdOf));
  if (stated !== null) found.add(stated.backupId);
  // An id begins with the time of its creation.
  const ids = [...found].sort();
  const id = typeof wanted === "object" ? wanted.backupId : (wanted ?? ids.at(-1));
  const isClear = stated === null ? ids.length < 2 : stated.backupId === id;
  if (typeof wanted === "string" ? ids.length > 0 && !found.has(wanted) : !isClear) {
    const why =
      typeof wanted === "string"
        ? `has no backup ${wanted}`
        : `holds several backups, and its ${identityName} does not name the newest`;
    throw new BackupError(
      `'${folder.path}' ${why}; to read it, give --backup-id with one of ${ids.map(backupIdText).join(", ")}.`,
    );
  }
  let identity = typeof wanted === "object" ? wanted : stated?.backupId === id ? stated : null;
  for (const file of bases.filter((base) => backupIdOf(base) === id).reverse()) {
    identity ??= await identityOfBase(folder, file);
  }
  if (identity === null && hasDiskError) {
    throw new BackupError(
      `cannot read '${join(folder.path, identityName)}' (EIO); check the disk, and if the error stays, ` +
        "use another copy of the backup, or back up into a new folder.",
    );
  }
  if (identity === null) throw noIdentity(folder, stated === null ? undefined : id);
  return {
    identity,
    lacksIdentity: stated === null,
    otherIds: ids.filter((other) => other !== id),
  };
}

function noIdentity(folder: Folder, id: string | undefined): BackupError {
  const { path } = folder;
  if (id !== undefined) {
    return new BackupError(
      `backup ${id} in '${path}' has no intact base; give another --backup-id.`,
    );
  }
  if (!isBackupFolder(folder) && statStored(folder, draftsName) !== null) {
    return new BackupError(
      `'${path}' holds no backup yet; if 'pacioli backup' writes there, it has not reached a replica, so see its log.`,
    );
  }
  return new BackupError(
    isBackupFolder(folder)
      ? `'${join(path, identityName)}' is missing or damaged, and so are the bases; use another copy of the backup, or back up into a new folder.`
      : `'${path}' is not a backup, because it has no ${identityName}; give the folder that 'pacioli backup' wrote.`,
  );
}
