/**
 * Finds the *read index*: a committed op that is at least as high as every op that any client has seen. One *round* is
 * open at a time, and serves everything that arrived before it began. No clock decides anything.
 *
 *   primary:            question to the followers ─▶ a replication quorum is still in this view ─▶ index
 *   follower, standby:  question to the primary ─▶ its next round ─▶ index
 *
 * A later view needs a replica of that quorum, so none had begun when the round did. Whatever was committed by then is
 * therefore at or below `Primary.readIndex`. A primary's round also waits until the overdue holds of books have ended.
 *
 * Invariants:
 * - An answer counts only with the nonce of the open round, and in the view in which that round began.
 * - Only a follower in normal status confirms a view. A standby or a file that replaces a lost one never does.
 * - An index is committed before it is used, so it stays valid through view changes.
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { u64ReadNumber, u128Copy, u128Equal } from "../../core/u128.ts";
import { frame } from "../../wire/header.ts";
import { readIndexHeader } from "../../wire/read-index-message.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { Timer } from "../timers.ts";

type Parts = Pick<
  ConsensusParts,
  "execution" | "peers" | "primary" | "reads" | "repair" | "state" | "watch"
>;
type Options = Pick<ReplicaOptions, "seed" | "sessions" | "time">;

const { word } = readIndexHeader;

export class ReadIndex {
  /** Numbers of rounds: the last that ended with an index, the last that began, and the last that is needed. */
  ended = 0;
  private begun = 0;
  private wanted = 0;
  private readonly state: ReplicaState;
  /** Of the open round: its view or −1, and a nonce from the time, the seed of this start and the round's number. */
  private view = -1;
  private readonly nonce = new Uint32Array(4);
  /** Of a primary's open round: its index, and a bit for each replica that has confirmed the view. */
  private op = 0;
  private confirmed = 0;
  /** It has found overdue holds, and the cluster time at which it did. */
  private awaitsHolds = false;
  private readonly since = new Uint32Array(2);
  private readonly repeat = new Timer({ ticks: 5, ticksMax: 20 });
  /** By member: the round that its question waits for or 0, and the question's nonce. */
  private readonly askerRounds: Float64Array;
  private readonly askerNonces: Uint32Array;
  /** The primary's last question while this replica was still adopting its log: the view or −1, and the nonce. */
  private earlyView = -1;
  private readonly earlyNonce = new Uint32Array(4);

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    this.nonce[2] = options.seed;
    this.askerRounds = new Float64Array(parts.state.memberCount);
    this.askerNonces = new Uint32Array(4 * parts.state.memberCount);
  }

  /** Returns the first round whose index is valid for something that arrives now. */
  request(): number {
    this.wanted = this.begun + 1;
    return this.wanted;
  }

  get isWanted(): boolean {
    return this.wanted > this.ended && this.state.readsSkipLog;
  }

  private get isOpen(): boolean {
    return this.view === this.state.view && this.state.status === Status.normal;
  }

  /** Once per loop turn, so that the reads of a turn share a round. */
  flush(): void {
    const { state } = this;
    if (this.earlyView === state.view && state.isNormalFollower) {
      this.earlyView = -1;
      this.confirm(state.primaryOf(state.view), this.earlyNonce, 0);
    }
    if (!this.isWanted || state.status !== Status.normal) return;
    this.endIfConfirmed();
    if (this.isOpen || !this.isWanted) return;
    this.begin();
    this.endIfConfirmed();
  }

  private begin(): void {
    const { state } = this;
    if (state.isPrimary) {
      this.op = this.parts.primary.readIndex();
      if (this.op === -1) return;
      this.confirmed = 1 << state.replica;
      this.awaitsHolds = this.parts.primary.delaysRead(this.op, this.since.fill(0xffff_ffff));
    }
    this.begun += 1;
    this.view = state.view;
    if (state.replicaCount === 1) return;
    this.options.time.monotonicNs(this.nonce, 0);
    this.nonce[3] = this.begun;
    this.repeat.start();
    this.ask();
  }

  private ask(): void {
    const op = this.state.isPrimary ? this.op : 0;
    this.parts.peers.askReadIndex(this.nonce, op, this.options.sessions.readers);
  }

  private get hasQuorum(): boolean {
    return bitCount(this.confirmed) >= this.state.quorums.replication;
  }

  private endIfConfirmed(): void {
    const { state, askerRounds } = this;
    if (!this.isOpen || !state.isPrimary || !this.hasQuorum || state.commitMax < this.op) return;
    if (this.awaitsHolds) {
      if (this.parts.primary.delaysRead(this.op, this.since)) return;
      this.awaitsHolds = false;
      this.op = state.commitMax;
    }
    for (let member = 0; member < askerRounds.length; member += 1) {
      if (askerRounds[member] === 0 || askerRounds[member]! > this.begun) continue;
      askerRounds[member] = 0;
      this.parts.peers.answerReadIndex(member, this.askerNonces, 4 * member, this.op);
    }
    this.end(this.op);
  }

  private end(op: number): void {
    assert(this.isOpen, "a round ends in the view in which it began");
    assert(op <= this.state.commitMax, "a read index is committed");
    this.view = -1;
    this.ended = this.begun;
    this.parts.reads.onIndex(this.ended, op);
  }

  /** From a member that is known to belong. */
  onMessage({ bytes, words }: Message): void {
    const { state } = this;
    const from = bytes[frame.at.replica]!;
    if (words[frame.word.view] !== state.view) return;
    if (!state.isPrimary && from !== state.primaryOf(state.view)) return;
    if (state.status === Status.viewChange && words[word.answer] === 0) {
      // Answered later, as if the network had delayed it. The primary would repeat it only after 50 ms.
      this.earlyView = state.view;
      u128Copy(this.earlyNonce, 0, words, word.nonce);
    }
    if (state.status !== Status.normal) return;
    const op = u64ReadNumber(words, word.op);
    if (words[word.answer] === 0) {
      this.options.sessions.readers.learn(words, Math.max(op, state.commitMax), state.isPrimary);
      if (state.isPrimary) this.noteAsker(from, words);
      else this.confirm(from, words, word.nonce);
    } else if (this.isOpen && u128Equal(words, word.nonce, this.nonce, 0)) {
      if (state.isPrimary) this.onConfirmation(from);
      else this.onIndex(op);
    }
  }

  private noteAsker(from: number, words: Uint32Array): void {
    const { askerRounds, askerNonces } = this;
    if (askerRounds[from] !== 0 && u128Equal(words, word.nonce, askerNonces, 4 * from)) return;
    u128Copy(askerNonces, 4 * from, words, word.nonce);
    askerRounds[from] = this.request();
  }

  private confirm(primary: number, words: Uint32Array, nonceAt: number): void {
    const { state } = this;
    if (state.isStandby || state.superblock.recovering) return;
    if (!this.parts.watch.mayCommitWith(primary)) return;
    assert(state.viewDurable, "a view is durable before a follower confirms it");
    this.parts.peers.answerReadIndex(primary, words, nonceAt, 0);
  }

  private onConfirmation(from: number): void {
    if (from >= this.state.replicaCount || !this.parts.watch.mayCommitWith(from)) return;
    this.confirmed |= 1 << from;
  }

  private onIndex(op: number): void {
    const { state } = this;
    state.learnCommit(op);
    this.end(op);
    this.parts.execution.drain();
    if (state.commitMax > state.op) this.parts.repair.run();
  }

  /** Every 10 ms, in a cluster of several. */
  tick(): void {
    if (!this.isOpen) return;
    // The round waits for a pulse that reads no longer need. The next `flush` begins another.
    if (this.state.isPrimary && this.op > this.parts.primary.opToRead) this.view = -1;
    else if (this.repeat.tick()) this.ask();
  }
}
