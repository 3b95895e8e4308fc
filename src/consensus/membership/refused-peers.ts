/**
 * Tells the operator which peers' files this replica has refused. A refused process exits, so only its peers can report
 * the cause to `pacioli status` and the metrics. No decision depends on this.
 */
import type { Counters } from "../../core/counters.ts";
import type { LogProblem } from "../../core/log.ts";
import { Refusal } from "../../wal/refusal.ts";

/** A refusal is reported for 10 minutes, because the refused file does not connect again. */
const reportTicks = 60_000;

const causeText: Readonly<Record<number, string>> = {
  [Refusal.replaced]: "a data file that 'pacioli recover' has replaced",
  [Refusal.oldCopy]: "an older copy of its data file",
  [Refusal.inUse]: "a second data file, while the first was still in use",
};

export class RefusedPeers {
  private readonly causes: Refusal[];
  private readonly sinceTicks: Float64Array;

  constructor(
    replicaCount: number,
    private readonly counters: Counters["replica"],
    private readonly alarm: LogProblem,
  ) {
    this.causes = Array.from({ length: replicaCount }, () => Refusal.none);
    this.sinceTicks = new Float64Array(replicaCount);
  }

  causeOf(replica: number, ticks: number): Refusal {
    if (replica >= this.causes.length) return Refusal.none;
    return ticks - this.sinceTicks[replica]! > reportTicks ? Refusal.none : this.causes[replica]!;
  }

  note(replica: number, cause: Refusal, ticks: number): void {
    if (this.causeOf(replica, ticks) === cause) return;
    this.causes[replica] = cause;
    this.sinceTicks[replica] = ticks;
    this.counters.filesRefused += 1;
    this.alarm(
      `replica ${replica} was started with ${causeText[cause]}: refusing that file; unless 'pacioli status' shows ` +
        `the replica as ready, start its latest file or create a new one with 'pacioli recover'`,
      "peer_wrong_file",
    );
  }

  /** The replica has a new file. */
  forget(replica: number): void {
    this.causes[replica] = Refusal.none;
  }
}
