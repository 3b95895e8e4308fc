/** What a soak knows of a cluster: its files, what its replicas report, its primary, and a log of events. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { UserError } from "../../src/core/user-error.ts";
import type { ReplicaAnswer } from "../../src/tools/status/cluster-status.ts";
import { switchOver } from "../../src/tools/status/switchover.ts";
import type { SocketAddress } from "../../src/wire/addresses.ts";
import type { HandoverRequest, StatusReport } from "../../src/wire/status-message.ts";
import { checkpointOf } from "../support/processes/file-damage.ts";
import { Anomaly } from "./checker.ts";
import type { Watch } from "./watch.ts";

/** Shorter than the command's, because other faults wait meanwhile. */
const handoverPatience = { beginMs: 1000, endMs: 4000, retryMs: 200 };

export abstract class WatchedCluster {
  /** The highest that any replica has reported. */
  view = 0;
  commit = 0;
  private lastStatus = "";

  constructor(
    readonly folder: string,
    readonly watch: Watch,
    readonly indexes: readonly number[],
  ) {}

  protected abstract addressOf(replica: number): SocketAddress;

  protected abstract answersAt(
    addresses: readonly SocketAddress[],
    request: HandoverRequest | null,
  ): Promise<readonly ReplicaAnswer[]>;

  fileOf(replica: number): string {
    return join(this.folder, `${replica}.pacioli`);
  }

  /** Adds a line to events.log, with the clocks of both the logs and the history. */
  note(event: string): void {
    const line = `${new Date().toISOString()} ${Math.round(performance.now())} ms ${event}\n`;
    appendFileSync(join(this.folder, "events.log"), line);
  }

  private addressesOf(replicas: readonly number[]): SocketAddress[] {
    return replicas.map((replica) => this.addressOf(replica));
  }

  /** Runs the code of `pacioli switchover` in this process. Null if it is refused, or another is elected. */
  async switchOver(wanted?: number): Promise<{ from: number; to: number } | null> {
    const addresses = this.addressesOf(this.indexes);
    try {
      const done = await switchOver(addresses, this.answersAt.bind(this), wanted, handoverPatience);
      this.view = Math.max(this.view, done.view);
      return done;
    } catch (error) {
      if (!(error instanceof UserError)) throw error;
      this.note(`  no switchover: ${error.message}`);
      return null;
    }
  }

  /** The reports of those that answer. */
  async ask(replicas = this.indexes): Promise<StatusReport[]> {
    const answers = await this.answersAt(this.addressesOf(replicas), null);
    const reports = answers.flatMap(({ report }) => report ?? []);
    this.view = Math.max(this.view, ...reports.map(({ view }) => view));
    this.commit = Math.max(this.commit, ...reports.map(({ commit }) => commit));
    const status = reports
      .map(
        (each) => `${each.replica} is ${each.condition} in view ${each.view} at op ${each.commit}`,
      )
      .join(", ");
    if (status !== "" && status !== this.lastStatus) this.note(`  ${status}`);
    this.lastStatus = status;
    return reports;
  }

  /** Waits until these replicas vote in the latest view, and have executed what was known to be committed. */
  untilReady(replicas = this.indexes, levelMin = 0, limitMs?: number): Promise<void> {
    let commitMin: number | undefined;
    const what = `replicas ${replicas} to be ready${levelMin > 0 ? ` at level ${levelMin}` : ""}`;
    const areReady = async (): Promise<boolean> => {
      const reports = await this.ask(replicas);
      commitMin ??= this.commit;
      const isReady = ({ condition, view, commit, level }: StatusReport): boolean =>
        condition === "ready" && view === this.view && commit >= commitMin! && level >= levelMin;
      return reports.filter(isReady).length === replicas.length;
    };
    return this.watch.until(what, areReady, limitMs);
  }

  compareCheckpoints(): void {
    const ids = new Map<number, string>();
    for (const replica of this.indexes) {
      const { op, id } = checkpointOf(this.fileOf(replica));
      if ((ids.get(op) ?? id) !== id) throw new Anomaly(`the checkpoints at op ${op} differ`);
      ids.set(op, id);
    }
  }
}
