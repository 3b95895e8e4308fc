/**
 * Which cluster a backup belongs to: its id, its format options and its history. A folder has one identity forever.
 * `backup.json` states it, and every base repeats it under its digest.
 */

import { join } from "node:path";
import { checkFormatOptions, defaultPreset, type FormatOptions } from "../wal/data-file.ts";
import type { History } from "../wal/history.ts";
import { BackupError } from "./backup-error.ts";
import type { Folder } from "./host.ts";
import { identityName } from "./names.ts";
import { readPart, statStored } from "./stored-files.ts";

/** Of the folder's layout and its files. */
const backupVersion = 1;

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
};

export function clusterWords(cluster: bigint): Uint32Array {
  return new Uint32Array(BigUint64Array.of(cluster, cluster >> 64n).buffer);
}

export function formatOf(identity: Identity): FormatOptions {
  const { cluster, history: _, file: __, ...options } = identity;
  return { ...defaultPreset, ...options, cluster: clusterWords(BigInt(cluster)), replica: 0 };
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
  return own.file === other.file ? null : "is another ledger";
}

/** Returns only the known fields, or null. */
export function checkIdentity(value: unknown): Identity | null {
  if (typeof value !== "object" || value === null) return null;
  const fields = value as Record<string, unknown>;
  const { cluster, history, file } = fields;
  if (typeof file !== "string" || !/^[0-9a-f]{0,16}$/.test(file)) return null;
  if (typeof cluster !== "string" || !/^(0|[1-9]\d{0,38})$/.test(cluster)) return null;
  if (typeof history !== "string" || !/^[0-9a-f]{16}$/.test(history)) return null;
  if (BigInt(cluster) >> 128n !== 0n) return null;
  if (counts.some((name) => typeof fields[name] !== "number")) return null;
  const options = Object.fromEntries(counts.map((name) => [name, fields[name]]));
  const identity = { cluster, history, file, ...options } as Identity;
  return checkFormatOptions(formatOf(identity)) === null ? identity : null;
}

export function identityText(identity: Identity): string {
  return `${JSON.stringify({ pacioliBackup: backupVersion, ...identity }, null, 2)}\n`;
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
  return statStored(folder, identityName) !== null;
}

/** @throws {BackupError} */
export async function readIdentity(folder: Folder): Promise<Identity> {
  const path = join(folder.path, identityName);
  if (!isBackupFolder(folder)) {
    throw new BackupError(
      `'${folder.path}' is not a backup, because it has no ${identityName}; give the folder that 'pacioli backup' wrote.`,
    );
  }
  const value = parseJson((await readPart(folder, identityName, 4096)).bytes);
  const version = (value as { pacioliBackup?: unknown } | null | undefined)?.pacioliBackup;
  if (typeof version === "number" && version > backupVersion) {
    throw new BackupError(`'${folder.path}' was written by a newer release; use that release.`);
  }
  const identity = version === backupVersion ? checkIdentity(value) : null;
  if (identity !== null) return identity;
  throw new BackupError(`'${path}' is damaged; replace it from another copy of the backup.`);
}
