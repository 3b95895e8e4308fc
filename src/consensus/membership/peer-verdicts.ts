/**
 * Decides whose word on this file counts. A pong says what its sender remembers of this replica. But a stray process, such
 * as a clone from a drill, remembers another file of this replica, and then takes the correct one for the copy.
 *
 * The objection of a peer that this file rejects is ignored. If that peer is vetted, it delays a start of this file.
 * What the objection of an admitted peer does depends on both sides:
 *
 *   This file     A majority approves of it   An unvetted peer   A vetted peer
 *   starts        no                          refuses it         refuses it
 *   starts        yes                         delays it          refuses it
 *   takes part    no                          pauses it          refuses it
 *   takes part    yes                         is ignored         pauses it
 *
 * A plain old copy remembers less than its peers know, so it admits its judges. But so does a correct file admit a stray
 * that has got further than its original. That stray rejects the majority, so no real peer vets it, and it stops
 * (strangers.ts). A paused file is refused once the others have shown that they go on without it.
 *
 * Invariants:
 * - A verdict counts only together with the last ping on the same connection. It waits for the first one.
 * - No verdict of a rejected process refuses this file, and none is enough to vet it.
 * - Once this file and a process have rejected each other, every objection from that place counts as a rejected one, until a
 *   peer there approves. A stray's next start has a higher count, and might otherwise pass.
 * - A paused file behaves like an unvetted one: it trusts no peer, and neither votes nor reports a log.
 */
import { pipelinePrepareMax } from "../../core/limits.ts";
import type { LogProblem } from "../../core/log.ts";
import { Refusal } from "../../wal/refusal.ts";
import type { ReplicaState } from "../replica-state.ts";
import { firstAnswerTicks, holdTicks, thereTicks } from "../timeouts.ts";
import type { OwnStart } from "./own-start.ts";

/** Without a quorum, a peer's mark rises once for each op of a pipeline, for a last commit and for a last view. */
const marksWithoutQuorumMax = pipelinePrepareMax + 2;

/** What a ping shows of its sender. One that is `admitted` may judge this file, but does not take part yet. */
export type Standing = "belongs" | "admitted" | "held" | "otherFile" | "otherCluster";

interface PeerVerdictsOptions {
  readonly state: ReplicaState;
  readonly refuse: (cause: Refusal) => void;
  readonly alarm: LogProblem;
  /** This file may take part again. */
  readonly onVetted: () => void;
}

/** What has arrived on the present connection to one voting peer. */
class Hearing {
  /** This replica's judgement of the last ping. */
  standing: Standing | null = null;
  /** That ping came from a start which peers have vetted. */
  isVetted = false;
  /** What the last pong said of this file. */
  verdict: "none" | "approves" | "objects" = "none";
  /** What that objection is worth if it counts. */
  cause: Refusal = Refusal.none;

  get isAdmitted(): boolean {
    return this.standing === "belongs" || this.standing === "admitted";
  }

  get isRejected(): boolean {
    return this.standing !== null && !this.isAdmitted;
  }
}

export class PeerVerdicts {
  private readonly hearings: Hearing[];
  /** By replica: the tick at which an admitted peer last approved of this file. For a start, that peer must be vetted. */
  private readonly backedTicks: Float64Array;
  /** By replica: how often its mark has risen during this pause. */
  private readonly marks: Uint8Array;
  /** Bit r: this file and a process in the place of replica r have rejected each other. */
  private suspects = 0;
  /** Why this file pauses, on whose word, and until which tick unless that peer repeats it. */
  private pauseCause: Refusal = Refusal.none;
  private pausedBy = 0;
  private pauseEndTicks = 0;
  /** When an admitted peer first objected to this start. */
  private objectedTicks = Infinity;
  private ticks = 0;

  constructor(
    private readonly options: PeerVerdictsOptions,
    private readonly start: OwnStart,
  ) {
    const { replicaCount } = options.state;
    this.hearings = Array.from({ length: replicaCount }, () => new Hearing());
    this.backedTicks = new Float64Array(replicaCount).fill(-Infinity);
    this.marks = new Uint8Array(replicaCount);
  }

  get isPaused(): boolean {
    return this.pauseCause !== Refusal.none;
  }

  isRejected(from: number): boolean {
    return this.hearings[from]!.isRejected;
  }

  isAdmittedOnly(from: number): boolean {
    return this.hearings[from]!.standing === "admitted";
  }

