/**
 * Sends messages to peers, except prepares and blocks: one method per message. The messages are small and come from the
 * reply pool. If none is free, the message is dropped as if the network had lost it.
 */

import type { Message, MessagePool } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { u64WriteNumber, u128Copy } from "../../core/u128.ts";
import { beginHeader, sealHeader } from "../../wire/build.ts";
import { type FitnessFields, writeFitness } from "../../wire/fitness-message.ts";
import { Command, frame } from "../../wire/header.ts";
import { type LevelsFields, writeLevels } from "../../wire/levels-message.ts";
import { writePresence } from "../../wire/presence-message.ts";
import { readIndexHeader, readIndexSizeMax } from "../../wire/read-index-message.ts";
import {
  headersMax,
  headersSizeMax,
  joinViewSizeMax,
  type Verdict,
  viewSizeMax,
} from "../../wire/replica-headers.ts";
import {
  type JoinViewFields,
  type PingFields,
  type ViewFields,
  writeCommit,
  writeExitView,
  writeGetHeaders,
  writeGetPrepare,
  writeGetView,
  writeHeaders,
  writeJoinView,
  writePing,
  writePong,
  writePrepareOk,
  writeView,
} from "../../wire/replica-messages.ts";
import type { SessionReaders } from "../clients/session-readers.ts";
import type { ReplicaBus } from "../replica-bus.ts";
import type { ReplicaState } from "../replica-state.ts";

export class PeerPort {
  private readonly commitId = new Uint32Array(4);

  constructor(
    private readonly state: ReplicaState,
    private readonly bus: ReplicaBus,
    private readonly pool: MessagePool,
  ) {}

  /** Sends to all other replicas; gives up the caller's reference. */
  private broadcast(message: Message): void {
    this.broadcastKept(message);
    message.pool.unref(message);
  }

  /** Sends to all other replicas, and to standbys. */
  broadcastKept(message: Message): void {
    for (let replica = 0; replica < this.state.memberCount; replica += 1) {
      if (replica !== this.state.replica) this.bus.sendToReplica(replica, message);
    }
  }

  private send(replica: number, message: Message): void {
    assert(replica < this.state.memberCount, "the receiver is a member");
    this.bus.sendToReplica(replica, message);
    message.pool.unref(message);
  }

