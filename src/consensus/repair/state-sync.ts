/**
 * State sync: moves a replica to the cluster's checkpoint when its log can no longer be repaired, because peers'
 * journals have wrapped or no peer answers. The superblock adopts the checkpoint state that a peer sent, and the
 * replica reopens from it. Peers send the grid blocks that it lacks (checkpoint-fetching.ts); the blocks that it
 * already has are identical to theirs.
 *
 * Invariants:
 * - A replica only moves forward, to a checkpoint above its own durable one. If it had executed beyond that checkpoint,
 *   it executes those ops again, as after a crash.
 * - The log that it adopts with the checkpoint fits its journal under that checkpoint.
 * - The fetched blocks overwrite the replica's own checkpoint. It gives that up only once a replication quorum of others
 *   is ahead, which their answers or the log prove. A damaged checkpoint is no exception: a peer that is down may have
 *   the block, and need the rest.
 * - From the decision until it reopens, the replica does not acknowledge, vote or execute.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { formatLevel } from "../../core/format-level.ts";
import { checkpointStateSize, headerWords, viewHeadersMax } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { rootIsSound, rootLevel } from "../../storage/checkpoint/root.ts";
import { checkpointStateFault, checkpointStateOp } from "../../wal/checkpoint-state.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { checkpointLayout, storageRootWords } from "../../wal/superblock-layout.ts";
import { frame } from "../../wire/header.ts";
import { viewHeader } from "../../wire/replica-headers.ts";
import { viewBodyHeaderAt } from "../../wire/replica-messages.ts";
import { prepareLevel } from "../../wire/upgrade.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { PeerCheckpoints } from "./peer-checkpoints.ts";

/** Where the checkpoint state lies in a `view`: at the start of its body. */
const stateWord = headerWords;
const rootWord = stateWord + checkpointLayout.word.storageRoot;

/** Ticks without an executed op, while work is left: 5 s. */
const stuckTicks = 500;

/** A stuck replica asks its peers for their checkpoints this often, beginning just before it would move: 1 s. */
const askTicks = 100;

/** Between warnings of a replica that may not move: a minute. */
const warningTicks = 6000;

type Parts = Pick<
  ConsensusParts,
  | "cannotComplete"
  | "execution"
  | "follower"
  | "lacksBlocks"
  | "lacksRefusedBlock"
  | "lacksReleasedBlock"
  | "questions"
  | "state"
>;
type Options = Pick<ReplicaOptions, "debug" | "log" | "onMoved" | "quiesce" | "warn">;

export class StateSync {
  private readonly state: ReplicaState;
  /** Ticks in which this follower has executed nothing, while it has work left. */
  ticksStuck = 0;
  /** Ticks in which its state has not opened for lack of a block. */
  private ticksClosed = 0;
  private executedThen = 0;
  /** What peers have answered since this replica got stuck. */
  readonly peerCheckpoints: PeerCheckpoints;
  private warnAtTicks = 2 * stuckTicks;
  /** Copied out of the `view`, whose message is gone when the replica is quiet. */
  private readonly checkpoint = new Uint32Array(checkpointStateSize / 4);
  private readonly headers = new Uint32Array(viewHeadersMax * headerWords);

  constructor(
    private readonly parts: Parts,
    private readonly options: Options,
  ) {
    this.state = parts.state;
    this.peerCheckpoints = new PeerCheckpoints(parts.state);
  }

  /** Every 10 ms: detects that log repair makes no progress. */
  tick(): void {
    const { state } = this;
    if (!state.stateOpen && this.parts.lacksBlocks) {
      this.ticksClosed += 1;
      return;
    }
    this.ticksClosed = 0;
    // A replica without its state executes nothing, even if repair works.
    const waiting = state.isNormalFollower && state.stateOpen && this.hasWorkLeft;
    if (!waiting || state.commitMin !== this.executedThen) {
      this.executedThen = state.commitMin;
      this.ticksStuck = 0;
      this.warnAtTicks = 2 * stuckTicks;
      this.peerCheckpoints.clear();
      return;
    }
    this.ticksStuck += 1;
    const asks = this.ticksStuck % askTicks === 0 && this.ticksStuck >= stuckTicks - askTicks;
    if (asks) this.parts.questions.askCheckpoint();
    if (this.ticksStuck % stuckTicks !== 0) return;
    this.options.debug?.(
      `sync: stuck at op ${state.commitMin} of ${state.commitMax}; asking for a checkpoint`,
    );
    this.parts.questions.askPrimary();
  }

