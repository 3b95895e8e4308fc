/**
 * Finds out whether this file is the odd one. A replica stops if most replicas differ from it, but a rejected ping does not
 * show that a replica differs: the ping may be late, or come from a stray that contends with the right process. So a
 * replica's place counts only once nothing but rejected pings has come from it for `strangerTicks`.
 *
 * Invariants:
 * - Strays stop no replica that a majority of correct files reaches.
 * - A ping that the network repeats counts once.
 * - Such a stop changes nothing in the file. The next start is judged anew.
 *
 * A stray that reaches only a minority does not stop. It slows the cluster down, and the replicas log
 * `peer_wrong_file`.
 */
import { bitCount } from "../../core/bits.ts";
import { pingHeader } from "../../wire/replica-headers.ts";
import { strangerTicks, thereTicks } from "../timeouts.ts";

export class Strangers {
  /** By replica: the ticks of the first and the last rejected ping in a row. */
  private readonly firstTicks: Float64Array;
  private readonly lastTicks: Float64Array;
  /** By replica: the stamp of that last ping. */
  private readonly stamps: Float64Array;
  /** Bit r: that process has another file or start than the remembered one, but the same format and history. */
  private otherFiles = 0;
  /** Bit r: it is no plain old copy, because it rejects this file too, or other replicas have vetted it. */
  private rivals = 0;

  constructor(private readonly replicaCount: number) {
    this.firstTicks = new Float64Array(replicaCount);
    this.lastTicks = new Float64Array(replicaCount).fill(-Infinity);
    this.stamps = new Float64Array(replicaCount);
  }

  onRejected(
    replica: number,
    ping: Uint32Array,
    isOtherFile: boolean,
    isRival: boolean,
    ticks: number,
  ): void {
    const bit = 1 << replica;
    const stamp = ping[pingHeader.word.monotonic + 1]! * 2 ** 32 + ping[pingHeader.word.monotonic]!;
    if (ticks - this.lastTicks[replica]! > thereTicks) {
      this.firstTicks[replica] = ticks;
      this.rivals &= ~bit;
    } else if (stamp <= this.stamps[replica]!) {
      return;
    }
    this.stamps[replica] = stamp;
    this.lastTicks[replica] = ticks;
    this.otherFiles = isOtherFile ? this.otherFiles | bit : this.otherFiles & ~bit;
    if (isRival) this.rivals |= bit;
  }

  onAdmitted(replica: number): void {
    this.lastTicks[replica] = -Infinity;
  }

  /** A bit for each replica in whose place a stranger has been for long enough, and still is. */
  lasting(ticks: number): number {
    let bits = 0;
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      const last = this.lastTicks[replica]!;
      if (ticks - last <= thereTicks && last - this.firstTicks[replica]! >= strangerTicks)
        bits |= 1 << replica;
    }
    return bits;
  }

  /** Why this replica must stop, or null. */
  verdict(lasting: number): string | null {
    const others = this.otherFiles & lasting;
    if (2 * bitCount(others) <= this.replicaCount || (others & this.rivals) === 0) return null;
    return (
      "most replicas have gone on with another copy of this data file, so this one is an older copy or a clone, as " +
      "from a drill: keep this file, as it may have writes that the others lack, and remove this service, or create " +
      "a new file with 'pacioli recover' if this replica runs nowhere else."
    );
  }
}
