/**
 * Which transfers a pulse expires (docs/protocol/operations.md §12.2), for the reference ledger. Until `bound` is called
 * a pulse sees only pending transfers, as at format level 1. Afterwards it also spends its budget on newer transfers that
 * were resolved, and continues where the last pulse stopped.
 */
import type { Transfer } from "./records.ts";

/** A transfer that was created with a timeout. */
export interface Hold {
  readonly expiresAt: bigint;
  readonly transfer: Transfer;
  readonly pending: boolean;
}

interface Place {
  readonly expiresAt: bigint;
  readonly timestamp: bigint;
}

const never = 1n << 64n;

function placeOf({ expiresAt, transfer }: Hold): Place {
  return { expiresAt, timestamp: transfer.timestamp };
}

function compare(a: Place, b: Place): number {
  return Number(
    a.expiresAt === b.expiresAt ? a.timestamp - b.timestamp : a.expiresAt - b.expiresAt,
  );
}

export class Pulses {
  /** Pulses that ran out of budget and left a due transfer for the next one. */
  cutShort = 0;
  private budget = Number.POSITIVE_INFINITY;
  /** Transfers with a later timestamp count towards the budget. */
  private countedAfter = never;
  private position: Place = { expiresAt: 0n, timestamp: 0n };
  /** The newest transfer's timestamp at the last pulse. */
  private seen = 0n;

  constructor(private readonly expiryMax: number) {}

  /** From now on a pulse examines at most `budget` of the transfers after the one with the timestamp `newest`. */
  bound(budget: number, newest: bigint): void {
    // Later upgrade ops change other settings.
    if (this.countedAfter !== never) return;
    this.budget = budget;
    this.countedAfter = newest;
  }

  /** The transfers that the pulse with this timestamp expires, in order. @param holds - All, in any order. */
  choose(holds: readonly Hold[], timestamp: bigint, newest: bigint): Transfer[] {
    for (const { expiresAt, transfer } of holds) {
      if (transfer.timestamp > this.seen && expiresAt < this.position.expiresAt) {
        this.position = { expiresAt, timestamp: 0n };
      }
    }
    this.seen = newest;
    const counts = (hold: Hold): boolean => hold.transfer.timestamp > this.countedAfter;
    // A pending transfer is listed wherever the position is, so a wrong position cannot hide one.
    const list = holds
      .filter(
        (hold) => hold.pending || (counts(hold) && compare(placeOf(hold), this.position) >= 0),
      )
      .sort((a, b) => compare(placeOf(a), placeOf(b)));
    const chosen: Transfer[] = [];
    let left = this.budget;
    for (const hold of list) {
      const spent = counts(hold) && left === 0;
      if (
        spent ||
        (hold.pending && (hold.expiresAt > timestamp || chosen.length === this.expiryMax))
      ) {
        this.position = placeOf(hold);
        const due = list.filter((other) => other.pending && other.expiresAt <= timestamp);
        if (spent && due.length > chosen.length) this.cutShort += 1;
        return chosen;
      }
      if (counts(hold)) left -= 1;
      if (hold.pending) chosen.push(hold.transfer);
    }
    this.position = { expiresAt: never, timestamp: 0n };
    return chosen;
  }
}
