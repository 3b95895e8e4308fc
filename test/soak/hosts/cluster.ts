/**
 * Three replicas and the programs that use them, each on a test host of its own. They know the replicas by name, ask
 * one name server, and use TLS. A connector and a gateway share their host with their caller.
 *
 * The official client has neither names nor TLS. So a replica has a second address for its plain listener, which moves
 * with it like that of a service.
 *
 * Invariant: no fault stops the new connections of the *observer*, which reads metrics by address.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RequestError } from "../../../src/client/index.ts";
import { Prng } from "../../../src/core/prng.ts";
import type { SocketAddress } from "../../../src/wire/addresses.ts";
import type { HandoverRequest } from "../../../src/wire/status-message.ts";
import { type Host, TestNetwork } from "../../support/hosts.ts";
import { tlsArguments } from "../../support/processes/connector.ts";
import { ClusterCredentials } from "../../support/processes/fault-credentials.ts";
import { allowMemory, removeIfKilled } from "../../support/processes/server.ts";
import { BackedUpCluster } from "../backed-up-cluster.ts";
import type { Caller } from "../caller.ts";
import type { Profile } from "../clients.ts";
import { identities } from "../cluster.ts";
import { pick } from "../draw.ts";
import type { HostOptions } from "../options.ts";
import { installCommands, type Listeners, Program } from "../program.ts";
import type { Run } from "../run.ts";
import { Agent } from "./agent.ts";
import { Feed } from "./feed.ts";

export const callers: readonly Profile[] = [
  { name: "own", writes: 0.6, lanes: 1, options: {} },
  { name: "impatient", writes: 0.2, lanes: 1, options: { timeoutMs: 3000, readFrom: "followers" } },
  { name: "official", writes: 0.4, lanes: 1, options: null },
  { name: "connector", writes: 0.4, lanes: 1, options: null },
  {
    name: "gateway",
    writes: 0,
    lanes: 1,
    reads: ["queryAccounts", "queryTransfers"],
    options: null,
  },
];
/** Each is also the name of its host. */
export const programs = [...callers.map(({ name }) => name), "feed", "backup"];
export const replicaNames = ["ledger-0", "ledger-1", "ledger-2"];

const [port, metricsPort, gatewayPort] = [3001, 9301, 8080];
const connectorPorts = ["7001", "7002", "7003"];
const addressPool = Array.from({ length: 200 }, (_, at) => `10.0.0.${at + 1}`);
const plainAddresses = ["10.0.0.240", "10.0.0.241", "10.0.0.242"];
const nameServerAddress = "10.0.0.253";

export class HostCluster extends BackedUpCluster {
  readonly random: Prng;
  readonly feed = new Feed();
  private readonly hosts = new Map<string, Host>();
  private readonly agents = new Map<string, Agent>();
  /** Dead connections between replicas, which their metrics may still count as good. */
  private forgotten: readonly string[] = [];

  private constructor(
    { folder, watch }: Run,
    private readonly options: HostOptions,
    private readonly pacioli: readonly string[],
    private readonly credentials: ClusterCredentials,
    readonly network: TestNetwork,
    readonly nameServer: Host,
  ) {
    super(folder, watch, [...replicaNames.keys()]);
    this.random = new Prng(options.seed);
  }

  /** Resolves when the replicas are ready. No program runs yet. */
  static async begin(run: Run, options: HostOptions): Promise<HostCluster> {
    const network = await TestNetwork.open();
    const credentials = await ClusterCredentials.make(replicaNames.length, [
      ...identities,
      { name: "official", write: "all", plain: true },
      { name: "gateway", admin: "all", byToken: true },
      { name: "feed", admin: "all" },
    ]);
    const { current } = installCommands(options.bug);
    removeIfKilled(run.folder, import.meta.dirname);
    const nameServer = await network.nameServer(nameServerAddress);
    const cluster = new HostCluster(run, options, current, credentials, network, nameServer);
    for (const name of [...replicaNames, ...programs, "auditor", "observer"])
      await cluster.plugIn(name);
    cluster.publishNames();
    cluster.startAgent("observer");
    await Promise.all(cluster.indexes.map((replica) => cluster.format(replica)));
    await Promise.all(replicaNames.map((name) => cluster.boot(name)));
    await cluster.untilReady();
    return cluster;
  }

