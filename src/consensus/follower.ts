/**
 * The follower role: journals the primary's prepares and those that repair fetched, acknowledges them once they are
 * durable, learns commits, and votes for a view change when the primary falls silent.
 *
 * Invariants:
 * - A prepare extends the log only in the view it was sent in: as the head's successor by checksum, or beyond a gap
 *   that repair will fill. Unless the primary's connection is trusted, a prepare counts only by its checksum.
 * - An acknowledged prepare is durable here and belongs to the log of the current view.
 * - Only ops less than two checkpoint intervals above the durable checkpoint are acknowledged. The next op frees that
 *   checkpoint's blocks, so its commit proves that a quorum has a newer one. Journals are sized for that distance.
 * - A message from a newer view only triggers a request for that view's log.
 * - Only a heartbeat or a new prepare proves that the primary is alive. Any peer may relay older prepares.
 */

import type { Message } from "../bus/message-pool.ts";
import { assert } from "../core/assert.ts";
import { pipelinePrepareMax } from "../core/limits.ts";
import { u64ReadNumber, u128Equal } from "../core/u128.ts";
import { frame, prepareHeader } from "../wire/header.ts";
import { commitHeader } from "../wire/replica-headers.ts";
import { ColdPrimary } from "./fitness/cold-primary.ts";
import { divergedText } from "./membership/diverged.ts";
import type { ConsensusParts } from "./parts.ts";
import type { ReplicaOptions } from "./replica-options.ts";
import { type ReplicaState, Status } from "./replica-state.ts";
import { lostTicks, silencePeriod } from "./timeouts.ts";
import { Timer } from "./timers.ts";

type Parts = Pick<
  ConsensusParts,
  | "appender"
  | "cache"
  | "chain"
  | "execution"
  | "fitness"
  | "peers"
  | "prng"
  | "questions"
  | "repair"
  | "requests"
  | "state"
  | "viewChange"
  | "watch"
>;
type Options = Pick<ReplicaOptions, "checkpointInterval" | "log" | "onFatal" | "warn">;

