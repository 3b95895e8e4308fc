/**
 * How long a primary holds its next prepare back for a replica that is moving to a checkpoint of the cluster's.
 * What that one still lacks, others keep for some ops only; with fewer ops a second it gets there, also where
 * checkpoints would follow each other faster than it can fetch them.
 *
 * Such a replica asks for blocks, and acknowledges nothing, or is far behind when it does. It is helped for 10 s
 * after the last block that it got here, in which it may open the checkpoint and execute what has come since; or until
 * it is level. One that gets no blocks, whatever it asks for, is not waited for.
 *
 * The load never stops: it keeps half of its rate (rate-floor.ts), and no prepare waits longer than 250 ms.
 */
import { assert } from "../../core/assert.ts";
import { pipelinePrepareMax } from "../../core/limits.ts";
import { RateFloor } from "./rate-floor.ts";

const helpTicks = 1000;

const waitTicksMax = 25;

export class SyncPace {
  private readonly floor = new RateFloor();
  /** Who got a block last, and the ticks for which it is still helped. */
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

  /** A backup has acknowledged a prepare. @param lag - Ops that it has yet to execute. */
  heard(replica: number, lag: number): void {
    if (replica === this.helped && lag <= 2 * pipelinePrepareMax) this.helpLeft = 0;
  }

  /** The next prepare has to wait. */
  get holds(): boolean {
    return this.waitLeft > 0;
  }

  /** A prepare was sent. @param catchingUp - A backup replays the log after an absence (backup-pace.ts). */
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
