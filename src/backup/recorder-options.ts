/** The settings of a running backup, which all its parts share. defaults.ts has the usual values. */
import type { Folder } from "./host.ts";
import type { BackupLink } from "./replicas.ts";

/** Of warnings and errors. */
type BackupLogCode =
  | "backup_copy_failed"
  | "backup_damaged"
  | "backup_gap"
  | "backup_join_failed"
  | "backup_loss"
  | "backup_no_replica"
  | "backup_outdated"
  | "backup_stuck";

export interface RecorderOptions {
  readonly folder: Folder;
  readonly cluster: bigint;
  readonly links: readonly BackupLink[];
  /** Continue until the signal aborts. Otherwise end once everything up to now is restorable. */
  readonly follow: boolean;
  /** How often the log is made durable. */
  readonly intervalMs: number;
  readonly baseEveryMs: number;
  /** How often small segments are joined, and how long they stay after that. A whole number. */
  readonly joinEveryMs: number;
  readonly baseBytesPerSecond: number;
  readonly scrubBytesPerSecond: number;
  /** Null: keep everything. */
  readonly keepMs: number | null;
  /** How long a single run waits for any answer, and for a primary with a quorum. */
  readonly patienceMs: number;
  readonly signal: AbortSignal;
  readonly log: (level: "error" | "warn" | "info", text: string, code?: BackupLogCode) => void;
  readonly onProgress: (blocksDone: number, blocksAll: number) => void;
}

/** Between two questions for the log, once the backup has caught up. */
export const idleMs = 25;