  get primary(): number {
    return this.view % replicaNames.length;
  }

  host(name: string): Host {
    return this.hosts.get(name)!;
  }

  ipOf(name: string): string {
    return this.host(name).addresses[0]!;
  }

  /** Makes a host without processes. By default, it gets an address that differs from its last. */
  async plugIn(name: string, wanted?: string): Promise<void> {
    const used = [...this.hosts.keys()].map((each) => this.ipOf(each));
    const free = addressPool.filter((each) => !used.includes(each));
    const address = wanted ?? pick(this.random, free);
    const plain = plainAddresses[replicaNames.indexOf(name)];
    // Like a container, it knows its own name before the name server does.
    const options = { nameServers: [nameServerAddress], etcHosts: `${address} ${name}` };
    this.hosts.set(
      name,
      await this.network.host(name, plain ? [address, plain] : address, options),
    );
    if (plain) this.hosts.get("official")?.sh(`ip neighbour flush to ${plain}`);
    this.note(`  ${name} is at ${address}`);
  }

  publishNames(): void {
    this.network.setNames(Object.fromEntries(replicaNames.map((name) => [name, this.ipOf(name)])));
  }

  /** Starts the processes of a host, and waits for those that listen. */
  async boot(name: string): Promise<void> {
    const replica = replicaNames.indexOf(name);
    if (replica >= 0) this.start(replica);
    else this.startService(name);
    const server = this.replicas[replica] ?? this.services.get(name);
    if (server !== undefined && name !== "feed" && name !== "backup")
      await this.watch.soon(`${name} to listen`, () => server.serves);
    if (name === "auditor" || callers.some((each) => each.name === name))
      await this.startCaller(name);
  }

  /** The cable goes first, so that no peer sees a connection end. */
  async vanish(name: string): Promise<void> {
    this.note(`  ${name} vanishes`);
    await this.host(name).vanish();
    await this.killAgent(name);
    await (this.replicas[replicaNames.indexOf(name)] ?? this.services.get(name))?.kill();
  }

  forgetConnections(names: readonly string[]): void {
    this.note(`  the connections of ${names} are forgotten`);
    this.forgotten = this.connections().filter(
      (each) => each.startsWith("ledger") && names.some((name) => each.includes(name)),
    );
    this.network.forgetConnections(...names.map((name) => this.host(name)));
  }

  /** Runs on the host of that name, or else on the auditor's. */
  run(name: string, args: readonly string[], listeners?: Listeners): Program {
    const command = (this.hosts.get(name) ?? this.host("auditor")).command([
      ...this.pacioli,
      ...args,
    ]);
    return new Program(this.watch, join(this.folder, `${name}.log`), command, listeners);
  }

  /** The options with which a command reaches the cluster. */
  accessOf(identity: string): string[] {
    const { token: _, ...paths } = this.credentials.clientFiles(identity);
    return [`--addresses=${replicaNames}`, ...tlsArguments(paths)];
  }

  /** With a development journal, most faults end in a state sync, but so would full load. */
  private get size(): string[] {
    return this.options.healthy ? [] : ["--development"];
  }

  private format(replica: number): Promise<void> {
    const place = [`--replica=${replica}`, `--replica-count=${replicaNames.length}`];
    const args = ["format", "--cluster=0", ...place, ...this.size, this.fileOf(replica)];
    return this.run(replicaNames[replica]!, args).succeed();
  }

  start(replica: number): void {
    const name = replicaNames[replica]!;
    this.replicas[replica] = this.run(name, [
      ...[
        "start",
        `--addresses=${replicaNames}`,
        `--backend=${this.options.backend}`,
        ...this.size,
      ],
      `--metrics=${this.ipOf(name)}:${metricsPort}`,
      `--plain=${plainAddresses[replica]}:${port}`,
      "--insecure",
      ...(this.options.healthy ? allowMemory(this.folder) : []),
      ...this.credentials.startArguments(replica),
      this.fileOf(replica),
    ]);
  }

