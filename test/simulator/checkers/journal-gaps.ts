/**
 * A replica must repair every gap in its journal (docs/protocol/replication.md §6): while it lacks a prepare above its
 * checkpoint, executed or not, it keeps asking for prepares.
 *
 * The rule is about requests because a seed may end in the middle of a repair, and no reachable peer may have the
 * prepare. It counts the replica's own ticks, and only while the journal could take the prepare, so neither a pause
 * nor a slow disk can break it.
 */
import { type Replica, Status } from "../../../src/consensus/replica.ts";
import type { Fail } from "./history.ts";

/** A request expires after 25 ticks, and repair runs at least every 15. */
const silentTicksMax = 100;
/** Searching the journal on every tick would slow the simulator down. */
const searchTicks = 50;

export class JournalGaps {
  private ticks = 0;
  /** The op that has been missing, without any request, since tick `since`; −1 if there is none. */
  private gap = -1;
  private since = 0;

  constructor(
    private readonly replica: Replica,
    private readonly fail: Fail,
  ) {}

  /** A request for any op counts: their number is limited, and other gaps may come first. */
  asked(): void {
    this.gap = -1;
  }

  /** Call after each tick of the replica. */
  tick(): void {
    this.ticks += 1;
    if (this.gap === -1) {
      if (this.ticks % searchTicks === 0) this.search();
    } else if (!this.canRepair(this.gap)) {
      this.gap = -1;
    } else if (this.ticks - this.since >= silentTicksMax) {
      this.fail(
        `lacks the prepare of op ${this.gap}, but has asked for none in ${silentTicksMax} ticks`,
      );
    }
  }

  private search(): void {
    const { replica } = this;
    for (let op = replica.op; op > replica.journal.checkpointed; op -= 1) {
      if (!this.canRepair(op)) continue;
      this.gap = op;
      this.since = this.ticks;
      return;
    }
  }

  private canRepair(op: number): boolean {
    const { replica } = this;
    const { journal } = replica;
    if (replica.status !== Status.normal || op > replica.op || journal.hasPrepare(op)) return false;
    return journal.canWrite(op) && replica.chain.trusts(op);
  }
}
