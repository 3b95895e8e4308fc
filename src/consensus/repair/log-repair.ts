/**
 * Fetches missing parts of the log from peers, and serves their requests. It fetches in this order: the head, if later
 * ops are known to be committed; headers, from the head backwards; prepares, oldest first.
 *
 * Peers are not trusted: a header must be the one that the chain needs, and a prepare must match a trusted header. An
 * unanswered request is repeated to another peer. A replica that is about to lead asks all peers at once, because the
 * cluster waits for it, and perhaps only one of them is up and has what it lacks.
 *
 * Bounds: one request for headers, `prepareRequestsMax` for prepares, `servesMax` reads for peers.
 *
 * A peer drops requests beyond its reads. They are repeated, which slows a follower that catches up after a restart.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { headerSize } from "../../core/limits.ts";
import { u64ReadNumber, u128Copy, u128IsZero } from "../../core/u128.ts";
import { sectorCeil } from "../../wal/data-file.ts";
import { headerMessageSize } from "../../wal/headers.ts";
import { PrepareRead } from "../../wal/prepare-reads.ts";
import { frame, prepareHeader } from "../../wire/header.ts";
import { getHeadersHeader, getPrepareHeader, headersMax } from "../../wire/replica-headers.ts";
import { bodyHeaderAt } from "../../wire/replica-messages.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { Timer } from "../timers.ts";

/** Prepare requests in flight. */
const prepareRequestsMax = 8;
/** Prepares being read for peers. */
const servesMax = 4;
/** Ticks until an unanswered request is repeated. */
const expiryTicks = 25;
/** Share of requests that go to any peer instead of the primary. */
const strayChance = 0.3;

type Parts = Pick<
  ConsensusParts,
  "anchor" | "follower" | "cache" | "chain" | "execution" | "peers" | "prng" | "questions" | "state"
>;
type Options = Pick<ReplicaOptions, "counters" | "bus" | "debug" | "pool">;

/** A prepare being read for a peer. */
class Serve {
  message: Message | null = null;
  to = 0;
  readonly onRead: (result: PrepareRead) => void;
  constructor(onDone: (serve: Serve, result: PrepareRead) => void) {
    this.onRead = (result) => onDone(this, result);
  }
}

