/**
 * A replica's place in the network: the message bus, the addresses that it listens on, and the replicas that it dials.
 */

import type { Connection } from "../bus/connection.ts";
import { MessageBus } from "../bus/message-bus.ts";
import type { Message, MessagePool } from "../bus/message-pool.ts";
import type { Replica } from "../consensus/replica.ts";
import { Status } from "../consensus/replica-state.ts";
import type { Counters } from "../core/counters.ts";
import { metricsConnectionsMax } from "../core/limits.ts";
import type { Log } from "../core/log.ts";
import { u64ReadNumber } from "../core/u128.ts";
import { systemNames } from "../dial/names.ts";
import { PeerAddress } from "../dial/peer-address.ts";
import { Completion, type Io, type SocketHandle } from "../io/io.ts";
import { processLimit } from "../native/system/process-limits.ts";
import type { FormatOptions } from "../wal/data-file.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { backupHeader, Topic } from "../wire/backup-message.ts";
import { Command } from "../wire/header.ts";
import { statusCommand } from "../wire/status-message.ts";
import type { BackupSource } from "./backup-source/backup-source.ts";
import { Binder } from "./binder.ts";
import { connectionsMaxFor, connectionsSpare } from "./compose.ts";
import { checkForLoopback } from "./own-address.ts";
import { PeerReport } from "./peer-report.ts";
import { filesMisfit } from "./room.ts";
import type { ServerOptions } from "./server-options.ts";
import type { Protection } from "./server-security.ts";
import { StatusPort } from "./status-port.ts";

/** Maximum large frames being received at once, and the messages reserved for the replica itself. */
const largeReceivesMax = 8;
const smallReserve = 16;
const largeReserve = 10;

/** Between two tries of the other addresses, once the replica listens on one. Ticks of 10 ms. */
const bindLateTicks = 100;

interface ServerNetworkOptions {
  readonly server: ServerOptions;
  readonly io: Io;
  readonly log: Log;
  /** Whether a stop was requested. */
  readonly isStopping: () => boolean;
  readonly onFatal: (text: string) => void;
}

/** What the bus needs from the replica. */
interface BusOwner {
  readonly pool: MessagePool;
  readonly counters: Counters;
  readonly replica: () => Replica;
  /** Whether to pass this message to the replica. */
  readonly takes: (message: Message) => boolean;
  readonly backups: BackupSource;
  readonly isDiskFull: () => boolean;
  /** As in `MessageHandler`. */
  readonly hasSession: (clientWords: Uint32Array, clientAt: number) => boolean;
  /** Differs between starts. */
  readonly seed: number;
}

export class ServerNetwork {
  /** Addresses of the replicas, then of the standbys. */
  readonly members: readonly SocketAddress[];
  /** Null until there is a bus. */
  status: StatusPort | null = null;
  /** Sees each message before the replica does. */
  onMessage: ((message: Message) => void) | null = null;
  private readonly options: ServerNetworkOptions;
  private readonly addresses: readonly PeerAddress[];
  private bus: MessageBus | null = null;
  /** Null without TLS. */
  private protection: Protection | null = null;
  private bound: Binder | null = null;
  private peerReport: PeerReport | null = null;
  /** The op before the one that a backup last asked for. The bus has a fixed set of connections. */
  private readonly copied = new Map<Connection, { generation: number; op: number }>();

  constructor(options: ServerNetworkOptions) {
    const { addresses, standbys, names = systemNames } = options.server;
    this.options = options;
    this.members = [...addresses, ...standbys];
    this.addresses = this.members.map((member) => new PeerAddress(member, names));
  }

