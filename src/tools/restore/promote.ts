/**
 * Makes a standby's data file the replacement for a replica's lost file. A standby has promised nothing, and its log
 * came from the primaries like any follower's. So the result equals a file from `recover` that was stopped while it
 * caught up, and it regains the vote by the same rules (docs/internals/replication.md).
 */
import type { OnProgress } from "../../backup/plan.ts";
import { UserError } from "../../core/user-error.ts";
import { isBlockDevice } from "../../io/files.ts";
import { FileAtRest, readSuperblock, usable } from "../../server/at-rest/file-at-rest.ts";
import { drawFileId } from "../../server/draft-file.ts";
import { DataFileLayout } from "../../wal/data-file.ts";
import { notesLayout, notesWords, readNotes } from "../../wal/file-notes.ts";
import type { SuperblockContent } from "../../wal/inspect.ts";
import { Refusal, refusalText } from "../../wal/refusal.ts";
import { retiredText } from "../../wal/retirement.ts";
import { superblockLayout, writeLevelMax } from "../../wal/superblock-layout.ts";
import { copyChanged, rewriteInPlace } from "./new-files.ts";

const { word } = superblockLayout;

/** For a standby's superblock. @param fileId - New, because peers accept only a file that is later than the lost one. */
export function writePromotion(words: Uint32Array, replica: number, fileId: Uint32Array): void {
  words[word.replica] = replica;
  words[word.recovering] = 1;
  words[word.replacement] = 1;
  words[word.lostView] = 0;
  // The standby's notes stay valid, so the replacement still knows which op is committed.
  const notes = new Uint32Array(notesWords);
  readNotes(notes, words, word.notes, word.fileId);
  notes.set(fileId, notesLayout.word.owner);
  words.set(notes, word.notes);
  words.set(fileId, word.fileId);
  words.fill(0, word.peerFileIds + 2 * replica, word.peerFileIds + 2 * replica + 2);
}

interface PromoteOptions {
  readonly from: string;
  /** The new file. Null: change `from` itself. */
  readonly path: string | null;
  readonly replica: number;
  /** Default: the standby's. */
  readonly levelMax: number | undefined;
  /** May throw, before anything has changed. */
  readonly check: (standby: SuperblockContent) => void;
  readonly warn: (text: string) => void;
  readonly onProgress: OnProgress;
}

/** @returns What the standby's file was. @throws {UserError | DataFileError | BackupError} */
export async function promote(options: PromoteOptions): Promise<SuperblockContent> {
  const { from, path, replica, levelMax, warn, onProgress } = options;
  const file = new FileAtRest(from);
  try {
    const content = usable(readSuperblock(from, file), from);
    checkStandby(from, content, file.sizeBytes);
    options.check(content);
    const change = (words: Uint32Array): void => {
      writePromotion(words, replica, drawFileId());
      if (levelMax !== undefined) writeLevelMax(words, levelMax);
    };
    if (path === null) await rewriteInPlace(from, file, change);
    else if (![from, path].some(isBlockDevice))
      await copyChanged(from, file, path, change, warn, onProgress);
    else
      throw new UserError(
        `a block device is not copied; give '${from}' as FILE too, to promote it in place.`,
      );
    return content;
  } finally {
    file.close();
  }
}

function checkStandby(
  path: string,
  { format, retirement, refusal }: SuperblockContent,
  sizeBytes: number,
): void {
  if (retirement !== null) throw new UserError(`'${path}': ${retiredText(retirement)}`);
  if (refusal !== Refusal.none) throw new UserError(`'${path}': ${refusalText(refusal)}`);
  if (format.replica < format.replicaCount) {
    throw new UserError(
      `'${path}' is the file of replica ${format.replica}, not of a standby; give a standby's file, or leave out --from.`,
    );
  }
  if (sizeBytes < new DataFileLayout(format).gridAt) {
    throw new UserError(`'${path}' is an incomplete copy; copy it again, or leave out --from.`);
  }
}
