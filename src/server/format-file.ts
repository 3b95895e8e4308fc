/**
 * Creates the data file of a replica: takes an exclusive lock, formats the file through the portable backend's file
 * I/O, and syncs the file and its directory. The file has another name until it is complete (draft-file.ts), so a file
 * under the final name can always be opened, even after a crash. A failure leaves nothing behind. A block device is
 * formatted in place.
 */
import { existsSync } from "node:fs";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { levelOfCompactJournals } from "../core/format-level.ts";
import { closeDataFile, fileError, isBlockDevice } from "../io/files.ts";
import { discard } from "../io/give-name.ts";
import { openIo } from "../io/open-io.ts";
import { ownRelease } from "../protocol/release.ts";
import {
  checkFormatOptions,
  compactPreset,
  DataFileLayout,
  defaultPreset,
  developmentPreset,
  type FormatOptions,
  type FormatPreset,
} from "../wal/data-file.ts";
import { formatDataFile, type OnFormatting } from "../wal/format.ts";
import { createDraft, draftOf, drawFileId, publishDraft, removeLeftDrafts } from "./draft-file.ts";

interface FormatFileOptions {
  readonly path: string;
  /** 128-bit cluster id. */
  readonly cluster: bigint;
  readonly replica: number;
  readonly replicaCount: number;
  readonly development: boolean;
  /** A development file of a single server gets a compact journal, unless it must stay below the level for that. */
  readonly compact?: boolean;
  /** Default: the preset's value. */
  readonly clientsMax?: number | undefined;
  /** See `FormatOptions.levelMax`. */
  readonly levelMax?: number | undefined;
  /** The file replaces a lost one. Its replica participates once it has learned enough from its peers. */
  readonly recovering?: boolean;
  readonly onProgress?: OnFormatting;
}

/** @throws {DataFileError} on failure, which leaves no file behind. */
export async function formatFile(options: FormatFileOptions): Promise<void> {
  const preset = presetOf(options);
  const format: FormatOptions = {
    ...preset,
    cluster: wordsOf(options.cluster),
    replica: options.replica,
    replicaCount: options.replicaCount,
    clientsMax: options.clientsMax ?? preset.clientsMax,
    levelMax: options.levelMax,
  };
  const problem = checkFormatOptions(format);
  if (problem !== null) {
    throw new DataFileError(
      DataFileErrorCode.options,
      `the format options are invalid: ${problem}.`,
    );
  }
  const { path, recovering = false } = options;
  const draft = isBlockDevice(path) ? null : draftOf(path);
  if (draft !== null) {
    if (existsSync(path)) throw fileError(path, "EEXIST");
    removeLeftDrafts(path);
  }
  const { gridAt } = new DataFileLayout(format);
  // Through the page cache: `start` reports a file system without Direct I/O.
  const file = createDraft(path, draft ?? path, false, gridAt);
  const { io } = openIo({ backend: "portable", drive: "guest" });
  io.start(() => {});
  const failure = await new Promise<DataFileError | null>((resolve) => {
    formatDataFile(
      io.files,
      file.fd,
      format,
      ownRelease,
      resolve,
      recovering,
      drawFileId(),
      options.onProgress,
    );
  });
  await new Promise<void>((resolve) => io.stop(resolve));
  const error = failure ?? (draft === null ? null : publishDraft(draft, path));
  if (draft !== null) discard(draft);
  closeDataFile(file);
  if (error !== null) throw error;
}

function presetOf({ development, compact, levelMax }: FormatFileOptions): FormatPreset {
  if (!development) return defaultPreset;
  const isHeldBack = levelMax !== undefined && levelMax < levelOfCompactJournals.number;
  return compact && !isHeldBack ? compactPreset : developmentPreset;
}

function wordsOf(id: bigint): Uint32Array {
  return Uint32Array.from([0n, 32n, 64n, 96n], (shift) => Number((id >> shift) & 0xffff_ffffn));
}
