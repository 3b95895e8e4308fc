/**
 * The name by which clients notice a restore. It is the id of the file's history (wal/history.ts), so it is equal on all
 * replicas, and no election, restart, state sync, `recover` or raise changes it.
 *
 * A resize changes it too. Its sources may be old copies, and nothing in a file shows that.
 */
import { restoredViewMin } from "../../core/limits.ts";
import { isOriginal } from "../../wal/history.ts";
import type { Superblock } from "../../wal/superblock.ts";

/** Low and high word. Null if the file of this voting replica cannot tell. */
export function historyName(superblock: Superblock): readonly [number, number] | null {
  // It may not have learned its history yet.
  if (superblock.recovering) return null;
  const { history, fileId } = superblock;
  const [low, high] = history.id;
  // Here the file is the whole ledger, so one that was formatted anew gets another name too.
  if (superblock.formatOptions.replicaCount === 1)
    return [(low ^ fileId[0]!) >>> 0, (high ^ fileId[1]!) >>> 0];
  // A restore at level 1 by a release before 0.7.0 has left the id zero, and shows only in the view.
  return isOriginal(history) && superblock.view >= restoredViewMin ? null : history.id;
}