  private startService(name: string): void {
    const { token } = this.credentials.clientFiles(name);
    const metrics = `--metrics=${this.ipOf(name)}:${metricsPort}`;
    // Full load makes more events than the soak could keep.
    const types = this.options.healthy ? ["--types=expiry"] : [];
    const args = {
      connector: ["connect", `--listen=${connectorPorts}`, `--token-file=${token}`],
      gateway: ["gateway", `--listen=${gatewayPort}`],
      feed: ["feed", "--to=stdout", `--cursor-file=${join(this.folder, "feed.cursor")}`, ...types],
      backup: [
        "backup",
        "--follow",
        "--interval=1s",
        "--scrub-rate=64KiB",
        metrics,
        this.backupFolder,
      ],
    }[name];
    if (args === undefined) return;
    const listeners = name === "feed" ? this.feed.listen() : {};
    this.services.set(name, this.run(name, [...args, ...this.accessOf(name)], listeners));
  }

  private startAgent(name: string): Agent {
    const agent = new Agent(this.watch, join(this.folder, `${name}-agent.log`), this.host(name));
    this.agents.set(name, agent);
    return agent;
  }

  private async killAgent(name: string): Promise<void> {
    const agent = this.agents.get(name);
    this.agents.delete(name);
    await agent?.kill();
  }

  private startCaller(name: string): Promise<void> {
    const agent = this.startAgent(name);
    const connect = (): Promise<void> => {
      if (name === "connector") return agent.ask("useOfficial", connectorPorts);
      if (name === "official")
        return agent.ask(
          "useOfficial",
          plainAddresses.map((ip) => `${ip}:${port}`),
        );
      if (name === "gateway") {
        const token = readFileSync(this.credentials.clientFiles(name).token!, "utf8");
        return agent.ask("useGateway", `http://127.0.0.1:${gatewayPort}`, token);
      }
      return agent.ask("useOwn", {
        replica_addresses: replicaNames,
        tls: this.credentials.read(name === "auditor" ? name : "own"),
        ...callers.find((each) => each.name === name)?.options,
      });
    };
    return this.watch.within(`the agent on ${name}`, connect());
  }

  /** The caller outlasts the moves of its host. */
  connect({ name }: Pick<Profile, "name">): Caller {
    const agent = (): Agent => {
      if (this.agents.has(name)) return this.agents.get(name)!;
      throw new RequestError("ERR_UNREACHABLE", "none", "the client's host is down");
    };
    return {
      send: (request) => agent().ask("send", request),
      defineBook: (book) => agent().ask("defineBook", book),
      close: () => void this.killAgent(name).catch((error) => this.watch.fail(error)),
    };
  }

  /** The samples of a replica or the backup, by name with labels. Empty if it does not answer. */
  async metricsOf(name: string, limitMs = 2000): Promise<Map<string, number>> {
    const url = `http://${this.ipOf(name)}:${metricsPort}/metrics`;
    const [, text] = await this.agents
      .get("observer")!
      .ask("httpGet", url, limitMs)
      .catch(() => [0, ""] as const);
    const samples = [...text.matchAll(/^pacioli_(\S+) (\S+)$/gm)];
    return new Map(samples.map(([, sample, value]) => [sample!, Number(value)]));
  }

  /** Whether every replica is connected to every other, and has had an answer from it within three seconds. */
  async areConnected(): Promise<boolean> {
    if (this.forgotten.length > 0)
      this.forgotten = this.connections().filter((each) => this.forgotten.includes(each));
    if (this.forgotten.length > 0) return false;
    const all = await Promise.all(replicaNames.map((name) => this.metricsOf(name)));
    return all.every((metrics, replica) =>
      this.indexes.every(
        (peer) => peer === replica || metrics.get(`peer_reachable{peer="${peer}"}`) === 1,
      ),
    );
  }

  /** Those that the replicas have accepted, as in "feed:40112 to ledger-0". */
  connections(): string[] {
    const names = new Map([...this.hosts.keys()].map((name) => [this.ipOf(name), name]));
    return replicaNames.flatMap((name) => {
      const sockets = this.host(name).sh(`ss -Htn state established sport = :${port}`);
      return [...sockets.matchAll(/([\d.]+):(\d+) *$/gm)].map(
        ([, ip, from]) => `${names.get(ip!)}:${from} to ${name}`,
      );
    });
  }

  protected addressOf(replica: number): SocketAddress {
    return { host: replicaNames[replica]!, port };
  }

  protected answersAt(addresses: readonly SocketAddress[], request: HandoverRequest | null) {
    const tls = this.credentials.read("auditor");
    return this.agents.get("observer")!.ask("askCluster", addresses, 0n, { tls }, request);
  }
}
