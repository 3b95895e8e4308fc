/**
 * Decides whether the primary may log ops of its own, and fills the log with pulses for the parts that need more ops.
 * Checkpoints exist only at multiples of the interval, so the replay limit, the scrubber and a clean stop each reach
 * one this way. A pulse makes storage write like any other op, so pulses pause while disks are full.
 *
 * Invariants:
 * - While paused, the primary logs no pulse, except for a caller that has checked the room itself. It logs no upgrade
 *   either, unless the ledger cannot serve without it.
 * - Filling never waits, and remembers no target. It logs what fits now, and the caller asks again.
 */
import type { ConsensusParts } from "./parts.ts";

export class Pulses {
  /** The disk has no room for what ops write. The server sets this, and it outlasts views. */
  paused = false;

  constructor(private readonly parts: Pick<ConsensusParts, "primary" | "state">) {}

  /** This replica is the primary, and may log ops of its own. */
  get allowed(): boolean {
    return this.parts.state.isNormalPrimary && !this.paused;
  }

  /**
   * Logs pulses until the head is `op`, or until the next one would have to wait.
   * @param hasRoom - The caller knows that the disk holds what these pulses write, so the pause does not apply.
   */
  fillTo(op: number, hasRoom = false): void {
    const { primary, state } = this.parts;
    if (!state.isNormalPrimary || (this.paused && !hasRoom)) return;
    while (state.op < op && primary.pad());
  }
}
