/**
 * Which ledger a backup belongs to: its cluster id, format options, history and data files. A backup has one identity
 * forever. `backup.json` states it, every base repeats it under its digest, and file names carry the backup's id.
 */

import { checkFormatOptions, defaultPreset, type FormatOptions } from "../wal/data-file.ts";
import type { History } from "../wal/history.ts";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { identityName, noBackupId } from "./names.ts";
import { hexOf, isUnreadable, readPart, sha256, statStored, storeText } from "./stored-files.ts";

/** Of the folder's layout and its files. Version 1 has no ids. */
const backupVersion = 2;

const counts = ["replicaCount", "slotCount", "checkpointInterval", "barOps", "clientsMax"] as const;

export type Identity = Readonly<Record<(typeof counts)[number], number>> & {
  /** Decimal. */
  readonly cluster: string;
  /** As `historyText` writes it. */
  readonly history: string;
  /**
   * In a cluster of one, the id of its data file: every embedded ledger has the cluster id 0. Otherwise "", because
   * replicas replace their files.
   */
  readonly file: string;
  /**
   * By replica, the id of the file that `format` or `restore` created; "" or absent if unknown. A cluster that was
   * formatted or restored again has others.
   */
  readonly firstFiles: readonly string[];
  /** Its time of creation and a random number, or `noBackupId`. */
  readonly backupId: string;
};

export interface Backup {
  readonly folder: Folder;
  readonly identity: Identity;
}

export function drawBackupId({ host }: Folder): string {
  return (host.nowNs() / 1_000_000n).toString(16).padStart(12, "0") + hexOf(host.randomWords(1));
}

export function backupIdText(id: string): string {
  if (id === noBackupId) return `${id} (begun by version 0.1.0)`;
  return `${id} (begun ${new Date(Number.parseInt(id.slice(0, 12), 16)).toISOString()})`;
}

export function clusterWords(cluster: bigint): Uint32Array {
  return new Uint32Array(BigUint64Array.of(cluster, cluster >> 64n).buffer);
}

export function formatOf(identity: Identity): FormatOptions {
  const { replicaCount, slotCount, checkpointInterval, barOps, clientsMax } = identity;
  const options = { replicaCount, slotCount, checkpointInterval, barOps, clientsMax };
  return {
    ...defaultPreset,
    ...options,
    cluster: clusterWords(BigInt(identity.cluster)),
    replica: 0,
  };
}

/** A restore from a backup ends all sessions, so it does not matter which had ended before. */
export function historyOf({ history }: Identity): History {
  const [high, low] = [history.slice(0, 8), history.slice(8)];
  return { id: [Number.parseInt(low, 16), Number.parseInt(high, 16)], sessionsEndedOp: 0 };
}

/** Null if they are equal. Otherwise a phrase about `other` that follows "it". */
export function identityDifference(own: Identity, other: Identity): string | null {
  if (own.cluster !== other.cluster) return `belongs to cluster ${other.cluster}`;
  if (counts.some((name) => own[name] !== other[name])) return "was formatted with other options";
  if (own.history !== other.history) return "has another history, as after a restore";
  const sameFiles = own.firstFiles.every(
    (id, index) => id === "" || id === (other.firstFiles[index] || id),
  );
  return own.file === other.file && sameFiles ? null : "is another ledger";
}

/** Returns only the known fields, or null. */
export function checkIdentity(value: unknown): Identity | null {
  if (typeof value !== "object" || value === null) return null;
  const fields = value as Record<string, unknown>;
  const { cluster, history, file, firstFiles = [], backupId = noBackupId } = fields;
  const isFileId = (id: unknown): boolean => typeof id === "string" && /^[0-9a-f]{0,16}$/.test(id);
  if (!isFileId(file) || !Array.isArray(firstFiles) || !firstFiles.every(isFileId)) return null;
  if (typeof backupId !== "string" || !/^(0|[0-9a-f]{20})$/.test(backupId)) return null;
  if (typeof cluster !== "string" || !/^(0|[1-9]\d{0,38})$/.test(cluster)) return null;
  if (typeof history !== "string" || !/^[0-9a-f]{16}$/.test(history)) return null;
  if (BigInt(cluster) >> 128n !== 0n) return null;
  if (counts.some((name) => typeof fields[name] !== "number")) return null;
  const options = Object.fromEntries(counts.map((name) => [name, fields[name]]));
  const identity = {
    cluster,
    history,
    file,
    firstFiles,
    backupId,
    ...options,
  } as unknown as Identity;
  return checkFormatOptions(formatOf(identity)) === null ? identity : null;
}

function versionOf({ backupId }: Identity): number {
  return backupId === noBackupId ? 1 : backupVersion;
}

/** Of the version, and of the fields as `checkIdentity` orders them. */
function identityDigest(identity: Identity): string {
  const text = JSON.stringify([versionOf(identity), checkIdentity(identity)]);
  return sha256(Buffer.from(text)).toString("hex");
}

export async function storeIdentity({ folder, identity }: Backup): Promise<void> {
  const pacioliBackup = versionOf(identity);
  const content = { pacioliBackup, ...identity, digest: identityDigest(identity) };
  await storeText(folder, `${JSON.stringify(content, null, 2)}\n`, () => identityName);
}

/** Undefined unless the bytes are JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

/** @throws {BackupError} if the folder cannot be searched. */
export function isBackupFolder(folder: Folder): boolean {
  const has = (name: string): boolean => statStored(folder, name) !== null;
  return has(identityName) || (has("bases") && has("ends"));
}

/** Null if `backup.json` is missing or damaged. @throws {BackupError} */
export async function readIdentity(
  folder: Folder,
  onUnreadable?: (error: BackupError) => void,
): Promise<Identity | null> {
  if (statStored(folder, identityName) === null) return null;
  let fields: Record<string, unknown>;
  try {
    const read = () => readPart(folder, identityName, 4096);
    // A passing error must not lead to the advice to give the folder up.
    fields = Object(parseJson((await read().catch(read)).bytes));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    onUnreadable?.(error);
    return null;
  }
  const { pacioliBackup: version, digest } = fields;
  const identity = checkIdentity(fields);
  // The digest goes first, because one flipped bit makes a later version.
  if (identity !== null && digest === identityDigest(identity)) {
    return version === versionOf(identity) ? identity : null;
  }
  if (typeof version === "number" && version > backupVersion) {
    throw new BackupError(`'${folder.path}' was written by a newer release; use that release.`);
  }
  return version === 1 && digest === undefined ? identity : null;
}
