/**
 * Clients' requests: judged, and then queued, answered again, passed on or refused. What is not the
 * primary's to take is kept for whoever is primary next (kept-requests.ts).
 *
 *   request ─▶ primary: judged (request-checks.ts) ─▶ queue │ stored reply │ query again │ eviction
 *          └─▶ backup:  judged (backup.ts) ─▶ kept and passed on │ stored reply │ query again
 *
 * The primary answers what is executed; a backup what a client repeats to it, who may not reach the primary. Not
 * sooner: a client that has its answer before the primary has executed the request is ahead of the primary, which
 * would drop the next one.
 *
 * Invariant: only a primary in normal operation refuses a request. That a session has ended, a backup says, too:
 * its client may not hear the primary, and would ask for ever.
 */
import type { Message } from "../../bus/message-pool.ts";
import type { StateMachine } from "../../ledger/state-machine.ts";
import { EvictionReason, requestHeader } from "../../wire/header.ts";
import { type Backup, BackupVerdict } from "../backup.ts";
import type { Execution } from "../execution.ts";
import type { Primary } from "../primary.ts";
import type { ReplicaBus } from "../replica-bus.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import type { ClientPort, Sender } from "./client-port.ts";
import type { ClientSessions } from "./client-sessions.ts";
import { KeptRequests } from "./kept-requests.ts";
import { judgeRequest, type RequestContext, Verdict } from "./request-checks.ts";

/** A client that is there repeats its request within so many ticks: 30 s. */
const keptTicks = 3000;

/** Kept requests sent to a new primary at once: half of what the connection to it takes. */
const forwardMax = 16;

export interface ClientRequestsOptions {
  readonly state: ReplicaState;
  readonly sessions: ClientSessions;
  readonly stateMachine: StateMachine;
  /** Most bytes of a request, header included. */
  readonly requestSizeMax: number;
  readonly primary: Primary;
  readonly backup: Backup;
  readonly execution: Execution;
  readonly port: ClientPort;
  readonly bus: ReplicaBus;
  readonly warn: (text: string) => void;
}

export class ClientRequests implements RequestContext {
  readonly counters = { dropped: 0, evictions: 0, repeated: 0, forwarded: 0 };
  readonly sessions: ClientSessions;
  readonly stateMachine: StateMachine;
  readonly requestSizeMax: number;
  private readonly options: ClientRequestsOptions;
  private readonly state: ReplicaState;
  private readonly kept = new KeptRequests();
  /** The view whose primary was sent what is kept. */
  private forwardedView = 0;
  private ticks = 0;
  private toldFull = false;

  constructor(options: ClientRequestsOptions) {
    this.options = options;
    this.state = options.state;
    this.sessions = options.sessions;
    this.stateMachine = options.stateMachine;
    this.requestSizeMax = options.requestSizeMax;
  }

  get view(): number {
    return this.state.view;
  }

  get replicaCount(): number {
    return this.state.replicaCount;
  }

  get commitMin(): number {
    return this.state.commitMin;
  }

  inFlight(words: Uint32Array, clientAt: number): boolean {
    return this.options.primary.inFlight(words, clientAt);
  }

  /** Every 10 ms, in a cluster of several. */
  tick(): void {
    this.ticks += 1;
    this.kept.prune(this.ticks - keptTicks);
  }

  onRequest(message: Message, sender: Sender): void {
    if (this.state.isStandby) return;
    if (!this.state.isNormalPrimary) {
      this.onRequestAtBackup(message, sender);
      return;
    }
    const { primary, port, execution } = this.options;
    const verdict = judgeRequest(message, this);
    const words = message.words;
    switch (verdict) {
      case Verdict.accept:
        if (this.isFull(message) || !primary.accept(message)) this.counters.dropped += 1;
        return;
      case Verdict.repeatReply:
        this.counters.repeated += 1;
        port.repeatReply(this.sessions.find(words, requestHeader.word.client));
        return;
      case Verdict.repeatQuery:
        this.counters.repeated += 1;
        if (!execution.rerun(message)) this.counters.dropped += 1;
        return;
      case Verdict.drop:
        this.counters.dropped += 1;
        return;
      default:
        this.counters.evictions += 1;
        port.sendEviction(message, verdict - Verdict.evict, sender);
    }
  }

