/**
 * The message bus: accepts and dials TCP connections, identifies their peers, delivers complete, verified messages to
 * the replica, and sends its messages. It guarantees no more than the network does: a message may be lost (full queue,
 * closed connection) or duplicated.
 *
 * A peer is identified by the messages that it sends (peer-directory.ts). Replica i dials every replica j > i
 * (replica-link.ts) and accepts connections from those below. A replica at a new address also dials those below, which
 * cannot find it.
 *
 * A peer can harm only its own connection: a violation of the stream's rules closes it, every resource that it can hold
 * is limited, and unfinished transfers time out. Time is counted in calls to `tick`.
 */
import { assert } from "../core/assert.ts";
import { BusCounters } from "../core/counters.ts";
import { headerSize, replicasMax, standbysMax } from "../core/limits.ts";
import { clientText, type Log } from "../core/log.ts";
import { Prng } from "../core/prng.ts";
import { type Names, systemNames } from "../dial/names.ts";
import { PeerAddress } from "../dial/peer-address.ts";
import {
  Completion,
  Errno,
  type FileIo,
  type SocketHandle,
  type SocketIo,
  type TimerIo,
} from "../io/io.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import { HeaderRule, headerRule } from "../wire/frame-check.ts";
import { Command, frame } from "../wire/header.ts";
import {
  Introduction,
  introductionHeader,
  introductionKind,
  writeIntroduction,
} from "../wire/introduction.ts";
import { Acceptor, type AcceptorOwner, closingMax } from "./acceptor.ts";
import { CloseCause, closeText, DropCause } from "./causes.ts";
import { Connection, type ConnectionOwner, Peer, receiveBufferSize } from "./connection.ts";
import { evictionText } from "./eviction-text.ts";
import type { Gate } from "./gate.ts";
import { chooseToEnd } from "./giving-way.ts";
import { type Message, type MessagePool, smallMessageSize } from "./message-pool.ts";
import { PeerDirectory } from "./peer-directory.ts";
import { isOfReplica, PeerFaults } from "./peer-faults.ts";
import { RateLimitedLog } from "./rate-limited-log.ts";
import type { DialFailures } from "./replica-dialer.ts";
import { dialledPerLink, type LinkOwner, ReplicaLink } from "./replica-link.ts";

/** What the bus needs of a backend. */
export interface BusIo {
  readonly files: Pick<FileIo, "allocate">;
  readonly sockets: SocketIo;
  readonly timers: TimerIo;
}

export interface MessageHandler {
  /**
   * Delivers a message whose checksums, size, cluster and header rules are valid. The handler may use it during the
   * call, and must call `pool.ref` to keep it. The connection may be kept only together with its `generation`.
   */
  onMessage(message: Message, connection: Connection): void;
  /**
   * Whether the client has a session, and so keeps its connection when there are too many. Without this method, every
   * client that has identified itself keeps its connection.
   * @param clientWords - The client's id, in four words at `clientAt`.
   */
  hasSession?(clientWords: Uint32Array, clientAt: number): boolean;
  /** Messages can be sent to this replica now: its connection was established or replaced. */
  onReplicaConnected?(replica: number): void;
  /** Whether the replica rejects the process that is connected in that member's place, or is rejected by it. */
  isStranger?(replica: number): boolean;
  /** The connection to this replica has ended. The replica may be down or unreachable. */
  onReplicaLost?(replica: number): void;
  /** Dialling a replica failed, and the bus will try again. */
  onDialFailed?(replica: number, failures: DialFailures): void;
  /** A dialled connection has ended for this `CloseCause` before its replica had answered. */
  onUnanswered?(connection: Connection, cause: number): void;
}

export interface MessageBusOptions {
  /** Cluster id, four words. */
  readonly cluster: Uint32Array;
  /** This replica's index. */
  readonly replica: number;
  /** Replicas and standbys together: valid indices are below it. */
  readonly replicaCount: number;
  /** The others may not know this replica's address. Default: they do. */
  readonly hasNewAddress?: boolean | undefined;
  /** Maximum client connections, not counting those of replicas. */
  readonly connectionsMax: number;
  /** Further connections, which only `pacioli status` may keep. Default: 0. */
  readonly connectionsSpare?: number;
  /** Maximum connections, other than those of replicas, that may receive a large frame at once. */
  readonly largeReceivesMax: number;
  /** Free messages reserved for the replica and its peers: receives from clients do not take them. */
  readonly smallReserve: number;
  readonly largeReserve: number;
  /** For the jitter of reconnecting. */
  readonly seed: number;
  /** The counters of the replica that this bus serves. Default: the bus creates its own. */
  readonly counters?: BusCounters;
  /** Default: none, so every peer is what it claims to be. */
  readonly gate?: Gate | undefined;
  readonly log: Log;
}

