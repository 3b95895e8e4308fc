/**
 * Asks peers for their view and log. A replica asks when it notices a newer view, lacks the end of the log, does not
 * know its own head, hears nothing from its primary, or cannot open its file.
 *
 * Every request carries a nonce chosen when the replica starts, so an answer to a request from an earlier start is not
 * mistaken for a current one.
 */

import { assert } from "../../core/assert.ts";
import { u128Equal } from "../../core/u128.ts";
import { viewHeader } from "../../wire/replica-headers.ts";
import type { PeerPort } from "../membership/peer-port.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { noticeTicks, questionPeriod } from "../timeouts.ts";
import { Timer } from "../timers.ts";

/** Until a replica that does not know its head logs a warning, and between warnings: 5 s and a minute. */
const patienceTicks = 500;
const warningTicks = 6000;

/** The way out of a wait that damage on several disks can make endless. */
export const stallRemedy =
  "start all replicas, with the same --addresses; if they have all run for a minute and 'pacioli status' shows no " +
  "primary, stop them, and create new files with 'pacioli restore --from=OLD --from=OLD ... NEW NEW ...'";

type Parts = Pick<ConsensusParts, "peers" | "prng" | "state" | "watch">;

export class ViewQuestions {
  private readonly nonce = new Uint32Array(4);
  private readonly headTimer: Timer;
  private readonly openingTimer: Timer;
  private ticksToNotice = 0;

  private readonly state: ReplicaState;
  private readonly peers: PeerPort;
  /** Ticks for which this replica has not known its head. */
  private ticksWaited = 0;

  constructor(
    private readonly parts: Parts,
    private readonly options: Pick<ReplicaOptions, "warn">,
  ) {
    this.state = parts.state;
    this.peers = parts.peers;
    const { prng } = parts;
    for (let word = 0; word < 4; word += 1) this.nonce[word] = prng.u32();
    this.nonce[0] = this.nonce[0]! | 1;
    this.headTimer = new Timer(questionPeriod, prng);
    this.openingTimer = new Timer(questionPeriod, prng);
  }

  /** A message of a newer view was seen: asks its primary for the log. */
  notice(view: number): void {
    const { state } = this;
    if (view <= state.view || state.primaryOf(view) === state.replica) return;
    if (this.ticksToNotice > 0 || state.status === Status.stopped) return;
    this.ticksToNotice = noticeTicks;
    this.peers.getView(state.primaryOf(view), this.nonce);
  }

  /** Asks the primary of the present view for its log's end. */
  askPrimary(): void {
    const { state } = this;
    if (!state.isPrimary) this.peers.getView(state.primaryOf(state.view), this.nonce);
  }

  /**
   * Asks all peers for the log of their current view, because its primary cannot reach this replica. The request names
   * no view, so it moves no peer to another view.
   */
  askAnybody(): void {
    for (let replica = 0; replica < this.state.replicaCount; replica += 1) this.askFor(replica);
  }

  /** A ping has shown a view. If that view is newer, asks the sender for its log, which the sender may have. */
  noticeAt(replica: number, view: number): void {
    const { state } = this;
    const between = state.status === Status.normal || state.status === Status.viewChange;
    if (between && view > state.view && replica < state.replicaCount) this.askFor(replica);
  }

  private askFor(replica: number): void {
    assert(replica < this.state.replicaCount, "standbys are not asked for the log");
    if (replica !== this.state.replica) this.peers.getView(replica, this.nonce, 0);
  }

  /** Asks all peers for the end of the log, and repeats until `endHead`. */
  beginHead(): void {
    this.headTimer.start();
    this.askAll();
  }

  endHead(): void {
    this.headTimer.stop();
  }

  private askAll(): void {
    const { state } = this;
    assert(
      state.status === Status.recoveringHead,
      "only an uncertain head justifies asking for a new view",
    );
    const needed = state.superblock.recovering ? this.parts.watch.viewToAskFor : -1;
    this.askVoters(Math.max(state.view, needed));
  }

  /** A peer in an earlier view enters this one instead of answering. */
  askVoters(view = this.state.view): void {
    const { state } = this;
    for (let replica = 0; replica < state.replicaCount; replica += 1) {
      if (replica !== state.replica) this.peers.getView(replica, this.nonce, view);
    }
  }

  /** Answers to the questions so far no longer count. Every question is repeated. */
  forget(): void {
    this.nonce[1] = this.nonce[1]! + 1;
  }

  /** True when this `view` answers a question that this replica asked since it was opened, and has not forgotten. */
  isAnswer(words: Uint32Array): boolean {
    return u128Equal(words, viewHeader.word.nonce, this.nonce, 0);
  }

  /**
   * Whether a replica that does not know its head may take this `view`'s: the own question was
   * answered, or the view is newer than any that this replica was in. A file that replaces a lost one
   * does not know which views that was in: its peers have to say.
   */
  mayTellHead(words: Uint32Array, view: number): boolean {
    assert(this.state.status === Status.recoveringHead, "the head is uncertain");
    assert(view >= this.state.view, "an older view cannot supply the head");
    const answered = this.isAnswer(words);
    const { superblock } = this.state;
    if (superblock.recovering) return answered && this.parts.watch.nothingAfter(view);
    return answered || view > superblock.view;
  }

  /**
   * Whether to accept a log that a follower relays. It must answer this replica's own request. A replica with an
   * uncertain head or a lost file needs the primary's log: a follower's may end before an op that it acknowledged.
   */
  mayTakePassedOn(words: Uint32Array): boolean {
    const { status, superblock } = this.state;
    if (status === Status.recoveringHead || superblock.recovering) return false;
    return this.isAnswer(words);
  }

  /** While the replica cannot finish opening, asks all peers for a newer checkpoint. */
  tickOpening(): void {
    if (this.openingTimer.running && !this.openingTimer.tick()) return;
    if (!this.openingTimer.running) this.openingTimer.start();
    this.askCheckpoint();
  }

  /** Asks all others for their checkpoint, to open with. */
  askCheckpoint(): void {
    const { state } = this;
    for (let replica = 0; replica < state.replicaCount; replica += 1) {
      if (replica !== state.replica) this.peers.getCheckpoint(replica, this.nonce);
    }
  }

  /** Every 10 ms. */
  tick(): void {
    if (this.ticksToNotice > 0) this.ticksToNotice -= 1;
    if (this.state.status !== Status.recoveringHead) return;
    if (this.headTimer.tick()) this.askAll();
    this.ticksWaited += 1;
    if (this.ticksWaited % warningTicks !== patienceTicks) return;
    const cause = this.state.superblock.recovering
      ? "replaces a lost one"
      : "has a damaged journal";
    this.options.warn(
      `this data file ${cause}, so this replica needs the log from a primary that the others elect; ${stallRemedy}`,
      "recovery_waiting",
    );
  }
}
