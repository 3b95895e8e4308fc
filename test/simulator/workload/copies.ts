/**
 * Turns the workload's events into copies, as a move sends them: each at a time between the ledger's newest row and the
 * present, with expiries among them. Some have a time at an edge of what is allowed.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { deadlineOf, earlyMax } from "../../reference/copies.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { makeTransfer } from "../../reference/make.ts";
import { type Account, type Transfer, TransferFlag } from "../../reference/records.ts";
import type { Knowledge } from "./knowledge.ts";
import { anyOf } from "./mix.ts";

export class CopyMaker {
  /** Of the last event that should succeed. */
  private time = 0n;

  /** @param now - The time of the last op. A request gets a later one. */
  constructor(
    private readonly random: Prng,
    private readonly knowledge: Knowledge,
    private readonly ledger: ReferenceLedger,
    private readonly now: () => bigint,
  ) {}

  accounts(events: readonly Account[]): Account[] {
    this.catchUp();
    return events.map((event) => ({ ...event, timestamp: this.nextTime() }));
  }

  transfers(events: readonly Transfer[]): Transfer[] {
    this.catchUp();
    const holds = this.knowledge.live.filter(
      (hold) => hold.timeout > 0 && deadlineOf(hold) < this.now(),
    );
    // The latest first, so that `pop` takes them in the order of their deadlines.
    holds.sort((a, b) => Number(deadlineOf(b) - deadlineOf(a)));
    const expiryShare = anyOf(this.random, [0, 0.1, 0.6]);
    return events.map((event) => {
      if (this.random.chance(0.02)) return this.expiry(this.anyId(), this.nextTime());
      const hold = this.random.chance(expiryShare) ? holds.pop() : undefined;
      if (hold === undefined) return { ...this.maybeHeld(event), timestamp: this.nextTime() };
      // Overdue here, and perhaps posted in time there.
      if (this.random.chance(0.3)) {
        const fields = { pending_id: hold.id, flags: TransferFlag.postPendingTransfer };
        return makeTransfer(event.id, 0n, 0n, hold.amount, {
          ...fields,
          ledger: 0,
          code: 0,
          timestamp: this.nextTime(),
        });
      }
      // An expiry may share the time of the transfer before it.
      const earliest = this.time + BigInt(this.random.below(2));
      const due = deadlineOf(hold) + anyOf(this.random, [-earlyMax - 1n, -earlyMax, 0n, 0n, 500n]);
      this.time = due > earliest ? due : earliest;
      return this.expiry(hold.id, this.time);
    });
  }

  /** Short holds are what copies are about, whatever the seed's mix. */
  private maybeHeld(event: Transfer): Transfer {
    if (event.flags !== 0 || !this.random.chance(0.4)) return event;
    return { ...event, flags: TransferFlag.pending, timeout: 1 };
  }

  private catchUp(): void {
    for (const time of [this.knowledge.timestampMax, this.ledger.copies.lastExpiry]) {
      if (time > this.time) this.time = time;
    }
  }

  private nextTime(): bigint {
    const { random, knowledge } = this;
    if (random.chance(0.02)) {
      const { accountTimestampMax, transferTimestampMax } = knowledge;
      const edges = [accountTimestampMax, transferTimestampMax, this.ledger.copies.lastExpiry];
      return anyOf(random, [...edges, 0n, this.now() + 10n ** 15n]) + BigInt(random.below(2));
    }
    // Mostly small steps: the copies then stay behind the clock, and their holds are overdue.
    const room = this.now() - this.time;
    this.time += room > 1n && random.chance(0.02) ? room / 2n : BigInt(random.range(1, 3));
    return this.time;
  }

  /** Of a transfer in any state, or of none. */
  private anyId(): bigint {
    const { transfers, settled } = this.knowledge;
    const other = anyOf(this.random, transfers)?.id;
    return anyOf(this.random, [other, anyOf(this.random, settled), undefined]) ?? 1n;
  }

  private expiry(pending_id: bigint, timestamp: bigint): Transfer {
    const flags = TransferFlag.voidPendingTransfer;
    return makeTransfer(0n, 0n, 0n, 0n, { pending_id, flags, timestamp });
  }
}
