/**
 * Accounts for the copies of a request in flight. A rejection speaks only for one copy: another replica may have
 * another access file, and may have accepted its copy. The request is known to have no effect only when every copy that
 * was sent has been rejected. A copy whose connection ended first stays unaccounted for.
 */
import type { Rejection } from "./link.ts";

export class CopyAccount {
  /** The first rejection of the request. No copy is sent after it. */
  rejection: Rejection | null = null;
  /** Ticks of the session since then. */
  ticks = 0;
  /** Copies that were sent and not rejected. */
  unaccounted = 0;
  /** By link: those of them that were sent over its current connection. */
  private readonly byLink: number[];

  constructor(linkCount: number) {
    this.byLink = new Array<number>(linkCount).fill(0);
  }

  sent(link: number): void {
    this.unaccounted += 1;
    this.byLink[link]! += 1;
  }

  reconnected(link: number): void {
    this.byLink[link] = 0;
  }

  /** A connection cannot reject more copies than it carried: a surplus would cancel out a copy that was accepted. */
  rejected(link: number, rejection: Rejection): void {
    if (this.byLink[link] === 0) return;
    this.byLink[link]! -= 1;
    this.unaccounted -= 1;
    this.rejection ??= rejection;
  }
}