  /**
   * The write-out of a checkpoint counts if the last committed op, or the acknowledgement of the next one, waits for it.
   * There may be no later commit to show that this replica is stuck.
   */
  private get hasWorkLeft(): boolean {
    const { state, parts } = this;
    if (state.commitMax > state.commitMin) return true;
    if (!parts.lacksReleasedBlock) return false;
    return !parts.execution.idle || state.op > parts.follower.opAcknowledgedMax;
  }

  /** @returns true when the move to the checkpoint of this `view` has begun. */
  begin(view: Message): boolean {
    const { state } = this;
    const { words } = view;
    assert(words[frame.word.view]! >= state.view, "state sync never returns to an older view");
    assert(
      words[viewHeader.word.checkpointOnly] !== 1,
      "the message offers a log with its checkpoint",
    );
    const checkpointOp = u64ReadNumber(words, viewHeader.word.checkpointOp);
    const op = u64ReadNumber(words, viewHeader.word.op);
    // A log that outruns this journal got that far without this replica's acknowledgements, so a quorum of others has
    // newer checkpoints. Here the journal has no room for that head, so the replica cannot adopt the log yet.
    if (op > state.journal.opMax) return !this.canWait(view, op) && this.move(view, checkpointOp);
    if (checkpointOp <= state.commitMin && !this.parts.cannotComplete(checkpointOp)) return false;
    const overwritten = op - state.journal.slotCount >= state.commitMin;
    if (!overwritten && (this.ticksStuck < stuckTicks || this.mustKeepCheckpoint(view)))
      return false;
    return this.move(view, checkpointOp);
  }

  /** For a replica that cannot go on. Its checkpoint may be the only one besides that of the sender of `view`. */
  private mustKeepCheckpoint(view: Message): boolean {
    const { state, parts } = this;
    if (state.isStandby) return false;
    // One of two that waits only for its own disk has the second copy of everything.
    if (state.replicaCount === 2 && !parts.lacksBlocks && !parts.execution.idle) return true;
    if (this.peersAreAhead) return false;
    const commitMax = u64ReadNumber(view.words, viewHeader.word.commitMax);
    if (parts.lacksRefusedBlock && commitMax >= this.opProvingFreed) return false;
    const ticks = this.ticksStuck + this.ticksClosed;
    if (ticks < this.warnAtTicks) return true;
    this.warnAtTicks = ticks + warningTicks;
    const missing = parts.lacksBlocks
      ? "a block that is damaged here"
      : `op ${state.commitMin + 1}`;
    this.options.warn(
      `no replica has sent ${missing}, and too few have a checkpoint for this one to give up ` +
        "its own; start all replicas, or replace a lost file with 'pacioli recover'",
      "recovery_waiting",
    );
    return true;
  }

  /** One of two replicas has no quorum of others. It waits for a block until its peer says that it lacks it too. */
  private get peersAreAhead(): boolean {
    const { lacksBlocks, lacksRefusedBlock, state } = this.parts;
    if (state.replicaCount === 2 && lacksBlocks && !lacksRefusedBlock) return false;
    return this.peerCheckpoints.suffice;
  }

  /**
   * Peers reuse the blocks that this replica needs once they execute the op two intervals above its checkpoint. Only
   * replicas with a newer checkpoint acknowledge that op (follower.ts). Its commit thus proves that a quorum is ahead,
   * even if some of them are down now. Below level 7, a log may have been committed by replicas that acknowledged one
   * op more.
   */
  private get opProvingFreed(): number {
    const { superblock } = this.state;
    const freeingOp = superblock.checkpointOp + 2 * superblock.formatOptions.checkpointInterval;
    const { keepsLastCopies } = formatLevel(prepareLevel(superblock.checkpointHeader, 0))!;
    return keepsLastCopies ? freeingOp : freeingOp + 1;
  }

  /**
   * Whether this journal will have room before peers overwrite the next ops. It will if this follower already follows
   * that view's log, has more of it to execute, and holds every op of it that peers no longer hold.
   */
  private canWait(view: Message, op: number): boolean {
    const { state } = this;
    if (!state.isNormalFollower || view.words[frame.word.view] !== state.view) return false;
    if (this.ticksStuck >= stuckTicks || state.commitMin === state.op) return false;
    const { journal } = state;
    const gone = op - journal.slotCount;
    for (let next = state.commitMin + 1; next <= gone; next += 1) {
      if (next > state.op || !journal.hasPrepare(next)) return false;
    }
    return true;
  }

  /** A peer has sent its checkpoint, while this replica's own does not open for lack of a block. */
  onCheckpointWhileOpening(view: Message): void {
    if (view.words[viewHeader.word.checkpointOnly] !== 1) return;
    this.peerCheckpoints.learn(view);
    if (!acceptsCheckpoint(this.state.superblock, view) || this.mustKeepCheckpoint(view)) return;
    this.beginOpening(view);
  }

