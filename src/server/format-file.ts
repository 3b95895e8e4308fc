/**
 * Makes the data file of a replica: creates it with an exclusive lock, formats it through the
 * portable backend's file I/O, syncs file and directory. It has another name until it is whole
 * (draft-file.ts), so that whoever finds it can open it, also after a crash. On failure nothing is
 * left behind. A block device is formatted where it is.
 */
import { existsSync, rmSync } from "node:fs";
import type { DataFileError } from "../core/data-file-error.ts";
import { openIo } from "../io/open-io.ts";
import { closeDataFile, fileError, isBlockDevice } from "../native/files.ts";
import { ownRelease } from "../protocol/release.ts";
import {
  checkFormatOptions,
  DataFileLayout,
  defaultPreset,
  developmentPreset,
  type FormatOptions,
} from "../wal/data-file.ts";
import { formatDataFile as formatThrough } from "../wal/format.ts";
import { createDraft, draftOf, drawFileId, publishDraft, removeLeftDrafts } from "./draft-file.ts";

export interface FormatFileOptions {
  readonly path: string;
  /** 128-bit cluster id, four words. */
  readonly cluster: Uint32Array;
  readonly replica: number;
  readonly replicaCount: number;
  readonly development: boolean;
  readonly directIo: boolean;
  /** Undefined takes the preset's. */
  readonly clientsMax: number | undefined;
  /** The file replaces one that was lost: it takes part when the others have told it enough. */
  readonly recovering?: boolean;
}

/**
 * @param onDone - Null, or why there is no data file now, in one sentence.
 * @throws {DataFileError} The file cannot be created.
 */
export function formatFile(
  options: FormatFileOptions,
  onDone: (error: string | null) => void,
): void {
  const preset = options.development ? developmentPreset : defaultPreset;
  const format: FormatOptions = {
    ...preset,
    cluster: options.cluster,
    replica: options.replica,
    replicaCount: options.replicaCount,
    clientsMax: options.clientsMax ?? preset.clientsMax,
  };
  const problem = checkFormatOptions(format);
  if (problem !== null) {
    onDone(`the format options do not work: ${problem}.`);
    return;
  }
  const { path } = options;
  const draft = isBlockDevice(path) ? null : draftOf(path);
  if (draft !== null) {
    if (existsSync(path)) throw fileError(path, "EEXIST");
    removeLeftDrafts(path);
  }
  const { gridAt } = new DataFileLayout(format);
  const file = createDraft(path, draft ?? path, options.directIo, gridAt);
  const { io } = openIo({ backend: "portable", drive: "guest" });
  io.start(() => {});
  const onFormatted = (error: DataFileError | null): void => {
    io.stop(() => {
      const problem = error ?? (draft === null ? null : publishDraft(draft, path));
      if (draft !== null) rmSync(draft, { force: true });
      closeDataFile(file);
      onDone(problem === null ? null : problem.message);
    });
  };
  const recovering = options.recovering ?? false;
  const fileId = drawFileId();
  formatThrough(io, file.fd, format, ownRelease, onFormatted, recovering, fileId);
}
