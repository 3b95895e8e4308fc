/** Three replicas with production files and small caches, each on a host of its own. They begin on release 0.2.0. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { createClient, type ExtendedClient } from "../../../src/client/index.ts";
import { askCluster } from "../../../src/tools/status/cluster-status.ts";
import { type Commands, Program } from "../program.ts";
import type { Run } from "../run.ts";
import { WatchedCluster } from "../watched-cluster.ts";
import { addressOf, type Network, replicas } from "./network.ts";

const port = 3001;
const addresses = replicas.map((replica) => `${addressOf(replica)}:${port}`);
/** Together about a hundredth of a file with 10 million entries. */
const caches = ["--cache-grid=64MiB", "--cache-accounts=4MiB", "--cache-filters=64MiB"];
/** For what reads or fetches a whole file. */
export const wholeFileMsMax = 30 * 60_000;

export class LargeCluster extends WatchedCluster {
  readonly replicas: Program[] = [];
  readonly released = new Set(replicas);

  constructor(
    { folder, watch }: Run,
    readonly network: Network,
    private readonly commands: Commands,
  ) {
    super(folder, watch, replicas);
  }

  get primary(): number {
    return this.view % replicas.length;
  }

  get fileGiB(): number {
    return statSync(this.fileOf(this.primary)).size / 2 ** 30;
  }

  protected answersOf(asked: readonly number[]) {
    return askCluster(
      asked.map((replica) => ({ host: addressOf(replica), port })),
      0n,
    );
  }

  connect(readFrom: "primary" | "followers" = "primary"): ExtendedClient {
    return createClient({ cluster_id: 0n, replica_addresses: addresses, readFrom });
  }

  private run(replica: number, ...args: string[]): Program {
    const pacioli = this.commands[this.released.has(replica) ? "released" : "current"];
    const command = this.network.on(replica, [...pacioli, ...args, this.fileOf(replica)]);
    return new Program(this.watch, join(this.folder, `replica-${replica}.log`), command);
  }

  createFile(command: "format" | "recover", replica: number): Promise<void> {
    const place = [`--replica=${replica}`, `--replica-count=${replicas.length}`];
    return this.run(replica, command, "--cluster=0", ...place).succeed();
  }

  start(replica: number): void {
    this.replicas[replica] = this.run(replica, "start", `--addresses=${addresses}`, ...caches);
  }

  /** Stops the replicas, and reads every block of every file. */
  async stopAndInspect(): Promise<void> {
    await this.untilReady();
    await Promise.all(this.replicas.map((replica) => replica.stop()));
    this.compareCheckpoints();
    await Promise.all(
      replicas.map((replica) =>
        this.run(replica, "inspect", "integrity").succeed(0, wholeFileMsMax),
      ),
    );
  }
}
