/**
 * Notices that a client's ledger was restored or replaced. It serves all sessions of a client, because a restore may or
 * may not end the session. A reply is from another history if its link has another name (wire/history-notice.ts), or if
 * its op or view has gone back, as in a file that was put back from a copy. Some replicas cannot name their
 * history (consensus/clients/history-name.ts). Then the view decides, which a restore moves far ahead (server/adopt-copy.ts).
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
  name: string | undefined;
  /** Of the last reply. NaN before the first. */
  private view = Number.NaN;

  onEvicted(): void {
    this.firstEpoch = this.epoch += 1;
  }

  private isOther(view: number, name?: string): boolean {
    return name && this.name ? name !== this.name : view - this.view > viewsMissedMax;
  }

  /** @param opKnown - `op` when the request was first sent. */
  onReply(view: number, op: number, opKnown: number, kind: Kind, name?: string): void {
    // Replies that overlap may come from an older view. A session's first reply overlaps none.
    const viewMin = this.view - (kind === "register" ? 0 : viewsMissedMax);
    const opMin = Math.min(opKnown, this.op) + (kind === "read" ? 0 : 1);
    const isRestored = this.isOther(view, name) || view < viewMin || op < opMin;
    if (isRestored) {
      this.restores += 1;
      this.epoch += 1;
    }
    if (isRestored || name) this.name = name;
    this.view = view;
    this.op = isRestored ? op : Math.max(this.op, op);
  }
}

type Kind = "read" | "write" | "register";
