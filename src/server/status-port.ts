/**
 * Answers `status` questions, and asks the peers for theirs once a second. Acknowledgements cannot show how far a peer
 * has executed, because they stop when the cluster is idle.
 *
 * Invariants:
 * - The replica never sees a `status` message. Only a request for a handover has an effect, and only in its own view.
 * - An answer counts only from the connection of the voting replica that it names.
 * - It never takes a message that the replica has reserved. A question that finds none free goes unanswered.
 */

import { type Connection, Peer } from "../bus/connection.ts";
import type { MessageBus } from "../bus/message-bus.ts";
import type { Message } from "../bus/message-pool.ts";
import { type Health, healthOf, isOpen, type Surroundings } from "../consensus/health.ts";
import type { Replica } from "../consensus/replica.ts";
import { headerSize } from "../core/limits.ts";
import { version } from "../core/version.ts";
import { loadAddon } from "../native/addon.ts";
import {
  type Condition,
  isStatusQuestion,
  readHandoverRequest,
  readStatusAnswer,
  writeStatusAnswer,
  writeStatusQuestion,
} from "../wire/status-message.ts";
import type { ServerSecurity } from "./server-security.ts";

/** Between two questions to the peers, and the age at which an answer is outdated. Ticks of 10 ms. */
const askTicks = 100;
const freshTicks = 300;

interface StatusPortOptions {
  readonly bus: MessageBus;
  readonly replica: () => Replica;
  readonly isDiskFull: () => boolean;
  readonly security?: Pick<ServerSecurity, "expiryMs" | "lockout"> | undefined;
  /** Free messages that are left to the replica. */
  readonly reserve: number;
}

interface Heard {
  readonly tick: number;
  readonly commit: number;
  /** When the answer arrived. Comparing `commit` with a later position would count the answer's age as lag. */
  readonly lag: number;
  readonly condition: Condition | null;
}

export class StatusPort implements Surroundings {
  /** A replica that could serve, but still rehearses, reports that it is opening. */
  rehearses = false;
  /** By replica: its last answer. */
  private readonly heard: (Heard | undefined)[] = [];
  private ticks = 0;

  constructor(private readonly options: StatusPortOptions) {}

  get health(): Health {
    const health = this.servingHealth;
    const waits = this.rehearses && health.condition === "ready";
    return waits ? { ...health, condition: "opening" } : health;
  }

  /** The health without regard to a rehearsal. */
  get servingHealth(): Health {
    const health = healthOf(this.options.replica(), this);
    const lockout = this.options.security?.lockout ?? null;
    if (lockout === null) return health;
    // Followers judge their primary by the other conditions, so those are replaced only if no peer hears them.
    const { condition, peers } = health;
    const isCutOff = condition === "no_quorum" && peers.every(({ reachable }) => !reachable);
    return condition === "ready" || isCutOff ? { ...health, condition: lockout } : health;
  }

  get diskFull(): boolean {
    return this.options.isDiskFull();
  }

  isConnected(replica: number): boolean {
    return this.options.bus.isReplicaConnected(replica);
  }

  lagOf(replica: number): number | null {
    const heard = this.heard[replica];
    if (heard === undefined) return null;
    return this.isFresh(heard) ? heard.lag : this.lagAt(heard.commit);
  }

  conditionOf(replica: number): Condition | null {
    const heard = this.heard[replica];
    return heard !== undefined && this.isFresh(heard) ? heard.condition : null;
  }

  private isFresh({ tick }: Heard): boolean {
    return this.ticks - tick <= freshTicks;
  }

  private lagAt(commit: number): number {
    return Math.max(0, this.options.replica().commitMax - commit);
  }

  onMessage(message: Message, connection: Connection): void {
    if (isStatusQuestion(message)) {
      this.answer(connection, this.handOver(message, connection));
      return;
    }
    const { replica, commit, condition } = readStatusAnswer(message);
    if (connection.peer !== Peer.replica || connection.replica !== replica) return;
    if (replica >= this.options.replica().replicaCount) return;
    this.heard[replica] = { tick: this.ticks, commit, lag: this.lagAt(commit), condition };
  }

  /** Whether the handover that the question asks for has begun; undefined if it asks for none. */
  private handOver(question: Message, { peer }: Connection): boolean | undefined {
    const request = readHandoverRequest(question);
    if (request === null) return undefined;
    const { view, handover } = this.options.replica();
    return peer !== Peer.replica && request.view === view && handover.begin(request.successor);
  }

  private answer(connection: Connection, handoverBegun: boolean | undefined): void {
    const { bus, reserve } = this.options;
    const message = bus.pool.get(headerSize, reserve);
    if (message === null) return;
    const { health } = this;
    const reaches = health.peers.filter((peer) => peer.reachable).map((peer) => peer.replica);
    const expiryMs = this.options.security?.expiryMs;
    const replica = this.options.replica();
    const copyUnfinished = isOpen(replica) ? replica.stateMachine.awaitsCopies : undefined;
    const sessions = isOpen(replica)
      ? { connected: replica.presence.connectedCount, max: replica.sessions.clientsMax }
      : undefined;
    const addon = loadAddon() !== null;
    const report = { ...health, addon, reaches, version, expiryMs, copyUnfinished, handoverBegun };
    const syncPercent = replica.fetching?.percent;
    const books = isOpen(replica) ? replica.stateMachine.bookUsage : undefined;
    writeStatusAnswer(message, bus.cluster, { ...report, sessions, books, syncPercent });
    bus.sendOn(connection, message);
    bus.pool.unref(message);
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    if (this.ticks % askTicks === 0) this.askPeers();
  }

  askPeers(): void {
    const { bus, reserve } = this.options;
    const { replica, replicaCount, watch } = this.options.replica();
    const message = replicaCount === 1 ? null : bus.pool.get(headerSize, reserve);
    if (message === null) return;
    writeStatusQuestion(message, bus.cluster);
    for (let peer = 0; peer < replicaCount; peer += 1) {
      if (peer === replica || !this.isConnected(peer) || watch.isForeign(peer)) continue;
      bus.sendToReplica(peer, message);
    }
    bus.pool.unref(message);
  }
}
