/**
 * Sends `view` messages: the end of this replica's log and its checkpoint. view-questions.ts is the asking side.
 *
 * Invariant: a `view` offers a log only if that is a prefix of the current primary's log.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerView } from "../../wal/headers.ts";
import { frame } from "../../wire/header.ts";
import { getViewHeader } from "../../wire/replica-headers.ts";
import { ViewFields } from "../../wire/replica-messages.ts";
import { OwnLog } from "../log/own-log.ts";
import type { ConsensusParts } from "../parts.ts";
import { type ReplicaState, Status } from "../replica-state.ts";

type Parts = Pick<ConsensusParts, "anchor" | "chain" | "peers" | "state">;

export class ViewAnswers {
  private readonly state: ReplicaState;
  private readonly ownLog: OwnLog;
  private readonly viewFields = new ViewFields();

  constructor(private readonly parts: Parts) {
    this.state = parts.state;
    this.ownLog = new OwnLog(parts.state);
  }

  /** Answers a `get_view` for the current view or an older one. */
  answer(message: Message): void {
    const { state } = this;
    const { words } = message;
    assert(words[frame.word.view]! <= state.view, "the request is not for a newer view");
    // The receiver may sync to the checkpoint in the answer, and this replica lacks some of its blocks.
    if (!state.stateOpen) return;
    // A checkpoint covers only committed ops, so any replica may offer one in any status.
    const checkpointOnly = words[getViewHeader.word.opening] === 1;
    if (!checkpointOnly && !this.mayTellLog()) return;
    const from = message.bytes[frame.at.replica]!;
    const at = getViewHeader.word.nonce;
    this.sendView(from, words.subarray(at, at + 4), checkpointOnly);
  }

  /**
   * A follower may answer if it knows every header up to its head: the primary could have sent the same log earlier.
   * The exception is a follower that synced to a checkpoint of a later view, which may contradict this view's log.
   */
  private mayTellLog(): boolean {
    const { state } = this;
    if (state.isNormalPrimary) return true;
    if (!state.isNormalFollower || state.isStandby || !this.parts.chain.complete) return false;
    return headerView(state.superblock.checkpointHeader, 0) <= state.logView;
  }

  /** Sends the log to replica `to`, or to all if that is −1. `nonce` comes from the request, if there is one. */
  sendView(to: number, nonce: Uint32Array | null, checkpointOnly = false): void {
    const { state } = this;
    assert(state.stateOpen, "an offered checkpoint is complete here");
    assert(
      checkpointOnly || state.status === Status.normal,
      "a log is offered only after its view began",
    );
    assert(nonce !== null || state.isPrimary, "only the primary sends its log unasked");
    const fields = this.viewFields;
    fields.checkpointOnly = checkpointOnly;
    if (nonce === null) fields.nonce.fill(0);
    else fields.nonce.set(nonce);
    fields.op = state.op;
    fields.commitMax = Math.min(state.commitMax, state.op);
    fields.checkpointOp = state.superblock.checkpointOp;
    this.parts.anchor.listViewStarts(fields.viewStarts);
    const count = this.ownLog.unbroken();
    this.parts.peers.view(to, fields, this.ownLog.headers, count);
  }
}
