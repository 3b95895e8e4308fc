/**
 * The view change: replicas vote to leave a view and exchange their logs. The new primary chooses the new log, and
 * the followers adopt it (docs/internals/replication.md).
 *
 *   normal ── votes of a quorum ──▶ view change ─ own view durable ─▶ join_view to all
 *     ▲                                  │ primary: a quorum of join_views, log chosen
 *     │                                  ▼
 *     └─ all repaired and executed ◀── log view durable      follower: `view` arrives ─▶ log view durable ─▶ normal
 *
 * Invariants:
 * - A replica reports its log, acknowledges or leads only after its view and log view are durable.
 * - A replica never acknowledges an op in an older view after nacking it: acknowledgements carry the current view.
 * - No log is adopted while one of its slots is being written with another prepare. The log may bring back the op that
 *   this write destroys, and after a power cut that op would look damaged. Timers repeat the step.
 * - A log loses an op only when a new primary chooses a log without it, and never one that is known to be committed.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import { headerWords } from "../../core/limits.ts";
import { replicasText } from "../../core/log.ts";
import { u64ReadNumber, u128IsZero } from "../../core/u128.ts";
import { frame } from "../../wire/header.ts";
import { joinViewHeader, viewHeader } from "../../wire/replica-headers.ts";
import { bodyHeaderAt, viewBodyHeaderAt } from "../../wire/replica-messages.ts";
import { OwnLog } from "../log/own-log.ts";
import { divergedText } from "../membership/diverged.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import {
  askTicks,
  exitPeriod,
  forgetTicks,
  joinPeriod,
  progressTicks,
  statusPeriod,
} from "../timeouts.ts";
import { Timer } from "../timers.ts";
import { LogEnds } from "./log-ends.ts";
import { LogDecision, NewLog } from "./new-log.ts";
import { Patience } from "./patience.ts";
import { stallRemedy } from "./view-questions.ts";

type Parts = Pick<
  ConsensusParts,
  | "anchor"
  | "answers"
  | "fitness"
  | "follower"
  | "followers"
  | "leadership"
  | "chain"
  | "openingReads"
  | "peers"
  | "primary"
  | "prng"
  | "questions"
  | "repair"
  | "state"
  | "stateSync"
  | "takingOver"
  | "watch"
>;
type Options = Pick<ReplicaOptions, "debug" | "log" | "onFatal" | "warn">;

export class ViewChange {
  private readonly state: ReplicaState;
  /** Bit r: replica r votes to leave the present view. */
  private exitVotes = 0;
  private readonly ends: LogEnds;
  private readonly newLog = new NewLog();
  private logChosen = false;
  private readonly ownLog: OwnLog;
  private persisting = false;
  readonly patience: Patience;
  private readonly exitTimer: Timer;
  private readonly joinTimer: Timer;
  private readonly statusTimer: Timer;
  private readonly progressTimer: Timer;
  /** Asks all peers for the log: the primary's heartbeats may arrive although requests do not reach it. */
  private readonly askTimer: Timer;
  private doneThen = -1;
  /** Expires the votes of peers. A peer repeats its vote for as long as it stands. */
  private readonly forgetTimer: Timer;
  /** The highest op that the lost file can have acknowledged; −1 until a primary sends its head. */
  private recoverTo = -1;

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    this.ownLog = new OwnLog(parts.state);
    this.patience = new Patience(parts);
    this.ends = new LogEnds(parts.state.replicaCount, parts.state.replica);
    const { prng } = parts;
    this.exitTimer = new Timer(exitPeriod, prng);
    this.joinTimer = new Timer(joinPeriod, prng);
    this.statusTimer = new Timer(statusPeriod, prng);
    this.progressTimer = new Timer({ ticks: progressTicks });
    this.progressTimer.start();
    this.askTimer = new Timer({ ticks: askTicks });
    this.askTimer.start();
    this.forgetTimer = new Timer({ ticks: forgetTicks });
    this.forgetTimer.start();
  }

  // ── Votes ────────────────────────────────────────────────────────────────────────────────────

  /** Votes to leave the view, because the primary is silent or the view change is stuck. */
  vote(): void {
    const { state } = this;
    if (state.replicaCount === 1 || state.isStandby) return;
    if (state.status === Status.recoveringHead || state.status === Status.stopped) return;
    if (state.superblock.view !== state.view || state.superblock.recovering) return;
    if (!this.parts.watch.isVetted) return;
    if ((this.exitVotes & (1 << state.replica)) === 0) {
      this.exitVotes |= 1 << state.replica;
      this.exitTimer.start();
      this.options.debug?.(`view: voting to leave view ${state.view}`);
    }
    this.parts.peers.exitView();
    this.countVotes();
  }

  /** Withdraws this replica's vote, because the primary is making progress. */
  withdraw(): void {
    this.exitVotes &= ~(1 << this.state.replica);
    this.exitTimer.stop();
  }

  onExitView(message: Message): void {
    const { state } = this;
    const view = message.words[frame.word.view]!;
    const from = message.bytes[frame.at.replica]!;
    if (!this.mayJoin(view)) return;
    // A quorum has reached that view and its primary is suspect, so join without asking for its log.
    if (view > state.view) this.enter(view, `replica ${from} is there already`);
    assert(from < state.replicaCount, "standbys have no vote");
    assert(view === state.view, "a vote counts only in its own view");
    this.options.debug?.(`view: replica ${from} votes to leave view ${view}`);
    this.exitVotes |= 1 << from;
    this.countVotes();
  }

  /**
   * Whether to take part in the election of that view. A replica without a vote could never make the others follow it
   * there, so it waits for the log. Only one of two follows its peer, which waits for that.
   */
  private mayJoin(view: number): boolean {
    const { state } = this;
    if (view < state.view || state.status === Status.recoveringHead || state.isStandby)
      return false;
    return view === state.view || !state.superblock.recovering || state.replicaCount === 2;
  }

  /** A peer has lost its file: its vote and its log are void. */
  forget(replica: number): void {
    this.exitVotes &= ~(1 << replica);
    this.ends.forget(replica);
  }

  private countVotes(): void {
    // The voters may withdraw and stay. Without a vote, this replica could never make them follow it.
    if (this.state.superblock.recovering) return;
    if (bitCount(this.exitVotes) < this.parts.watch.viewChangeQuorum) return;
    const { view } = this.state;
    const primary = this.state.primaryOf(view);
    const own = (this.exitVotes & (1 << primary)) === 0 ? "" : ", which has given up";
    this.enter(
      view + 1,
      `${replicasText(this.exitVotes)} voted to replace replica ${primary} as the primary${own}`,
    );
  }

  // ── Entering a view ──────────────────────────────────────────────────────────────────────────

  /** Goes to a newer view, whose log is not known yet. @param why - For the log. */
  enter(view: number, why: string): void {
    const { state } = this;
    assert(
      state.status !== Status.recoveringHead,
      "a replica with an uncertain head has no log to offer",
    );
    assert(!state.isStandby, "a standby goes to a view when its log is known");
    this.leave(view, why);
    this.statusTimer.start();
    this.persist();
  }

  /** A primary enters a view and asks the others to follow. They need not wait for its disk, nor for a vote. */
  summon(view: number, why: string): void {
    const { state } = this;
    assert(this.leads, "a quorum has reached the view that it leaves");
    assert(
      state.isNormalPrimary || view === state.view + 1,
      "only a view that has begun is a base for skipping views",
    );
    assert(view < state.view + state.replicaCount, "a replacement file can tell how far views go");
    this.enter(view, why);
    this.parts.questions.askVoters();
  }

  /** Continues a view change that a restart interrupted. */
  resume(): void {
    this.state.resumeViewChange();
    this.statusTimer.start();
    this.sendJoin();
  }

  /** Peers listen to this start from now on. The wait for their verdicts is not the fault of the new primary. */
  onVetted(): void {
    const { state } = this;
    if (state.status === Status.recoveringHead) this.parts.questions.beginHead();
    if (state.status !== Status.viewChange) return;
    this.hearProgress();
    if (state.viewDurable && state.logView < state.view) this.sendJoin();
  }

  /** The end of the log is uncertain: asks until a primary sends its head. */
  awaitHead(): void {
    this.state.awaitHead();
    if (this.state.superblock.recovering) {
      this.options.log(
        "replacing a lost data file: this replica does not vote yet, and needs most of the others running",
      );
    }
    this.parts.questions.beginHead();
  }

  private leave(view: number, why: string): void {
    const { state } = this;
    this.options.log(`changing from view ${state.view} to ${view}, because ${why}`);
    this.parts.primary.leave();
    this.parts.repair.forget();
    this.parts.follower.stop();
    this.parts.takingOver.stop();
    state.enterView(view);
    this.patience.reset();
    this.exitVotes = 0;
    this.exitTimer.stop();
    this.joinTimer.stop();
    this.parts.questions.endHead();
    this.logChosen = false;
    this.ends.clear();
    this.newLog.clear();
  }

  /** Writes view, log view and the end of the log to the superblock. Repeats if a view changes meanwhile. */
  private persist(): void {
    const { state } = this;
    if (this.persisting) return;
    this.persisting = true;
    const count = this.ownLog.known();
    const { view, logView, commitMax, superblock } = state;
    superblock.updateView(view, logView, commitMax, this.ownLog.headers, count, () => {
      this.persisting = false;
      if (state.status === Status.stopped) return;
      if (state.viewDurable) this.onDurable();
      else this.persist();
    });
  }

  private onDurable(): void {
    const { state } = this;
    assert(state.viewDurable, "the superblock has caught up");
    if (state.status !== Status.viewChange) return;
    if (state.logView < state.view) this.sendJoin();
    else if (state.isPrimary) this.parts.takingOver.start();
    else this.beginAsFollower();
  }

  private beginAsFollower(): void {
    assert(!this.state.isPrimary, "the primary completes its log first");
    this.state.becomeNormal();
    this.statusTimer.stop();
    this.joinTimer.stop();
    this.tellPrimary();
    this.parts.follower.start();
  }

  /** A new primary may need long to open, repair and execute. While it advances, heartbeats prevent another view change. */
  private tellProgress(): void {
    const { state } = this;
    const done = state.commitMin + state.journal.prepareWrites + this.parts.openingReads;
    if (done === this.doneThen) return;
    this.doneThen = done;
    this.hearProgress();
    this.parts.peers.heartbeat();
  }

  /** This replica is the primary, and has chosen the log of its view. */
  get leads(): boolean {
    return this.logChosen && this.state.status !== Status.stopped;
  }

  /** For a new primary: a bit for each peer that has executed more. */
  get peersAhead(): number {
    return this.ends.aheadOf(this.state.commitMin);
  }

  /** The new primary is making progress towards beginning its view. */
  hearProgress(): void {
    this.withdraw();
    this.statusTimer.reset();
    this.patience.hearProgress();
  }

  /** The new primary has repaired and executed its log: tells the others. */
  beginAsPrimary(): void {
    assert(this.logChosen, "the primary has chosen the log");
    assert(this.state.isPrimary, "the primary begins its view");
    this.state.becomeNormal();
    this.statusTimer.stop();
    this.joinTimer.stop();
    this.tellPrimary();
    this.parts.answers.sendView(-1, null);
  }

  private tellPrimary(): void {
    const { state } = this;
    const { view } = state;
    this.options.log(`replica ${state.primaryOf(view)} is the primary now (view ${view})`);
  }

  // ── The exchange of logs ─────────────────────────────────────────────────────────────────────

  private sendJoin(): void {
    const { state } = this;
    assert(state.status === Status.viewChange, "logs are exchanged during a view change");
    assert(state.logView < state.view, "the new log is not known yet");
    assert(state.viewDurable, "a view is durable before the replica joins it");
    // The replica does not know yet what its lost file acknowledged, so it must not report a log.
    if (state.superblock.recovering || !this.parts.watch.isVetted) return;
    const end = this.ends.list[state.replica]!;
    this.ownLog.describe(end);
    this.parts.peers.joinView(end, end.headers, end.headerCount);
    this.joinTimer.start();
    this.tryChoose();
  }

  onJoinView(message: Message): void {
    const { state } = this;
    const view = message.words[frame.word.view]!;
    const from = message.bytes[frame.at.replica]!;
    // The log of a later view has every op that was committed before. If it does not, no election could ever end.
    const isLater = message.words[joinViewHeader.word.logView]! > state.logView;
    if (isLater && !this.parts.anchor.admitsLog(message.words, bodyHeaderAt(0), 1)) return;
    if (!this.mayJoin(view)) return;
    if (view > state.view) this.enter(view, `replica ${from} is there already`);
    if (!state.isPrimary) return;
    if (state.status === Status.normal) {
      this.parts.answers.sendView(from, null);
      return;
    }
    assert(view === state.view, "only logs offered for this view count");
    this.options.debug?.(`view: replica ${from} offers its log for view ${view}`);
    this.ends.learn(message);
    this.tryChoose();
  }

  /** The new primary: chooses the log as soon as enough logs are known. */
  private tryChoose(): void {
    const { state } = this;
    if (!state.isPrimary || this.logChosen || state.status !== Status.viewChange) return;
    if (!this.ends.list[state.replica]!.known || !state.viewDurable) return;
    if (this.ends.known < this.parts.watch.viewChangeQuorum) return;
    if (state.superblock.syncing) {
      // With room, the sync may end before the view times out. If equals gave way, view changes would never end.
      if (this.parts.fitness.lacksRoom && this.peersAhead !== 0)
        this.enter(state.view + 1, "this replica is syncing on a full disk");
      return;
    }
    if (this.newLog.decide(this.ends.list, state.quorums.nack) !== LogDecision.decided) {
      this.askForMissing();
      return;
    }
    if (!this.parts.anchor.admitsLog(this.newLog.headers, 0, this.newLog.headerCount)) return;
    if (this.newLog.op < state.commitMin) {
      const ends = `the cluster's log ends at op ${this.newLog.op}`;
      const executed = `but op ${state.commitMin} was executed here`;
      this.options.onFatal(divergedText(`${ends}, ${executed}`));
      return;
    }
    if (this.lags()) {
      // Let a replica with a more recent journal lead the next view.
      this.enter(state.view + 1, "this replica is too far behind to lead");
      return;
    }
    if (state.journal.isWritingOther(this.newLog.headers, 0, this.newLog.headerCount)) return;
    this.install();
  }

  /** A peer that has no vote reports no log, but its journal may hold the prepare that the choice waits for. */
  private askForMissing(): void {
    const { missingOp, missingChecksum } = this.newLog;
    if (missingOp === -1 || u128IsZero(missingChecksum, 0)) return;
    for (let peer = 0; peer < this.state.replicaCount; peer += 1) {
      if (peer === this.state.replica) continue;
      this.parts.peers.getPrepare(peer, missingOp, missingChecksum, 0);
    }
  }

  /** Sees every prepare that arrives during a view change. */
  onPrepare(message: Message): void {
    if (this.newLog.supply(message.words)) this.tryChoose();
  }

  /**
   * True if the log does not fit the journal, or peers may have overwritten prepares not yet executed here. Also while
   * the state opens or the disk is full, if a peer has executed more: that one can begin sooner.
   */
  private lags(): boolean {
    const { op } = this.newLog;
    const { journal, commitMin, stateOpen } = this.state;
    const isHindered = !stateOpen || this.parts.fitness.lacksRoom;
    if (isHindered && this.peersAhead !== 0) return true;
    return op > journal.opMax || op - journal.slotCount >= commitMin;
  }

  private install(): void {
    const { state, newLog } = this;
    assert(state.isPrimary, "only the new primary chooses the log");
    assert(!this.logChosen, "a view has one log");
    assert(this.ends.known >= this.parts.watch.viewChangeQuorum, "a quorum has offered its logs");
    assert(newLog.commitMax <= newLog.op, "the new log holds every committed op");
    this.logChosen = true;
    this.parts.leadership.reset();
    this.adoptLog(newLog.op, newLog.headers, 0, newLog.headerCount);
    state.learnCommit(newLog.commitMax);
    this.joinTimer.stop();
    this.persist();
  }

  /** Replaces the log with one that ends at `op`. Its last `count` headers start at words[at], highest first. */
  private adoptLog(op: number, words: Uint32Array, at: number, count: number): void {
    const { state } = this;
    const { journal } = state;
    assert(count > 0, "the head's header is known");
    assert(op <= journal.opMax, "a log is taken over whole");
    this.options.debug?.(
      `view: the log of view ${state.view} ends at op ${op}; the head was ${state.op}`,
    );
    journal.removeAbove(Math.max(op, journal.checkpointed));
    for (let index = 0; index < count; index += 1) {
      if (op - index <= journal.checkpointed) break;
      journal.installHeader(words, at + index * headerWords);
    }
    state.replaceLog(op, words, at);
    this.parts.chain.reset();
  }

  // ── `view` ───────────────────────────────────────────────────────────────────────────────────

  onGetView(message: Message): void {
    const view = message.words[frame.word.view]!;
    if (view > this.state.view) this.followAsker(message, view);
    else this.parts.answers.answer(message);
  }

  /** The sender cannot take part in an older view, because it or its lost file may have been in this one. Joins it. */
  private followAsker(message: Message, view: number): void {
    const { state } = this;
    const from = message.bytes[frame.at.replica]!;
    if (from >= state.replicaCount || !this.mayJoin(view)) return;
    if (!this.parts.watch.mayLeaveFor(from)) return;
    if (state.status === Status.normal || state.status === Status.viewChange) {
      const isPrimary = from === state.primaryOf(state.view) && !this.parts.watch.isVoteless(from);
      const why = isPrimary ? "hands over" : "needs a new view to rejoin";
      this.enter(view, `replica ${from} ${why}`);
    }
  }

  onView(message: Message): void {
    const { state } = this;
    const { words } = message;
    const view = words[frame.word.view]!;
    if (words[viewHeader.word.checkpointOnly] === 1) return;
    if (view < state.view || state.primaryOf(view) === state.replica) return;
    const passedOn = message.bytes[frame.at.replica] !== state.primaryOf(view);
    if (passedOn && !this.parts.questions.mayTakePassedOn(words)) return;
    if (state.status === Status.recoveringHead && !this.parts.questions.mayTellHead(words, view))
      return;
    const op = u64ReadNumber(words, viewHeader.word.op);
    const commitMax = u64ReadNumber(words, viewHeader.word.commitMax);
    if (view === state.view && state.status === Status.normal) {
      this.extendLog(message, op, commitMax, passedOn);
      return;
    }
    // A duplicate: this log is already adopted and is being made durable.
    const taken = view === state.view && state.logView === view;
    if (taken && state.status !== Status.recoveringHead) return;
    const count = this.headerCountOf(words);
    // A follower that passes a log on may lag.
    if (passedOn && op < this.parts.anchor.op) return;
    if (!this.parts.anchor.admitsLog(words, viewBodyHeaderAt(0), count)) return;
    if (op < state.commitMin) {
      // The sender may lag. Or a later view committed the checkpoint's op, whichever view prepared it.
      if (passedOn || state.commitMin === state.superblock.checkpointOp) return;
      const ends = `the log of view ${view} ends at op ${op}`;
      const executed = `but op ${state.commitMin} was executed here`;
      this.options.onFatal(divergedText(`${ends}, ${executed}`));
      return;
    }
    if (this.parts.stateSync.begin(message)) return;
    // No correct peer sends this: its log fits above its checkpoint, and state sync would have taken that.
    if (op > state.journal.opMax) return;
    if (state.journal.isWritingOther(words, viewBodyHeaderAt(0), count)) return;
    if (state.status === Status.recoveringHead) this.recoverTo = op;
    else this.recoverTo = Math.min(this.recoverTo, op);
    if (view > state.view) this.leave(view, "the others have elected a new primary");
    else if (state.status === Status.recoveringHead) state.resumeViewChange();
    this.adoptLog(op, words, viewBodyHeaderAt(0), count);
    state.learnCommit(commitMax);
    this.patience.hearProgress();
    this.statusTimer.start();
    this.persist();
  }

  private headerCountOf(words: Uint32Array): number {
    const bodyStart = viewBodyHeaderAt(0);
    return (words[frame.word.size]! / 4 - bodyStart) / headerWords;
  }

  /**
   * Restores the vote of a replacement file once it durably holds every op that the lost file can have
   * acknowledged, and a checkpoint as recent as those acknowledgements promised (follower.ts).
   */
  private finishRecovery(): void {
    const { state } = this;
    const { superblock, journal } = state;
    assert(superblock.recovering, "only a replacement file regains its vote");
    if (this.persisting || !state.isNormalFollower || this.recoverTo === -1) return;
    if (superblock.syncing) return;
    // Only committed ops count, because the checkpoint cannot advance without them.
    if (Math.min(this.recoverTo, state.commitMax) > this.parts.follower.opAcknowledgedMax) return;
    for (let op = journal.checkpointed + 1; op <= this.recoverTo; op += 1) {
      if (!this.parts.chain.trusts(op) || !journal.hasPrepare(op)) return;
    }
    this.persisting = true;
    const count = this.ownLog.known();
    const { view, logView, commitMax } = state;
    superblock.updateRecovered(view, logView, commitMax, this.ownLog.headers, count, () => {
      this.persisting = false;
      if (state.status === Status.stopped) return;
      this.options.log("rebuilt from the other replicas: caught up; voting again");
      this.parts.watch.pingSoon();
      if (state.viewDurable) this.onDurable();
      else this.persist();
    });
  }

  /** The log of the current view may have grown beyond this replica's head. */
  private extendLog(message: Message, op: number, commitMax: number, passedOn: boolean): void {
    const { state } = this;
    assert(state.isNormalFollower, "only a follower extends its log from a view message");
    state.learnCommit(commitMax);
    if (this.parts.stateSync.begin(message)) return;
    if (op > state.op && op <= state.journal.opMax) {
      const { words } = message;
      const { journal } = state;
      const count = this.headerCountOf(words);
      for (let index = 0; index < count; index += 1) {
        const own = op - index;
        if (own <= state.op) break;
        if (own > journal.checkpointed) journal.installHeader(words, viewBodyHeaderAt(index));
      }
      state.advanceHead(op, words, viewBodyHeaderAt(0));
      this.parts.chain.reset();
    }
    // The primary itself was not heard: a vote to leave its view stands.
    if (passedOn) this.parts.follower.catchUp();
    else this.parts.follower.start();
  }

  /** Every 10 ms. */
  tick(): void {
    const { state } = this;
    this.parts.questions.tick();
    if (this.exitTimer.tick()) this.vote();
    if (state.superblock.recovering) this.finishRecovery();
    if (this.forgetTimer.tick()) this.exitVotes &= 1 << state.replica;
    this.ends.tick();
    if (state.status !== Status.viewChange) return;
    if (this.logChosen) this.parts.followers.tick();
    if (this.logChosen && this.progressTimer.tick()) this.tellProgress();
    if (this.joinTimer.tick() && state.viewDurable && state.logView < state.view) this.sendJoin();
    if (state.logView < state.view && this.askTimer.tick()) this.parts.questions.askAnybody();
    if (this.patience.tick() && !this.exitTimer.running) this.vote();
    if (state.status !== Status.viewChange || !this.statusTimer.tick()) return;
    if (this.statusTimer.attempts === 1) {
      const text = `view ${state.view} has not begun here in time: ${this.obstacle()}`;
      this.options.warn(text, "election_stalled");
    }
    // The view may have begun under a primary that cannot reach this replica.
    this.parts.questions.askAnybody();
  }

  private obstacle(): string {
    const { state } = this;
    if (!state.viewDurable) return "this replica waits for its disk";
    const op = this.logChosen ? this.parts.takingOver.missingOp : this.newLog.missingOp;
    if (op === -1) return `it needs replica ${state.primaryOf(state.view)} and a quorum`;
    return `op ${op} may have been acknowledged, and no replica has sent an intact copy yet; ${stallRemedy}`;
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    const { state } = this;
    assert(this.persisting || state.viewDurable, "a changed view is being written");
    assert(this.exitVotes >>> state.replicaCount === 0, "all votes come from voting replicas");
    assert(!state.isStandby || this.exitVotes === 0, "a standby counts no votes");
    assert(
      state.status !== Status.viewChange || this.statusTimer.running,
      "a view change can time out",
    );
    assert(state.isPrimary || this.ends.known <= 1, "only the primary holds the logs of peers");
    if (!this.logChosen) return;
    assert(state.isPrimary, "only the primary has chosen a log");
    assert(state.logView === state.view, "the chosen log belongs to this view");
  }
}
