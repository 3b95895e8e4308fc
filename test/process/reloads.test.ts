/**
 * Certificates and access files change under load, one replica at a time, as an operator would change them. Callers
 * must notice nothing but their new rights, and the ledger must hold exactly what they were told.
 */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:tls";
import { afterAll, expect, test } from "vitest";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { at, command, makePing } from "../interop/messages.ts";
import { RawConnection } from "../interop/raw-client.ts";
import { Operation } from "../reference/operations.ts";
import { ClientProcess } from "../support/processes/client-process.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { ConnectorProcess } from "../support/processes/connector.ts";
import {
  ClusterCredentials,
  type Identity,
  type Member,
  makeAuthorities,
  type TlsParts,
} from "../support/processes/fault-credentials.ts";
import { Way } from "../support/processes/fault-proxy.ts";
import { FaultyNetwork } from "../support/processes/faulty-network.ts";
import { cleanUp, type StartOptions } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { type Call, type Create, Writers } from "./fault-writers.ts";

afterAll(cleanUp);

const replicas = [0, 1, 2];
const replicaCount = replicas.length;
/** Three times the journal of a development data file. */
const opsAway = 3 * 64;

/** @param ledgers - Those in which "own" may write. */
function identities(ledgers: readonly number[]): Identity[] {
  return [
    { name: "auditor", write: "all" },
    { name: "official", write: [1] },
    { name: "own", write: ledgers },
  ];
}

/** A running cluster with TLS, and the clients that a test opens. */
class Scene {
  readonly writers: Writers;
  /** Of the official client. */
  private connector: ConnectorProcess | undefined;
  private readonly closers: (() => void)[] = [];

  private constructor(
    readonly cluster: ClusterProcesses,
    readonly network: FaultyNetwork,
    readonly credentials: ClusterCredentials,
  ) {
    this.writers = new Writers(this.client("auditor", cluster.ports));
  }

  static async run(body: (scene: Scene) => Promise<void>, files?: StartOptions): Promise<void> {
    const credentials = await ClusterCredentials.make(replicaCount, identities([1, 2]));
    const cluster = await ClusterProcesses.format(replicaCount, { ...files, credentials });
    const network = await FaultyNetwork.open(cluster.ports, new Prng(1));
    const scene = new Scene(cluster, network, credentials);
    try {
      await Promise.all(replicas.map((replica) => scene.start(replica)));
      await watched(scene.writers.prepare(), cluster.ports);
      await watched(body(scene), cluster.ports);
      for (const server of [...cluster.servers, scene.connector]) server?.assertAlive();
    } catch (error) {
      (error as Error).message += `\n${scene.logs}`;
      throw error;
    } finally {
      scene.writers.abandon();
      for (const close of scene.closers) close();
      await Promise.all(cluster.servers.map((server) => (server?.alive ? server.kill() : null)));
      await network.close();
    }
  }

  get logs(): string {
    return `${this.cluster.allLogs}\nconnector:\n${this.connector?.log ?? "not running"}`;
  }

  /** The cluster has both backends, and small caches whatever its files are. */
  async start(replica: number): Promise<void> {
    const own = { backend: replica === 1 ? "portable" : "uring", development: true } as const;
    await this.cluster.startReplica(replica, this.network.addressesOf(replica), own);
  }

  /** Sends SIGHUP to a replica or the connector, and waits until it has reloaded. Other clients have no process here. */
  async reload(member: Member): Promise<void> {
    const connector = member === "official" ? this.connector : undefined;
    const server = typeof member === "number" ? this.cluster.servers[member]! : connector;
    if (server === undefined) return;
    const reports = (): string[] =>
      server.log.match(/ (?:info +reloaded|error .*(?:reloaded|previous))/g) ?? [];
    const before = reports().length;
    server.signal("SIGHUP");
    await until(
      () => {
        server.assertAlive();
        return reports().length > before;
      },
      () => `${member} to reload`,
    );
    if (reports().at(-1)!.includes("error")) throw new Error(`${member} did not reload`);
  }

  /** Our client. It reads its files for each connection, unless `tls` gives it fixed ones. */
  client(
    name: string,
    ports: readonly number[] = this.network.clientPorts,
    tls?: TlsParts,
  ): ExtendedClient {
    const client = createClient({
      cluster_id: 0n,
      replica_addresses: ports.map(String),
      connectTimeoutMs: Number.POSITIVE_INFINITY,
      tls: tls ?? (() => this.credentials.read(name)),
    });
    this.closers.push(() => client.destroy());
    return client;
  }

  async official(): Promise<Create> {
    const { ca, cert, key } = this.credentials.clientFiles("official");
    const connector = await ConnectorProcess.start(this.network.clientPorts, { ca, cert, key });
    this.connector = connector;
    const client = new ClientProcess(connector.ports);
    this.closers.push(
      () => client.close(),
      () => connector.signal("SIGKILL"),
    );
    return (transfers) => client.call("createTransfers", transfers);
  }

