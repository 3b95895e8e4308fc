/**
 * Chooses the member that gets the first copy of a read when the client should spare the primary: a standby if one
 * answers, otherwise a follower. A client keeps to one member, whose caches then suit it; different clients spread out.
 * The choice affects only speed: every member gives an answer that is as current as the primary's.
 */
import type { Link } from "./link.ts";

/** A member that left a read to others gets none for this long. Milliseconds. */
const avoidMs = 10_000;
/** A member drops pings while it opens its file, so it is asked again this often. Milliseconds. */
const askEveryMs = 1000;

export class ReadRoute {
  private readonly avoidUntilMs: number[];
  private askAtMs = 0;

  /**
   * @param members - By link: the index that its member has reported, or −1. The session keeps it current.
   * @param spread - Any number that differs between clients.
   */
  constructor(
    private readonly replicas: readonly Link[],
    private readonly standbys: readonly Link[],
    private readonly members: readonly number[],
    private readonly spread: number,
    private readonly ping: (link: Link) => void,
  ) {
    this.avoidUntilMs = members.map(() => 0);
  }

  /** Null if only the primary is left. */
  choose(primary: number, nowMs: number): Link | null {
    if (nowMs >= this.askAtMs) {
      this.askAtMs = nowMs + askEveryMs;
      for (const link of [...this.replicas, ...this.standbys]) {
        if (this.members[link.index] === -1) this.ping(link);
      }
    }
    return this.among(this.standbys, primary, nowMs) ?? this.among(this.replicas, primary, nowMs);
  }

  avoid({ index }: Link, nowMs: number): void {
    this.avoidUntilMs[index] = nowMs + avoidMs;
  }

  private among(links: readonly Link[], primary: number, nowMs: number): Link | null {
    const fit = links.filter(({ index, open }) => {
      const member = this.members[index];
      return open && member !== -1 && member !== primary && nowMs >= this.avoidUntilMs[index]!;
    });
    return fit.length === 0 ? null : fit[this.spread % fit.length]!;
  }
}
