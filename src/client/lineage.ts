/**
 * Tells a mere eviction from a restore, by comparing a client's new session with the last reply of its old one. A restore
 * moves the view far away from all others (server/adopt-copy.ts). A file that was formatted anew, or put back from a
 * copy, has fewer ops.
 */
import { viewsMissedMax } from "../core/limits.ts";

/** The position of a session's last reply. */
interface Position {
  readonly replyView: number;
  readonly replyOp: number;
}

export class Lineage {
  /** Rises with each session that does not continue the log of the one before. */
  number = 0;
  private last: Position | null = null;

  /** @param isCurable - Otherwise the ledger has refused a request that it took before, so it is another one. */
  onEvicted({ replyView, replyOp }: Position, isCurable: boolean): void {
    this.last = { replyView, replyOp: isCurable ? replyOp : Number.POSITIVE_INFINITY };
  }

  onRegistered({ replyView, replyOp }: Position): void {
    const { last } = this;
    this.last = null;
    if (last === null) return;
    const views = replyView - last.replyView;
    if (views < 0 || views > viewsMissedMax || replyOp <= last.replyOp) this.number += 1;
  }
}
