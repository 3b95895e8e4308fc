/**
 * The extra time that a follower gives a primary whose code may not be compiled yet. A process takes ten to thirty times
 * as long for its first large ops, and sends no heartbeat meanwhile. Its successor would be just as cold.
 *
 * Invariants:
 * - Only a burst earns time. A load that even a cold process keeps up with delays no vote.
 * - Only the first prepares of a view earn time, so a cluster under lasting load fails over as fast as an idle one.
 */
import { coldTicksMax } from "../timeouts.ts";

/** What a cold process executes in a tick: about 30 entries. */
const coldBytesPerTick = 8 * 1024;
/** After so many bytes of prepares, the primary counts as warm. */
export const warmBytes = 16 * 1024 * 1024;

export class ColdPrimary {
  private view = -1;
  private viewBytes = 0;
  /** What a cold primary would still have to execute. */
  private owedBytes = 0;

  onPrepare(view: number, sizeBytes: number): void {
    this.viewBytes = sizeBytes + (view === this.view ? this.viewBytes : 0);
    this.view = view;
    if (this.viewBytes > warmBytes) return;
    this.owedBytes = Math.min(this.owedBytes + sizeBytes, coldTicksMax * coldBytesPerTick);
  }

  /** Every 10 ms. Returns true if the primary may still be executing. */
  tick(): boolean {
    this.owedBytes = Math.max(0, this.owedBytes - coldBytesPerTick);
    return this.owedBytes > 0;
  }
}