  createBus(format: FormatOptions, owner: BusOwner): MessageBus {
    const { server, io, log } = this.options;
    const { replica } = owner;
    const connectionsMax = connectionsMaxFor(format.clientsMax);
    const sockets =
      connectionsMax +
      connectionsSpare +
      this.members.length +
      (server.security?.handshakesMax ?? 0);
    const scrapes = server.meter === undefined ? 0 : metricsConnectionsMax;
    const misfit = filesMisfit(sockets + scrapes, processLimit("open files"));
    if (misfit !== null && server.reopened !== true) log("warn", misfit, "open_files_low");
    this.protection =
      server.security?.protect({
        io,
        cluster: format.cluster,
        replica: format.replica,
        clientsMax: format.clientsMax,
        view: () => replica().shownView,
        relieve: () => this.bus!.relieve(),
        hasSession: owner.hasSession,
        connectionOf: (client, at) => this.bus!.connectionOf(client, at),
        counters: owner.counters,
        log,
      }) ?? null;
    this.bus = new MessageBus(
      { files: io.files, timers: io.timers, sockets: this.protection?.sockets ?? io.sockets },
      owner.pool,
      {
        onMessage: (message, connection) => {
          this.onMessage?.(message);
          if (message.command === statusCommand) this.status!.onMessage(message, connection);
          else if (message.command === Command.backup) this.askBackups(owner, message, connection);
          else if (owner.takes(message)) replica().onMessage(message, connection);
        },
        hasSession: owner.hasSession,
        onReplicaConnected: (peer) => replica().onPeerConnected(peer),
        isStranger: (peer) => replica().watch.isStranger(peer),
        onReplicaLost: (peer) => replica().onPeerLost(peer),
        onDialFailed: (peer, failures) => this.peerReport?.onDialFailed(peer, failures),
        onUnanswered: (connection, cause) => this.peerReport?.onUnanswered(connection, cause),
      },
      {
        cluster: format.cluster,
        replica: format.replica,
        replicaCount: this.members.length,
        hasNewAddress: server.hasNewAddress,
        connectionsMax,
        connectionsSpare,
        largeReceivesMax,
        smallReserve,
        largeReserve,
        seed: owner.seed,
        counters: owner.counters.bus,
        gate: this.protection?.gate,
        log,
      },
    );
    const { isDiskFull } = owner;
    this.status = new StatusPort({
      bus: this.bus,
      replica,
      isDiskFull,
      security: server.security,
      reserve: smallReserve,
    });
    return this.bus;
  }

  /** An answer may come after its connection has been reused. */
  private askBackups({ backups }: BusOwner, question: Message, connection: Connection): void {
    const { generation } = connection;
    if (question.words[backupHeader.word.topic] === Topic.log) {
      const op = u64ReadNumber(question.words, backupHeader.word.op) - 1;
      this.copied.set(connection, { generation, op });
    }
    backups.onQuestion(question, (answer) => {
      if (connection.generation === generation) this.bus!.sendOn(connection, answer);
    });
  }

