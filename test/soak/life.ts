/**
 * The life of one cluster in a soak:
 *
 *   format ─▶ (faults under load ─▶ heal ─▶ audit ─▶ check)* ─▶ repair ─▶ compare the files ─▶ restore ─▶ audit ─▶ check
 *
 * The restored cluster continues the same history, so the backup must hold exactly the state of the model.
 */
import { lastRelease, releasedLevel } from "../releases/released.ts";
import { lostPlaces } from "../support/processes/file-damage.ts";
import { slowDisk } from "../support/processes/sickness.ts";
import { Anomaly, Checker } from "./checker.ts";
import { Clients } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { type FaultKind, Faults } from "./faults.ts";
import type { Tally } from "./tally.ts";
import { Watch } from "./watch.ts";

export class Life {
  private readonly checker = new Checker();
  private readonly faults: Faults;
  private readonly clients: Clients;

  private constructor(
    private readonly cluster: Cluster,
    kinds: readonly FaultKind[],
    private readonly tally: Tally,
  ) {
    this.faults = new Faults(cluster, kinds, (kind) => tally.faults.add(kind));
    this.clients = new Clients(cluster);
  }

  static async begin(cluster: Cluster, kinds: readonly FaultKind[], tally: Tally): Promise<Life> {
    const { indexes, released, watch } = cluster;
    if (kinds.includes("upgrade")) for (const replica of indexes) released.add(replica);
    cluster.isBeforeRaise = released.size > 0;
    await Promise.all(indexes.map((replica) => cluster.createFile("format", replica)));
    for (const replica of indexes) cluster.start(replica);
    if (cluster.tls) cluster.startService("connector");
    await cluster.untilReady(indexes, releasedLevel[lastRelease]);
    cluster.startService("backup");
    const life = new Life(cluster, kinds, tally);
    await watch.within("the first answers", life.clients.open());
    await life.clients.openBook(life.checker.model);
    return life;
  }

  async round(durationMs: number, hurry: boolean): Promise<void> {
    const { cluster, clients } = this;
    const { watch } = cluster;
    let goesOn = true;
    const load = clients
      .load(
        () => goesOn,
        () => this.faults.struggling,
      )
      .catch((error) => watch.fail(error));
    await this.faults.run(durationMs, hurry);
    goesOn = false;
    await cluster.untilReady();
    await watch.within("the auditor's lookups", clients.findWitnesses());
    await watch.within("the clients' last calls", load);
    await this.check(false);
    this.tally.other.add("rounds");
  }

  private async check(whole: boolean): Promise<void> {
    await this.cluster.watch.within("the audit", this.clients.audit(whole));
    const calls = this.clients.take();
    this.tally.other.add("expired holds", this.checker.check(calls));
    this.tally.addCalls(calls);
    this.cluster.note(`checked ${calls.length} calls`);
  }

  async end(): Promise<void> {
    const { cluster, clients, tally } = this;
    await this.check(true);
    clients.close();
    await this.faults.untilMended();
    await cluster.stop();
    await this.compareFiles();
    cluster.note("restoring the backup");
    await cluster.restore();
    await cluster.watch.within("the restored cluster", clients.resume());
    await this.check(true);
    clients.close();
    await Promise.all(cluster.replicas.map((replica) => replica.kill()));
    await cluster.network.close();
    tally.other.add("views", cluster.view);
    tally.other.add("transfers created", this.checker.model.transfers.size);
    for (const [what, count] of this.checker.model.books.seen)
      tally.other.add(`books: ${what}`, count);
    tally.other.add("backups restored and compared");
  }

  private async compareFiles(): Promise<void> {
    this.cluster.compareCheckpoints();
    for (const replica of this.cluster.indexes) {
      const file = this.cluster.fileOf(replica);
      const lost = await lostPlaces(file);
      if (lost.length > 0) throw new Anomaly(`${file} is damaged: ${lost.join(", ")}`);
    }
  }

  /** Saves the history. A crash or stall may be the symptom of a lost write, so it looks for that anomaly. */
  async explain(failure: Error): Promise<Error> {
    let cause = failure;
    if (!(failure instanceof Anomaly)) {
      this.cluster.network.heal();
      for (const replica of this.cluster.replicas) replica.signal("SIGCONT");
      for (const replica of this.cluster.indexes) slowDisk(this.cluster.fileOf(replica), 0);
      await new Watch()
        .within("a last lookup", this.clients.findWitnesses(), 60_000)
        .catch((error) => {
          if (error instanceof Anomaly)
            cause = new Anomaly(`${error.message}\nAlso, ${failure.message}`);
        });
    }
    this.clients.take();
    this.clients.close();
    return cause;
  }
}
