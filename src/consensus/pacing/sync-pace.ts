/**
 * Decides how long the primary delays its next prepare for a replica in state sync. Peers keep the blocks that it lacks
 * only for a limited number of ops. A lower op rate lets it finish even if checkpoints would otherwise advance faster
 * than it can fetch them.
 *
 * Such a replica requests blocks, and either acknowledges nothing or is far behind. The primary throttles for 10 s
 * after the last block that it sent, or until the replica has caught up. In that time the replica can open the
 * checkpoint and execute the ops since. The primary does not wait for a replica that requests blocks but gets none.
 *
 * Clients never stall: they keep half their rate (rate-floor.ts), and no prepare waits longer than 250 ms.
 */
import { assert } from "../../core/assert.ts";
import { pipelinePrepareMax } from "../../core/limits.ts";
import { RateFloor } from "./rate-floor.ts";

const helpTicks = 1000;

const waitTicksMax = 25;

export class SyncPace {
  private readonly floor = new RateFloor();
  /** The replica that last received a block, and the ticks of throttling left for it. */
  private helped = -1;
  private helpLeft = 0;
  /** Ticks that the next prepare is still to wait. */
  private waitLeft = 0;

  /** A view begins. */
  reset(): void {
    this.floor.reset();
    this.helpLeft = 0;
    this.waitLeft = 0;
  }

  /** A replica that has a vote, or is to get one, was sent a block. */
  fetched(replica: number): void {
    this.helped = replica;
    this.helpLeft = helpTicks;
  }

  /** A follower has acknowledged a prepare. @param lag - Ops that it has yet to execute. */
  heard(replica: number, lag: number): void {
    if (replica === this.helped && lag <= 2 * pipelinePrepareMax) this.helpLeft = 0;
  }

  /** The next prepare has to wait. */
  get holds(): boolean {
    return this.waitLeft > 0;
  }

  /** A prepare was sent. @param catchingUp - A follower replays the log after an absence (follower-pace.ts). */
  prepared(catchingUp: boolean): void {
    if (this.helpLeft === 0 && !catchingUp) {
      this.floor.forgive();
      return;
    }
    if (!this.floor.mayHold) return;
    this.waitLeft = waitTicksMax;
    this.floor.held();
  }

  /** Every 10 ms. @param requests - Taken since the process began. */
  tick(requests: number): void {
    assert(this.waitLeft <= waitTicksMax, "a prepare's wait is bounded");
    this.floor.tick(requests);
    if (this.helpLeft > 0) this.helpLeft -= 1;
    if (this.waitLeft > 0) this.waitLeft = this.floor.mayHold ? this.waitLeft - 1 : 0;
  }
}