  async session(name: string): Promise<ClusterSession> {
    const session = await ClusterSession.register(
      this.cluster.ports,
      undefined,
      this.credentials.read(name),
    );
    this.closers.push(() => session.close());
    return session;
  }

  async connection(name: string, replica: number): Promise<RawConnection> {
    const port = this.cluster.ports[replica]!;
    const connection = await RawConnection.open(port, this.credentials.read(name));
    this.closers.push(() => connection.destroy());
    return connection;
  }

  /**
   * Replaces every CA, certificate and key in the three steps of the manual.
   * @param changed - Called when a member has reloaded.
   */
  async replaceCertificates(changed?: (member: Member) => Promise<void>): Promise<void> {
    const { credentials } = this;
    const next = await makeAuthorities("Second");
    const steps = [
      (member: Member) => credentials.trust(member, [credentials.authorities, next]),
      (member: Member) => credentials.issue(member, next),
      (member: Member) => credentials.trust(member, [next]),
    ];
    for (const step of steps) {
      for (const member of credentials.members) {
        await step(member);
        await this.reload(member);
        await changed?.(member);
      }
    }
  }

  async allow(replica: number, ledgers: readonly number[]): Promise<void> {
    this.credentials.allow(replica, identities(ledgers));
    await this.reload(replica);
  }