/** Within this time a frame must complete or make progress, and a replica must send something. Ticks of 10 ms. */
export const receiveTimeoutTicks = 1000;
/** Within this time the peer must read some of what is sent to it. Ticks. */
export const sendTimeoutTicks = 1500;
/** When messages run out, a client that takes longer than this to read one may be disconnected. Ticks. */
export const slowReaderTicks = 100;
/** A connection whose client's session has ended is closed after being idle this long. Ticks: 30 s. */
export const endedSessionTicks = 3000;
/** Each connection is checked for timeouts at this interval. Ticks. */
const timeoutStride = 16;

export class MessageBus implements ConnectionOwner, AcceptorOwner, LinkOwner {
  readonly sockets: SocketIo;
  readonly pool: MessagePool;
  readonly cluster: Uint32Array;
  readonly counters: BusCounters;
  ticks = 0;
  private readonly timers: TimerIo;
  private readonly handler: MessageHandler;
  private readonly options: MessageBusOptions;
  private readonly gate: Gate | null;
  private readonly log: RateLimitedLog;
  private readonly connections: Connection[] = [];
  private readonly freeConnections: Connection[] = [];
  private readonly peers: PeerDirectory;
  /** By member. Null for those that this one does not dial. */
  private links: readonly (ReplicaLink | null)[] = [];
  private readonly faults: PeerFaults;
  private readonly acceptor: Acceptor;
  /** Permits for large receives that are taken. */
  private largeReceives = 0;
  private readonly wakeCompletion: Completion;
  private readonly closeCompletion: Completion;
  private closing = false;
  private onClosedCallback: (() => void) | null = null;

  constructor(io: BusIo, pool: MessagePool, handler: MessageHandler, options: MessageBusOptions) {
    assert(options.cluster.length === 4, "a cluster id is four words");
    assert(options.replicaCount >= 1, "a cluster has a replica");
    assert(options.replicaCount <= replicasMax + standbysMax, "a cluster has a largest size");
    assert(options.replica < options.replicaCount, "a replica is in its cluster");
    assert(options.connectionsMax >= 1, "a client can connect");
    assert(options.largeReceivesMax >= 1, "a client can send a large request");
    assert(options.smallReserve < pool.smallCount, "small messages remain for clients");
    assert(options.largeReserve < pool.largeCount, "large messages remain for clients");
    this.sockets = io.sockets;
    this.timers = io.timers;
    this.counters = options.counters ?? new BusCounters();
    this.pool = pool;
    this.handler = handler;
    this.options = options;
    this.gate = options.gate ?? null;
    this.cluster = options.cluster.slice();
    this.log = new RateLimitedLog(options.log);
    const acceptedMax = options.connectionsMax + options.replica;
    const { connectionsSpare = 0 } = options;
    this.acceptor = new Acceptor(this, acceptedMax, connectionsSpare, options.log);
    const linkCount = options.replicaCount - 1 - (options.hasNewAddress ? 0 : options.replica);
    const dialledMax = dialledPerLink * linkCount;
    for (
      let index = 0;
      index < acceptedMax + connectionsSpare + closingMax + dialledMax;
      index += 1
    ) {
      const connection = new Connection(index, this, io.files.allocate(receiveBufferSize));
      this.connections.push(connection);
    }
    for (let index = this.connections.length - 1; index >= 0; index -= 1) {
      this.freeConnections.push(this.connections[index]!);
    }
    this.peers = new PeerDirectory(this.connections, {
      ...options,
      connectionsSpare,
      endAnotherClient: () => this.acceptor.admitClient(),
    });
    this.faults = new PeerFaults(
      this.cluster,
      options.replica,
      options.replicaCount,
      (connection) => {
        const { address } = this.linkOf(connection);
        return `${address.text}${address.note([connection.host])}`;
      },
    );
    this.wakeCompletion = new Completion(() => this.onWake());
    this.closeCompletion = new Completion(() => this.finishClose());
    assert(pool.onWake === null, "a pool serves one bus");
    pool.onWake = () => {
      if (!this.wakeCompletion.busy) this.timers.timeout(this.wakeCompletion, 0);
    };
  }

