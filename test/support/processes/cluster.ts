/**
 * Clusters of several server processes on this machine, each with a data file of its own. Options add standbys, TLS or the
 * last release, and faulty-network.ts adds links that fail.
 */
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { encodeRequest, Operation } from "../../reference/operations.ts";
import { endOf, hasEnded } from "../children.ts";
import { freePorts } from "../ports.ts";
import { ClusterSession } from "./cluster-session.ts";
import type { ClusterCredentials } from "./fault-credentials.ts";
import {
  type FormatOptions,
  format,
  mainScript,
  removeDataFile,
  ServerProcess,
  type StartOptions,
  temporaryFolder,
} from "./server.ts";

export { freePorts };

/** Only for what never comes: a busy machine takes its time. */
const waitLimitMs = 600_000;

/**
 * Resolves when the condition holds; rejects with what `explain` says when it never does.
 * @param child - The process that is to make it hold. If that ends first, so does the wait.
 */
export async function until(
  holds: () => boolean | Promise<boolean>,
  explain: () => string,
  child?: ChildProcess,
): Promise<void> {
  const deadline = performance.now() + waitLimitMs;
  for (;;) {
    const hadEnded = child !== undefined && hasEnded(child);
    if (await holds()) return;
    if (hadEnded) throw new Error(`the child ended with ${endOf(child)}: ${explain()}`);
    if (performance.now() > deadline) throw new Error(`not in time: ${explain()}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

export interface ClusterOptions extends StartOptions {
  /** Members beyond the replicas. */
  readonly standbys?: number;
  /** It formats the files, and members run it unless they are started with another `main`. */
  readonly release?: FormatOptions["release"];
  /** Turns on TLS and access control. */
  readonly credentials?: ClusterCredentials;
}

export class ClusterProcesses {
  readonly servers: (ServerProcess | null)[];
  /** The end of what the earlier processes of each member have logged. */
  private readonly formerLogs: string[];

  private constructor(
    /** Of all members. */
    readonly ports: readonly number[],
    readonly files: readonly string[],
    /** Of every start. */
    private readonly options: ClusterOptions,
  ) {
    this.servers = ports.map(() => null);
    this.formerLogs = ports.map(() => "");
  }

  /** Makes the data files; starts nothing. */
  static async format(
    replicaCount: number,
    options: ClusterOptions = {},
  ): Promise<ClusterProcesses> {
    const { standbys = 0, development = true, release } = options;
    const folder = temporaryFolder();
    const files = Array.from({ length: replicaCount + standbys }, (_, replica) => {
      const path = join(folder, `${replica}.pacioli`);
      format(path, { replica, replicaCount, development, release });
      return path;
    });
    return new ClusterProcesses(await freePorts(files.length), files, options);
  }

  /** Makes the data files and starts every member. */
  static async start(
    replicaCount: number,
    options: ClusterOptions = {},
  ): Promise<ClusterProcesses> {
    const cluster = await ClusterProcesses.format(replicaCount, options);
    await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
    return cluster;
  }

  /** Removes the data files, which nobody needs any more. */
  remove(): void {
    removeDataFile(this.files[0]!);
  }

  get replicaPorts(): readonly number[] {
    return this.ports.slice(0, this.ports.length - (this.options.standbys ?? 0));
  }

  get addresses(): string {
    return this.replicaPorts.join();
  }

  /** Returns at once, and does not count the process among `servers`. */
  spawn(member: number, own: StartOptions = {}): ServerProcess {
    const { standbys = 0, release, credentials } = this.options;
    const options = {
      main: release?.main ?? mainScript,
      addresses: this.addresses,
      ...this.options,
      ...own,
    };
    const args = [
      ...(standbys > 0 ? [`--standbys=${this.ports.slice(-standbys)}`] : []),
      ...(credentials?.startArguments(member) ?? []),
      ...(options.args ?? []),
    ];
    return ServerProcess.spawn(this.files[member]!, { ...options, args });
  }

  /** @param addresses - Its list, if it is not everybody's: see `FaultyNetwork.addressesOf`. */
  async startReplica(
    replica: number,
    addresses = this.addresses,
    own: StartOptions = {},
  ): Promise<ServerProcess> {
    const server = this.spawn(replica, { ...own, addresses });
    await server.untilListening();
    this.servers[replica] = server;
    return server;
  }

  kill(replica: number): Promise<void> {
    return this.end(replica, "kill");
  }

  async end(member: number, how: "kill" | "stop"): Promise<void> {
    const server = this.servers[member]!;
    await server[how]();
    this.servers[member] = null;
    this.formerLogs[member] = `${this.formerLogs[member]}${server.log}--- ${how}\n`.slice(-16_384);
  }

  /** Resolves when the replica has executed an op that is numbered now, and takes part. */
  async untilCaughtUp(replica: number): Promise<void> {
    const session = await ClusterSession.register(this.replicaPorts);
    try {
      const body = encodeRequest(Operation.createAccounts, [new Uint8Array(0)]);
      const message = session.build(Operation.createAccounts, body);
      await session.roundTrip(message);
      await until(
        () => session.hasExecuted(message, replica, 200),
        () => `replica ${replica} to catch up\n${this.logs}`,
      );
    } finally {
      session.close();
    }
  }

  /** Stops all that run, and insists that they stop cleanly. */
  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server?.stop()));
  }

  /** What the replicas have said. */
  get logs(): string {
    return this.servers
      .map((server, replica) => `replica ${replica}: ${server?.log ?? "not running"}`)
      .join("\n");
  }

  /** Like `logs`, and also what their earlier processes have said. */
  get allLogs(): string {
    return this.servers
      .map(
        (server, member) =>
          `member ${member}:\n${this.formerLogs[member]}${server?.log ?? "not running"}`,
      )
      .join("\n");
  }

  untilLog(replica: number, pattern: RegExp): Promise<void> {
    const server = this.servers[replica]!;
    return until(
      () => {
        if (pattern.test(server.log)) return true;
        // `exit` is set only after the last output has arrived.
        if (server.exit !== null) server.assertAlive();
        return false;
      },
      () => `replica ${replica} to say ${pattern}\n${this.logs}`,
    );
  }
}
