/**
 * The cluster of a soak: replicas, a following backup and the connector of the official client, all on loopback.
 * A faulty link lies between any two replicas, and between the clients and each replica. Only the soak's own questions
 * pass the links by. Without TLS, there is no connector, and nobody reads the credentials.
 */
import { join } from "node:path";
import { Pace } from "../../src/client/pace.ts";
import type { Prng } from "../../src/core/prng.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import type { SocketAddress } from "../../src/wire/addresses.ts";
import type { HandoverRequest } from "../../src/wire/status-message.ts";
import { freePorts } from "../support/ports.ts";
import { ClientProcess } from "../support/processes/client-process.ts";
import { tlsArguments } from "../support/processes/connector.ts";
import { ClusterCredentials, type Identity } from "../support/processes/fault-credentials.ts";
import { FaultyNetwork } from "../support/processes/faulty-network.ts";
import { slowableDisk } from "../support/processes/sickness.ts";
import { BackedUpCluster } from "./backed-up-cluster.ts";
import { type Caller, ownCaller } from "./caller.ts";
import type { Profile } from "./clients.ts";
import { type Commands, Program } from "./program.ts";
import type { Watch } from "./watch.ts";

export type Service = "backup" | "connector";

export const identities: readonly Identity[] = [
  { name: "own", write: "all", books: { main: "force", second: "force" } },
  { name: "auditor", admin: "all" },
  { name: "connector", admin: "all", byToken: true },
  { name: "backup", admin: "all" },
];

export class Cluster extends BackedUpCluster {
  /** The replicas that still run the last release. */
  readonly released = new Set<number>();
  /** The ledger may still run at the level of the last release. */
  isBeforeRaise = false;
  /** The replicas whose disks can be slowed. There always is one. */
  readonly slowable = new Set<number>();

  private constructor(
    folder: string,
    watch: Watch,
    readonly random: Prng,
    private readonly commands: Commands,
    readonly tls: boolean,
    readonly credentials: ClusterCredentials,
    readonly ports: readonly number[],
    readonly network: FaultyNetwork,
    readonly connectorPorts: readonly number[],
  ) {
    super(folder, watch, [...ports.keys()]);
  }

  /** Starts no process yet. */
  static async make(
    size: number,
    folder: string,
    watch: Watch,
    random: Prng,
    commands: Commands,
    tls: boolean,
  ): Promise<Cluster> {
    const credentials = await ClusterCredentials.make(size, identities);
    const ports = await freePorts(size);
    const network = await FaultyNetwork.open(ports, random);
    const connectorPorts = await freePorts(size);
    return new Cluster(
      folder,
      watch,
      random,
      commands,
      tls,
      credentials,
      ports,
      network,
      connectorPorts,
    );
  }

  protected run(name: string, args: readonly string[], replica = -1): Program {
    const command = this.commands[this.released.has(replica) ? "released" : "current"];
    return new Program(this.watch, join(this.folder, `${name}.log`), [...command, ...args]);
  }

  createFile(command: "format" | "recover", replica: number): Promise<void> {
    const place = [`--replica=${replica}`, `--replica-count=${this.ports.length}`];
    const args = [command, "--cluster=0", ...place, "--development", this.fileOf(replica)];
    return this.run(`replica-${replica}`, args, replica).succeed();
  }

  start(replica: number): void {
    this.slowable.delete(replica);
    if (this.random.chance(1 / 3) || this.slowable.size === 0) this.slowable.add(replica);
    const args = [
      ...["start", `--addresses=${this.network.addressesOf(replica)}`, "--development"],
      ...["--cache-grid=2MiB", "--cache-accounts=1MiB", "--cache-filters=1MiB"],
      ...(this.slowable.has(replica) ? [slowableDisk.startOption] : []),
      ...(this.tls ? this.credentials.startArguments(replica) : []),
      this.fileOf(replica),
    ];
    this.replicas[replica] = this.run(`replica-${replica}`, args, replica);
  }

  startService(name: Service): void {
    const { token, ...paths } = this.credentials.clientFiles(name);
    const args =
      name === "backup"
        ? [
            "backup",
            "--follow",
            "--interval=2s",
            "--base-every=1m",
            "--scrub-rate=64KiB",
            this.backupFolder,
          ]
        : ["connect", `--listen=${this.connectorPorts}`];
    args.push(`--addresses=${this.network.clientPorts}`);
    if (this.tls) args.push(...tlsArguments(paths), ...(token ? [`--token-file=${token}`] : []));
    this.services.set(name, this.run(name, args));
  }

  protected addressOf(replica: number): SocketAddress {
    return { host: "127.0.0.1", port: this.ports[replica]! };
  }

  protected answersAt(addresses: readonly SocketAddress[], request: HandoverRequest | null) {
    const security = this.tls ? { tls: this.credentials.read("auditor") } : {};
    return askCluster(addresses, 0n, security, request);
  }

  connect({ name, options }: Profile): Caller {
    if (options === null) {
      const child = new ClientProcess(this.tls ? this.connectorPorts : this.network.clientPorts);
      return {
        send: ({ method, argument }) => child.call(method as never, argument as never),
        close: () => child.close(),
      };
    }
    // Any pace must be safe, and on loopback the real one lets few requests overlap.
    Object.defineProperty(Pace.prototype, "nextAtMs", { value: 0 });
    const audits = name === "auditor";
    return ownCaller({
      replica_addresses: audits ? this.ports : this.network.clientPorts,
      ...(this.tls && { tls: () => this.credentials.read(audits ? "auditor" : "own") }),
      ...options,
    });
  }
}
