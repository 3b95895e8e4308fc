/**
 * Why a data file may never take part in its cluster again. A replica records the cause in its superblock before it
 * stops, because a service manager would otherwise restart it until the peer that knows better is down.
 *
 * Invariant: a refusal changes nothing else in the file, so `restore` and `inspect` still read all of it.
 */

/** Stored in data files: never reuse a value. */
export const Refusal = {
  none: 0,
  /** A peer knows a later file of this replica, from `recover`. */
  replaced: 1,
  /** A peer has seen this file get further, or start again elsewhere. */
  oldCopy: 2,
  /** Another process keeps answering for this replica. */
  inUse: 3,
  /** The cluster's log lacks an op that this file knows to be committed. */
  contradicted: 4,
} as const;
export type Refusal = (typeof Refusal)[keyof typeof Refusal];

/** The cause and the way out, as one sentence. */
export function refusalText(cause: Refusal): string {
  switch (cause) {
    case Refusal.replaced:
      return (
        "the other replicas expect another data file, because 'pacioli recover' has replaced this one: remove this " +
        "service if the replacement runs, and otherwise move this file away and run 'pacioli recover' again."
      );
    case Refusal.oldCopy:
      return (
        "this data file is an older copy, because another replica has seen the file get further or start elsewhere: " +
        "keep this file, as it may still have writes that the others lack, and start the latest copy or a new file " +
        "from 'pacioli recover'; if too few replicas are left for that, use 'pacioli restore'."
      );
    case Refusal.inUse:
      return (
        "this data file is a clone or was replaced, because another process kept answering for this replica: remove " +
        "this service, or stop the other process, move this file away and run 'pacioli recover'."
      );
    default:
      return (
        "the cluster's log lacks writes that this data file knows to be committed, so replicas have diverged, as " +
        "when one starts from a snapshot: keep this file, run 'pacioli restore' on it alone to get those writes, " +
        "and follow 'A file is refused' in docs/operating/replace.md."
      );
  }
}