  /** @param to - One member, or −1 for all others. */
  ping(to: number, fields: PingFields): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, replica, superblock } = this.state;
    writePing(message.bytes, message.words, cluster, superblock.view, replica, fields);
    if (to === -1) this.broadcast(message);
    else this.send(to, message);
  }

  pong(ping: Message, wall: Uint32Array, verdict: Verdict, start: Uint32Array | null): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, replica, superblock } = this.state;
    // A replica replacing a lost file must learn of every view for which peers may hold the lost file's votes.
    const view = Math.max(this.state.view, superblock.view);
    const { bytes, words } = message;
    writePong(bytes, words, cluster, view, replica, ping.words, wall, verdict, start);
    this.send(ping.bytes[frame.at.replica]!, message);
  }

  /** @param to - One member, or −1 for all others. */
  levels(to: number, fields: LevelsFields): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    writeLevels(message.bytes, message.words, this.state.cluster, this.state.replica, fields);
    if (to === -1) this.broadcast(message);
    else this.send(to, message);
  }

  fitness(fields: FitnessFields): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, view, replica } = this.state;
    writeFitness(message.bytes, message.words, cluster, view, replica, fields);
    this.send(this.state.primaryOf(view), message);
  }

  presence(body: Uint32Array): void {
    const message = this.pool.get(headerSize + body.byteLength);
    if (message === null) return;
    const { cluster, replica, commitMin } = this.state;
    writePresence(message.bytes, message.words, cluster, replica, commitMin, body);
    this.broadcast(message);
  }

  /** @param at - Index of the prepare's header in `words`. */
  prepareOk(to: number, words: Uint32Array, at: number): void {
    assert(!this.state.isStandby, "a standby acknowledges nothing");
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, view, replica, commitMin, superblock } = this.state;
    const { checkpointOp } = superblock;
    writePrepareOk(
      message.bytes,
      message.words,
      cluster,
      view,
      replica,
      words,
      at,
      commitMin,
      checkpointOp,
    );
    this.send(to, message);
  }

  /** Announces that the primary is alive, and its last executed op. */
  heartbeat(): void {
    this.commit(this.state.commitMin, this.state.executedChecksum, 0);
  }

  /** Announces a committed op. The checksum of its prepare is at checksum[at]. */
  commit(op: number, checksum: Uint32Array, at: number): void {
    assert(this.state.isPrimary, "only the primary announces commits");
    assert(op <= this.state.commitMax, "only a committed op is announced");
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, view, replica, superblock } = this.state;
    superblock.copyCheckpointId(this.commitId, 0);
    writeCommit(
      message.bytes,
      message.words,
      cluster,
      view,
      replica,
      checksum,
      at,
      op,
      this.commitId,
      superblock.checkpointOp,
    );
    this.broadcast(message);
  }

  /** A primary asks its followers, and any other member asks the primary. */
  askReadIndex(nonce: Uint32Array, op: number, readers: SessionReaders): void {
    const { state } = this;
    const message = this.pool.get(readIndexSizeMax);
    if (message === null) return;
    this.beginReadIndex(message, nonce, 0, readers.report(message.words));
    u64WriteNumber(message.words, readIndexHeader.word.op, op);
    sealHeader(message.bytes, message.words, 0);
    for (let to = 0; to < state.replicaCount; to += 1) {
      const asked = state.isPrimary ? to !== state.replica : to === state.primaryOf(state.view);
      if (asked) this.bus.sendToReplica(to, message);
    }
    message.pool.unref(message);
  }

  answerReadIndex(to: number, nonce: Uint32Array, nonceAt: number, op: number): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    this.beginReadIndex(message, nonce, nonceAt, 0);
    u64WriteNumber(message.words, readIndexHeader.word.op, op);
    message.words[readIndexHeader.word.answer] = 1;
    sealHeader(message.bytes, message.words, 0);
    this.send(to, message);
  }

  private beginReadIndex(message: Message, nonce: Uint32Array, at: number, bodySize: number): void {
    const { bytes, words } = message;
    beginHeader(bytes, words, 0, Command.readIndex, this.state.cluster, bodySize);
    words[frame.word.view] = this.state.view;
    bytes[frame.at.replica] = this.state.replica;
    u128Copy(words, readIndexHeader.word.nonce, nonce, at);
  }

  exitView(): void {
    assert(!this.state.isStandby, "a standby has no vote");
    assert(!this.state.superblock.recovering, "a replacement file has no vote yet");
    assert(this.state.superblock.view === this.state.view, "a view is durable before a vote in it");
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, view, replica } = this.state;
    writeExitView(message.bytes, message.words, cluster, view, replica);
    this.broadcast(message);
  }

  /** @param headers - As many as `headerCount`, of `fields.op` downwards. */
  joinView(fields: JoinViewFields, headers: Uint32Array, headerCount: number): void {
    assert((fields.present & fields.nack) === 0, "no prepare is both held and nacked");
    assert(fields.commitMax <= fields.op, "the reported commit lies within the log");
    const message = this.pool.get(joinViewSizeMax);
    if (message === null) return;
    const { cluster, view, replica } = this.state;
    this.putHeaders(message, headerWords, headers, headerCount);
    writeJoinView(message.bytes, message.words, cluster, view, replica, fields, headerCount);
    this.broadcast(message);
  }

  /**
   * @param to - One replica, or −1 for all others.
   * @param headers - As many as `headerCount`, of `fields.op` downwards.
   */
  view(to: number, fields: ViewFields, headers: Uint32Array, headerCount: number): void {
    assert(fields.commitMax <= fields.op, "the reported commit lies within the log");
    const message = this.pool.get(viewSizeMax);
    if (message === null) return;
    const { cluster, view, replica, superblock } = this.state;
    const { checkpointState } = superblock;
    message.words.set(checkpointState, headerWords);
    this.putHeaders(message, headerWords + checkpointState.length, headers, headerCount);
    writeView(message.bytes, message.words, cluster, view, replica, fields, headerCount);
    if (to === -1) this.broadcast(message);
    else this.send(to, message);
  }

  private putHeaders(message: Message, at: number, headers: Uint32Array, count: number): void {
    assert(count > 0, "a log is sent with its head");
    assert(count * headerWords <= headers.length, "the headers were collected");
    message.words.set(headers.subarray(0, count * headerWords), at);
  }

  /** @param view - The lowest acceptable view. */
  getView(to: number, nonce: Uint32Array, view = this.state.view): void {
    this.askForView(to, nonce, view, false);
  }

  /** Asks for a newer checkpoint, to open with. */
  getCheckpoint(to: number, nonce: Uint32Array): void {
    this.askForView(to, nonce, 0, true);
  }

  private askForView(to: number, nonce: Uint32Array, view: number, opening: boolean): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, replica } = this.state;
    writeGetView(message.bytes, message.words, cluster, view, replica, nonce, opening);
    this.send(to, message);
  }

  getHeaders(to: number, opMin: number, opMax: number): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, replica } = this.state;
    writeGetHeaders(message.bytes, message.words, cluster, 0, replica, opMin, opMax);
    this.send(to, message);
  }

  /** Answers with the headers that the journal knows from `opMax` down to `opMin`, if any. */
  headers(to: number, opMin: number, opMax: number): void {
    const { journal, cluster, view, replica } = this.state;
    const message = this.pool.get(headersSizeMax);
    if (message === null) return;
    let count = 0;
    for (let op = opMax; op >= opMin && count < headersMax && journal.hasHeader(op); op -= 1) {
      const from = journal.headerAt(op);
      message.words.set(
        journal.headers.subarray(from, from + headerWords),
        headerWords * (1 + count),
      );
      count += 1;
    }
    if (count === 0) {
      message.pool.unref(message);
      return;
    }
    writeHeaders(message.bytes, message.words, cluster, view, replica, count);
    this.send(to, message);
  }

  getPrepare(to: number, op: number, checksum: Uint32Array, checksumAt: number): void {
    const message = this.pool.get(headerSize);
    if (message === null) return;
    const { cluster, replica } = this.state;
    writeGetPrepare(message.bytes, message.words, cluster, 0, replica, checksum, checksumAt, op);
    this.send(to, message);
  }
}