  /** Every connected backup that reads the log has the ops up to this one. Infinity if there is none. */
  backupCopiedOp(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const [connection, { generation, op }] of this.copied) {
      if (connection.isOpen && connection.generation === generation) lowest = Math.min(lowest, op);
    }
    return lowest;
  }

  /** Returns an error message if the addresses do not match the data file, otherwise null. */
  misfit(replica: number, replicaCount: number): string | null {
    const { path, addresses, standbys, createLocalBus } = this.options.server;
    const count = addresses.length;
    if (createLocalBus !== undefined && replicaCount > 1) {
      return `'${path}' belongs to a cluster of ${replicaCount} replicas; 'pacioli start' serves it.`;
    }
    if (count !== replicaCount) {
      return (
        `'${path}' belongs to a cluster of ${replicaCount} ` +
        `replica${replicaCount === 1 ? "" : "s"}, but ${count} ` +
        `address${count === 1 ? " is" : "es are"} given; give the address of every replica, in ` +
        "index order."
      );
    }
    if (replicaCount === 1 && standbys.length > 0) {
      return "a cluster of one has no standbys; omit --standbys, or create a cluster of three.";
    }
    if (replica >= this.members.length) {
      return (
        `'${path}' is the data file of standby ${replica}; give the addresses of all standbys up to that ` +
        `one, the first of which has index ${replicaCount}, with --standbys.`
      );
    }
    if (replicaCount > 1 && this.members.some(({ port }) => port === 0)) {
      return "port 0 is for a cluster of one; the other replicas would not know where to connect.";
    }
    return this.options.server.security?.misfit(replica) ?? null;
  }

  /**
   * Fails at once if this replica's address is taken, rather than after a long log replay. Accepts no connections
   * meanwhile.
   * @param replica - The only replica of its cluster.
   */
  tryAddress(replica: number, onFree: () => void): void {
    const { io } = this.options;
    const { name, port } = this.addresses[replica]!;
    if (port === 0 && name.hosts.length > 0) {
      onFree();
      return;
    }
    const listeners: SocketHandle[] = [];
    const closeNext = (): void => {
      const listener = listeners.pop();
      if (listener === undefined) onFree();
      else io.sockets.closeSocket(new Completion(closeNext), listener);
    };
    this.binderFor(replica, (host) => {
      listeners.push(io.sockets.listen(host, port).listener);
      return port;
    }).bind(closeNext);
  }

  /** Resolves this replica's name, listens on its addresses, and dials the other replicas. */
  listen(replica: Replica, onListening: (host: string, port: number) => void): void {
    const binder = this.binderFor(replica.replica, (host, port) => this.bus!.listen(host, port));
    binder.bind(() => {
      this.onBound(replica, binder);
      onListening(binder.hosts[0]!, binder.port);
    });
  }

  private binderFor(replica: number, listen: (host: string, port: number) => number): Binder {
    return new Binder({
      ...this.options,
      address: this.addresses[replica]!,
      replica: this.members.length > 1 ? replica : null,
      plain: this.options.server.security?.plain ?? null,
      listen,
    });
  }

  private onBound(own: Replica, bound: Binder): void {
    const { log } = this.options;
    const { replica, replicaCount, watch } = own;
    const bus = this.bus!;
    this.bound = bound;
    if (this.options.server.reopened !== true) this.announce(bound);
    if (replicaCount > 1) {
      log(
        "info",
        `this is ${own.isStandby ? "standby" : "replica"} ${replica} in a cluster of ${replicaCount}`,
      );
      bus.dialReplicas(this.members, this.options.server.names);
      this.peerReport = new PeerReport({
        replica,
        replicaCount,
        addresses: this.addresses,
        isConnected: (peer) => {
          const connection = bus.connectionTo(peer);
          return connection !== null && (connection.answered || !connection.dialled);
        },
        // An opening replica may be too busy to listen, and a peer that is ignored has been reported already.
        isHeard: (peer) =>
          own.status === Status.recovering || watch.isAtOdds(peer) || watch.answersPings(peer),
        log,
      });
    }
    if (this.options.server.reopened !== true) this.checkOwnName(replica, bound.port);
  }

  private checkOwnName(replica: number, port: number): void {
    const names = this.addresses.map(({ name }) => name);
    const peers = names.toSpliced(replica, 1);
    checkForLoopback(names[replica]!, port, peers, (text) => {
      this.options.log(peers.length > 0 ? "error" : "warn", text, "name_loopback");
      this.peerReport?.blame(text);
    });
  }

  private announce({ hosts, port, skipped }: Binder): void {
    const { log, server } = this.options;
    const { protection } = this;
    for (const host of hosts.slice(1))
      log("info", `also reachable at ${formatAddress(host, port)}`);
    for (const [host, code] of skipped)
      log("info", `not reachable at ${formatAddress(host, port)} (${code})`);
    if (protection === null) return;
    protection.announce();
    const plain = server.security?.plain;
    if (!plain) return;
    const address = formatAddress(plain.host, protection.sockets.plainPort);
    log("info", `clients can connect without TLS at ${address}`);
  }

  tick(): void {
    this.bus?.tick();
    if (this.bound !== null && this.bus!.ticks % bindLateTicks === 0) this.bound.bindLate();
    this.protection?.tick();
    this.peerReport?.tick();
    this.status?.tick();
  }

  /** Closes all connections. Calls `onClosed` synchronously if there is no bus. */
  close(onClosed: () => void): void {
    this.bound = null;
    this.protection?.end();
    if (this.bus === null) onClosed();
    else this.bus.close(onClosed);
  }
}
