/**
 * Notices that a client's ledger was restored or replaced, by comparing each reply with the ones before it. A restore
 * moves the view far away from all others (server/adopt-copy.ts). A file that was formatted anew, or put back from a
 * copy, has fewer ops. It serves all sessions of a client, because a restore may or may not end the session.
 *
 * Invariant: an election changes none of these numbers. Books would repeat a read for it, behind later writes.
 */
import { viewsMissedMax } from "../core/limits.ts";

export class History {
  restores = 0;
  /** Rises with each restore and each eviction. */
  epoch = 0;
  /** The epoch in which the present session began. */
  firstEpoch = 0;
  /** The highest op that this history has shown. */
  op = 0;
  /** Of the last reply. Null before the first. */
  private view: number | null = null;
  private isRefused = false;

  /** @param isCurable - Otherwise the ledger has refused a request that it took before, so it is another one. */
  onEvicted(isCurable: boolean): void {
    this.firstEpoch = this.epoch += 1;
    this.isRefused ||= !isCurable;
  }

  /** Whether only a restore can have led to this view. */
  isFarAhead(view: number): boolean {
    return this.view !== null && view - this.view > viewsMissedMax;
  }

  /** @param opKnown - `op` when the request was first sent. */
  onReply(view: number, op: number, opKnown: number, kind: "read" | "write" | "register"): void {
    // Replies that overlap may come from an older view. A session's first reply overlaps none.
    const viewMin = (this.view ?? view) - (kind === "register" ? 0 : viewsMissedMax);
    const opMin = Math.min(opKnown, this.op) + (kind === "read" ? 0 : 1);
    if (this.isRefused || this.isFarAhead(view) || view < viewMin || op < opMin) {
      this.restores += 1;
      this.epoch += 1;
      this.op = 0;
    }
    this.isRefused = false;
    this.view = view;
    this.op = Math.max(this.op, op);
  }
}
