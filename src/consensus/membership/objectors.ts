/**
 * Tells peers which processes object to this file, and keeps what they tell in turn. From one objection, a replica cannot
 * see whether its sender is a stray or knows better. A third replica's word shows that (peer-verdicts.ts).
 *
 * Invariants:
 * - A report names a process, and not just its place, because a stray and its original may take turns there.
 * - A process stays named for 3 s after its last objection, so that a peer which starts meanwhile still learns of it.
 */
import { pingHeader, startLayout } from "../../wire/replica-headers.ts";
import { thereTicks } from "../timeouts.ts";

/** Tells a ping's sender from other processes of its replica. It is never 0. */
export function tagOf(ping: Uint32Array): number {
  const start = ping[pingHeader.word.start + startLayout.word.id]!;
  return (ping[pingHeader.word.fileId]! ^ start) >>> 0 || 1;
}

export class Objectors {
  /** By replica: the tag of the process that has lately objected to this file, or 0. */
  readonly tags: Uint32Array;
  /** Peers have not been told of a new objector yet. */
  hasNews = false;
  private readonly ticksLeft: Uint16Array;
  /** The `tags` of each replica's last ping, one row after the other. */
  private readonly reported: Uint32Array;

  constructor(private readonly replicaCount: number) {
    this.tags = new Uint32Array(replicaCount);
    this.ticksLeft = new Uint16Array(replicaCount);
    this.reported = new Uint32Array(replicaCount * replicaCount);
  }

  /** Whether the last ping of `reporter` said that this process of `replica` objects to its file. */
  names(reporter: number, replica: number, tag: number): boolean {
    return this.reported[reporter * this.replicaCount + replica] === tag;
  }

  onPing(from: number, ping: Uint32Array): void {
    const { replicaCount, reported } = this;
    for (let replica = 0; replica < replicaCount; replica += 1)
      reported[from * replicaCount + replica] = ping[pingHeader.word.objectors + replica]!;
  }

  onObjection(from: number, tag: number): void {
    this.hasNews ||= this.tags[from] !== tag;
    this.tags[from] = tag;
    this.ticksLeft[from] = thereTicks;
  }

  onApproval(from: number, tag: number): void {
    if (this.tags[from] === tag) this.tags[from] = 0;
  }

  /** Every 10 ms. */
  tick(): void {
    for (let replica = 0; replica < this.replicaCount; replica += 1) {
      if (this.ticksLeft[replica] === 0) this.tags[replica] = 0;
      else this.ticksLeft[replica] = this.ticksLeft[replica]! - 1;
    }
  }
}
