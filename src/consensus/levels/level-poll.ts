/**
 * Finds the format level that all members agree to, and makes their files ready for it. Every member asks all others
 * once a second. The primary acts on the answers:
 *
 *   ask ── all allow level L ──▶ ask again: "get ready for L" ── all files are ready ──▶ L is agreed
 *
 * So the upgrade op finds no member that could still return to an earlier release, and no follower has to write its
 * superblock while the log waits. A member that returns before its file is ready just postpones the raise.
 *
 * Invariants:
 * - Only answers to the current question count, and every member must give one, standbys included. So all of them
 *   allowed the level after the question was asked, less than a second ago.
 * - A connection that opens or closes voids the question, since the peer may be another process now.
 * - An agreement holds only in the view in which the primary asked, and until its next question.
 */
import type { Message } from "../../bus/message-pool.ts";
import { type FormatLevel, formatLevel } from "../../core/format-level.ts";
import { u128Copy, u128Equal } from "../../core/u128.ts";
import type { Time } from "../../io/io.ts";
import { frame } from "../../wire/header.ts";
import { type LevelReport, levelsHeader } from "../../wire/levels-message.ts";
import type { PeerPort } from "../membership/peer-port.ts";
import type { ReplicaState } from "../replica-state.ts";
import type { LevelGuard } from "./level-guard.ts";

const askTicks = 100;
/** After a new connection. By then both ends have pinged, so they accept each other's messages. */
const askSoonTicks = 5;

interface LevelPollOptions {
  readonly state: ReplicaState;
  readonly peers: PeerPort;
  readonly guard: LevelGuard;
  readonly time: Time;
  /** Differs between starts. */
  readonly seed: number;
  /** This replica's levels as of now. */
  readonly ownReport: () => LevelReport;
}

export class LevelPoll {
  private readonly state: ReplicaState;
  /** Of the current question: the time, the seed and a count. */
  private readonly nonce = new Uint32Array(4);
  private ticksToAsk = askSoonTicks;
  /** The view in which this replica asked as the primary; −1: it did not. */
  private askedView = -1;
  /** The level that the current question asks members to get ready for, or 0. */
  private askedReady = 0;
  /** Bit r: member r has not answered the current question. */
  private unanswered = -1;
  /** The lowest values in the answers so far. */
  private max = 0;
  private fileVersion = 0;
  private ready: FormatLevel | null = null;
  /** The primary whose question is answered when the file is ready; −1: none. */
  private asker = -1;
  private readonly askerNonce = new Uint32Array(4);

  constructor(private readonly options: LevelPollOptions) {
    this.state = options.state;
    this.nonce[2] = options.seed;
  }

  /** For the primary: a level that every member allows and has a ready file for, or null. */
  get agreed(): FormatLevel | null {
    return this.askedView === this.state.view ? this.ready : null;
  }

  /** Every 10 ms. */
  tick(): void {
    const { state } = this;
    this.ticksToAsk -= 1;
    const newPrimary = state.isNormalPrimary && this.askedView !== state.view;
    if (this.ticksToAsk === 0 || newPrimary) this.ask(0);
  }

  onConnectionChanged(): void {
    this.forgetAnswers();
    this.ticksToAsk = Math.min(this.ticksToAsk, askSoonTicks);
  }

  private forgetAnswers(): void {
    this.nonce[3] = this.nonce[3]! + 1;
    this.unanswered = ((1 << this.state.memberCount) - 1) & ~(1 << this.state.replica);
    this.ready = null;
  }

  private ask(ready: number): void {
    const { state, nonce } = this;
    const own = this.options.ownReport();
    this.forgetAnswers();
    this.options.time.monotonicNs(nonce, 0);
    this.ticksToAsk = askTicks;
    this.askedView = state.isNormalPrimary ? state.view : -1;
    this.askedReady = ready;
    this.max = own.max;
    this.fileVersion = Number.POSITIVE_INFINITY;
    this.options.peers.levels(-1, { ...own, nonce, answer: false, ready });
  }

  /** @param report - What the message says about its sender, a member that is known to belong. */
  onMessage(message: Message, report: LevelReport): void {
    const { bytes, words } = message;
    const from = bytes[frame.at.replica]!;
    if (bytes[levelsHeader.at.answer] === 0) {
      // An asker with nothing to raise needs no answer: this replica's own questions carry its report.
      if (report.max > report.level) this.onQuestion(message, from);
    } else if (u128Equal(words, levelsHeader.word.nonce, this.nonce, 0)) {
      this.unanswered &= ~(1 << from);
      this.max = Math.min(this.max, report.max);
      this.fileVersion = Math.min(this.fileVersion, report.fileVersion);
      this.conclude();
    }
  }

  private onQuestion({ bytes, words }: Message, from: number): void {
    const at = levelsHeader.word.nonce;
    const ready = bytes[levelsHeader.at.ready]!;
    const asked = ready !== 0 && from < this.state.replicaCount;
    if (!asked || ready > this.options.ownReport().max || this.state.superblock.isReadyFor(ready)) {
      this.answer(from, words.subarray(at, at + 4));
      return;
    }
    this.asker = from;
    u128Copy(this.askerNonce, 0, words, at);
    this.options.guard.prepareFor(ready);
  }

  private answer(to: number, nonce: Uint32Array): void {
    this.options.peers.levels(to, { ...this.options.ownReport(), nonce, answer: true, ready: 0 });
  }

  /** This replica's file has a new version. */
  onFileRaised(): void {
    if (this.asker !== -1) this.answer(this.asker, this.askerNonce);
    this.asker = -1;
    this.conclude();
  }

  private conclude(): void {
    const { state, max } = this;
    if (this.unanswered !== 0 || !state.isNormalPrimary || this.askedView !== state.view) return;
    if (max <= state.headLevel) return;
    const level = formatLevel(max)!;
    if (this.fileVersion >= level.fileVersion && state.superblock.isReadyFor(max)) {
      this.ready = level;
    } else if (this.askedReady === 0) {
      this.ask(max);
      this.options.guard.prepareFor(max);
    }
  }
}
