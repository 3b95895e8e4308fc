/**
 * Decides whose word on this file counts. A pong says what its sender remembers of this replica. But a stray process, such
 * as a clone from a drill, remembers another file of this replica, and then takes the correct one for the copy.
 *
 * An objection is ignored if its sender objects to a whole majority which runs with this file (objectors.ts). Such a
 * process stops by itself (strangers.ts). Otherwise, the objection of a peer that this file admits does this:
 *
 *   This file                         An unvetted peer               A vetted peer
 *   starts                            refuses it                     refuses it
 *   takes part, without a majority    pauses it until an approval    refuses it
 *   takes part, with a majority       is ignored                     pauses it while it objects
 *
 * A plain old copy remembers less than its peers know, so it admits its judges. But so does a correct file admit a stray
 * that has got further than its original. No real peer vets that stray.
 *
 * An objector that this file rejects in turn is a *rival*. Either of the two may be the stray, and a replica that was
 * away would form a quorum with both. So a rival's objection pauses this file, even at the cost of a correct quorum.
 * Below format level 9 no majority can overrule a rival, so only a vetted one counts. Otherwise a stray would pause
 * the whole cluster at each of its restarts.
 *
 * Invariants:
 * - A verdict counts only together with the last ping on the same connection. It waits for the first one.
 * - No verdict of a rejected process refuses or vets this file.
 * - A refusal waits 1.5 s for the majority's word. It then happens even if the objector has gone.
 * - A paused file behaves like an unvetted one: it trusts no peer, and neither votes nor reports a log.
 */
import { formatLevel } from "../../core/format-level.ts";
import type { LogProblem } from "../../core/log.ts";
import { Refusal } from "../../wal/refusal.ts";
import { pingHeader, startLayout } from "../../wire/replica-headers.ts";
import type { ReplicaState } from "../replica-state.ts";
import { firstAnswerTicks, holdTicks, thereTicks } from "../timeouts.ts";
import { Objectors, tagOf } from "./objectors.ts";
import type { OwnStart } from "./own-start.ts";
import type { PeerFiles } from "./peer-files.ts";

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
  /** That ping's sender, whether peers have vetted it, and whether it is being rebuilt. */
  tag = 0;
  isVetted = false;
  isVoteless = false;
  /** What the last pong said of this file. */
  verdict: "none" | "approves" | "objects" = "none";
  /** What that objection is worth if it counts. */
  cause: Refusal = Refusal.none;

  constructor(readonly sinceTicks: number) {}

  get isAdmitted(): boolean {
    return this.standing === "belongs" || this.standing === "admitted";
  }

  get isRejected(): boolean {
    return this.standing !== null && !this.isAdmitted;
  }
}

/** The objection of an admitted process, which outlasts its connection. */
interface Objection {
  readonly tag: number;
  readonly firstTicks: number;
  readonly cause: Refusal;
  readonly lastTicks: number;
  readonly isVetted: boolean;
  /** It has found this file without a majority, so it does not expire. */
  isLasting: boolean;
}

export class PeerVerdicts {
  readonly objectors: Objectors;
  isPaused = false;
  private readonly hearings: Hearing[];
  private readonly objections: (Objection | null)[];
  /** By replica: the rival that has last objected, and when. */
  private readonly rivals: ({ readonly tag: number; readonly ticks: number } | null)[];
  /** By replica: the tick at which an admitted peer last approved of this file. For a start, that peer must be vetted. */
  private readonly backedTicks: Float64Array;
  /** The tick at which two peers that approve of this file were last seen to object to each other. */
  private bridgedTicks = -Infinity;
  private ticks = 0;

  constructor(
    private readonly options: PeerVerdictsOptions,
    private readonly start: OwnStart,
    private readonly files: PeerFiles,
  ) {
    const { replicaCount } = options.state;
    this.objectors = new Objectors(replicaCount);
    this.hearings = Array.from({ length: replicaCount }, () => new Hearing(0));
    this.objections = this.hearings.map(() => null);
    this.rivals = this.hearings.map(() => null);
    this.backedTicks = new Float64Array(replicaCount).fill(-Infinity);
  }

