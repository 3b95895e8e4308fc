/**
 * Turns the postings of a balanced voucher into lines with one debit and one credit account. In each currency, equal
 * amounts are paired first. The other debits then take from the other credits, both in the file's order.
 *
 * Invariant: each account keeps its debits and its credits. The exception is what could only be paired with the same
 * account, which no line may do. That part cancels out, and is returned as `netted`.
 */
import type { Posting } from "./posting.ts";

export interface Pair {
  readonly debit: Posting;
  readonly credit: Posting;
  units: bigint;
}

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const isCircular = ({ debit, credit }: Pair): boolean => debit.account === credit.account;

function pairInOrder(postings: readonly Posting[]): Pair[] {
  const pairs: Pair[] = [];
  const credits = postings.filter(({ units }) => units < 0n);
  const debits: Posting[] = [];
  for (const debit of postings) {
    if (debit.units <= 0n) continue;
    const wanted = -debit.units;
    const at = credits.findIndex(
      ({ units, account }) => units === wanted && account !== debit.account,
    );
    if (at < 0) debits.push(debit);
    else pairs.push({ debit, credit: credits.splice(at, 1)[0]!, units: debit.units });
  }
  let at = -1;
  let left = 0n;
  for (const debit of debits) {
    for (let open = debit.units; open > 0n;) {
      if (left === 0n) {
        at += 1;
        left = -credits[at]!.units;
      }
      const units = least(open, left);
      pairs.push({ debit, credit: credits[at]!, units });
      open -= units;
      left -= units;
    }
  }
  return pairs;
}

/** A to A and B to C become A to C and B to A. */
function untangle(pairs: Pair[]): Pair[] {
  for (const circle of pairs.filter(isCircular)) {
    const { account } = circle.debit;
    for (let at = 0; at < pairs.length && circle.units > 0n; at += 1) {
      const other = pairs[at]!;
      if (other.units === 0n || other.debit.account === account || other.credit.account === account)
        continue;
      const units = least(circle.units, other.units);
      circle.units -= units;
      other.units -= units;
      pairs.push(
        { debit: circle.debit, credit: other.credit, units },
        { debit: other.debit, credit: circle.credit, units },
      );
    }
  }
  return pairs;
}

/** @param postings - None is zero, and they balance in each currency. */
export function pairUp(postings: readonly Posting[]): { pairs: Pair[]; netted: Pair[] } {
  const pairs: Pair[] = [];
  const netted: Pair[] = [];
  for (let left = postings; left.length > 0;) {
    const { currency } = left[0]!.account;
    const same = left.filter(({ account }) => account.currency === currency);
    for (const pair of untangle(pairInOrder(same)))
      if (pair.units > 0n) (isCircular(pair) ? netted : pairs).push(pair);
    left = left.filter(({ account }) => account.currency !== currency);
  }
  return { pairs, netted };
}
