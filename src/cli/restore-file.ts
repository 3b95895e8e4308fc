/**
 * The checks that `restore` runs on a copy before it creates a data file from it. Every replica is restored from this
 * one file, so nothing it lacks can be repaired. The copy must be complete, and every block of its checkpoint is read
 * and verified.
 */
import { existsSync } from "node:fs";
import { isBlockDevice } from "../io/files.ts";
import type { AdoptedLog } from "../server/adopt-copy.ts";
import { FileAtRest } from "../server/at-rest/file-at-rest.ts";
import { checkGrid } from "../server/at-rest/grid.ts";
import { restoreFile } from "../server/restore-file.ts";
import { DataFileLayout, type FormatOptions } from "../wal/data-file.ts";
import type { SuperblockContent } from "../wal/inspect.ts";
import { CommandError } from "./command-error.ts";
import { readSuperblock, usable } from "./inspect/inspect.ts";
import { replicaIndex } from "./new-data-file.ts";

export interface RestoreSettings {
  readonly from: string;
  readonly path: string;
  readonly replica: number | undefined;
  /** Accept the copy even if it is damaged. */
  readonly damaged: boolean;
  /** Only check the copy's checkpoint. */
  readonly dryRun: boolean;
}

interface Restored {
  readonly replica: number;
  readonly format: FormatOptions;
  /** Null in a dry run. */
  readonly log: AdoptedLog | null;
}

type OnProgress = (what: string, done: number, all: number) => void;

/** @throws {CommandError} or {DataFileError}; nothing is left behind then. */
export async function restoreDataFile(
  settings: RestoreSettings,
  onProgress: OnProgress,
): Promise<Restored> {
  const { from, path, damaged } = settings;
  if (!existsSync(from)) {
    throw new CommandError(`there is no backup or copy '${from}'; check the path after --from.`);
  }
  if (isBlockDevice(from)) {
    throw new CommandError(
      `'${from}' is a block device; copy its contents into a file first, and give that after --from.`,
    );
  }
  const source = new FileAtRest(from);
  try {
    const superblock = usable(readSuperblock(from, source), from);
    const { format } = superblock;
    const replica = replicaIndex(settings.replica, format.replicaCount);
    checkComplete(from, source, superblock);
    if (!damaged) await checkBlocks(from, source, superblock, onProgress);
    if (settings.dryRun) return { replica, format, log: null };
    return await new Promise((resolve, reject) => {
      const all = source.sizeBytes;
      const copied = (bytes: number): void => onProgress("copying", bytes, all);
      restoreFile({ from, path, replica, damaged, onProgress: copied }, (error, log) => {
        if (log === null) reject(new CommandError(error!));
        else resolve({ replica, format, log });
      });
    });
  } finally {
    source.close();
  }
}

/** A copy of a replica that was still fetching data from its peers is incomplete. */
function checkComplete(from: string, file: FileAtRest, superblock: SuperblockContent): void {
  const { gridAt } = new DataFileLayout(superblock.format);
  if (file.sizeBytes < gridAt) {
    throw new CommandError(
      `'${from}' is an incomplete copy: it has ${file.sizeBytes} bytes, but the ` +
        `journal and replies alone need ${gridAt}; use another copy.`,
    );
  }
  if (superblock.recovering) {
    throw new CommandError(
      `'${from}' comes from a replica that was still being rebuilt from the others; use another replica's copy.`,
    );
  }
  if (superblock.syncOpMax > 0) {
    throw new CommandError(
      `'${from}' comes from a replica that was still fetching its cluster's checkpoint; use ` +
        "another replica's copy.",
    );
  }
}

async function checkBlocks(
  from: string,
  file: FileAtRest,
  superblock: SuperblockContent,
  onProgress: OnProgress,
): Promise<void> {
  const layout = new DataFileLayout(superblock.format);
  const { damaged, problems } = await checkGrid(file, layout, superblock, (done, all) => {
    if (done % 256 === 0) onProgress("checking", done, all);
  });
  if (damaged.length + problems.length === 0) return;
  throw new CommandError(
    `the checkpoint in '${from}' is damaged, and no replica could repair it; 'pacioli inspect ` +
      "integrity' lists the damage. Use another copy, or give --damaged.",
  );
}
