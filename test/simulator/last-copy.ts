/**
 * The part of the damage budget that the atlas cannot see, because it knows places and not their content.
 *
 * A replica whose checkpoint covers an op does not repair that op's prepare: it may empty the slot, which ends the
 * damage for the atlas. The op then survives in that checkpoint and in the journals of the others. Until a replication
 * quorum has the checkpoint, its blocks may be damaged on all who have it, so the last prepare must stay.
 */

/** What a voting replica's disk has of one op. */
export interface Holding {
  /** Its superblock names a checkpoint that covers the op. */
  readonly covers: boolean;
  /** It is moving to that checkpoint, and may lack its blocks. Until then it serves no prepares. */
  readonly syncing: boolean;
  /** Its journal has the prepare, undamaged. */
  readonly intact: boolean;
}

/** Whether the prepare of voter `victim` must not be damaged. */
export function isLastCopy(
  voters: readonly Holding[],
  victim: number,
  replicationQuorum: number,
): boolean {
  if (!voters.some(({ covers }) => covers)) return false;
  const complete = voters.filter(({ covers, syncing }) => covers && !syncing).length;
  if (complete >= replicationQuorum) return false;
  return !voters.some(({ intact, syncing }, voter) => intact && !syncing && voter !== victim);
}
