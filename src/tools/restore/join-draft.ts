/**
 * Gives a copy of a data file the log that was joined from several journals (reach.ts):
 *
 *   forget the recorded log ▶ replay, if the log nearly fills a journal ▶ write the prepares that the copy lacks
 *
 * The chain from the copy's checkpoint is then that log. What follows it is cleared when the copy is adopted.
 */
import type { Draft, Host } from "../../backup/host.ts";
import { OfflineFile } from "../../backup/offline-file.ts";
import type { OnProgress } from "../../backup/plan.ts";
import { Replay } from "../../backup/replay.ts";
import { formatLevel } from "../../core/format-level.ts";
import { messageSizeMax, pipelinePrepareMax } from "../../core/limits.ts";
import { type OpenCopy, openCopy } from "../../server/adopt-copy.ts";
import { superblockLayout } from "../../wal/superblock-layout.ts";
import { prepareLevel } from "../../wire/upgrade.ts";
import type { FileSource } from "./file-source.ts";
import type { Prepare } from "./reach.ts";

const { word } = superblockLayout;

/**
 * A replica whose journal the log has filled neither leads nor keeps its checkpoint, because others must have a newer
 * one. Restored files all have the same, so their log and a pipeline of new ops must leave room.
 */
export function needsReplay(length: number, slotCount: number): boolean {
  return length + pipelinePrepareMax >= slotCount;
}

/**
 * @param path - For messages.
 * @param log - Continues the draft's checkpoint. Not empty.
 * @returns Whether it has replayed. The draft then lacks the stored replies of its sessions.
 * @throws {BackupError | DataFileError}
 */
export async function joinDraft(
  host: Host,
  draft: Draft,
  path: string,
  log: readonly Prepare<FileSource>[],
  onProgress: OnProgress,
): Promise<boolean> {
  const file = new OfflineFile(path, draft.quickIo, draft.file);
  const buffer = file.io.allocate(messageSizeMax);
  const read = (prepare: Prepare<FileSource>) => prepare.holder.readPrepare(prepare, buffer);
  // A level that this release lacks stops the replay or the start.
  const version = formatLevel(prepareLevel(read(log.at(-1)!).words, 0))?.fileVersion ?? 0;
  await file.rewrite((words) => {
    words[word.viewHeaderCount] = 0;
    words[word.formatVersion] = Math.max(words[word.formatVersion]!, version);
  });
  const superblock = await file.openSuperblock();
  const replays = needsReplay(log.length, superblock.formatOptions.slotCount);
  if (replays) {
    const replay = new Replay(host, draft, superblock, file);
    await replay.open();
    for (const [index, prepare] of log.entries()) {
      onProgress("replaying", index, log.length);
      await replay.execute(read(prepare));
    }
    await replay.finish();
  }
  const { journal } = await file.wait<OpenCopy>((done) => openCopy(file, file.fail, done));
  for (const prepare of log) {
    if (prepare.op <= journal.checkpointed) continue;
    if (journal.hasPrepareOf(prepare.op, read(prepare).words, 0)) continue;
    await file.wait<void>((done) => journal.writePrepare(buffer, done));
  }
  await file.wait<void>((done) => journal.flush(done));
  return replays;
}