export class Follower {
  private readonly state: ReplicaState;
  private readonly silence: Timer;
  private readonly cold = new ColdPrimary();
  /** The primary has been heard since this replica opened. */
  private heard = false;
  /** For the log: the connection to the primary has ended since it was last heard. */
  private disconnected = false;
  /** A prepare of this view came before its log was durable here. */
  private missedPrepares = false;
  /** The "up to date" line has been logged. */
  private loggedUpToDate = false;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    this.silence = new Timer(silencePeriod, parts.prng);
  }

  /** The replica has received the log from its primary, or has restarted with it. */
  start(): void {
    assert(this.state.isNormalFollower, "only a follower follows a primary");
    this.endSilence();
    this.silence.start();
    this.parts.viewChange.withdraw();
    this.catchUp();
    this.parts.requests.onFollower();
    // The primary would repeat them only after 200 ms.
    if (this.missedPrepares) this.parts.questions.askPrimary();
    this.missedPrepares = false;
  }

  /** More of the log is known: acknowledges, repairs and executes what it can. */
  catchUp(): void {
    this.acknowledgeUncommitted();
    this.parts.repair.run();
    this.parts.execution.drain();
  }

  stop(): void {
    this.silence.stop();
  }

  /** The connection to a replica has ended. */
  onLost(replica: number): void {
    const { state } = this;
    if (state.isNormalFollower && replica === state.primaryOf(state.view)) {
      this.disconnected = true;
      this.silence.hasten(lostTicks);
    }
  }

  /** False once the primary has been silent long enough for a vote. */
  get hearsPrimary(): boolean {
    return this.silence.attempts === 0;
  }

  /** It follows a primary that it has not heard since it opened, and whose time is not up yet. */
  private get awaitsPrimary(): boolean {
    return !this.heard && this.state.isNormalFollower && this.hearsPrimary;
  }

  /**
   * Replay makes every loop turn long, and so delays each tick and each step of a superblock update. After a start, it
   * therefore waits while the cluster may be waiting for this replica to vote or to adopt a log.
   */
  get defersReplay(): boolean {
    const { state } = this;
    return this.awaitsPrimary || !(this.loggedUpToDate || state.isPrimary || state.viewDurable);
  }

  /** It has been up to date with a primary at some time since it opened. */
  get hasCaughtUp(): boolean {
    return this.loggedUpToDate;
  }

  /** Every 10 ms. */
  tick(): void {
    if (!this.loggedUpToDate) this.logWhenUpToDate();
    if (this.cold.tick() && !this.disconnected) return;
    if (!this.silence.tick() || !this.state.isNormalFollower) return;
    const { viewChange } = this.parts;
    if (this.silence.attempts === 1) this.logSilence();
    viewChange.vote();
    // Other followers may still reach the primary, and can report how far the log has grown.
    if (this.silence.attempts > 1) this.parts.questions.askAnybody();
  }

  private logSilence(): void {
    const { log, warn } = this.options;
    const primary = `the primary, replica ${this.state.primaryOf(this.state.view)},`;
    if (this.disconnected) {
      warn(
        `the connection to ${primary} has closed, as when its process ends`,
        "primary_disconnected",
      );
    } else if (this.heard) {
      warn(
        `${primary} has stopped sending heartbeats, but has not closed its connection`,
        "primary_silent",
      );
    } else {
      log(`${primary} has not been heard since this replica started`);
    }
  }

  private endSilence(): void {
    this.disconnected = false;
    if (this.heard && !this.hearsPrimary) this.options.log("the primary is heard again");
  }

  /** Logs once. A rolling restart waits for this line. */
  private logWhenUpToDate(): void {
    const { state } = this;
    if (!this.heard || !state.isNormalFollower || !state.stateOpen) return;
    // Under load some ops are always under way.
    if (state.commitMax - state.commitMin > pipelinePrepareMax) return;
    this.loggedUpToDate = true;
    this.options.log(`up to date with the cluster at op ${state.commitMin}`);
  }

  onPrepare(message: Message): void {
    const { state } = this;
    const { execution } = this.parts;
    const { words } = message;
    const view = words[frame.word.view]!;
    const author = message.bytes[frame.at.replica]!;
    if (view > state.view) {
      this.parts.questions.notice(view);
      return;
    }
    if (view === state.view && state.status === Status.viewChange) this.missedPrepares = true;
    // Only its author sends a prepare unasked. A clone of the primary may hold that connection, with another log.
    const isFromPrimary = author === state.primaryOf(view) && !this.parts.watch.isForeign(author);
    if (view === state.view && state.isNormalFollower && isFromPrimary) {
      state.learnCommit(u64ReadNumber(words, prepareHeader.word.commit));
      if (this.onNext(message)) {
        this.hearPrimary();
        execution.drain();
        return;
      }
    }
    if (!this.onMissing(message) && state.isNormalFollower) this.onRepeated(message);
    execution.drain();
  }

  /** The heartbeat of a primary. */
  onCommit(message: Message): void {
    const { state } = this;
    const { execution, repair, viewChange } = this.parts;
    const { words } = message;
    const view = words[frame.word.view]!;
    if (view > state.view) {
      this.parts.questions.notice(view);
      return;
    }
    if (view < state.view || state.isPrimary) return;
    if (message.bytes[frame.at.replica] !== state.primaryOf(view)) return;
    if (state.status !== Status.normal) {
      // The view has begun but its log did not arrive, or its primary is about to begin it.
      viewChange.hearProgress();
      this.parts.fitness.hearPrimary();
      if (state.logView < view) this.parts.questions.askPrimary();
      return;
    }
    this.hearPrimary();
    const commit = u64ReadNumber(words, commitHeader.word.commit);
    const same = u128Equal(words, commitHeader.word.commitChecksum, state.executedChecksum, 0);
    if (commit === state.commitMin && !same) {
      this.options.onFatal(
        divergedText(`op ${commit} differs between this replica and the primary`),
      );
      return;
    }
    state.learnCommit(commit);
    execution.drain();
    if (state.commitMax > state.op) repair.run();
  }

  private hearPrimary(): void {
    assert(this.state.isNormalFollower, "only a follower listens for the primary");
    this.endSilence();
    this.heard = true;
    this.silence.reset();
    this.parts.fitness.hearPrimary();
    this.parts.viewChange.withdraw();
  }

  /** Takes a prepare from the current primary. Returns false if it does not extend the log; repair may want it. */
  onNext(prepare: Message): boolean {
    const { state } = this;
    const { words } = prepare;
    assert(words[frame.word.view] === state.view, "only a prepare of this view extends the log");
    const op = u64ReadNumber(words, prepareHeader.word.op);
    if (op <= state.op || !state.journal.canWrite(op)) return false;
    const follows = u128Equal(words, prepareHeader.word.parent, state.headChecksum, 0);
    if (op === state.op + 1 && !follows) return false;
    state.advanceHead(op, words, 0);
    this.cold.onPrepare(state.view, words[frame.word.size]!);
    this.take(op, prepare);
    if (!follows) {
      this.parts.chain.reset();
      this.parts.repair.run();
    }
    return true;
  }

  /** Takes a prepare that fills a gap in the log. Any peer may send it. */
  onMissing(prepare: Message): boolean {
    const op = u64ReadNumber(prepare.words, prepareHeader.word.op);
    if (!this.parts.repair.wants(op, prepare)) return false;
    this.take(op, prepare);
    this.parts.repair.run();
    return true;
  }

  private take(op: number, prepare: Message): void {
    assert(this.state.hasLog, "only prepares of the current log are journaled");
    assert(this.state.viewDurable, "the log view is durable before its prepares are journaled");
    assert(op <= this.state.op, "the journal holds nothing above the head");
    this.parts.cache.put(op, prepare, this.state.commitMin);
    this.parts.appender.append(prepare);
  }

  /** The primary resent a prepare. If it is durable here, the acknowledgement was lost. */
  onRepeated(prepare: Message): void {
    const op = u64ReadNumber(prepare.words, prepareHeader.word.op);
    const { journal } = this.state;
    if (journal.hasPrepareOf(op, prepare.words, frame.word.checksum)) this.acknowledge(op);
  }

  /** Sends `prepare_ok` for `op` if the invariants above allow it. */
  acknowledge(op: number): void {
    const { state } = this;
    const { journal } = state;
    if (!state.isNormalFollower || state.isStandby) return;
    if (!this.parts.chain.trusts(op) || !journal.hasPrepare(op)) return;
    if (op > this.opAcknowledgedMax) return;
    assert(state.viewDurable, "a view is durable before a follower acknowledges in it");
    const primary = state.primaryOf(state.view);
    if (!this.parts.watch.mayCommitWith(primary)) return;
    this.parts.peers.prepareOk(primary, journal.headers, journal.headerAt(op));
  }

  /**
   * A syncing replica has no complete checkpoint to vouch for. It acknowledges only as far as earlier commits prove the
   * checkpoints of others: to the last but one op of the interval in which the last commit lies. Otherwise the cluster
   * could move on with its state on a single disk.
   */
  get opAcknowledgedMax(): number {
    const { superblock, commitMax } = this.state;
    const interval = this.options.checkpointInterval;
    const own = superblock.checkpointOp + 2 * interval - 1;
    if (!superblock.syncing) return own;
    // A checkpoint becomes durable only after a later op has committed.
    const committed = Math.max(commitMax, superblock.checkpointOp + 1);
    return Math.min(own, Math.ceil(committed / interval) * interval - 1);
  }

  /** Acknowledgements from an earlier view do not count, so a new primary needs them again. */
  acknowledgeUncommitted(): void {
    const { state } = this;
    for (let op = state.commitMax + 1; op <= state.op; op += 1) this.acknowledge(op);
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    assert(
      this.silence.running === this.state.isNormalFollower,
      "exactly the followers time the primary",
    );
  }
}
