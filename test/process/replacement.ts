/** "Change its address" of docs/operating/replace.md, step by step, for its test and its benchmark. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import { type ClusterStatus, judge } from "../../src/tools/status/judge.ts";
import { until } from "../support/processes/cluster.ts";
import { ManualSteps } from "../support/processes/manual-steps.ts";
import { format, type ServerProcess } from "../support/processes/server.ts";

export class Replacement {
  /** What `status` has said about the state sync. */
  readonly syncPercents = new Set<number>();
  private readonly servers: ServerProcess[] = [];
  private hosts = [0, 1, 2];

  private constructor(
    private readonly steps: ManualSteps,
    private readonly development: boolean,
  ) {}

  /** Starts the cluster at its old addresses. */
  static async begin(development: boolean): Promise<Replacement> {
    const steps = await ManualSteps.of("docs/operating/replace.md", "### Change its address");
    const run = new Replacement(steps, development);
    for (const replica of run.hosts) {
      format(steps.path(`${replica}.pacioli`), {
        cluster: 7n,
        replica,
        replicaCount: 3,
        development,
      });
    }
    await Promise.all(run.hosts.map((replica) => run.start(replica)));
    await run.untilReady();
    return run;
  }

  /** With the current list. */
  connect(): ExtendedClient {
    return createClient({ cluster_id: 7n, replica_addresses: this.ports.map(String) });
  }

  /** Loses replica 2, which both others dial, and waits until its replacement is ready. */
  async replace(): Promise<void> {
    const { steps, development } = this;
    await this.servers[2]!.kill();
    rmSync(steps.path("2.pacioli"));
    await steps.run(`${steps.line("recover")}${development ? " --development" : ""}`);
    this.servers[2] = await steps.start(steps.line("start"), development);
    this.hosts = [0, 1, 9];
    await this.untilReady();
  }

  async restartOthers(whileDown: () => Promise<void> = async () => {}): Promise<void> {
    const { leader } = await this.status();
    for (const replica of leader?.replica === 0 ? [1, 0] : [0, 1]) {
      await this.servers[replica]!.stop();
      await whileDown();
      await this.start(replica);
      await this.untilReady();
    }
  }

  private get ports(): number[] {
    return this.hosts.map((host) => this.steps.ports[host]!);
  }

  private async start(replica: number): Promise<void> {
    const line = `pacioli start --addresses=${this.ports} ${replica}.pacioli`;
    this.servers[replica] = await this.steps.start(line, this.development);
  }

  private async status(): Promise<ClusterStatus> {
    return judge(
      await askCluster(
        this.ports.map((port) => ({ host: "127.0.0.1", port })),
        7n,
      ),
    );
  }

  private untilReady(): Promise<void> {
    const isReady = async (): Promise<boolean> => {
      await sleep(100);
      const { replicas } = await this.status();
      const { syncPercent } = replicas[2]!;
      if (syncPercent !== null) this.syncPercents.add(syncPercent);
      return replicas.every(({ health }) => health === "ready");
    };
    return until(isReady, () => this.servers.map(({ log }) => log).join("\n"));
  }
}
