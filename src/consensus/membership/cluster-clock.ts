/**
 * Cluster time. The primary's wall clock alone decides when transfers expire, and any clock may be wrong. A replica
 * therefore compares its clock with its peers'. It serves as primary only while a replication quorum agrees on an
 * interval, and it clamps its own clock to that interval.
 *
 * A ping carries the sender's monotonic clock (m0). The pong returns it along with the peer's wall clock. If the pong
 * arrives at m2, half of m2 − m0 bounds the age of that wall clock reading:
 *
 *     other's clock now = wall + delay ± delay,  delay = (m2 − m0) / 2
 *
 * Samples are collected in a *window*. Each is an offset from the local wall clock at the window's opening, advanced by
 * the monotonic clock. For each peer, the sample with the least delay counts. A peer's interval is then
 * [offset − delay − tolerance, offset + delay + tolerance], and the local clock's is [−tolerance, tolerance]. The
 * tolerance starts at 10 s and is halved for as long as a quorum agrees (marzullo.ts). The last agreement becomes the
 * *epoch*. It is valid until a later window replaces it, or until 60 s after its own window opened, so a replica that
 * hears from no peer loses cluster time.
 *
 * Invariants:
 * - Time differences are numbers of nanoseconds below 2^53. Absolute times take two words.
 * - Cluster time stays within the epoch's interval, whatever the local wall clock does.
 * - Two wrong clocks in a cluster can agree, but one clock alone cannot decide the time.
 */
import { assert } from "../../core/assert.ts";
import { replicasMax } from "../../core/limits.ts";
import { u64AddNumber, u64Compare, wordRange } from "../../core/u128.ts";
import type { Time } from "../../io/io.ts";
import { Agreement } from "./marzullo.ts";

const nsPerMs = 1_000_000;

/** A window is tried from this age on; sooner while there is no cluster time. Nanoseconds. */
const windowNsMin = 2000 * nsPerMs;
const windowNsMinUnsynchronized = 500 * nsPerMs;
/** A window without agreement is given up at this age; sooner while there is no cluster time. */
const windowNsMax = 20_000 * nsPerMs;
/** How long an epoch counts, from the opening of its window. */
const epochNsMax = 60_000 * nsPerMs;
/** Largest error of each clock, in either direction, at which clocks still agree. */
const toleranceNsMax = 10_000 * nsPerMs;
/** Below this, clocks that count milliseconds and drift would be called wrong. */
const toleranceNsMin = nsPerMs;
/** Clocks further apart (52 days) are not compared: differences stay exact. */
const offsetNsMax = Number.MAX_SAFE_INTEGER / 2;

const noSample = -1;

interface ClusterClockOptions {
  /** Own index. */
  readonly replica: number;
  /** Voting replicas. */
  readonly replicaCount: number;
  /** Sources that have to agree; see quorums.ts. */
  readonly replicationQuorum: number;
  readonly time: Time;
}

/** When a window opened, by the local monotonic and wall clocks. */
class Opening {
  readonly monotonic = new Uint32Array(2);
  readonly wall = new Uint32Array(2);

  copyFrom(other: Opening): void {
    this.monotonic.set(other.monotonic);
    this.wall.set(other.wall);
  }
}

export class ClusterClock {
  private readonly replica: number;
  private readonly replicaCount: number;
  private readonly quorum: number;
  private readonly time: Time;

  private readonly window = new Opening();
  /** Samples have come since the window was last tried. */
  private fresh = false;
  /** Bit r: replica r has answered in the window, if only an earlier ping. */
  private answered = 0;
  /** Bit r: the clock of replica r was too far away to be compared. */
  private distant = 0;
  /** Per replica, the best sample of the window; `noSample` in `delays` is none. Nanoseconds. */
  private readonly offsets = new Float64Array(replicasMax);
  private readonly delays = new Float64Array(replicasMax);
  /** Per replica, the offset in the last sample that was its window's best so far; NaN before any. For the metrics. */
  readonly lastOffsetsNs = new Float64Array(replicasMax).fill(Number.NaN);
  /** Per replica, how long its last answer took. */
  readonly roundTripsMs = new Float64Array(replicasMax);

  private readonly epoch = new Opening();
  private epochLower = 0;
  private epochUpper = 0;
  private inEpoch = false;

