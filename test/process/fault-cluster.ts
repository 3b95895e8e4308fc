/**
 * Three replicas as processes, with a faulty link (fault-proxy.ts) on every way between two of them
 * and between clients and each of them. A replica's list of addresses names the links to the others
 * and, at its own place, where it listens.
 *
 * With credentials, every link carries TLS, and official clients reach the links through a connector.
 */
import { join } from "node:path";
import type { Prng } from "../../src/core/prng.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { ConnectorProcess } from "../support/processes/connector.ts";
import type { ClusterCredentials, Member } from "../support/processes/fault-credentials.ts";
import { FaultyLink } from "../support/processes/fault-proxy.ts";
import {
  type FormatOptions,
  format,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

export const replicaCount = 3;

const backends = ["uring", "portable"] as const;

export class FaultCluster {
  readonly servers: (ServerProcess | null)[] = Array.from({ length: replicaCount }, () => null);
  /** What processes that are gone have said last. */
  private readonly formerLogs: string[] = Array.from({ length: replicaCount }, () => "");
  /** By the name of the client whose credentials they use. */
  private readonly connectors = new Map<string, ConnectorProcess>();
  starts = 0;

  private constructor(
    readonly files: readonly string[],
    /** Where the replicas listen. */
    readonly ports: readonly number[],
    /** From replica i to replica j above it, at [i][j]. */
    private readonly peerLinks: readonly (readonly (FaultyLink | null)[])[],
    readonly clientLinks: readonly FaultyLink[],
    private readonly random: Prng,
    private readonly credentials: ClusterCredentials | undefined,
  ) {}

  /** Formats the data files; starts nothing. */
  static async format(
    random: Prng,
    credentials?: ClusterCredentials,
    options: FormatOptions = {},
  ): Promise<FaultCluster> {
    const folder = temporaryFolder();
    const files = Array.from({ length: replicaCount }, (_, replica) => {
      const path = join(folder, `${replica}.pacioli`);
      format(path, { ...options, replica, replicaCount });
      return path;
    });
    const ports = await freePorts(replicaCount);
    const peerLinks = await Promise.all(
      ports.map((_, from) =>
        Promise.all(
          ports.map((port, to) =>
            to > from ? FaultyLink.open(`${from}-${to}`, port, random) : null,
          ),
        ),
      ),
    );
    const clientLinks = await Promise.all(
      ports.map((port, to) => FaultyLink.open(`clients-${to}`, port, random)),
    );
    return new FaultCluster(files, ports, peerLinks, clientLinks, random, credentials);
  }

  /** Where clients reach the replicas through the links. */
  get clientPorts(): readonly number[] {
    return this.clientLinks.map(({ port }) => port);
  }

  get links(): readonly FaultyLink[] {
    const peers = this.peerLinks.flat().filter((link) => link !== null);
    return [...peers, ...this.clientLinks];
  }

  peerLinksOf(replica: number): readonly FaultyLink[] {
    return this.peerLinks.flatMap((row, from) =>
      row.filter((link, to) => link !== null && (from === replica || to === replica)),
    ) as FaultyLink[];
  }

  /** Of a replica: replicas below it dial it, so their entries are only there to be distinct. */
  private addresses(replica: number): string {
    return this.ports
      .map((port, other) => {
        if (other === replica) return port;
        const link = this.peerLinks[Math.min(other, replica)]![Math.max(other, replica)]!;
        return link.port;
      })
      .join();
  }

  /** Resolves when the replica has opened. */
  async start(replica: number): Promise<void> {
    const server = this.spawn(replica);
    await server.untilListening();
  }

  spawn(replica: number): ServerProcess {
    // The first starts take one backend each, so that even a short run has all of them.
    const backend = backends[this.starts] ?? backends[this.random.below(backends.length)]!;
    const args = this.credentials?.startArguments(replica) ?? [];
    const addresses = this.addresses(replica);
    const server = ServerProcess.spawn(this.files[replica]!, { addresses, backend, args });
    this.servers[replica] = server;
    this.starts += 1;
    return server;
  }

  /** @param name - Here and below: the client whose credentials are used, if the cluster has any. */
  session(name: string, ports = this.clientPorts): Promise<ClusterSession> {
    return ClusterSession.register(ports, undefined, this.credentials?.read(name));
  }

  /** The ports to give to official clients. With TLS, this starts their connector. */
  async officialPorts(name: string): Promise<readonly number[]> {
    if (this.credentials === undefined) return this.clientPorts;
    const { token, ...paths } = this.credentials.clientFiles(name);
    const args = token === undefined ? [] : [`--token-file=${token}`];
    const connector = await ConnectorProcess.start(this.clientPorts, paths, args);
    this.connectors.set(name, connector);
    return connector.ports;
  }

  /** Sends SIGHUP to a replica or connector, and waits until it has reloaded. Other clients have no process here. */
  async reload(member: Member): Promise<void> {
    const server = typeof member === "number" ? this.servers[member]! : this.connectors.get(member);
    if (server === undefined) return;
    const reports = (): string[] =>
      server.log.match(/ (?:info +reloaded|error .*(?:reloaded|previous))/g) ?? [];
    const before = reports().length;
    if (server instanceof ConnectorProcess) server.signal("SIGHUP");
    else process.kill(server.processId, "SIGHUP");
    await until(
      () => {
        server.assertAlive();
        return reports().length > before;
      },
      () => `${member} to reload\n${this.logs}`,
    );
    if (reports().at(-1)!.includes("error"))
      throw new Error(`${member} did not reload\n${this.logs}`);
  }

  async kill(replica: number): Promise<void> {
    const server = this.take(replica);
    await server.kill();
    this.keepLog(replica, server, "killed");
  }

  /** A clean stop. */
  async stop(replica: number): Promise<void> {
    const server = this.take(replica);
    await server.stop();
    this.keepLog(replica, server, "stopped");
  }

  private take(replica: number): ServerProcess {
    const server = this.servers[replica]!;
    this.servers[replica] = null;
    return server;
  }

  private keepLog(replica: number, server: ServerProcess, end: string): void {
    const all = `${this.formerLogs[replica]}${server.log}--- ${end}\n`;
    this.formerLogs[replica] = all.slice(-16_384);
  }

  freeze(replica: number): void {
    process.kill(this.servers[replica]!.processId, "SIGSTOP");
  }

  thaw(replica: number): void {
    process.kill(this.servers[replica]!.processId, "SIGCONT");
  }

  /** Throws when a replica or connector that should run has ended by itself. */
  assertAlive(): void {
    for (const server of [...this.servers, ...this.connectors.values()]) server?.assertAlive();
  }

  heal(): void {
    for (const link of this.links) link.heal();
  }

  get logs(): string {
    const replicas = this.servers.map((server, replica) => {
      const now = server === null ? "not running" : server.log;
      return `replica ${replica}:\n${this.formerLogs[replica]}${now}`;
    });
    const connectors = [...this.connectors].map(
      ([name, { log }]) => `connector of ${name}:\n${log}`,
    );
    return [...replicas, ...connectors].join("\n");
  }

  /** Also kills the processes that still run. */
  async close(): Promise<void> {
    for (const connector of this.connectors.values()) connector.signal("SIGKILL");
    await Promise.all(this.servers.map((server) => (server?.alive ? server.kill() : undefined)));
    await Promise.all(this.links.map((link) => link.close()));
  }
}