  /**
   * Starts accepting connections; port 0 picks a free one. For start-up, once for each address.
   * @returns The port.
   * @throws {Error} with an errno `code` such as EADDRINUSE.
   */
  listen(host: string, port: number): number {
    return this.acceptor.listen(host, port);
  }

  /**
   * Keeps a connection to every replica that this one dials, from the next ticks on.
   * @param addresses - By replica index.
   */
  dialReplicas(addresses: readonly SocketAddress[], names: Names = systemNames): void {
    assert(addresses.length === this.options.replicaCount, "every replica has an address");
    assert(this.links.length === 0, "a bus dials once");
    const random = new Prng(this.options.seed);
    const { replica, hasNewAddress } = this.options;
    this.links = addresses.map((address, index) => {
      if (index === replica || (index < replica && !hasNewAddress)) return null;
      return new ReplicaLink(this, index, new PeerAddress(address, names), random);
    });
  }

  /** One tick of 10 ms: reconnects, closes what is stuck, reports suppressed log lines. */
  tick(): void {
    this.ticks += 1;
    this.log.tick();
    if (this.closing) return;
    for (let at = this.ticks % timeoutStride; at < this.connections.length; at += timeoutStride) {
      const connection = this.connections[at]!;
      connection.checkTimeouts(receiveTimeoutTicks, sendTimeoutTicks);
      if (connection.idleTicks >= endedSessionTicks) this.endWithSession(connection);
    }
    for (let at = 0; at < this.links.length; at += 1) this.links[at]?.tick();
    this.acceptor.tick();
  }

  /**
   * Sends on the connection that a client's replies are routed to. The message must not change until it was sent.
   * @param clientWords - The client's id, in four words at `clientAt`.
   * @returns false when the message was dropped: no connection, or its queue is full.
   */
  sendToClient(clientWords: Uint32Array, clientAt: number, message: Message): boolean {
    const connection = this.peers.client(clientWords, clientAt);
    if (connection !== null) return this.sendOn(connection, message);
    this.counters.drops[DropCause.notConnected]! += 1;
    return false;
  }

  /** Answers on the connection that a message came from; only from inside `onMessage`. */
  sendOn(connection: Connection, message: Message): boolean {
    if (!connection.isOpen) {
      this.counters.drops[DropCause.notConnected]! += 1;
      return false;
    }
    if (message.bytes[frame.at.command] === Command.eviction && this.log.allowed()) {
      this.log.write(
        "warn",
        `${nameOf(connection)} evicted: ${evictionText(message.bytes)}`,
        "client_evicted",
      );
    }
    if (this.gate !== null && !this.gate.releases(connection, message)) return false;
    if (connection.send(message)) return true;
    this.counters.drops[DropCause.sendQueueFull]! += 1;
    return false;
  }

  sendToReplica(replica: number, message: Message): boolean {
    assert(replica !== this.options.replica, "a replica does not send to itself");
    const connection = this.peers.replica(replica);
    if (connection !== null) return this.sendOn(connection, message);
    this.counters.drops[DropCause.notConnected]! += 1;
    return false;
  }

  /**
   * Called when send buffers have run out. Closes the connection of the client that has spent the longest reading one
   * message, if that exceeds `slowReaderTicks`, so that slow readers cannot starve the others. That client gets its
   * replies when it retries.
   */
  relieve(): void {
    let slowest: Connection | null = null;
    for (let at = 0; at < this.connections.length; at += 1) {
      const connection = this.connections[at]!;
      if (connection.peer === Peer.replica) continue;
      if (connection.sendingTicks < slowReaderTicks) continue;
      if (slowest === null || connection.sendingTicks > slowest.sendingTicks) slowest = connection;
    }
    if (slowest !== null) slowest.close(CloseCause.slowReader);
  }

  /** The connection that a client's replies are routed to. */
  connectionOf(clientWords: Uint32Array, clientAt: number): Connection | null {
    return this.peers.client(clientWords, clientAt);
  }

  isClientConnected(clientWords: Uint32Array, clientAt: number): boolean {
    return this.peers.client(clientWords, clientAt) !== null;
  }

  isClientBehind(clientWords: Uint32Array, clientAt: number): boolean {
    return this.peers.client(clientWords, clientAt)?.isBehind === true;
  }

  isReplicaConnected(replica: number): boolean {
    return this.peers.replica(replica) !== null;
  }

  /** Connections in use, closing ones included. */
  get connectionsUsed(): number {
    return this.connections.length - this.freeConnections.length;
  }

