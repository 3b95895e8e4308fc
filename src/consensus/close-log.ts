/**
 * The last writes of a clean stop. All prepares and their headers become durable. A cluster of one then records in the
 * superblock how far it has committed. Without that record, damage to both copies of the newest op would look like a
 * torn write, and the next start would drop the op. With it, that start refuses.
 *
 * A cluster member needs no record, because its recovery never takes two bad copies for a torn write.
 */
import { assert } from "../core/assert.ts";
import type { ReplicaParts } from "./open-replica.ts";
import { Status } from "./replica-state.ts";

type Parts = Pick<ReplicaParts, "journal" | "replica" | "superblock">;

/** For a replica that has opened and was then stopped. `onDone` is never called synchronously. */
export function closeLog({ journal, replica, superblock }: Parts, onDone: () => void): void {
  assert(replica.status === Status.stopped, "nothing is acknowledged after the record");
  journal.flush(() => {
    const { view, logView, viewHeaders, viewHeaderCount } = superblock;
    if (replica.replicaCount > 1 || replica.commitMax <= superblock.commitMax) onDone();
    else
      superblock.updateView(view, logView, replica.commitMax, viewHeaders, viewHeaderCount, onDone);
  });
}