  /** The ledger answers everything but what would add to it; there is no status that could say so. */
  private isFull(request: Message): boolean {
    if (!this.stateMachine.isFull(request.bytes[requestHeader.at.operation]!)) return false;
    if (!this.toldFull) {
      this.options.warn(
        "the ledger is full: clients get no answer when they create accounts or transfers; begin a new ledger for them",
      );
    }
    this.toldFull = true;
    return true;
  }

  /** Also between views. */
  private onRequestAtBackup(message: Message, sender: Sender): void {
    const { state } = this;
    switch (this.options.backup.judge(message)) {
      case BackupVerdict.forward:
        if (state.replicaCount > 1) this.kept.keep(message, this.ticks);
        if (state.isNormalBackup) this.forward(message);
        return;
      case BackupVerdict.repeatReply:
        if (state.status !== Status.normal) return;
        this.counters.repeated += 1;
        this.options.port.repeatReply(this.sessions.find(message.words, requestHeader.word.client));
        return;
      case BackupVerdict.repeatQuery:
        if (!state.isNormalBackup) return;
        this.counters.repeated += 1;
        if (!this.options.execution.rerun(message)) this.counters.dropped += 1;
        return;
      case BackupVerdict.ended:
        if (!state.isNormalBackup) return;
        this.counters.evictions += 1;
        this.options.port.sendEviction(message, EvictionReason.noSession, sender);
        return;
      default:
        this.counters.dropped += 1;
    }
  }

  private readonly forward = (request: Message): void => {
    if (this.options.backup.judge(request) !== BackupVerdict.forward) return;
    this.counters.forwarded += 1;
    this.options.bus.sendToReplica(this.state.primaryOf(this.state.view), request);
  };

  /** This replica begins as primary: takes what clients had sent to it before. It evicts none for that. */
  onPrimary(): void {
    this.kept.drain(this.takeKept);
  }

  private readonly takeKept = (request: Message): void => {
    // A prepare is made in place. What is still being sent, to the primary before, must not change; its
    // client asks again.
    if (request.references > 1) return;
    if (judgeRequest(request, this) === Verdict.accept) this.options.primary.accept(request);
  };

  /** This replica follows a primary: sends it what is kept, once. */
  onBackup(): void {
    if (this.forwardedView === this.state.view) return;
    this.forwardedView = this.state.view;
    this.kept.show(forwardMax, this.forward);
  }

  /** A request of this client was executed. */
  onExecuted(words: Uint32Array, clientAt: number): void {
    if (this.kept.length === 0) return;
    const slot = this.sessions.find(words, clientAt);
    // Without a session, what it sent before is not to be taken any more.
    const executed = slot === -1 ? Number.MAX_SAFE_INTEGER : this.sessions.request(slot);
    this.kept.forget(words, clientAt, executed);
  }

  /** Of the reply that is made now: whether it goes out from here. */
  get answers(): boolean {
    const { state } = this;
    return state.isNormalPrimary || (state.isNormalBackup && this.options.execution.answersQuery);
  }

  /** The session of a repeated query, if that is still what the request is; otherwise −1. */
  rerunSlot(request: Message): number {
    const slot = this.sessions.find(request.words, requestHeader.word.client);
    return slot !== -1 && this.isRepeatedQuery(request) ? slot : -1;
  }

  private isRepeatedQuery(request: Message): boolean {
    if (this.state.isNormalPrimary) return judgeRequest(request, this) === Verdict.repeatQuery;
    if (!this.state.isNormalBackup) return false;
    return this.options.backup.judge(request) === BackupVerdict.repeatQuery;
  }
}