  /**
   * Stops listening and closes all connections. Calls `onClosed` when none of their operations is in flight. It does
   * not wait for a dial in progress: the dialer cancels it, and closes the socket if it connected anyway.
   */
  close(onClosed: () => void): void {
    assert(!this.closing, "a bus is closed once");
    this.closing = true;
    this.onClosedCallback = onClosed;
    for (const link of this.links) link?.stop();
    for (const connection of this.connections) connection.close(CloseCause.shutdown);
    this.acceptor.close();
    this.timers.timeout(this.closeCompletion, 0);
  }

  // Accepting.

  onAccepted(socket: SocketHandle): void {
    const connection = this.openConnection(socket, false);
    this.gate?.onOpen(connection, socket);
  }

  endAnother(client: boolean): boolean {
    const connection = chooseToEnd(this.connections, (other) => this.hasSession(other), client);
    if (connection === null) return false;
    connection.close(connection.messages === 0 ? CloseCause.silent : CloseCause.idle);
    return true;
  }

  /** A client that is still running reconnects, and learns that its session has ended with its next request. */
  private endWithSession(connection: Connection): void {
    if (connection.dialled || connection.peer === Peer.replica || connection.requests === 0) return;
    if (!this.hasSession(connection)) connection.close(CloseCause.sessionEnded);
  }

  private hasSession(connection: Connection): boolean {
    return this.handler.hasSession?.(connection.client, 0) ?? true;
  }

  private openConnection(socket: SocketHandle, dialled: boolean): Connection {
    const connection = this.freeConnections.pop();
    assert(connection !== undefined, "there are as many connections as may be open");
    connection.open(socket, dialled);
    return connection;
  }

  // Dialling.

  connectionTo(replica: number): Connection | null {
    return this.peers.replica(replica);
  }

  isStranger(replica: number): boolean {
    return this.handler.isStranger?.(replica) ?? false;
  }

  openDialled(socket: SocketHandle, replica: number, host: string, kind: number): Connection {
    const connection = this.openConnection(socket, true);
    this.counters.dialled += 1;
    connection.replica = replica;
    connection.host = host;
    this.gate?.onOpen(connection, socket);
    if (connection.isOpen) this.introduce(connection, kind, replica);
    return connection;
  }

  use(connection: Connection): void {
    this.peers.becomeReplica(connection, connection.replica);
    this.handler.onReplicaConnected?.(connection.replica);
  }

  onDialFailed(replica: number, failures: DialFailures): void {
    this.counters.dialsFailed += 1;
    this.handler.onDialFailed?.(replica, failures);
  }

  private linkOf({ replica }: Connection): ReplicaLink {
    const link = this.links[replica] ?? null;
    assert(link !== null, "a dialled replica has a link");
    return link;
  }