export class LogRepair {
  readonly counters: Counters["logRepair"];
  private readonly state: ReplicaState;
  private readonly wantedOps = new Float64Array(prepareRequestsMax).fill(-1);
  private readonly wantedUntil = new Float64Array(prepareRequestsMax);
  private headersUntil = 0;
  private headUntil = 0;
  private ticks = 0;
  private readonly freeServes: Serve[] = [];
  private readonly checksum = new Uint32Array(4);
  private readonly timer: Timer;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    this.counters = options.counters.logRepair;
    this.timer = new Timer({ ticks: 10, jitterPercent: 50 }, parts.prng);
    this.timer.start();
    for (let count = 0; count < servesMax; count += 1) {
      this.freeServes.push(new Serve((serve, result) => this.onServed(serve, result)));
    }
  }

  tick(): void {
    this.ticks += 1;
    if (this.timer.tick()) this.run();
    // In normal status the head is certain, and the log view that ends there is durable.
    const { status, journal, op } = this.state;
    if (status === Status.normal) journal.clearFaultyAbove(op);
  }

  /** Drops all requests, because the next view may have a different log. */
  forget(): void {
    this.wantedOps.fill(-1);
    this.headersUntil = 0;
    this.headUntil = 0;
  }

  /** Asks for what is missing and has not been asked for. */
  run(): void {
    const { state } = this;
    if (state.replicaCount === 1 || !this.mayTake()) return;
    if (state.status !== Status.normal && state.status !== Status.viewChange) return;
    this.expire();
    if (state.isNormalFollower && state.commitMax > state.op && this.ticks >= this.headUntil) {
      this.headUntil = this.ticks + expiryTicks;
      this.counters.headsAsked += 1;
      this.parts.questions.askPrimary();
    }
    this.askHeaders();
    this.askPrepares();
  }

  private expire(): void {
    for (let index = 0; index < prepareRequestsMax; index += 1) {
      const op = this.wantedOps[index]!;
      if (op === -1) continue;
      const here = this.state.journal.hasPrepare(op) || this.state.journal.isWriting(op);
      if (here || this.ticks >= this.wantedUntil[index]!) this.wantedOps[index] = -1;
    }
  }

  // ── Asking ───────────────────────────────────────────────────────────────────────────────────

  private askHeaders(): void {
    const { chain, peers } = this.parts;
    if (chain.complete || this.ticks < this.headersUntil) return;
    this.headersUntil = this.ticks + expiryTicks;
    this.counters.headersAsked += 1;
    const floor = this.state.superblock.checkpointOp + 1;
    const opMin = Math.max(floor, chain.next - headersMax + 1);
    assert(opMin <= chain.next, "an incomplete chain lacks a header");
    for (let peer = 0, asked = this.choosePeers(); asked !== 0; peer += 1, asked >>>= 1) {
      if ((asked & 1) === 0) continue;
      this.options.debug?.(`repair: asking replica ${peer} for headers ${opMin} to ${chain.next}`);
      peers.getHeaders(peer, opMin, chain.next);
    }
  }

  private askPrepares(): void {
    const { state } = this;
    const { journal } = state;
    assert(state.hasLog, "only prepares of the current log are requested");
    let free = 0;
    for (let index = 0; index < prepareRequestsMax; index += 1) {
      if (this.wantedOps[index] === -1) free += 1;
    }
    // Request the next ops to execute first, then lost prepares of executed ops.
    const top = Math.min(state.op, journal.opMax);
    for (let op = state.commitMin + 1; op <= top && free > 0; op += 1) {
      if (this.ask(op)) free -= 1;
    }
    for (let op = journal.checkpointed + 1; op <= state.commitMin && free > 0; op += 1) {
      if (this.ask(op)) free -= 1;
    }
  }

  private ask(op: number): boolean {
    const { journal } = this.state;
    if (!this.parts.chain.trusts(op) || journal.hasPrepare(op)) return false;
    if (!journal.canWrite(op) || this.wantedOps.includes(op)) return false;
    const index = this.wantedOps.indexOf(-1);
    assert(index !== -1, "a request is free");
    assert(op <= this.state.op, "repair never moves the head");
    this.wantedOps[index] = op;
    this.wantedUntil[index] = this.ticks + expiryTicks;
    this.counters.preparesAsked += 1;
    const at = journal.headerAt(op);
    for (let peer = 0, asked = this.choosePeers(); asked !== 0; peer += 1, asked >>>= 1) {
      if ((asked & 1) === 0) continue;
      this.options.debug?.(`repair: asking replica ${peer} for op ${op}`);
      this.parts.peers.getPrepare(peer, op, journal.headers, at);
    }
    return true;
  }

  /** A bit for each. */
  private choosePeers(): number {
    const { status, isPrimary, replica, replicaCount } = this.state;
    if (status === Status.viewChange && isPrimary) return (1 << replicaCount) - 1 - (1 << replica);
    return 1 << this.choosePeer();
  }

  private choosePeer(): number {
    const { state } = this;
    assert(state.replicaCount > 1, "there is a peer to ask");
    const primary = state.primaryOf(state.view);
    const ask = primary !== state.replica && this.parts.follower.hearsPrimary;
    if (ask && !this.parts.prng.chance(strayChance)) return primary;
    // Only voting replicas are asked, so a standby need not exclude itself.
    const others = state.isStandby ? state.replicaCount : state.replicaCount - 1;
    const other = this.parts.prng.below(others);
    return other < state.replica ? other : other + 1;
  }

  /**
   * Whether the current log is known and its view is durable. After a crash, a prepare journaled any earlier would
   * appear to belong to the previous log.
   */
  private mayTake(): boolean {
    return this.state.hasLog && this.state.viewDurable;
  }

  /** Whether the log lacks this prepare and the journal can write it now. */
  wants(op: number, message: Message): boolean {
    const { journal } = this.state;
    if (!this.mayTake() || !this.parts.chain.trusts(op) || journal.hasPrepare(op)) return false;
    if (!journal.canWrite(op)) return false;
    const at = journal.headerAt(op);
    for (let word = 0; word < 4; word += 1) {
      if (journal.headers[at + word] !== message.words[frame.word.checksum + word]) return false;
    }
    return true;
  }

  onHeaders(message: Message): void {
    const { chain } = this.parts;
    if (!this.state.hasLog || chain.complete) return;
    const { words } = message;
    const count = words[frame.word.size]! / headerSize - 1;
    let accepted = false;
    for (let index = 0; index < count; index += 1) {
      const at = bodyHeaderAt(index);
      if (!this.parts.anchor.admitsChain()) return;
      if (chain.accept(u64ReadNumber(words, at + prepareHeader.word.op), words, at))
        accepted = true;
    }
    if (!accepted) return;
    this.headersUntil = 0;
    this.parts.execution.drain();
    this.run();
  }

  // ── Answering ────────────────────────────────────────────────────────────────────────────────

  onGetHeaders(message: Message): void {
    const { words } = message;
    const opMin = u64ReadNumber(words, getHeadersHeader.word.opMin);
    const opMax = u64ReadNumber(words, getHeadersHeader.word.opMax);
    if (opMax < opMin) return;
    this.parts.peers.headers(message.bytes[frame.at.replica]!, opMin, opMax);
  }

  onGetPrepare(message: Message): void {
    const { state } = this;
    const { words } = message;
    const to = message.bytes[frame.at.replica]!;
    const op = u64ReadNumber(words, getPrepareHeader.word.op);
    const at = getPrepareHeader.word.prepareChecksum;
    const cached = this.parts.cache.get(op, words, at);
    if (cached !== null) {
      this.counters.preparesServed += 1;
      this.options.bus.sendToReplica(to, cached);
      return;
    }
    if (u128IsZero(words, at) || !state.journal.hasPrepareOf(op, words, at)) return;
    if (!state.journal.canRead || this.freeServes.length === 0) return;
    const size = headerMessageSize(state.journal.headers, state.journal.headerAt(op));
    const target = this.options.pool.get(sectorCeil(size));
    if (target === null) return;
    const serve = this.freeServes.pop()!;
    assert(serve.message === null, "a free read holds no message");
    serve.to = to;
    serve.message = target;
    u128Copy(this.checksum, 0, words, at);
    state.journal.readPrepare(op, this.checksum, 0, target.buffer, serve.onRead);
  }

  private onServed(serve: Serve, result: PrepareRead): void {
    const { message } = serve;
    assert(message !== null, "a prepare was read");
    serve.message = null;
    this.freeServes.push(serve);
    assert(this.freeServes.length <= servesMax, "a read completes once");
    if (result === PrepareRead.ok && this.state.status !== Status.stopped) {
      this.counters.preparesServed += 1;
      this.options.bus.sendToReplica(serve.to, message);
    }
    message.pool.unref(message);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(this.timer.running, "log repair always runs again");
    assert(this.freeServes.length <= servesMax, "reads for peers are bounded");
    assert(this.headersUntil <= this.ticks + expiryTicks, "a request for headers expires");
    assert(this.headUntil <= this.ticks + expiryTicks, "a request for the head expires");
    if (this.state.hasLog) return;
    // Leaving a view calls `forget`. A leftover request would delay the repair of the next log.
    assert(this.headersUntil === 0, "headers are requested only for the current log");
    assert(this.headUntil === 0, "the head is requested only for the current log");
    for (let index = 0; index < prepareRequestsMax; index += 1) {
      assert(this.wantedOps[index] === -1, "prepares are requested only for the current log");
    }
  }
}
