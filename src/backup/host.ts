/**
 * Everything that a backup needs from its machine: files, clocks and randomness. system-host.ts has the real ones, and
 * the simulator has its own, so that it runs this folder's code from a seed.
 *
 * Invariant: no other file here uses the system's files, clocks, timers or randomness.
 */
import type { FileHandle, FileIo } from "../io/io.ts";
import type { ComposeOptions } from "../server/compose.ts";
import type { FormatOptions } from "../wal/data-file.ts";

/** A backup's folder. */
export interface Folder {
  readonly path: string;
  readonly host: Host;
  /** Its files are read from the disk, not from the page cache. */
  readonly isUncached?: boolean;
}

export interface Host {
  readonly files: Files;
  /** Nanoseconds since 1970, rounded up so that no moment of the past looks later. */
  nowNs(): bigint;
  monotonicMs(): number;
  /** Resolves early, and without an error, when the signal aborts. With 0, it only lets other work run. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>;
  randomWords(count: number): Uint32Array;
  /** Lends a new data file of zeros. It appears at its path only if `use` succeeds and the request says to keep it. */
  withDraft<T>(request: DraftRequest, use: (draft: Draft) => Promise<T>): Promise<T>;
}

/**
 * The calls of a POSIX file system, with its errors (`code` and `syscall`) and its promises: content is durable after
 * the file's sync, and a new, changed or removed name after the sync of its folder.
 */
export interface Files {
  /**
   * `create` fails if the file exists. `direct` writes past the page cache, or fails with EINVAL. `check` reads past
   * it, where the system can.
   */
  open(path: string, purpose: "read" | "check" | "create" | "direct"): Promise<OpenFile>;
  /** Null if it is absent. Synchronous, because a month of segments that are not joined is half a million files. */
  stat(path: string): FileStatus | null;
  list(path: string): Promise<string[]>;
  /** On the disk of this folder. Infinity if its file system does not say. */
  freeBytes(path: string): Promise<number>;
  /** Why a reboot would erase this folder, and what to do, without a full stop. Null if it may hold a backup. */
  volatileText(path: string): string | null;
  /** With its parents. Resolves with the first folder that it had to create. */
  makeFolder(path: string): Promise<string | undefined>;
  syncFolder(path: string): Promise<void>;
  /** Replaces a file at `to`. */
  rename(from: string, to: string): Promise<void>;
  /** Succeeds if it is absent. */
  remove(path: string): Promise<void>;
  /** Fails unless it is empty. */
  removeFolder(path: string): Promise<void>;
  /** Returns a function that releases the lock, or null if another process has it. It ends with its process. */
  lock(path: string): (() => void) | null;
}

export interface FileStatus {
  readonly size: number;
  readonly uid: number;
  /** Of the last write. Milliseconds since 1970. */
  readonly mtimeMs: number;
  isFile(): boolean;
}

/** A part of Node's `FileHandle`. Reads and writes may be short. */
export interface OpenFile {
  stat(): Promise<FileStatus>;
  read(to: Uint8Array, at: number, length: number, from: number): Promise<{ bytesRead: number }>;
  write(
    from: Uint8Array,
    at: number,
    length: number,
    to: number,
  ): Promise<{ bytesWritten: number }>;
  sync(): Promise<void>;
  datasync(): Promise<void>;
  close(): Promise<void>;
}

export interface DraftRequest {
  readonly path: string;
  readonly format: FormatOptions;
  readonly sizeBytes: number;
  readonly keeps: boolean;
}

/** A data file that a restore is building. */
export interface Draft {
  readonly file: FileHandle;
  readonly io: FileIo;
  /** The same without syncs. Nothing needs to be durable before the draft's last sync. */
  readonly quickIo: FileIo;
  /** Synchronous, and not durable. */
  write(bytes: Uint8Array, at: number): void;
  drawFileId(): Uint32Array;
  /** What a replay on this file computes with. Call it once. */
  resources(): Pick<ComposeOptions, Resource>;
}

type Resource =
  | "allocateWords"
  | "computeIo"
  | "extend"
  | "fileSize"
  | "gridBlocksMax"
  | "memory"
  | "sparseMemory"
  | "time";
