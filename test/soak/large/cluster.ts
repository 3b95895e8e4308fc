/** Three replicas with production files and small caches, each on its own host. They begin on the last release. */

import { statSync } from "node:fs";
import { join } from "node:path";
import { createClient, type ExtendedClient } from "../../../src/client/index.ts";
import { askCluster } from "../../../src/tools/status/cluster-status.ts";
import type { SocketAddress } from "../../../src/wire/addresses.ts";
import type { HandoverRequest } from "../../../src/wire/status-message.ts";
import { allowMemory } from "../../support/processes/server.ts";
import { slowableDisk } from "../../support/processes/sickness.ts";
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
  /** The replica whose disk can be slowed, until its next start. */
  private slowable: number | null = null;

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

  protected addressOf(replica: number): SocketAddress {
    return { host: addressOf(replica), port };
  }

  protected answersAt(asked: readonly SocketAddress[], request: HandoverRequest | null) {
    return askCluster(asked, 0n, null, request);
  }

  connect(readFrom: "primary" | "followers" = "primary"): ExtendedClient {
    return createClient({ cluster_id: 0n, replica_addresses: addresses, readFrom });
  }

  private run(replica: number, ...args: string[]): Program {
    const pacioli = this.commands[this.released.has(replica) ? "released" : "current"];
    // The last release rejects --insecure, but ignores its variable.
    const words = ["env", "PACIOLI_INSECURE=1", ...pacioli, ...args, this.fileOf(replica)];
    const command = this.network.on(replica, words);
    return new Program(this.watch, join(this.folder, `replica-${replica}.log`), command);
  }

  createFile(command: "format" | "recover", replica: number): Promise<void> {
    const place = [`--replica=${replica}`, `--replica-count=${replicas.length}`];
    return this.run(replica, command, "--cluster=0", ...place).succeed();
  }

  start(replica: number, ...options: string[]): void {
    if (replica === this.slowable) this.slowable = null;
    const args = [`--addresses=${addresses}`, ...caches, ...allowMemory(this.folder), ...options];
    this.replicas[replica] = this.run(replica, "start", ...args);
  }

  /** Returns a replica whose disk can be slowed. If there is none, it restarts a follower as one. */
  async makeSlowable(): Promise<number> {
    if (this.slowable !== null) return this.slowable;
    const replica = (this.primary + 1) % replicas.length;
    await this.replicas[replica]!.stop();
    this.start(replica, slowableDisk.startOption);
    this.slowable = replica;
    await this.untilReady(replicas, 0, wholeFileMsMax);
    return replica;
  }

  /** On a busy machine, a follower may lag too far at first. */
  makePrimary(replica: number): Promise<void> {
    const leads = async (): Promise<boolean> => (await this.switchOver(replica)) !== null;
    return this.watch.until(`a switchover to replica ${replica}`, leads);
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