  /**
   * For an opening replica whose checkpoint is incomplete, or one that the others can do without. Any peer may supply a
   * newer checkpoint, because it covers only committed ops. The log and the view still come from this replica's own
   * superblock. This replica acknowledged no op above its head, and ops above the checkpoint stay in the journal.
   * @returns true if the move to the checkpoint of this `view` has begun.
   */
  beginOpening(view: Message): boolean {
    const { state } = this;
    const { words } = view;
    const checkpointOp = u64ReadNumber(words, viewHeader.word.checkpointOp);
    if (words[viewHeader.word.checkpointOnly] !== 1) return false;
    if (!acceptsCheckpoint(state.superblock, view)) return false;
    copyCheckpoint(view, this.checkpoint);
    this.leave(checkpointOp, () => {
      const { superblock } = state;
      const { view: durable, logView, viewHeaders, viewHeaderCount: count } = superblock;
      const commitMax = Math.max(superblock.commitMax, checkpointOp);
      const { onMoved } = this.options;
      superblock.updateSync(
        this.checkpoint,
        0,
        durable,
        logView,
        commitMax,
        viewHeaders,
        count,
        onMoved,
      );
    });
    return true;
  }

  /**
   * Stops the replica and waits for writes in flight.
   * @param move - Moves the superblock. Skipped if the local checkpoint has caught up meanwhile. The replica then
   *   reopens from that one and asks again.
   */
  private leave(checkpointOp: number, move: () => void): void {
    const { state } = this;
    assert(state.status !== Status.stopped, "one state sync starts at a time");
    assert(checkpointOp > state.superblock.checkpointOp, "state sync only moves forward");
    this.options.log(`moving to the cluster's checkpoint ${checkpointOp}`);
    this.options.debug?.(
      `sync: leaving checkpoint ${state.superblock.checkpointOp} with op ${state.commitMin} executed; ` +
        `the journal has room up to op ${state.journal.opMax}`,
    );
    state.stop();
    this.options.quiesce(() => {
      if (state.superblock.checkpointOp >= checkpointOp) this.options.onMoved();
      else move();
    });
  }

  private move(view: Message, checkpointOp: number): boolean {
    const { state } = this;
    const { words } = view;
    const { slotCount } = state.superblock.formatOptions;
    if (u64ReadNumber(words, viewHeader.word.op) > checkpointOp + slotCount) return false;
    if (!acceptsCheckpoint(state.superblock, view)) return false;
    const bodyAt = viewBodyHeaderAt(0);
    const count = (words[frame.word.size]! / 4 - bodyAt) / headerWords;
    const newView = words[frame.word.view]!;
    const commitMax = u64ReadNumber(words, viewHeader.word.commitMax);
    copyCheckpoint(view, this.checkpoint);
    assert(count <= viewHeadersMax, "the bus has checked the size");
    this.headers.set(words.subarray(bodyAt, bodyAt + count * headerWords));
    this.leave(checkpointOp, () => {
      const { checkpoint, headers } = this;
      const { onMoved } = this.options;
      const { superblock } = state;
      superblock.updateSync(checkpoint, 0, newView, newView, commitMax, headers, count, onMoved);
    });
    return true;
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    const { state } = this;
    if (state.replicaCount === 1) return;
    assert(!state.superblock.syncing || !state.stateOpen, "only a complete checkpoint is opened");
    assert(this.executedThen <= state.commitMin, "execution never goes back");
    if (this.ticksStuck === 0) return;
    assert(state.stateOpen, "only a replica with its state counts as stuck");
  }
}

/** Whether a superblock may move to the checkpoint of this `view`: a newer one, which can be read. */
export function acceptsCheckpoint(superblock: Superblock, view: Message): boolean {
  const { words } = view;
  const checkpointOp = u64ReadNumber(words, viewHeader.word.checkpointOp);
  if (checkpointOp <= superblock.checkpointOp) return false;
  if (checkpointStateOp(words, stateWord) !== checkpointOp) return false;
  // If the superblock adopted an unreadable checkpoint, the replica could never open again.
  const root = words.subarray(rootWord, rootWord + storageRootWords);
  if (!rootIsSound(root) || rootLevel(root) < prepareLevel(words, stateWord)) return false;
  return checkpointStateFault(view, stateWord * 4, superblock.formatOptions) === null;
}

/** Copies the checkpoint state out of a `view`. */
export function copyCheckpoint(view: Message, target: Uint32Array): void {
  target.set(view.words.subarray(stateWord, viewBodyHeaderAt(0)));
}
