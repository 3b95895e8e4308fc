/**
 * Turns a copy of a data file into a file of a cluster of another size:
 *
 *   cut the log at its end ▶ perhaps another format (reformat.ts) ▶ fill a short log with pulses
 *   ▶ change the replica count ▶ begin a new history
 *
 * Only op 0, the root of the hash chain, depends on the replica count. An empty file of the new cluster, from `recover`
 * or for a standby, has another root, and so has a backup's base at checkpoint 0. Neither could follow this log from
 * its beginning. So the log is made longer than a journal, and they all begin at a later checkpoint.
 *
 * Invariants:
 * - No op changes its result.
 * - The files always get a history: the count alone does not tell a cluster from an earlier one of that size.
 * - All sessions end, because their clients have the old address list.
 */
import { assert } from "../core/assert.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { readLevelMax, superblockLayout, writeLevelMax } from "../wal/superblock-layout.ts";
import type { Draft, Host } from "./host.ts";
import { OfflineFile } from "./offline-file.ts";
import { padLog } from "./pad-log.ts";
import type { OnProgress } from "./plan.ts";
import { type NewFormat, reformat } from "./reformat.ts";

const { word } = superblockLayout;

interface ResizeOptions {
  /** For messages. */
  readonly path: string;
  /** The last op to keep. */
  readonly op: number;
  readonly replica: number;
  readonly replicaCount: number;
  /** The other replicas get copies of this file, so its history can be random. */
  readonly isForAll: boolean;
  /** Needs `isForAll`. The result is then a new file at `path`, and the draft is only scratch space. */
  readonly format?: NewFormat | undefined;
  readonly onProgress: OnProgress;
}

/** The result is durable. @throws {BackupError | DataFileError} */
export async function resizeDraft(host: Host, draft: Draft, options: ResizeOptions): Promise<void> {
  const { path, op, format, onProgress } = options;
  const quick = new OfflineFile(path, draft.quickIo, draft.file);
  await quick.adopt(op, { replica: 0, fileId: draft.drawFileId(), keepsHistory: true });
  if (format === undefined) {
    const { slotCount } = (await quick.openSuperblock()).formatOptions;
    return complete(host, draft, options, Math.max(op, slotCount + 1));
  }
  assert(options.isForAll, "separate runs would not agree on the checkpoint");
  // A syncing replica takes a checkpoint as proof that a later op has committed.
  await reformat(host, draft, { path, format, onProgress }, (next, checkpointOp) =>
    complete(host, next, { ...options, op: checkpointOp }, checkpointOp + 1),
  );
}

/** @param end - The last op of the new log. */
async function complete(
  host: Host,
  draft: Draft,
  options: ResizeOptions,
  end: number,
): Promise<void> {
  const { path, op, replica, replicaCount, isForAll, onProgress } = options;
  const quick = new OfflineFile(path, draft.quickIo, draft.file);
  if (end > op) await padLog(host, draft, quick, end, onProgress);
  await quick.rewrite((words) => {
    // The meaning of the stored value depends on the number of replicas.
    writeLevelMax(words, readLevelMax(words, 0));
    words[word.replicaCount] = replicaCount;
    // The recorded end of the log would cut the pulses off.
    words[word.viewHeaderCount] = 0;
    u64WriteNumber(words, word.commitMax, end);
  });
  const nonce = isForAll ? host.randomWords(4) : Uint32Array.of(replicaCount);
  const durable = new OfflineFile(path, draft.io, draft.file);
  await durable.adopt(end, { replica, fileId: draft.drawFileId(), nonce, endsSessions: true });
}
