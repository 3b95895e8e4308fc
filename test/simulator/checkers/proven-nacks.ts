/**
 * A replica that recovers its journal denies nothing that it has acknowledged. Its log reaches every such op, or its
 * head is uncertain; it nacks none of them; and it reports no other prepare in their place.
 *
 * A primary's own acknowledgements count, and so do those of a lost file once its replacement votes. One ends when a
 * checkpoint covers the op, or when a later view, up to the replica's log view, has begun without the op.
 */
import type { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import type { LogTree } from "./log-tree.ts";
import type { QuorumAcks } from "./quorum-acks.ts";

export class ProvenNacks {
  constructor(
    private readonly acks: QuorumAcks,
    private readonly tree: LogTree,
    private readonly fail: Fail,
  ) {}

  /** @param when - `after its recovery`. */
  check(replica: number, end: LogEnd, when: string): void {
    const { acks, tree } = this;
    for (let op = end.checkpointOp + 1; op <= acks.opMax; op += 1) {
      for (const { view, checksum } of acks.by(replica, op)) {
        const denial = denialOf(end, op, checksum);
        if (denial === null || tree.isDropped(op, checksum, view, end.logView)) continue;
        this.fail(`r${replica} has acknowledged op ${op} in view ${view}, but ${when} ${denial}`);
      }
    }
  }

  /** The highest op above the checkpoint that the replica must not deny; −1 if there is none. */
  newest(replica: number, end: LogEnd): number {
    for (let op = end.op; op > end.checkpointOp; op -= 1) {
      for (const { view, checksum } of this.acks.by(replica, op)) {
        if (!this.tree.isDropped(op, checksum, view, end.logView)) return op;
      }
    }
    return -1;
  }
}

function denialOf(end: LogEnd, op: number, checksum: number): string | null {
  if (op > end.op) return `it is certain that its log ends at op ${end.op}`;
  const index = end.indexOf(op);
  if (index !== -1 && (end.nack & (1 << index)) !== 0) return "it nacks the op";
  const at = end.headerAt(op);
  if (at === -1 || checksumNumber(end.headers, at) === checksum) return null;
  return "it reports another prepare";
}
