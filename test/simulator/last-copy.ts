/**
 * The part of the damage budget that the atlas cannot see, because it knows places and not their content.
 *
 * A replica whose checkpoint covers an op does not repair that op's prepare: it may empty the slot, which ends the
 * damage for the atlas. The op then survives in that checkpoint and in the journals of the others. Until a replication
 * quorum has one and the same checkpoint, its blocks may be damaged on all who have it, so the last prepare must stay.
 * Different checkpoints do not add up: each has blocks that the other cannot supply.
 */

/** What a voting replica's disk has of one op, or of its blocks. */
export interface Holding {
  /** The checkpoint that its superblock names. */
  readonly checkpointOp: number;
  /** It is moving to that checkpoint, and may lack its blocks. */
  readonly syncing: boolean;
  /** It has the prepare, or all blocks, undamaged. */
  readonly intact: boolean;
}

/** Whether the prepare of voter `victim` must not be damaged. */
export function isLastCopy(
  op: number,
  voters: readonly Holding[],
  victim: number,
  replicationQuorum: number,
): boolean {
  const covering = voters.filter(({ checkpointOp }) => checkpointOp >= op);
  if (covering.length === 0) return false;
  const complete = covering
    .filter(({ syncing }) => !syncing)
    .map(({ checkpointOp }) => checkpointOp);
  const copiesOf = (wanted: number): number => complete.filter((each) => each === wanted).length;
  if (complete.some((checkpointOp) => copiesOf(checkpointOp) >= replicationQuorum)) return false;
  return !voters.some(({ intact }, voter) => intact && voter !== victim);
}

/**
 * Whether the blocks of voter `victim` must not be damaged. Some checkpoint must stay whole: on one disk, or on a
 * replication quorum, whose members repair each other.
 */
export function hasLastCheckpoint(
  voters: readonly Holding[],
  victim: number,
  replicationQuorum: number,
): boolean {
  return !voters.some(({ checkpointOp, syncing, intact }, voter) => {
    const copies = voters.filter((other) => !other.syncing && other.checkpointOp === checkpointOp);
    return !syncing && ((intact && voter !== victim) || copies.length >= replicationQuorum);
  });
}
