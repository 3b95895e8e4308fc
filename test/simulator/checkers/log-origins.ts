/**
 * A view change trusts the highest log view, so a replica may claim a log view only with all that the view began with.
 *
 * - Its log view is one whose log it has chosen or received.
 * - Its log ends no earlier than the log that the view's primary chose.
 *
 * Both must survive restarts and state syncs, which rebuild the log from the superblock.
 */
import type { Fail } from "./history.ts";

export class LogOrigins {
  /** By view: the head that its primary chose. */
  private readonly heads: number[] = [];
  /** By replica: the views whose logs it has chosen or received, since its disk was new. */
  private readonly known: Set<number>[] = [];

  constructor(private readonly fail: Fail) {}

  /** A primary that dies before its choice is durable chooses again. No peer has heard of the first choice. */
  chose(replica: number, view: number, head: number): void {
    this.heads[view] = head;
    this.received(replica, view);
  }

  received(replica: number, view: number): void {
    this.known[replica] ??= new Set();
    this.known[replica].add(view);
  }

  diskLost(replica: number): void {
    this.known[replica]?.clear();
  }

  check(replica: number, logView: number, head: number): void {
    const chosen = this.heads[logView];
    if (logView > 0 && this.known[replica]?.has(logView) !== true) {
      this.fail(`r${replica} claims the log of view ${logView}, but has never received it`);
    }
    if (chosen === undefined || head >= chosen) return;
    this.fail(
      `r${replica} claims the log of view ${logView} with head ${head}, but that view began with head ${chosen}`,
    );
  }
}