  standingOf(from: number): Standing | null {
    return this.hearings[from]!.standing;
  }

  isRejected(from: number): boolean {
    return this.hearings[from]!.isRejected;
  }

  isVetted(from: number): boolean {
    return this.hearings[from]!.isVetted;
  }

  approves(from: number): boolean {
    return this.hearings[from]!.verdict === "approves";
  }

  objects(from: number): boolean {
    return this.hearings[from]!.verdict === "objects";
  }

  /** Whether an objection from that place delays or pauses this file, and may yet refuse it. */
  isWeighing(from: number): boolean {
    return Boolean(this.objections[from]);
  }

  /** Whether that peer's connection is so new that an objection may still be on its way. */
  mayYetObject(from: number): boolean {
    return this.ticks - this.hearings[from]!.sinceTicks < firstAnswerTicks;
  }

  onConnected(from: number): void {
    this.hearings[from] = new Hearing(this.ticks);
  }

  onPing(from: number, standing: Standing, ping: Uint32Array, isVoteless: boolean): void {
    const hearing = this.hearings[from]!;
    const isCounted = ping[pingHeader.word.start + startLayout.word.count] !== 0;
    const isVetted = isCounted && ping[pingHeader.word.unvetted] === 0;
    const hasChanged = hearing.standing !== standing || hearing.isVetted !== isVetted;
    hearing.standing = standing;
    hearing.isVetted = isVetted;
    hearing.isVoteless = isVoteless;
    hearing.tag = tagOf(ping);
    this.objectors.onPing(from, ping);
    this.findBridge(from);
    if (hasChanged) this.weigh(from);
    this.decide();
  }

  onApproval(from: number): void {
    const hearing = this.hearings[from]!;
    hearing.verdict = "approves";
    hearing.cause = Refusal.none;
    this.findBridge(from);
    this.weigh(from);
    this.decide();
  }

  /** @param cause - `none` if this objection alone refuses no file. */
  onObjection(from: number, cause: Refusal): void {
    const hearing = this.hearings[from]!;
    hearing.verdict = "objects";
    if (cause !== Refusal.none) hearing.cause = cause;
    this.weigh(from);
    this.decide();
  }

  /** Every 10 ms. */
  tick(): void {
    this.ticks += 1;
    this.objectors.tick();
    this.decide();
  }

  /** Takes note of a verdict, together with its sender's standing. */
  private weigh(from: number): void {
    const { start, objections, ticks } = this;
    const { standing, isAdmitted, isVetted, isVoteless, verdict, cause, tag } =
      this.hearings[from]!;
    if (standing === null) {
      if (cause !== Refusal.none) start.onContested(from);
    } else if (verdict === "approves") {
      this.objectors.onApproval(from, tag);
      if (!isAdmitted) {
        start.onStrangerApproved(from);
        return;
      }
      if (isVetted || objections[from]?.tag === tag) objections[from] = null;
      if (isVetted) this.rivals[from] = null;
      // Two copies that start together must not back each other.
      if (isVetted || start.isVetted) this.backedTicks[from] = ticks;
      if (objections[from] === null) start.onAccepted(from);
    } else if (verdict === "objects") {
      this.objectors.onObjection(from, tag);
      if (!isAdmitted && objections[from] === null) start.onOverruled(from);
      if (cause === Refusal.none) return;
      // A peer that is being rebuilt holds the place for whichever file it has met first, even an abandoned one. So it
      // may only refuse an unused file, which has nothing to lose and could later displace the correct one.
      if (cause === Refusal.inUse && isVoteless && !this.files.mayAdvanceTime) return;
      const mayRival = isVetted || formatLevel(this.options.state.headLevel)!.namesObjectors;
      if (standing === "otherFile" && mayRival) this.rivals[from] = { tag, ticks };
      if (!isAdmitted) return;
      this.backedTicks[from] = -Infinity;
      // A restart of the objector must not cut a pause short.
      if (start.isVetted && objections[from]?.isVetted && !isVetted) return;
      const earlier = objections[from]?.tag === tag ? objections[from] : null;
      objections[from] = {
        tag,
        firstTicks: earlier?.firstTicks ?? ticks,
        cause,
        lastTicks: ticks,
        isVetted,
        isLasting: objections[from]?.isLasting ?? false,
      };
    }
  }

