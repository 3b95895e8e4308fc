/**
 * Notices that the cluster has lost an op that this replica knows to be committed. Correct replicas never lose one, but
 * a quorum with an old copy that no peer could detect does. This file may then hold the only copy of the op.
 *
 * The _anchor_ is the newest such op. Every header names its parent by checksum, so a log that has the anchor has all
 * earlier ops too. A new log is compared with it in three ways:
 *
 * - By its last headers, before the replica adopts it, and when a peer reports it in an election.
 * - By its chain, when repair gets down to the anchor, and before any prepare up to there is replaced.
 * - By the first ops of its views, which each `view` lists. That also works once no journal has the anchor's op.
 *
 * If the log lacks the anchor, the replica stops for good, and keeps its file.
 *
 * Invariants:
 * - The anchor moves only to an op of a log that is known to contain the previous anchor, or past a state sync.
 * - It never comes from a checkpoint, which may be from a later view than a log that this replica may still adopt.
 * - Each update of the superblock stores it, so a crash while a new log is repaired does not lose it.
 * - It was committed no later than in the durable log view. After a crash, the replica may adopt the log of any later
 *   view, and only then do all of those logs have the anchor.
 */
import { headerWords, viewStartsMax } from "../../core/limits.ts";
import { u64ReadNumber, u64WriteNumber, u128Copy, u128Equal } from "../../core/u128.ts";
import { notesLayout } from "../../wal/file-notes.ts";
import { headerOp, headerView } from "../../wal/headers.ts";
import { Refusal } from "../../wal/refusal.ts";
import { prepareHeader } from "../../wire/header.ts";
import { viewHeader, viewStartLayout } from "../../wire/replica-headers.ts";
import type { ConsensusParts } from "../parts.ts";
import { Status } from "../replica-state.ts";

const { anchorOp, anchorView, anchorChecksum, viewStarts } = notesLayout.word;
const viewStartWords = viewStartLayout.size / 4;

export class CommitAnchor {
  private readonly notes: Uint32Array;

  constructor(private readonly parts: Pick<ConsensusParts, "chain" | "refuse" | "state">) {
    this.notes = parts.state.superblock.notes;
  }

  /** 0: there is none. */
  get op(): number {
    return u64ReadNumber(this.notes, anchorOp);
  }

  /** Moves to the newest op that the present log shows as committed. */
  advance(): void {
    const { chain, state } = this.parts;
    const op = Math.min(state.commitMax, state.op);
    // Damage may have left a discarded op as the head.
    if (state.status === Status.recoveringHead) return;
    // An update that was asked for earlier would store this anchor with the previous log view.
    if (state.superblock.logView !== state.logView) return;
    if (op <= this.op || op <= state.superblock.checkpointOp || !chain.trusts(op)) return;
    if (this.op > 0 && chain.next > this.op && !chain.complete) return;
    if (this.differs(chain.next, chain.wanted, 0)) return;
    const { headers } = state.journal;
    const at = state.journal.headerAt(op);
    u64WriteNumber(this.notes, anchorOp, op);
    this.notes[anchorView] = headerView(headers, at);
    u128Copy(this.notes, anchorChecksum, headers, at);
    state.superblock.anchorLogView = state.logView;
  }

  /** For a log whose last `count` headers start at words[at], highest first. False: the replica has stopped. */
  admitsLog(words: Uint32Array, at: number, count: number): boolean {
    this.advance();
    return this.stopIf(this.isMissingFrom(words, at, count));
  }

  /** For the present log, as far down as its headers are known. False: the replica has stopped. */
  admitsChain(): boolean {
    const { chain, state } = this.parts;
    if (state.status === Status.recoveringHead) return true;
    return this.stopIf(this.differs(chain.next, chain.wanted, 0));
  }

  /** For any `view`, even an outdated one: it shows what its sender has executed. False: the replica has stopped. */
  admitsView(words: Uint32Array): boolean {
    this.advance();
    const checkpointOp = u64ReadNumber(words, viewHeader.word.checkpointOp);
    // The body begins with the header of the checkpoint's op.
    if (this.differs(checkpointOp, words, headerWords)) return this.stopIf(true);
    return this.stopIf(this.isOvertakenIn(words, viewHeader.word.viewStarts));
  }

  private stopIf(isContradicted: boolean): boolean {
    if (isContradicted) this.parts.refuse(Refusal.contradicted);
    return !isContradicted;
  }

  /** Whether `op` is the anchor's, and the checksum at words[at] is not. */
  private differs(op: number, words: Uint32Array, at: number): boolean {
    return op === this.op && op > 0 && !u128Equal(words, at, this.notes, anchorChecksum);
  }

  private isMissingFrom(words: Uint32Array, at: number, count: number): boolean {
    if (headerOp(words, at) < this.op) return true;
    for (let header = at; header < at + count * headerWords; header += headerWords) {
      const op = headerOp(words, header);
      if (this.differs(op, words, header)) return true;
      if (this.differs(op - 1, words, header + prepareHeader.word.parent)) return true;
    }
    return false;
  }

  /** Records the first op of each view that executes here. */
  onExecuted(prepare: Uint32Array): void {
    const { notes } = this;
    const view = headerView(prepare, 0);
    if (view <= notes[viewStarts + viewStartLayout.word.view]!) return;
    const end = viewStarts + (viewStartsMax - 1) * viewStartWords;
    notes.copyWithin(viewStarts + viewStartWords, viewStarts, end);
    notes[viewStarts + viewStartLayout.word.view] = view;
    u64WriteNumber(notes, viewStarts + viewStartLayout.word.op, headerOp(prepare, 0));
  }

  /** Fills the list for a `view`. Releases that count no starts drop a message that has one. */
  listViewStarts(target: Uint32Array): void {
    if (!this.parts.state.superblock.process.isCounted) return;
    target.set(this.notes.subarray(viewStarts, viewStarts + target.length));
  }

  /**
   * Whether a peer's list of first ops, at words[at], lacks the anchor. Views never fall along a log. So if the peer
   * has executed an op of a later view at or below the anchor, it has another op in the anchor's place.
   */
  private isOvertakenIn(words: Uint32Array, at: number): boolean {
    for (let index = 0; index < viewStartsMax; index += 1) {
      const start = at + index * viewStartWords;
      if (words[start + viewStartLayout.word.view]! <= this.notes[anchorView]!) continue;
      const op = u64ReadNumber(words, start + viewStartLayout.word.op);
      if (op > 0 && op <= this.op) return true;
    }
    return false;
  }
}
