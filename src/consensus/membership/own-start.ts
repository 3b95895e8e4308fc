/**
 * Lets peers tell this file from its copies (peer-starts.ts), and waits for their verdict.
 *
 *   start counted, durably ─▶ pings ─▶ all peers admit it, or one did 1.5 s ago ─▶ vetted: takes part
 *                               └────▶ a peer refuses it, at any time (peer-verdicts.ts) ─▶ refusal durable ─▶ exit
 *
 * A count of starts alone would let a snapshot of a running file pass for a restart. So the file also has a _mark_,
 * which rises every 2 s while its log or view changes. Counting begins with the first op of format level 8.
 *
 * Invariants:
 * - Pings carry only durable values, and none leaves before this start is counted.
 * - Until it is vetted, a start trusts no peer and neither votes nor reports a log. Peers remember nothing of it.
 * - The mark rises only in a vetted start. So restarting a copy does not make it look newer.
 * - An idle replica writes nothing.
 */
import { formatLevel } from "../../core/format-level.ts";
import type { Prng } from "../../core/prng.ts";
import { notesLayout } from "../../wal/file-notes.ts";
import { Refusal } from "../../wal/refusal.ts";
import { startLayout } from "../../wire/replica-headers.ts";
import { type ReplicaState, Status } from "../replica-state.ts";
import { firstAnswerTicks, holdTicks, inUseTicks, markTicks, markTicksMax } from "../timeouts.ts";

const startAt = notesLayout.word.start;
const countAt = startAt + startLayout.word.count;
const markAt = startAt + startLayout.word.mark;

/** Each tick that a mark takes delays the next by this many, so that a slow disk is mostly free for elections. */
const restPerTick = 10;

export class OwnStart {
  /** Bit r: replica r has admitted or accepted a ping of this start. */
  private accepted = 0;
  /** The tick at which the first admitted peer did. A late network must not use up the wait for the others. */
  private acceptedAt = Infinity;
  /** Bit r: replica r has answered one, in any way. */
  private answered = 0;
  private answeredAt = Infinity;
  /** By replica: the first and the last tick at which it said that another process is in this one's place. */
  private readonly inUseFirst: Float64Array;
  private readonly inUseLast: Float64Array;
  /** By replica: the last tick at which it said so, or made an objection that this start must wait out. */
  private readonly contestedAt: Float64Array;
  private readonly peers: number;
  private ticks = 0;
  private ticksToMark = markTicks;
  private isMarking = false;
  /** The position at the last mark. The first mark of a start needs no change. */
  private markedView = -1;
  private markedOp = 0;
  private markedCommit = 0;

  constructor(
    private readonly state: ReplicaState,
    private readonly prng: Prng,
    private readonly onVetted: () => void,
  ) {
    const { replica, replicaCount, superblock } = state;
    this.inUseFirst = new Float64Array(replicaCount);
    this.inUseLast = new Float64Array(replicaCount).fill(-Infinity);
    this.contestedAt = this.inUseLast.slice();
    this.peers = ((1 << replicaCount) - 1) & ~(1 << replica);
    // Peers have no verdict on a file that has counted no start yet. A start that is vetted already has reopened its file.
    if (superblock.notes[countAt] === 0) superblock.process.isVetted = true;
    else if (superblock.process.isVetted) superblock.process.isCounted = true;
  }

  get isVetted(): boolean {
    return this.state.superblock.process.isVetted;
  }

  /** The durable values of the last start must not pass for those of this one. */
  get mayPing(): boolean {
    const { notes, durableNotes, process, refusal } = this.state.superblock;
    if (refusal !== Refusal.none) return false;
    if (durableNotes[countAt] === 0) return true;
    return process.isCounted && durableNotes[countAt] === notes[countAt];
  }

  /** Every peer has answered or has had time to, and none says that another process is in this one's place. */
  get isUncontested(): boolean {
    return this.hasWaitedFor(this.answered, this.answeredAt);
  }