  /** Either of two such peers could form a quorum with this file, and one of them has another history. */
  private findBridge(from: number): void {
    const { hearings, objectors } = this;
    const one = hearings[from]!;
    if (!one.isAdmitted || one.verdict !== "approves") return;
    for (let replica = 0; replica < hearings.length; replica += 1) {
      const other = hearings[replica]!;
      if (!other.isAdmitted || other.verdict !== "approves") continue;
      if (!objectors.names(from, replica, other.tag) || !objectors.names(replica, from, one.tag))
        continue;
      if (this.ticks - this.bridgedTicks > holdTicks) {
        this.options.alarm(
          `replicas ${from} and ${replica} reject each other's data files, and this replica cannot tell which ` +
            "is right: not voting; stop whichever of the two runs on a copy, as from a drill",
          "peer_wrong_file",
        );
      }
      this.bridgedTicks = this.ticks;
    }
  }

  private decide(): void {
    let pauses = this.ticks - this.bridgedTicks <= holdTicks;
    for (let from = 0; from < this.objections.length; from += 1) {
      if (this.yieldsToRival(from)) {
        if (!this.isPaused && !pauses) this.options.alarm(pauseText(from), "peer_wrong_file");
        pauses = true;
        // Peers would remember a vetted start, and then reject its original.
        this.start.onContested(from);
      }
      const objection = this.objections[from]!;
      if (objection === null) continue;
      const effect = this.effectOf(from, objection);
      if (effect === "refuses") {
        this.objections[from] = null;
        this.options.refuse(objection.cause);
        return;
      }
      if (effect === "ends") {
        this.objections[from] = null;
        this.start.onOverruled(from);
      } else if (effect === "delays") {
        this.start.onContested(from);
      } else if (effect === "pauses") {
        if (!this.isPaused && !pauses) this.options.alarm(pauseText(from), "peer_wrong_file");
        pauses = true;
      }
    }
    const resumes = this.isPaused && !pauses && this.start.isVetted;
    this.isPaused = pauses;
    if (resumes) this.options.onVetted();
  }

  private yieldsToRival(from: number): boolean {
    const rival = this.rivals[from]!;
    if (rival === null) return false;
    if (this.ticks - rival.ticks <= holdTicks && !this.hasMajority(from, rival.tag)) return true;
    this.rivals[from] = null;
    if (this.objections[from] === null) this.start.onOverruled(from);
    return false;
  }

  private effectOf(from: number, objection: Objection): "ends" | "delays" | "pauses" | "refuses" {
    const { tag, isVetted, firstTicks, lastTicks } = objection;
    if (this.hasMajority(from, tag)) return "ends";
    const hasWaited = this.ticks - firstTicks >= firstAnswerTicks;
    if (!this.start.isVetted) return hasWaited ? "refuses" : "delays";
    // A file that counts no starts was never vetted by anyone.
    if (!this.options.state.superblock.process.isCounted) return "refuses";
    const isFresh = this.ticks - lastTicks <= holdTicks;
    if (isFresh && !this.hasMajority()) {
      objection.isLasting ||= hasWaited;
      return isVetted && hasWaited ? "refuses" : "pauses";
    }
    return objection.isLasting || (isFresh && isVetted) ? "pauses" : "ends";
  }

  /** Whether this file is a majority with the peers that back it. Given a process, only those count to which it objects. */
  private hasMajority(objector = -1, tag = 0): boolean {
    let count = 1;
    for (let replica = 0; replica < this.backedTicks.length; replica += 1) {
      if (this.ticks - this.backedTicks[replica]! > thereTicks) continue;
      if (objector === -1 || this.objectors.names(replica, objector, tag)) count += 1;
    }
    return 2 * count > this.options.state.replicaCount;
  }
}

function pauseText(objector: number): string {
  return (
    `replica ${objector} has run with another data file of this replica: not voting for now; stop whichever of ` +
    "the two runs on a copy, as from a drill, and restart this replica if it does not then become ready"
  );
}