  /** The replica shows the certificate that its file holds now, and refuses the old one of a client. */
  async expectNewCertificates(replica: number, old: TlsParts): Promise<void> {
    const port = this.cluster.ports[replica]!;
    const current = this.credentials.read("own");
    const socket = connect({ ...current, host: "127.0.0.1", port });
    this.closers.push(() => socket.destroy());
    await once(socket, "secureConnect");
    const shown = socket.getPeerX509Certificate()!.fingerprint256;
    socket.destroy();
    expect(shown).toBe(new X509Certificate(this.credentials.read(replica).cert).fingerprint256);

    const outdated = this.client("own", [port], { ...old, ca: current.ca });
    const call = await this.writers.call("outdated", 1, creator(outdated));
    outdated.destroy();
    expect(call).toMatchObject({ outcome: "none", error: { code: "ERR_TLS" } });
    expect(call.error!.message).toMatch(/refuse[sd] this client's certificate/);
  }

  /** Resolves with a new request of the session, once the replica has executed it. */
  async untilFollows(session: ClusterSession, replica: number): Promise<Uint8Array> {
    const message = await emptyWrite(session);
    await until(
      () => session.hasExecuted(message, replica, 50),
      () => `replica ${replica} to catch up`,
    );
    return message;
  }
}

function creator(client: ExtendedClient): Create {
  return (transfers) => client.createTransfers(transfers);
}

/** Takes one op, and leaves a stored reply. */
async function emptyWrite(session: ClusterSession): Promise<Uint8Array> {
  const message = session.buildBatches(Operation.createAccounts, [new Uint8Array(0)]);
  await session.roundTrip(message);
  return message;
}

const failed = ({ outcome }: Call): boolean => outcome !== "created";

/**
 * Writers outrun a development journal while a replica reconnects. The state sync that follows closes every connection,
 * which looks like a refused certificate.
 */
const longJournals = { development: false };

nightlyTest("all certificates are replaced under load without a failed call", () =>
  Scene.run(async (scene) => {
    const { cluster, credentials, writers } = scene;
    const old = credentials.read("own");
    writers.start("own", 2, creator(scene.client("own")));
    writers.start("official", 1, await scene.official());
    await writers.round();

    await scene.replaceCertificates(async (member) => {
      await writers.round();
      // Open connections outlast the first two steps, so only new ones show that both ends still accept each other.
      for (const replica of typeof member === "number" ? [member] : replicas) {
        const connection = await scene.connection("own", replica);
        connection.send(makePing(1n, 0n));
        expect((await connection.receive())?.[at.command]).toBe(command.pongClient);
        connection.destroy();
      }
    });
    for (const replica of replicas) {
      expect(cluster.servers[replica]!.log).toMatch(/disconnected: a CA was removed/);
      await scene.expectNewCertificates(replica, old);
    }

    // It dials one replica and accepts the other, and trusts only the new CA.
    await cluster.end(1, "stop");
    await writers.round();
    await scene.start(1);
    await writers.round();
    await writers.stop();
    const session = await scene.session("auditor");
    for (const replica of replicas) await scene.untilFollows(session, replica);

    expect(writers.calls.filter((call) => failed(call) && call.writer !== "outdated")).toEqual([]);
    expect(scene.logs.match(/TLS connection to .* failed: .*certificate.*/)).toBe(null);
    await writers.verify();
  }, longJournals),
);

nightlyTest("a state sync keeps the reloaded files and the identities of sessions", () =>
  Scene.run(async (scene) => {
    const { cluster, credentials, writers } = scene;
    const old = credentials.read("own");
    await scene.replaceCertificates();
    for (const replica of replicas) await scene.allow(replica, [1]);
    const session = await scene.session("own");
    await scene.untilFollows(session, 2);

    const links = [0, 1].map((other) => scene.network.route(2, other).link);
    for (const link of links)
      for (const way of [Way.forth, Way.back]) link.set(way, { held: true });
    for (let op = 0; op < opsAway; op += 1) await emptyWrite(session);
    for (const link of links) link.reset();
    scene.network.heal();
    const message = await scene.untilFollows(session, 2);
    const { log } = cluster.servers[2]!;
    expect(log).toMatch(/moving to the cluster's checkpoint/);
    expect(log.match(/listening on/g)!.length, "the server was rebuilt").toBeGreaterThan(1);

    // Another identity sends the same request, and does not get the stored reply.
    const other = await scene.connection("auditor", 2);
    const pong = async (): Promise<void> => {
      other.send(makePing(session.client, 0n));
      expect(await other.receive((got) => got[at.command] === command.pongClient)).not.toBe(null);
    };
    other.send(message);
    await pong();
    await until(
      () => session.hasExecuted(message, 2, 50),
      () => "the owner to get its reply",
    );
    await pong();
    expect(await other.receive((got) => got[at.command] === command.reply, 0)).toBe(null);

    await scene.expectNewCertificates(2, old);
    const create = creator(scene.client("own", [cluster.ports[2]!]));
    expect(await writers.call("own", 1, create)).toMatchObject({ outcome: "created" });
    const forbidden = { outcome: "none", error: { code: "ERR_FORBIDDEN" } };
    expect(await writers.call("own", 2, create)).toMatchObject(forbidden);
    // SIGHUP reaches the new server.
    await scene.allow(2, [1, 2]);
    expect(await writers.call("own", 2, create)).toMatchObject({ outcome: "created" });
    await writers.verify();
  }),
);

/** Each takes ledger 2 from "own" on all replicas, with a failover while their files differ. */
const orders = [
  {
    primary: "last",
    async revoke(scene: Scene, primary: number, followers: readonly number[]): Promise<void> {
      const { cluster, writers } = scene;
      for (const follower of followers) {
        await scene.allow(follower, [1]);
        await writers.round();
      }
      // The primary executes a request whose reply is lost, and a follower rejects the copy that follows.
      scene.network.clientLinks[primary]!.set(Way.back, { held: true });
      await writers.next(failed);
      await cluster.kill(primary);
      scene.network.heal();
      await writers.round();
      await scene.start(primary);
      await writers.round();
      await scene.allow(primary, [1]);
    },
  },
  {
    primary: "first",
    async revoke(scene: Scene, primary: number, followers: readonly number[]): Promise<void> {
      const { cluster, writers } = scene;
      await scene.allow(primary, [1]);
      await writers.round();
      await cluster.kill(primary);
      await writers.next((call) => call.ledger === 2 && !failed(call));
      await scene.start(primary);
      for (const follower of followers) {
        await writers.round();
        await scene.allow(follower, [1]);
      }
    },
  },
];

test.each(firstInCi(1, orders))(
  "outcomes stay true while rights differ between replicas, with the primary $primary",
  ({ revoke }) =>
    Scene.run(async (scene) => {
      const { writers } = scene;
      // One client, so that allowed and forbidden calls share requests.
      const create = creator(scene.client("own"));
      for (const [index, ledger] of [1, 2, 1, 2].entries())
        writers.start(`${index}`, ledger, create);
      expect((await writers.round()).filter(failed)).toEqual([]);
      const primary = (await scene.session("auditor")).view % replicaCount;
      const followers = replicas.filter((replica) => replica !== primary);

      await revoke(scene, primary, followers);
      const revoked = (await writers.round()).filter(({ ledger }) => ledger === 2);
      expect(revoked.map(failed)).toEqual([true, true]);
      await writers.next((call) => call.ledger === 1 && !failed(call));
      await writers.next((call) => call.ledger === 2 && call.outcome === "none");

      for (const replica of replicas) {
        await writers.round();
        await scene.allow(replica, [1, 2]);
      }
      expect((await writers.round()).filter(failed)).toEqual([]);
      await writers.stop();

      for (const { ledger, outcome, error } of writers.calls.filter(failed)) {
        expect(error!.code).toBe("ERR_FORBIDDEN");
        // An allowed call fails only with a request that another replica may have executed.
        if (ledger === 1) expect(outcome).toBe("unknown");
      }
      await writers.verify();
    }),
);