  private hasWaitedFor(answers: number, since: number): boolean {
    for (const last of this.contestedAt) if (this.ticks - last <= holdTicks) return false;
    return answers === this.peers || this.ticks - since >= firstAnswerTicks;
  }

  onAccepted(from: number): void {
    this.accepted |= 1 << from;
    this.acceptedAt = Math.min(this.acceptedAt, this.ticks);
    this.onAnswered(from);
    this.inUseLast[from] = -Infinity;
    this.contestedAt[from] = -Infinity;
    this.vet();
  }

  /** This start need not wait for that replica any longer, but it still needs a peer that it admits itself. */
  onStrangerApproved(from: number): void {
    this.accepted |= 1 << from;
    this.onAnswered(from);
  }

  onContested(from: number): void {
    this.contestedAt[from] = this.ticks;
  }

  /** That replica's objection does not count, so this start waits for it only as for an absent one. */
  onOverruled(from: number): void {
    this.contestedAt[from] = -Infinity;
  }

  onAnswered(from: number): void {
    this.answered |= 1 << from;
    this.answeredAt = Math.min(this.answeredAt, this.ticks);
  }

  /** Returns true once the other process has outlasted any connection that a dead one can leave behind. */
  onInUse(from: number): boolean {
    if (this.ticks - this.inUseLast[from]! > holdTicks) this.inUseFirst[from] = this.ticks;
    this.inUseLast[from] = this.ticks;
    this.onContested(from);
    return this.ticks - this.inUseFirst[from]! >= inUseTicks;
  }

  private vet(): void {
    if (this.isVetted || (this.acceptedAt === Infinity && this.peers !== 0)) return;
    if (!this.hasWaitedFor(this.accepted, this.acceptedAt)) return;
    this.state.superblock.process.isVetted = true;
    this.onVetted();
  }

  /** Counts this start, if the file counts starts and that has not happened yet. */
  private count(): void {
    const { superblock, headLevel, status, isStandby } = this.state;
    const { notes, process } = superblock;
    if (process.isCounted || isStandby) return;
    if (superblock.refusal !== Refusal.none || superblock.busy) return;
    // Counting begins at level 8. Before that, a peer may run a release that drops a ping which names a start.
    const begins = status === Status.normal && formatLevel(headLevel)!.countsStarts;
    if (notes[countAt] === 0 && !begins) return;
    process.isCounted = true;
    notes[countAt] = notes[countAt]! + 1;
    notes[startAt + startLayout.word.id] = this.prng.u32();
    notes[startAt + startLayout.word.base] = notes[markAt]!;
    superblock.updatePeerFiles();
  }

  /** Every 10 ms. Returns true if peers should hear of a new mark. */
  tick(): boolean {
    this.count();
    this.ticks += 1;
    this.vet();
    const { superblock, status } = this.state;
    if (this.isMarking) {
      this.isMarking = superblock.durableNotes[markAt] !== superblock.notes[markAt];
      this.ticksToMark = Math.min(this.ticksToMark + restPerTick, markTicksMax);
      if (this.isMarking) return false;
      this.ticksToMark = Math.max(this.ticksToMark, markTicks);
      return true;
    }
    if (this.ticksToMark > 0) this.ticksToMark -= 1;
    else if (status === Status.normal && superblock.process.isCounted && this.isVetted) this.mark();
    return false;
  }

  /** Also stores the marks that peers have sent since the last update. */
  private mark(): void {
    const { superblock, view, op, commitMax } = this.state;
    if (superblock.busy) return;
    const hasMoved =
      view !== this.markedView || op !== this.markedOp || commitMax !== this.markedCommit;
    if (hasMoved && this.acceptedAt !== Infinity) {
      superblock.notes[markAt] = superblock.notes[markAt]! + 1;
      this.markedView = view;
      this.markedOp = op;
      this.markedCommit = commitMax;
      this.isMarking = true;
    } else {
      this.ticksToMark = markTicks;
    }
    if (!superblock.notesAreStored) superblock.updatePeerFiles();
  }
}
