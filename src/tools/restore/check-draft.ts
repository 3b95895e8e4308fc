/**
 * Decides whether a finished draft, as read back from its disk, may get its name. All files of a new cluster descend from
 * one draft, so a single bad write would otherwise damage every copy of the same data.
 *
 * Invariant: damage that the source file has too is no reason to refuse. The operator has accepted it with `--damaged`,
 * or the new file does not need that place.
 */
import type { OnProgress } from "../../backup/plan.ts";
import { blockSize } from "../../core/limits.ts";
import { UserError } from "../../core/user-error.ts";
import { checkDerived } from "../../server/at-rest/derived/check.ts";
import type { StoppedFile } from "../../server/at-rest/file-at-rest.ts";
import { checkGrid, readSessions } from "../../server/at-rest/grid.ts";
import { isCopyOf } from "../../server/at-rest/read-back.ts";
import { loadReplies } from "../../server/at-rest/replies.ts";
import { DataFileLayout, sectorCeil } from "../../wal/data-file.ts";
import { inspectJournal, inspectSuperblock, type SuperblockContent } from "../../wal/inspect.ts";

/** Between two reports of progress. */
const comparedBytes = 64 * 2 ** 20;

/** Returns the first damaged place of a draft, or null. */
export type DraftCheck = (draft: StoppedFile) => Promise<string | null>;

interface Draft {
  readonly file: StoppedFile;
  readonly layout: DataFileLayout;
  readonly superblock: SuperblockContent;
}

/** For the files of a restore. @param source - The data file that they were made of. Null for a backup. */
export function restoredCheck(source: StoppedFile | null, onProgress: OnProgress): DraftCheck {
  return withSuperblock(
    async (draft) =>
      journalDamage(draft) ??
      (await gridDamage(draft, source, onProgress)) ??
      (source && (await replyDamage(draft, source))),
  );
}

/**
 * For the files of a resize that changes the format, and so builds all filters of ids again. A wrong filter has a valid
 * checksum. The other files are copies of the first, so its ids stand for theirs.
 * @throws {UserError}
 */
export function reformattedCheck(onProgress: OnProgress): DraftCheck {
  const checkBytes = restoredCheck(null, onProgress);
  let idsAreChecked = false;
  const checkIds = withSuperblock(async (draft) => {
    idsAreChecked = true;
    const report = await checkDerived(draft, ["ids"], onProgress);
    if (typeof report === "string") return report.replace(/\.$/, "");
    const fault = report?.ids?.faults[0];
    if (fault === undefined) return null;
    throw new UserError(
      `the new files could book a retry twice, because ${fault}; keep using the old files, which are unchanged, and ` +
        "report this bug.",
    );
  });
  return async (file) => (await checkBytes(file)) ?? (idsAreChecked ? null : checkIds(file));
}

/** For a copy that differs from its source only in the superblock. */
export function copiedCheck(source: StoppedFile, onProgress: OnProgress): DraftCheck {
  const { sizeBytes } = source;
  return withSuperblock(async ({ file, layout }) => {
    for (let at = layout.headerRingAt; at < sizeBytes; at += comparedBytes) {
      onProgress("verifying", at, sizeBytes);
      const end = Math.min(at + comparedBytes, sizeBytes);
      if (!isCopyOf(source, file, at, end)) return "it differs from its source";
    }
    return null;
  });
}

function withSuperblock(checkRest: (draft: Draft) => Promise<string | null>): DraftCheck {
  return async (file) => {
    const { current, damaged } = inspectSuperblock(file);
    if (current === null || damaged.length > 0) return "the superblock is damaged";
    return checkRest({ file, layout: new DataFileLayout(current.format), superblock: current });
  };
}

/** A restore has verified or written both copies of every op, and has cleared the slots after the last one. */
function journalDamage({ file, layout, superblock }: Draft): string | null {
  const { slots, fatal, doubt } = inspectJournal(file, layout, superblock);
  for (let op = superblock.checkpointOp + 1; op <= superblock.restoredOp; op += 1) {
    const { header, prepare } = slots[layout.slotOf(op)]!;
    const isWhole = prepare?.op === op && header?.checksum === prepare.checksum;
    if (!isWhole) return `op ${op} is damaged`;
  }
  return fatal === null && doubt === null ? null : "the journal is damaged";
}

async function gridDamage(
  { file, layout, superblock }: Draft,
  source: StoppedFile | null,
  onProgress: OnProgress,
): Promise<string | null> {
  const { damaged, problems } = await checkGrid(file, layout, superblock, (done, all) =>
    onProgress("verifying", done, all),
  );
  const own = damaged.find(({ address }) => {
    const at = layout.blockAt(address);
    return source === null || !isCopyOf(source, file, at, at + blockSize);
  });
  if (own !== undefined) return `${own.name} is damaged`;
  // Contradictions between intact blocks come from the source, not from a bad write.
  return source === null ? (problems[0] ?? null) : null;
}

/** Only a restore that replays nothing keeps the stored replies. */
async function replyDamage(
  { file, layout, superblock }: Draft,
  source: StoppedFile,
): Promise<string | null> {
  if (inspectSuperblock(source).current?.checkpointOp !== superblock.checkpointOp) return null;
  const sessions = await readSessions(file, layout, superblock);
  if (sessions === null) return null;
  const { missing } = await loadReplies(file, layout, sessions);
  const own = missing.find((slot) => {
    const at = layout.replyAt(slot);
    return !isCopyOf(source, file, at, at + sectorCeil(sessions.replySize(slot)));
  });
  return own === undefined ? null : `client reply slot ${own} is damaged`;
}
