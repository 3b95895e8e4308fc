/** Amounts and times where a sum just fits, or just does not. */
import type { Prng } from "../../../src/core/prng.ts";
import { type Account, AccountFlag, timestampMax, u128Max } from "../../reference/records.ts";

const second = 1_000_000_000n;

/** Between these, code may take shorter ways: sums of three fit, of two, of one. */
const corners = [1n << 96n, 1n << 125n, 1n << 126n, 1n << 127n, (1n << 127n) - 1n] as const;

/** For accounts that may become full: near a corner, or as much as one of their sums has room for. */
export function vastAmount(random: Prng, debit: Account, credit: Account): bigint {
  if (random.chance(0.5)) return near(random, corners[random.below(corners.length)]!);
  const sums = [
    debit.debits_pending,
    debit.debits_posted,
    debit.debits_pending + debit.debits_posted,
    credit.credits_pending,
    credit.credits_posted,
    credit.credits_pending + credit.credits_posted,
  ];
  return near(random, u128Max - sums[random.below(sums.length)]!);
}

/** Differs from an amount with a special meaning, such as 0 or the maximum, in a single bit. */
export function lookalike(random: Prng, special: bigint): bigint {
  return special ^ (1n << BigInt(random.below(128)));
}

/** One less, the same, or one more, if that fits. */
function near(random: Prng, amount: bigint): bigint {
  const moved = amount + BigInt(random.range(0, 2) - 1);
  return moved < 0n ? 0n : moved > u128Max ? u128Max : moved;
}

/** What accounts with a limit can still give or take; null without one. */
export function roomOf(debit: Account, credit: Account): bigint | null {
  let room: bigint | null = null;
  if ((debit.flags & AccountFlag.debitsMustNotExceedCredits) !== 0) {
    room = debit.credits_posted - debit.debits_posted - debit.debits_pending;
  }
  if ((credit.flags & AccountFlag.creditsMustNotExceedDebits) !== 0) {
    const other = credit.debits_posted - credit.credits_posted - credit.credits_pending;
    if (room === null || other < room) room = other;
  }
  return room;
}

/** The last whole second that a transfer of this time may wait for. */
export function latestTimeout(timestamp: bigint): number {
  return Math.min(0xffff_ffff, Number((timestampMax - timestamp) / second));
}
