/** Clusters of several server processes on this machine, each with a data file of its own. */
import { join } from "node:path";
import { encodeRequest, Operation } from "../../reference/operations.ts";
import { freePorts } from "../ports.ts";
import { ClusterSession } from "./cluster-session.ts";
import {
  format,
  removeDataFile,
  ServerProcess,
  type StartOptions,
  temporaryFolder,
} from "./server.ts";

export { freePorts };

/** Only for what never comes: a busy machine takes its time. */
const waitLimitMs = 600_000;

/** Resolves when the condition holds; rejects with what `explain` says when it never does. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  explain: () => string,
): Promise<void> {
  const deadline = performance.now() + waitLimitMs;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`not in time: ${explain()}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

function freshFiles(replicaCount: number, development: boolean): readonly string[] {
  const folder = temporaryFolder();
  return Array.from({ length: replicaCount }, (_, replica) => {
    const path = join(folder, `${replica}.pacioli`);
    format(path, { replica, replicaCount, development });
    return path;
  });
}

export class ClusterProcesses {
  readonly servers: (ServerProcess | null)[];

  private constructor(
    readonly ports: readonly number[],
    readonly files: readonly string[],
    /** Of every start. */
    private readonly options: StartOptions,
  ) {
    this.servers = ports.map(() => null);
  }

  /** Makes the data files; starts nothing. */
  static async format(replicaCount: number, options: StartOptions = {}): Promise<ClusterProcesses> {
    const files = freshFiles(replicaCount, options.development ?? true);
    return new ClusterProcesses(await freePorts(replicaCount), files, options);
  }

  /** Makes the data files and starts every replica. */
  static async start(replicaCount: number, options: StartOptions = {}): Promise<ClusterProcesses> {
    const cluster = await ClusterProcesses.format(replicaCount, options);
    await Promise.all(cluster.files.map((_, replica) => cluster.startReplica(replica)));
    return cluster;
  }

  /** Removes the data files, which nobody needs any more. */
  remove(): void {
    removeDataFile(this.files[0]!);
  }

  get addresses(): string {
    return this.ports.join();
  }

  /** @param addresses - Its list, if it is not everybody's. */
  async startReplica(
    replica: number,
    addresses = this.addresses,
    own: StartOptions = {},
  ): Promise<ServerProcess> {
    const server = await ServerProcess.start(this.files[replica]!, {
      ...this.options,
      ...own,
      addresses,
    });
    this.servers[replica] = server;
    return server;
  }

  async kill(replica: number): Promise<void> {
    await this.servers[replica]!.kill();
    this.servers[replica] = null;
  }

  /** Resolves when the replica has executed an op that is numbered now, and takes part. */
  async untilCaughtUp(replica: number): Promise<void> {
    const session = await ClusterSession.register(this.ports);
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