  private readonly agreement = new Agreement();
  private readonly lowers = new Float64Array(replicasMax);
  private readonly uppers = new Float64Array(replicasMax);
  private readonly now = new Uint32Array(2);
  private readonly bound = new Uint32Array(2);

  constructor(options: ClusterClockOptions) {
    assert(options.replicaCount >= 1, "a cluster has a replica");
    assert(options.replicaCount <= replicasMax, "a cluster has a largest size");
    assert(options.replica >= 0, "replicas are numbered from 0");
    assert(options.replicationQuorum >= 1, "a source has to agree");
    assert(options.replicationQuorum <= options.replicaCount, "a quorum can be reached");
    this.replica = options.replica;
    this.replicaCount = options.replicaCount;
    this.quorum = options.replicationQuorum;
    this.time = options.time;
    this.openWindow();
  }

  /** A quorum agrees on the time, as of the last tick. A cluster of one agrees with itself. */
  get synchronized(): boolean {
    return this.replicaCount === 1 || this.inEpoch;
  }

  /**
   * A replica has answered a ping.
   * @param m0Low - m0, the own monotonic clock when the ping was sent: low and high word.
   * @param wallLow - The replica's wall clock when it answered: low and high word.
   */
  onPong(replica: number, m0Low: number, m0High: number, wallLow: number, wallHigh: number): void {
    if (replica === this.replica || replica >= this.replicaCount) return;
    const { now, window } = this;
    this.time.monotonicNs(now, 0);
    const roundTrip = difference(now[0]!, now[1]!, m0Low, m0High);
    const elapsed = difference(now[0]!, now[1]!, window.monotonic[0]!, window.monotonic[1]!);
    this.roundTripsMs[replica] = Math.max(0, roundTrip) / nsPerMs;
    this.answered |= 1 << replica;
    // From the future, or an answer to a ping that was sent before the window.
    if (roundTrip < 0 || roundTrip > elapsed) return;
    const delay = roundTrip / 2;
    const apart = difference(wallLow, wallHigh, window.wall[0]!, window.wall[1]!);
    const offset = apart + delay - elapsed;
    const best = this.delays[replica]!;
    if (best !== noSample && best <= delay) return;
    this.lastOffsetsNs[replica] = offset;
    if (Math.abs(offset) > offsetNsMax) {
      this.distant |= 1 << replica;
      return;
    }
    this.offsets[replica] = offset;
    this.delays[replica] = delay;
    this.fresh = true;
  }

  /** Every 10 ms. */
  tick(): void {
    if (this.replicaCount === 1) return;
    this.time.monotonicNs(this.now, 0);
    if (this.inEpoch && this.sinceNow(this.epoch) >= epochNsMax) this.inEpoch = false;
    const age = this.sinceNow(this.window);
    const ageMin = this.inEpoch ? windowNsMin : windowNsMinUnsynchronized;
    if (age >= ageMin && this.fresh) {
      this.fresh = false;
      if (this.agree()) {
        this.openWindow();
        return;
      }
    }
    if (age >= windowNsMax || (!this.inEpoch && this.isDisputed(age))) this.openWindow();
  }