  /** Whether that peer's denial of this file's id counts, although the peer does not take part. */
  mayDeny(from: number): boolean {
    return this.mayJudge(from) && this.hearings[from]!.isVetted && !this.isBacked;
  }

  approves(from: number): boolean {
    return this.hearings[from]!.verdict === "approves";
  }

  objects(from: number): boolean {
    return this.hearings[from]!.verdict === "objects";
  }

  onConnected(from: number): void {
    this.hearings[from] = new Hearing();
  }

  onPing(from: number, standing: Standing, isVetted: boolean): void {
    const hearing = this.hearings[from]!;
    if (hearing.standing === standing && hearing.isVetted === isVetted) return;
    hearing.standing = standing;
    hearing.isVetted = isVetted;
    this.weigh(from);
  }

  onApproval(from: number): void {
    const hearing = this.hearings[from]!;
    hearing.verdict = "approves";
    hearing.cause = Refusal.none;
    this.weigh(from);
  }

  /** @param cause - `none` if this objection alone refuses no file. */
  onObjection(from: number, cause: Refusal): void {
    const hearing = this.hearings[from]!;
    hearing.verdict = "objects";
    if (cause !== Refusal.none) hearing.cause = cause;
    this.weigh(from);
  }

  /** A peer that takes part has raised its mark. */
  onProgress(from: number): void {
    if (!this.isPaused) return;
    this.marks[from] = this.marks[from]! + 1;
    if (this.marks[from]! > marksWithoutQuorumMax) this.options.refuse(this.pauseCause);
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    if (this.isPaused && this.ticks > this.pauseEndTicks) this.resume();
  }

  private weigh(from: number): void {
    const { standing, isAdmitted, isRejected, isVetted, verdict, cause } = this.hearings[from]!;
    if (verdict === "objects" && standing === "otherFile") this.suspects |= 1 << from;
    if (verdict === "approves") {
      if (isRejected) this.start.onStrangerApproved(from);
      if (!isAdmitted) return;
      this.suspects &= ~(1 << from);
      // Two copies that start together must not back each other.
      if (isVetted || this.start.isVetted) this.backedTicks[from] = this.ticks;
      if (this.isPaused && this.pausedBy === from) this.resume();
      this.start.onAccepted(from);
    } else if (cause === Refusal.none) {
      return;
    } else if (this.mayJudge(from)) {
      this.backedTicks[from] = -Infinity;
      this.heed(from, cause, isVetted);
    } else if (standing === null || isVetted) {
      // Either of the two may be the stray. One that has been vetted runs with other replicas.
      this.start.onContested(from);
    }
  }

  private heed(from: number, cause: Refusal, isVetted: boolean): void {
    this.objectedTicks = Math.min(this.objectedTicks, this.ticks);
    // The majority may not have had the time to answer a start.
    const mayBeBacked = this.hasMajority || this.ticks - this.objectedTicks < firstAnswerTicks;
    if (this.isBacked) {
      if (isVetted) this.pause(from, cause);
    } else if (!isVetted && this.takesPart) {
      this.pause(from, cause);
    } else if (!isVetted && !this.start.isVetted && mayBeBacked) {
      this.start.onContested(from);
    } else {
      this.options.refuse(cause);
    }
  }

  private mayJudge(from: number): boolean {
    return this.hearings[from]!.isAdmitted && (this.suspects & (1 << from)) === 0;
  }

  /** A file that counts no starts was never vetted by anyone. */
  private get takesPart(): boolean {
    return this.options.state.superblock.process.isCounted && this.start.isVetted;
  }

  private get isBacked(): boolean {
    return this.takesPart && this.hasMajority;
  }

  private get hasMajority(): boolean {
    let count = 1;
    for (const ticks of this.backedTicks) if (this.ticks - ticks <= thereTicks) count += 1;
    return 2 * count > this.options.state.replicaCount;
  }

  private pause(from: number, cause: Refusal): void {
    if (!this.isPaused) {
      this.marks.fill(0);
      this.options.alarm(
        `replica ${from} has run with another data file of this replica: not voting while it objects; ` +
          "stop whichever of the two replicas runs on a copy, as from a drill",
        "peer_wrong_file",
      );
    }
    this.pauseCause = cause;
    this.pausedBy = from;
    this.pauseEndTicks = this.ticks + holdTicks;
  }

  private resume(): void {
    this.pauseCause = Refusal.none;
    this.options.onVetted();
  }
}