  /** Without a free message it sends nothing, and the first ping identifies the connection. */
  private introduce(connection: Connection, kind: number, to: number): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    writeIntroduction(message, this.cluster, kind, this.options.replica, to);
    this.sendOn(connection, message);
    this.pool.unref(message);
  }

  private onIntroduction(connection: Connection, { bytes, words }: Message, kind: number): void {
    const from = bytes[frame.at.replica]!;
    if (connection.messages > 1 || connection.dialled !== (kind === Introduction.answer)) {
      this.counters.drops[DropCause.unexpectedCommand]! += 1;
    } else if (!connection.dialled) {
      connection.misdirected = words[introductionHeader.word.to] !== this.options.replica;
      if (connection.misdirected || kind === Introduction.probe)
        this.introduce(connection, Introduction.answer, from);
    } else if (from === connection.replica) {
      this.onAnswered(connection);
    } else {
      connection.stated.replica = from;
      connection.close(CloseCause.peerContradiction);
    }
  }

  private onAnswered(connection: Connection): void {
    connection.answered = true;
    this.linkOf(connection).onAnswered(connection);
  }

  // Called by connections.

  onBytes(_connection: Connection, count: number): void {
    this.counters.bytesReceived += count;
  }

  takeMessage(connection: Connection, size: number): Message | null {
    const trusted = connection.peer === Peer.replica;
    if (size <= smallMessageSize) {
      return this.pool.get(size, trusted ? 0 : this.options.smallReserve);
    }
    if (!trusted && this.largeReceives >= this.options.largeReceivesMax) return null;
    const message = this.pool.get(size, trusted ? 0 : this.options.largeReserve);
    if (message === null) return null;
    if (!trusted) {
      connection.largePermit = true;
      this.largeReceives += 1;
    }
    return message;
  }

  endLargeReceive(connection: Connection): void {
    if (!connection.largePermit) return;
    connection.largePermit = false;
    this.largeReceives -= 1;
    assert(this.largeReceives >= 0, "every permit is given back once");
    this.pool.requestWake();
  }

  onReceiveWait(_connection: Connection): void {
    this.counters.receiveWaits += 1;
  }

  onSent(_connection: Connection, size: number): void {
    this.counters.messagesSent += 1;
    this.counters.bytesSent += size;
  }

  onFrame(connection: Connection, message: Message): void {
    this.counters.messagesReceived += 1;
    if (this.gate !== null && !this.gate.admits(connection, message)) return;
    const introduction = introductionKind(message);
    if (introduction !== Introduction.none) {
      this.onIntroduction(connection, message, introduction);
      return;
    }
    const known = connection.peer === Peer.replica;
    const isProbe = connection.dialled && !known;
    if (connection.misdirected || isProbe) {
      this.counters.drops[DropCause.unexpectedCommand]! += 1;
      return;
    }
    if (!this.peers.identify(connection, message)) return;
    if (connection.dialled && !connection.answered) this.onAnswered(connection);
    if (!known && connection.peer === Peer.replica) {
      this.handler.onReplicaConnected?.(connection.replica);
    }
    const rule = headerRule(message.bytes, message.words, 0);
    if (rule !== HeaderRule.ok) {
      const deprecated = rule === HeaderRule.deprecated;
      this.counters.drops[deprecated ? DropCause.deprecatedCommand : DropCause.headerRule]! += 1;
      return;
    }
    const command = message.command;
    const needsPeer = command === Command.levels || command === Command.fitness;
    const stray = needsPeer && !isFromPeer(connection, message);
    if (stray || command === Command.pongClient || command === Command.eviction) {
      this.counters.drops[DropCause.unexpectedCommand]! += 1;
      return;
    }
    this.handler.onMessage(message, connection);
  }

  onClosing(connection: Connection, cause: number, error: number): void {
    this.counters.closes[cause]! += 1;
    const fault = this.faults.onClosing(connection, cause, this.ticks);
    if (fault !== null) {
      const level = isOfReplica(connection) ? "error" : "warn";
      if (fault !== "" && this.log.allowed()) this.log.write(level, fault, "peer_misconfigured");
    } else if (isWorthALine(cause, error) && this.log.allowed()) {
      const text = cause === CloseCause.socketError ? `errno ${-error}` : closeText(cause);
      this.log.write("warn", `${nameOf(connection)} closed: ${text}`, "connection_closed");
    }
    this.peers.forget(connection);
    this.gate?.onClosing(connection);
    if (connection.dialled) this.linkOf(connection).onClosing(connection);
    else this.acceptor.onClosing();
    if (connection.dialled && !connection.answered) this.handler.onUnanswered?.(connection, cause);
    const lost = connection.peer === Peer.replica && cause !== CloseCause.replaced;
    if (lost && !this.closing) this.handler.onReplicaLost?.(connection.replica);
  }

  onFree(connection: Connection): void {
    this.freeConnections.push(connection);
    if (connection.dialled) this.linkOf(connection).onFree();
    else this.acceptor.onFree();
    if (this.closing) this.finishClose();
  }

  private onWake(): void {
    this.pool.wakeWaiters();
    if (this.closing) this.finishClose();
  }

  // Closing.

  /** Called when an operation of the closing acceptor has ended. */
  onQuiet(): void {
    this.finishClose();
  }

  private finishClose(): void {
    if (!this.acceptor.quiet || this.closeCompletion.busy) return;
    if (this.connectionsUsed > 0 || this.wakeCompletion.busy) return;
    const callback = this.onClosedCallback;
    if (callback === null) return;
    this.onClosedCallback = null;
    callback();
  }
}

function isFromPeer(connection: Connection, message: Message): boolean {
  return connection.peer === Peer.replica && connection.replica === message.bytes[frame.at.replica];
}

/** Peers come and go, so log only the causes that an operator may have to look into. */
function isWorthALine(cause: number, error: number): boolean {
  if (error === Errno.protocol) return false; // TLS has logged the reason.
  if (cause === CloseCause.limit) return false; // The acceptor has.
  return cause !== CloseCause.peerClosed && cause < CloseCause.requested;
}

function nameOf(connection: Connection): string {
  const name = `connection ${connection.index}.${connection.generation}`;
  if (connection.replica !== -1) return `${name} (replica ${connection.replica})`;
  if (connection.peer === Peer.unknown) return name;
  return `${name} (client ${clientText(connection.client, 0)})`;
}