  /**
   * Whether a window without agreement has heard a quorum, and has given all peers time to answer. A clock may have been
   * corrected since its best sample, and only a new window shows that.
   */
  private isDisputed(ageNs: number): boolean {
    let heard = 1;
    let longestMs = 0;
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      if (this.delays[replica] !== noSample || (this.distant & (1 << replica)) !== 0) heard += 1;
      if ((this.answered & (1 << replica)) === 0) continue;
      longestMs = Math.max(longestMs, this.roundTripsMs[replica]!);
    }
    return heard >= this.quorum && ageNs >= windowNsMin + longestMs * nsPerMs;
  }

  /**
   * Cluster time in target[at], target[at + 1]: the own wall clock, clamped to what is agreed on.
   * @returns false, with nothing written, when no time is agreed on.
   */
  wallNs(target: Uint32Array, at: number): boolean {
    if (this.replicaCount === 1) {
      this.time.wallNs(target, at);
      return true;
    }
    if (!this.inEpoch) return false;
    this.time.monotonicNs(this.now, 0);
    const elapsed = this.sinceNow(this.epoch);
    if (elapsed >= epochNsMax) return false;
    this.time.wallNs(target, at);
    const { bound, epoch } = this;
    addSigned(bound, epoch.wall, elapsed + this.epochLower);
    if (u64Compare(target[at]!, target[at + 1]!, bound[0]!, bound[1]!) < 0) {
      target[at] = bound[0]!;
      target[at + 1] = bound[1]!;
    }
    addSigned(bound, epoch.wall, elapsed + this.epochUpper);
    if (u64Compare(target[at]!, target[at + 1]!, bound[0]!, bound[1]!) > 0) {
      target[at] = bound[0]!;
      target[at + 1] = bound[1]!;
    }
    return true;
  }

  /** For the log: how far the others' clocks are from the own one, as heard in this window. */
  describe(): string {
    const parts: string[] = [];
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      if (replica === this.replica) continue;
      if (this.delays[replica] === noSample) {
        parts.push(`nothing heard from replica ${replica}`);
        continue;
      }
      const offset = this.offsets[replica]!;
      const ms = Math.round(Math.abs(offset) / nsPerMs);
      parts.push(`replica ${replica} is ${ms} ms ${offset < 0 ? "behind" : "ahead"}`);
    }
    return parts.join(", ");
  }

  private openWindow(): void {
    this.time.monotonicNs(this.window.monotonic, 0);
    this.time.wallNs(this.window.wall, 0);
    this.delays.fill(noSample);
    this.answered = 0;
    this.distant = 0;
    this.fresh = false;
  }

  /** Nanoseconds from the opening to `now`. */
  private sinceNow(opening: Opening): number {
    const { now } = this;
    const { monotonic } = opening;
    const elapsed = difference(now[0]!, now[1]!, monotonic[0]!, monotonic[1]!);
    assert(elapsed >= 0, "the monotonic clock does not go back");
    return elapsed;
  }

  /** Makes the window's agreement the epoch, if a quorum agrees. */
  private agree(): boolean {
    const { agreement } = this;
    let agreed = false;
    for (
      let tolerance = toleranceNsMax;
      tolerance >= toleranceNsMin && this.agreeWithin(tolerance);
      tolerance /= 2
    ) {
      agreed = true;
      this.epochLower = agreement.lower;
      this.epochUpper = agreement.upper;
    }
    if (!agreed) return false;
    assert(this.epochLower <= this.epochUpper, "the agreed interval is not empty");
    this.epoch.copyFrom(this.window);
    this.inEpoch = true;
    return true;
  }

  private agreeWithin(tolerance: number): boolean {
    let count = 0;
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      const own = replica === this.replica;
      if (!own && this.delays[replica] === noSample) continue;
      const offset = own ? 0 : this.offsets[replica]!;
      const radius = own ? tolerance : this.delays[replica]! + tolerance;
      this.lowers[count] = offset - radius;
      this.uppers[count] = offset + radius;
      count += 1;
    }
    this.agreement.find(this.lowers, this.uppers, count);
    assert(this.agreement.sources <= this.replicaCount, "each clock counts once");
    return this.agreement.sources >= this.quorum;
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    if (this.replica < this.replicaCount) {
      assert(this.delays[this.replica] === noSample, "only peers' clocks are sampled");
    }
    if (!this.inEpoch) return;
    const epoch = this.epoch.monotonic;
    const window = this.window.monotonic;
    assert(this.replicaCount > 1, "a cluster of one uses its own clock");
    assert(this.epochLower <= this.epochUpper, "cluster time has an interval");
    assert(
      u64Compare(epoch[0]!, epoch[1]!, window[0]!, window[1]!) <= 0,
      "the epoch comes from an earlier window",
    );
  }
}

/** a − b, exact while it is below 2^53 to either side. */
function difference(aLow: number, aHigh: number, bLow: number, bHigh: number): number {
  return (aHigh - bHigh) * wordRange + (aLow - bLow);
}

/** target := base + delta, and not below 0. */
function addSigned(target: Uint32Array, base: Uint32Array, delta: number): void {
  const whole = Math.floor(delta);
  if (whole >= 0) {
    u64AddNumber(target, 0, base[0]!, base[1]!, whole);
    return;
  }
  const back = difference(base[0]!, base[1]!, 0, 0) + whole < 0;
  const high = Math.floor(whole / wordRange);
  const low = base[0]! + (whole - high * wordRange);
  // Words keep the low 32 bits. For a negative number, the high word subtracts.
  target[0] = back ? 0 : low;
  target[1] = back ? 0 : base[1]! + high + (low >= wordRange ? 1 : 0);
}
